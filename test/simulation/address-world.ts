/** The leader's and the hosts' work on the ingress address, over a model of the store, the kernels and one Ethernet segment. */

import { type AddressSettings, ingressAddressKey } from "../../src/apps/spec/model/ingress.ts";
import { type ArpSender, decodeArp, encodeArp } from "../../src/apps/traffic/ingress/address/core/arp.ts";
import { addressViewOf } from "../../src/apps/traffic/ingress/address/core/observe.ts";
import { type Health, HostAddress } from "../../src/apps/traffic/ingress/address/shell/host-address.ts";
import { AddressLeader } from "../../src/apps/traffic/ingress/address/shell/leader.ts";
import { silent } from "../../src/base/ports.ts";
import { sleep } from "../../src/base/sleep.ts";
import { KvError } from "../../src/store/state/kv.ts";
import { MachineTable } from "../../src/units/core/machine-table.ts";
import type { StoredRecord } from "../../src/units/core/registry.ts";
import type { AddressReport } from "../../src/units/core/report.ts";
import { HostProber } from "../../src/units/shell/host-prober.ts";
import { type SeededRandom, seededRandom } from "../support/random.ts";
import { rest, VirtualClock } from "../support/virtual-clock.ts";

export const address = "10.0.0.100";
const stepMs = 125;

export class SimHost {
  readonly name: string;
  readonly mac: string;
  isOn = true;
  /** `ip` lets ARP pass, and `hosts` leaves only the client reachable. */
  cut: "ip" | "hosts" | "all" | null = null;
  draining = false;
  health: Health = { state: "ready" };
  expiresAt = 0;
  /** It outlasts a reboot, like a server's store. */
  cached: StoredRecord | undefined;
  agent: { stop: AbortController; work: HostAddress } | null = null;
  report: AddressReport | undefined;
  reportAt = 0;
  hear: (sender: ArpSender, ownMac: string) => void;

  constructor(number: number) {
    this.name = `h${number}`;
    this.mac = `02:00:00:00:00:0${number}`;
  }
}

export class AddressWorld {
  readonly clock = new VirtualClock();
  readonly random: SeededRandom;
  readonly hosts = [1, 2, 3].map((number) => new SimHost(number));
  readonly calls: string[] = [];
  command: (signal: AbortSignal) => Promise<string | undefined> = async () => undefined;
  /** The host in a client's ARP cache. */
  target: SimHost | undefined;
  leader: { host: SimHost; stop: AbortController; table: MachineTable } | null = null;
  readonly #records = new Map<string, StoredRecord>();
  #revision = 0;
  #electionAt = 0;

  constructor(seed: number, settings: AddressSettings) {
    this.random = seededRandom(seed);
    this.#write({ settings });
    for (const host of this.hosts) this.start(host);
  }

  get holders(): SimHost[] {
    return this.hosts.filter(({ expiresAt }) => expiresAt > this.clock.now());
  }

  get view() {
    return addressViewOf(this.#cluster(this.leader.table));
  }

  start(host: SimHost): void {
    if (host.agent) return;
    const { clock } = this;
    const stop = new AbortController();
    const work = new HostAddress(host.name, {
      device: {
        held: () => (this.holders.includes(host) ? address : null),
        problemWith: () => null,
        hold: (_address, lifetimeMs) => Object.assign(host, { expiresAt: clock.now() + lifetimeMs }),
        release: () => Object.assign(host, { expiresAt: 0 }),
        announce: (_address, term) => this.#announce(host, term),
        probe: () => {
          for (const { mac } of this.#rivalsOf(host)) host.hear({ mac, address }, host.mac);
        },
        onRival: (hear) => Object.assign(host, { hear }),
      },
      cached: () => host.cached,
      read: async () => {
        const stored = this.leader && !host.cut && this.#records.get(ingressAddressKey);
        await sleep(clock, stored ? this.random.below(200) : 2000);
        if (!stored) throw new KvError("kv.timeout");
        return stored;
      },
      health: () => host.health,
      reachesLeader: () => this.leader !== null && !host.cut,
      isIndispensable: () => false,
      report: (report) => Object.assign(host, { report, reportAt: 0 }),
      signal: stop.signal,
      clock,
      logger: silent,
    });
    Object.assign(host, { isOn: true, report: undefined, agent: { stop, work } });
  }

  stop(host: SimHost): void {
    host.agent?.stop.abort();
    host.agent = null;
  }

  powerOff(host: SimHost): void {
    this.stop(host);
    Object.assign(host, { isOn: false, expiresAt: 0 });
  }

  async pass(ms: number, check = () => {}): Promise<void> {
    for (let passed = 0; passed < ms; passed += stepMs) {
      const connected = this.hosts.filter(({ agent, cut }) => agent && !cut);
      this.#elect(connected);
      if (this.leader) for (const host of connected) this.#exchange(host);
      this.clock.agenda.runUntil(this.clock.now() + stepMs);
      await rest(1);
      check();
    }
  }

  #announce(from: SimHost, term: number): void {
    if (from.cut === "all") return;
    this.target = from;
    const sender = decodeArp(encodeArp({ mac: from.mac, address, term }, address));
    for (const host of this.#rivalsOf(from)) if (host.agent) host.hear(sender, host.mac);
  }

  #rivalsOf(from: SimHost): SimHost[] {
    const passesArp = ({ cut }: SimHost): boolean => cut === null || cut === "ip";
    return this.holders.filter((host) => host !== from && passesArp(from) && passesArp(host));
  }

  #exchange(host: SimHost): void {
    const [stored, now] = [this.#records.get(ingressAddressKey), this.clock.now()];
    if (host.cached !== stored) host.agent.work.refresh();
    host.cached = stored;
    if (now < host.reportAt) return;
    host.reportAt = now + 1000;
    const { name, draining, report: ingressAddress } = host;
    const machine = {
      id: name,
      name,
      primaryIp: `10.0.0.${name[1]}`,
      clientUrl: name,
      metadata: {},
      draining,
      ingressAddress,
    };
    this.leader.table.take({ machine, ttlMs: 30_000, periodMs: 1000, since: 0, units: [], gone: [] }, now);
  }

  #elect(connected: SimHost[]): void {
    const { clock, random } = this;
    if (connected.length < 2 || (this.leader && !connected.includes(this.leader.host))) {
      this.leader?.stop.abort();
      this.leader = null;
      this.#electionAt = clock.now() + random.between(1000, 3500);
    }
    if (this.leader || clock.now() < this.#electionAt) return;
    const [stop, table] = [new AbortController(), new MachineTable({ ttlMs: 30_000, since: clock.now() })];
    const cluster = () => this.#cluster(table);
    this.leader = { host: random.pick(connected), stop, table };
    const isUnreachable = async (url, timeoutMs) => {
      const { isOn, cut } = this.hosts.find(({ name }) => name === url);
      return (!isOn || cut !== null) && sleep(clock, timeoutMs).then(() => true);
    };
    new AddressLeader({
      controller: {
        prober: new HostProber({ table, http: { isUnreachable }, clock, signal: stop.signal }),
        get cluster() {
          return cluster();
        },
        change: async (decide) => decide(cluster(), { record: (_key, value) => this.#write(value) }),
        onRecords() {},
        signal: stop.signal,
      },
      runCommand: ({ args }, signal) => {
        this.calls.push(args.map((each) => each.split("=")[0]).join(" "));
        return this.command(signal);
      },
      clock,
      logger: silent,
    });
  }

  #cluster(table: MachineTable) {
    return { table, now: this.clock.now(), catalog: { registry: { records: this.#records } } };
  }

  #write(record: object): void {
    this.#records.set(ingressAddressKey, { value: JSON.stringify(record), revision: ++this.#revision });
  }
}
