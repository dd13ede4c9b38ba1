/**
 * Several agents' units modules on one store in virtual time: the real engine, reconcilers and shells, fake hosts, a network
 * that loses reports and is cut, one way or both, processes that freeze and die, clocks that drift. After every step it is checked that
 * no unit with `Lost=stop` runs twice, and that none was stopped more often than the registry took it from its host.
 */

import { Instant } from "../../src/base/ids.ts";
import { silent } from "../../src/base/ports.ts";
import { type KvClient, KvError, type WatchSink, type WatchStream } from "../../src/store/state/kv.ts";
import { AlarmAction, AlarmRequest, AlarmType } from "../../src/store/state/wire/admin-messages.ts";
import type { UnitDriver } from "../../src/units/core/driver.ts";
import type { Unit } from "../../src/units/core/registry.ts";
import { readReport } from "../../src/units/core/report.ts";
import type { LostMode } from "../../src/units/core/state.ts";
import type { UnitOption } from "../../src/units/core/unit-file.ts";
import type { LeaderLocator, PeerHttp } from "../../src/units/shell/ports.ts";
import { RegistryView } from "../../src/units/shell/registry-view.ts";
import type { UnitsModule } from "../../src/units/shell/units.ts";
import { askEngine } from "./ask-engine.ts";
import { FakeUnitHost } from "./fake-unit-host.ts";
import { MemoryKv } from "./memory-kv.ts";
import type { SeededRandom } from "./random.ts";
import { startUnits } from "./start-units.ts";
import { HostClock, ProcessClock, rest, VirtualClock } from "./virtual-clock.ts";

export interface UnitsWorldOptions {
  readonly agents: number;
  readonly ttlMs: number;
  readonly stepMs: number;
  /** How much slower or faster than the world a host's clock may go: 0.1 is ten percent. */
  readonly drift?: number;
  /** How fast each host's clock goes, instead of a rate drawn by `drift`. */
  readonly rates?: readonly number[];
}

/** Which ways to and from an agent are cut. */
type Cut = "none" | "both" | "out" | "in";

interface Agent {
  readonly id: string;
  readonly url: string;
  readonly host: FakeUnitHost;
  readonly hostClock: HostClock;
  clock: ProcessClock;
  kv: CuttableKv;
  module: UnitsModule | null;
  cut: Cut;
  /** Boots of the host: a new one is a new incarnation. */
  boots: number;
}

export class UnitsWorld {
  readonly clock: VirtualClock = new VirtualClock();
  readonly store: MemoryKv = new MemoryKv();
  readonly agents: Agent[] = [];
  readonly #options: UnitsWorldOptions;
  readonly #random: SeededRandom;
  /** Index of the true leader, and per agent the leader that it believes in. */
  #leader = 0;
  readonly #believes: number[] = [];
  /** The registry as it is, and how often it took each unit from each host: `m1 a.service`. */
  readonly #registry: RegistryView;
  readonly #leavers = new Set<string>();
  readonly #wanted = new Map<string, string>();
  readonly #withdrawn = new Map<string, number>();
  /** Chance that a report or its answer is lost. */
  loss = 0;
  /** Chance that one takes longer than a fence can wait for, and that a transaction waits as long for the store's disk. */
  slow = 0;

  constructor(options: UnitsWorldOptions, modules: { random: SeededRandom }) {
    this.#options = options;
    this.#random = modules.random;
    this.#registry = new RegistryView({ kv: this.store, clock: this.clock, logger: silent });
    this.#registry.onChange(() => this.#noteWithdrawals());
    const drift = options.drift ?? 0;
    for (let i = 0; i < options.agents; i++) {
      const rate = options.rates?.[i] ?? 1 + (drift * (this.#random.below(2001) - 1000)) / 1000;
      const hostClock = new HostClock(this.clock, { rate, offsetMs: drift && this.#random.below(1e6) });
      const clock = new ProcessClock(hostClock);
      const host = new FakeUnitHost({ stepMs: () => this.#random.below(60) }, { clock: hostClock });
      const kv = new CuttableKv(this.store, clock, () => this.#storeTakes());
      this.agents.push({
        id: `m${i + 1}`,
        url: `http://m${i + 1}`,
        host,
        hostClock,
        clock,
        kv,
        module: null,
        cut: "none",
        boots: 1,
      });
      this.#believes.push(0);
    }
  }

  async boot(index: number): Promise<void> {
    const agent = this.agents[index]!;
    agent.clock = new ProcessClock(agent.hostClock);
    agent.kv = new CuttableKv(this.store, agent.clock, () => this.#storeTakes());
    agent.kv.cut = agent.cut;
    agent.module = await startUnits(
      {
        machineId: agent.id,
        incarnation: `${agent.id} ${agent.boots}`,
        formerly: `${agent.id} ${agent.boots - 1}`,
        name: agent.id,
        primaryIp: "",
        metadata: {},
        agentTtlMs: this.#options.ttlMs,
      },
      {
        kv: agent.kv.client,
        driver: freezable(agent.host.connect(), agent.clock),
        reopenDriver: async () => freezable(agent.host.connect(), agent.clock),
        leader: this.#locator(index),
        clock: agent.clock,
        logger: silent,
        http: this.#http(index),
      },
    );
  }

  /** SIGKILL of the agent: what it started runs on. */
  async kill(index: number): Promise<void> {
    const agent = this.agents[index]!;
    const { module } = agent;
    agent.module = null;
    agent.kv.cut = "both";
    await module?.close();
  }

  /** The agent hands its units over; resolves when it has. It stops what nobody takes, too, and may do so. */
  leave(index: number): Promise<void> {
    const agent = this.agents[index]!;
    this.#leavers.add(agent.id);
    return agent.module!.leave(60_000);
  }

  async powerOff(index: number): Promise<void> {
    await this.kill(index);
    this.agents[index]!.host.powerOff();
    this.agents[index]!.boots++;
  }

  cut(index: number, cut: Cut): void {
    const agent = this.agents[index]!;
    agent.cut = cut;
    agent.kv.setCut(cut);
  }

  /** A new leader; the others hear of it within `hearsMs`, by default soon or, rarely, much later. */
  elect(index: number, hearsMs: () => number = () => this.#hearsMs()): void {
    this.#leader = index;
    this.#believes[index] = index;
    for (let i = 0; i < this.agents.length; i++) {
      if (i === index) continue;
      const hearsAt = Instant(this.clock.now() + hearsMs());
      this.clock.at(hearsAt, () => {
        this.#believes[i] = this.#leader;
      });
    }
  }

  /** An agent that is up and reachable, to talk to. */
  anyAgent(): UnitsModule | undefined {
    return (
      this.agents.find(({ module, cut, clock }) => module && cut === "none" && !clock.frozen)?.module ??
      undefined
    );
  }

  options(lost: LostMode): UnitOption[] {
    return [
      { section: "Service", name: "ExecStart", value: "/bin/sleep 1000" },
      { section: "X-Fleet", name: "Lost", value: lost },
    ];
  }

  async pass(ms: number): Promise<void> {
    for (const end = this.clock.now() + ms; this.clock.now() < end; ) {
      this.clock.agenda.runUntil(Math.min(end, this.clock.now() + this.#options.stepMs));
      await rest(2);
      this.#check();
    }
  }

  /** Where each unit runs: `a.service` -> `m2`. */
  places(): Record<string, string> {
    const places: Record<string, string> = {};
    for (const { id, host } of this.agents) {
      for (const unit of host.units.keys()) if (host.running(unit)) places[unit] = id;
    }
    return places;
  }

  /** Every process that runs: `a.service on m2`. */
  processes(): string[] {
    return this.agents.flatMap(({ id, host }) =>
      [...host.units.keys()].filter((unit) => host.running(unit)).map((unit) => `${unit} on ${id}`),
    );
  }

  async close(): Promise<void> {
    this.#registry.close();
    for (let i = 0; i < this.agents.length; i++) await this.kill(i);
  }

  /** The alarm NOSPACE: nothing can be written, except to remove something. */
  setFull(isFull: boolean): void {
    const action = isFull ? AlarmAction.ACTIVATE : AlarmAction.DEACTIVATE;
    this.store.store.alarms.apply(
      AlarmRequest.create({ action, memberID: 1n, alarm: AlarmType.NOSPACE }),
      [],
    );
  }

  /** How long a transaction is under way before it happens. */
  async #storeTakes(): Promise<void> {
    if (this.slow === 0 || !this.#random.chance(this.slow)) return;
    const at = Instant(this.clock.now() + this.#random.below(800));
    await new Promise<void>((resolve) => void this.clock.at(at, resolve));
  }

  #hearsMs(): number {
    return this.#random.below(this.#random.chance(0.2) ? 20_000 : 300);
  }

  #check(): void {
    const seen = new Map<string, string>();
    for (const { id, host } of this.agents) {
      for (const [unit, stops] of this.#leavers.has(id) ? [] : host.stops) {
        const withdrawn = this.#withdrawn.get(`${id} ${unit}`) ?? 0;
        if (stops > withdrawn)
          throw new Error(
            `at ${this.clock.now()} ms ${id} had stopped ${unit} ${stops} times, for ${withdrawn}`,
          );
      }
      for (const [unit, { fenced }] of host.units) {
        if (!fenced || !host.running(unit)) continue;
        const other = seen.get(unit);
        if (other) throw new Error(`at ${this.clock.now()} ms ${unit} runs on ${other} and on ${id}`);
        seen.set(unit, id);
      }
    }
  }

  #noteWithdrawals(): void {
    const { units } = this.#registry.registry;
    for (const [place, was] of this.#wanted) {
      const [id, name] = place.split(" ");
      const unit = units.get(name!);
      if (unit && unit.target === id && unit.desired === "launched" && was === orderOf(unit)) continue;
      this.#wanted.delete(place);
      this.#withdrawn.set(place, (this.#withdrawn.get(place) ?? 0) + 1);
    }
    for (const unit of units.values())
      if (unit.target && unit.desired === "launched")
        this.#wanted.set(`${unit.target} ${unit.name}`, orderOf(unit));
  }

  #locator(index: number): LeaderLocator {
    return {
      leader: async () => {
        const leader = this.#believes[index]!;
        return { url: this.agents[leader]!.url, self: leader === index };
      },
    };
  }

  #http(from: number): PeerHttp {
    return {
      request: async (url, { body, timeoutMs }) => {
        const to = this.agents.findIndex((agent) => url.startsWith(`${agent.url}/`));
        await this.#travel(from, to, timeoutMs);
        const target = this.agents[to]!.module!;
        const answer =
          body === undefined ? await askEngine(target, url) : await target.report(readReport(body)!);
        await this.#travel(to, from, timeoutMs);
        return answer;
      },
    };
  }

  /** One way: takes time, and may not arrive. A frozen process takes it when it thaws. */
  async #travel(from: number, to: number, timeoutMs: number): Promise<void> {
    const cut = (): boolean =>
      /both|out/.test(this.agents[from]!.cut) || /both|in/.test(this.agents[to]!.cut);
    const lost = cut() || this.#random.chance(this.loss);
    const wait = lost ? timeoutMs : this.#random.below(this.#random.chance(this.slow) ? 800 : 30);
    await new Promise<void>((resolve) => {
      this.clock.at(Instant(this.clock.now() + wait), () => this.agents[to]!.clock.whenThawed(resolve));
    });
    if (lost || cut() || !this.agents[to]!.module) throw new Error("lost");
  }
}

/** What was to run, and by which order. */
function orderOf({ order, content }: Unit): string {
  return `${order} ${content.hash}`;
}

/** The outcome of a call, which a frozen process learns only when it thaws. */
function heard<Result>(call: Promise<Result>, clock: ProcessClock): Promise<Result> {
  return call.finally(() => new Promise<void>((resolve) => clock.whenThawed(resolve)));
}

/** The service manager goes on while the agent is frozen; its answers and events wait. */
function freezable(driver: UnitDriver, clock: ProcessClock): UnitDriver {
  return {
    ...driver,
    load: (...args) => heard(driver.load(...args), clock),
    start: (...args) => heard(driver.start(...args), clock),
    stop: (unit) => heard(driver.stop(unit), clock),
    unload: (unit) => heard(driver.unload(unit), clock),
    arm: (until) => heard(driver.arm(until), clock),
    listen: (listener) => driver.listen((event) => clock.whenThawed(() => listener(event))),
  };
}

/** A store that can be out of reach, and whose answers and events wait while the agent is frozen. */
class CuttableKv {
  cut: Cut = "none";
  readonly #streams = new Set<() => void>();
  readonly #clock: ProcessClock;

  /** The store as seen through this gate. */
  readonly client: KvClient;

  constructor(store: KvClient, clock: ProcessClock, takes: () => Promise<void>) {
    this.#clock = clock;
    const call = (name: string): ((...args: unknown[]) => Promise<unknown>) => {
      const method = Reflect.get(store, name) as (...args: unknown[]) => Promise<unknown>;
      return async (...args) => {
        if (/both|out/.test(this.cut)) throw new KvError("kv.unavailable");
        if (name === "txn") await takes();
        const answer = await heard(method.apply(store, args), clock);
        if (this.cut !== "none") throw new KvError("kv.unavailable");
        return answer;
      };
    };
    const openWatch = (sink: WatchSink): WatchStream => this.#openWatch(store, sink);
    const get = (_target: object, name: string): unknown => (name === "openWatch" ? openWatch : call(name));
    this.client = new Proxy({}, { get }) as KvClient;
  }

  setCut(cut: Cut): void {
    this.cut = cut;
    if (cut !== "none") for (const end of [...this.#streams]) end();
  }

  #openWatch(store: KvClient, sink: WatchSink): WatchStream {
    const state: { open: boolean; inner: WatchStream | null } = { open: true, inner: null };
    const end = (): void => {
      if (!state.open) return;
      state.open = false;
      this.#streams.delete(end);
      state.inner?.close();
      this.#clock.whenThawed(() => sink.closed(new KvError("kv.unavailable")));
    };
    if (this.cut !== "none") queueMicrotask(end);
    else {
      state.inner = store.openWatch({
        deliver: (response) => {
          if (!this.#clock.frozen) return !state.open || sink.deliver(response);
          this.#clock.whenThawed(() => state.open && sink.deliver(response));
          return true;
        },
        closed: () => end(),
      });
    }
    this.#streams.add(end);
    return {
      create: (request) => state.inner?.create(request),
      cancel: (id) => state.inner?.cancel(id),
      requestProgress: () => state.inner?.requestProgress(),
      resume: () => state.inner?.resume(),
      close: () => {
        state.open = false;
        this.#streams.delete(end);
        state.inner?.close();
      },
    };
  }
}
