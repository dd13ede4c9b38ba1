/** One disk fault at a time on three servers, while the usual clients run and are checked. */
import type { Clock } from "../../../src/base/ports.ts";
import { sleep } from "../../../src/base/sleep.ts";
import type { KvError } from "../../../src/store/state/errors.ts";
import type { Faults } from "./faults.ts";
import type { Host } from "./host.ts";
import type { Turns } from "./turns.ts";

export interface DiskScenarioModules {
  readonly turns: Turns;
  readonly clock: Clock;
  readonly hosts: readonly Host[];
  readonly faults: Faults;
  readonly violate: (problem: string) => void;
}

interface Scenario {
  readonly fault: { type: "hung-disk" | "full-disk" } | { type: "slow-disk"; syncMs: number };
  /** 0 is the leader. */
  readonly on: readonly number[];
  readonly elections: number;
  readonly behind: readonly number[];
  /** The result of a put on server 2. */
  readonly put?: string;
}

const scenarios: readonly Scenario[] = [
  { fault: { type: "hung-disk" }, on: [0], elections: 1, behind: [0], put: "ok" },
  { fault: { type: "hung-disk" }, on: [1], elections: 0, behind: [1], put: "ok" },
  { fault: { type: "hung-disk" }, on: [0, 1], elections: 0, behind: [] },
  { fault: { type: "slow-disk", syncMs: 300 }, on: [0], elections: 0, behind: [], put: "ok" },
  { fault: { type: "slow-disk", syncMs: 4000 }, on: [0, 1, 2], elections: 0, behind: [] },
  { fault: { type: "full-disk" }, on: [0], elections: 1, behind: [], put: "ok" },
  { fault: { type: "full-disk" }, on: [2], elections: 0, behind: [], put: "ok" },
  { fault: { type: "full-disk" }, on: [0, 1], elections: 0, behind: [], put: "kv.no-space" },
];

export class DiskScenarios {
  readonly #modules: DiskScenarioModules;
  readonly counts = { scenarios: 0 };

  constructor(modules: DiskScenarioModules) {
    this.#modules = modules;
  }

  async run(): Promise<void> {
    await sleep(this.#modules.clock, 8000);
    for (const scenario of scenarios) await this.#check(scenario);
  }

  async #check({ fault, on, elections, behind, put }: Scenario): Promise<void> {
    const { turns, clock, faults, violate } = this.#modules;
    const leads = (host: Host): number => Number(host.server!.shell.role === "leader");
    const hosts = this.#modules.hosts.toSorted((left, right) => leads(right) - leads(left));
    const servers = hosts.map(({ server }) => server!);
    const expect = (what: string, found: unknown, wanted: unknown): void => {
      if (found !== wanted) violate(`${fault.type} on ${on}: ${what} is ${found}, not ${wanted}`);
    };
    const term = servers[0]!.shell.term + elections;
    const ended = new Set<number>();
    const stops = servers.map(({ gate }, n) => gate.untilLeaderLost!(new Map(), () => ended.add(n)));
    for (const n of on)
      turns.after(0, null, () =>
        faults.begin({ ...fault, host: hosts[n]!.index, ms: 15_000, atMs: turns.now }),
      );

    await sleep(clock, 7000);
    for (const [n, { shell, isBehind }] of servers.entries()) {
      expect(`the term of ${n}`, shell.term, term);
      expect(`the leader of ${n}`, shell.leader, hosts.find(leads)?.memberId);
      expect(`isBehind of ${n}`, isBehind(), behind.includes(n));
    }
    if (put) expect("a put", await this.#put(hosts[2]!), put);

    await sleep(clock, 15_000);
    for (const [n, { shell, isBehind }] of servers.entries()) {
      expect(`a later put on ${n}`, await this.#put(hosts[n]!), "ok");
      expect(`the later term of ${n}`, shell.term, term);
      expect(`the later isBehind of ${n}`, isBehind(), false);
      expect(`the end of a stream on ${n}`, ended.has(n), behind.includes(n));
      stops[n]?.();
    }
    this.counts.scenarios++;
  }

  async #put({ server, life }: Host): Promise<string> {
    const { turns, clock } = this.#modules;
    let result = "";
    turns.after(0, life!.process, async () => {
      result = await server!.kv.put({ key: Buffer.from("/disks") }).then(
        () => "ok",
        ({ code }: KvError) => code,
      );
    });
    while (result === "") await sleep(clock, 100);
    return result;
  }
}
