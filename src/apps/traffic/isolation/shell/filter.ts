/** Keeps this host's packet filter in step with the members. One update runs at a time, and includes all changes so far. */
import { setImmediate } from "node:timers/promises";
import { Appointment } from "../../../../base/appointment.ts";
import { messageOf } from "../../../../base/errors.ts";
import type { Clock, Logger } from "../../../../base/ports.ts";
import { SharedRun } from "../../../../base/shared-run.ts";
import { isolationTable } from "../../../../network/core/firewall/service-table.ts";
import { ensureIsolationRules } from "../../../../network/host/isolation-routing.ts";
import type { Libc } from "../../../../network/host/netlink/libc.ts";
import { KernelTable } from "../../../../network/host/nft/kernel-table.ts";
import type { MemberIndex } from "../../../spec/model/membership.ts";
import { emptyTable, type FilterHost, FilterUpdates } from "../core/table.ts";

/** Interval for checking the routing rules and the subnet, and for retrying after a failure. */
const checkMs = 2000;
const repairMs = 50;
const addressesPerSlice = 500;

export interface FilterModules {
  readonly members: MemberIndex;
  /** Null while this host has no subnet. */
  readonly host: () => FilterHost | null;
  readonly libc: Libc;
  readonly clock: Clock;
  readonly logger: Logger;
}

export class Filter {
  /** Why the last update failed. */
  problem: string | null = null;
  readonly #modules: FilterModules;
  readonly #table: KernelTable;
  readonly #runs = new SharedRun(() => this.#run());
  readonly #check: Appointment;
  readonly #changed = new Set<string>();
  /** Null if the table has to be replaced. */
  #written: { readonly host: string; readonly updates: FilterUpdates } | null = null;
  #isClosed = false;

  constructor(modules: FilterModules) {
    this.#modules = modules;
    this.#check = new Appointment({ act: () => void this.update([]) }, modules);
    const damaged = (): void => {
      this.#written = null;
      this.#check.within(repairMs);
    };
    this.#table = new KernelTable(
      { table: isolationTable, subject: "isolation" },
      { libc: modules.libc, damaged },
    );
  }

  /** Resolves when the kernel has the present access of these addresses, or `problem` is set. */
  update(addresses: readonly string[]): Promise<void> {
    for (const address of addresses) this.#changed.add(address);
    return this.#runs.run();
  }

  /** Leaves the rules in place. */
  async close(): Promise<void> {
    this.#isClosed = true;
    await this.#runs.run();
    this.#check.cancel();
    this.#table.close();
  }

  async #run(): Promise<void> {
    if (this.#isClosed) return;
    try {
      await this.#write();
      this.problem = null;
    } catch (error) {
      const problem = messageOf(error);
      if (problem !== this.problem)
        this.#modules.logger.warn({ problem }, "failed to update the isolation rules; retrying");
      this.problem = problem;
      this.#written = null;
    }
    this.#check.within(checkMs);
  }

  async #write(): Promise<void> {
    const { members, libc } = this.#modules;
    const host = this.#modules.host();
    const changed = [...this.#changed];
    this.#changed.clear();
    if (!host) throw new Error("this host has no overlay subnet");
    ensureIsolationRules(libc, host.subnets);
    if (this.#written?.host !== JSON.stringify(host)) return this.#replace(host);
    const commands = this.#written.updates.commands(changed, (address) => members.accessOf(address));
    if (commands !== "") await this.#table.update(commands).catch(() => this.#replace(host));
  }

  async #replace(host: FilterHost): Promise<void> {
    const { members } = this.#modules;
    const updates = new FilterUpdates();
    const all = new Set(
      [...members.services.values()].flatMap(({ replicas }) =>
        replicas.flatMap(({ addresses }) => addresses),
      ),
    );
    let script = emptyTable(host);
    for (const rest = [...all]; rest.length > 0; await setImmediate())
      script += updates.commands(rest.splice(0, addressesPerSlice), (address) => members.accessOf(address));
    this.#written = { host: JSON.stringify(host), updates };
    await this.#table.replace(script);
  }
}
