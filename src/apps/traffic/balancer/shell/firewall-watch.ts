/** Follows which firewall this host has. */
import { Appointment } from "../../../../base/appointment.ts";
import { messageOf } from "../../../../base/errors.ts";
import type { Clock, Logger } from "../../../../base/ports.ts";
import { SharedRun } from "../../../../base/shared-run.ts";
import { Commands } from "../../../../host/command/commands.ts";
import { hasLegacy } from "../../../../network/host/firewall/places.ts";
import type { Libc } from "../../../../network/host/netlink/libc.ts";
import { decodeAttributes, type Message, readString } from "../../../../network/host/netlink/message.ts";
import { NotificationSocket, nftablesNews } from "../../../../network/host/netlink/notification-socket.ts";
import { Nft } from "../../../../network/host/nft/nft.ts";
import type { FirewallKind } from "../../../../units/core/report.ts";
import { inputTables, iptablesFirewall, isOwnTable, nftFirewall } from "../core/firewall-kind.ts";

/** Starting a firewall takes many transactions. */
const settleMs = 200;
/** iptables-legacy sends no notifications. */
const pollMs = 10_000;
/** NFT_MSG_DELRULE, the last of the messages about tables, chains and rules. */
const lastRuleMessage = 0xa08;

export interface FirewallWatchModules {
  readonly libc: Libc;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly changed: () => void;
}

export class FirewallWatch {
  readonly #modules: FirewallWatchModules;
  readonly #commands = new Commands();
  readonly #reads = new SharedRun(() => this.#read());
  readonly #next: Appointment;
  readonly #socket: NotificationSocket;
  #inNftables: FirewallKind | null = null;
  #inLegacy: FirewallKind | null = null;
  #isNftablesStale = true;
  #isClosed = false;
  /** Resolves when `kind` is known for the first time. */
  readonly ready: Promise<void>;

  /** Throws NetlinkError. */
  constructor(modules: FirewallWatchModules) {
    this.#modules = modules;
    this.#next = new Appointment({ act: () => void this.#reads.run() }, modules);
    const sink = { notified: (message: Message) => this.#notified(message), overrun: () => this.#readSoon() };
    this.#socket = new NotificationSocket(modules.libc, sink, nftablesNews);
    this.ready = this.#reads.run();
  }

  get kind(): FirewallKind | null {
    return this.#inNftables ?? this.#inLegacy;
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    this.#socket.close();
    await this.#reads.run();
    this.#next.cancel();
  }

  #notified({ type, body }: Message): void {
    if (type > lastRuleMessage) return;
    const table = decodeAttributes(body, 4).get(1);
    if (table && !isOwnTable(readString(table))) this.#readSoon();
  }

  #readSoon(): void {
    this.#isNftablesStale = true;
    this.#next.within(settleMs);
  }

  async #read(): Promise<void> {
    if (this.#isClosed) return;
    const before = this.kind;
    try {
      if (this.#isNftablesStale) {
        this.#isNftablesStale = false;
        this.#inNftables = await this.#readNftables();
      }
      this.#inLegacy = await this.#readLegacy();
    } catch (error) {
      this.#isNftablesStale = true;
      this.#modules.logger.debug({ problem: messageOf(error) }, "cannot read the host's firewall");
    }
    this.#next.within(pollMs);
    if (this.kind !== before) this.#modules.changed();
  }

  async #readNftables(): Promise<FirewallKind | null> {
    const nft = new Nft({ commands: this.#commands });
    for (const table of inputTables(await nft.listHook("input"))) {
      // A table that cannot be read may drop anything.
      const kind = await nft.listTable(table.family, table.name).then(
        (listing) => nftFirewall(table, listing ?? []),
        (): FirewallKind => "nftables",
      );
      if (kind) return kind;
    }
    return null;
  }

  async #readLegacy(): Promise<FirewallKind | null> {
    if (!hasLegacy("filter")("ip")) return null;
    const program = this.#commands.find("iptables-legacy") ?? this.#commands.find("iptables");
    if (program === null) return "iptables";
    const { status, output } = await this.#commands.run(program, ["-w", "5", "-S"]);
    return status === 0 ? iptablesFirewall(output) : "iptables";
  }
}
