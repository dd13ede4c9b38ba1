/**
 * The machine reconciler: what this host is to hold (from the registry) against what it holds (from its driver) gives tasks
 * with reasons (fleet.md 7.1). One step takes one event and answers effects; the shell is agent/units/machine-loop.
 *
 * Each unit goes its own way, so one that fails delays nobody; at most one task per unit is under way:
 *
 *     wanted, absent            load                  not wanted, present            unload
 *     other content             unload, then load     loaded, wanted launched        start
 *     launched, wanted loaded   stop                  launched by an earlier order   stop, then start
 *     started by another unit, then wanted loaded by a new order                     stop
 *     only [X-Fleet] differs, or its place before or behind the fence                load: what runs goes on
 *
 * Without contact to the engine a host goes on as it is. Only units behind the fence (`Lost=stop`) need its confirmation, to start and
 * to go on running.
 */
import { assertNever } from "../../base/assert.ts";
import { backoffMs } from "../../base/backoff.ts";
import { Instant } from "../../base/ids.ts";
import { differInHiddenValues } from "../../base/previous-release/units.ts";
import type { FoundUnit } from "./driver.ts";
import { MultiMap } from "./multi-map.ts";
import type { Unit } from "./registry.ts";
import type { UnitReport } from "./report.ts";
import { isRunning, type LostMode, type SystemdState, sameState, unknownState } from "./state.ts";
import { withoutSection } from "./unit-file.ts";

export type UnitTask = "load" | "start" | "stop" | "unload";

export type MachineEvent = {
  readonly now: Instant;
} /** What an earlier process left here; given once, first. Hashes are of the found texts. */ & (
  | { readonly type: "found"; readonly units: readonly (FoundUnit & { readonly hash: string })[] }
  /** What this machine is to hold, as of a revision of the registry, and the cluster's LostMode for units that name none. */
  | {
      readonly type: "wanted";
      readonly units: ReadonlyMap<string, Unit>;
      readonly defaultLost: LostMode;
      readonly revision: number;
    }
  | { readonly type: "state"; readonly unit: string; readonly state: SystemdState }
  | { readonly type: "done"; readonly unit: string; readonly task: UnitTask }
  | { readonly type: "failed"; readonly unit: string; readonly task: UnitTask }
  /** The engine confirmed a report: units behind the fence may run until then. */
  | { readonly type: "confirmed"; readonly until: Instant }
  | { readonly type: "armed"; readonly until: Instant }
  | { readonly type: "arm-failed" }
  | { readonly type: "fenced" }
  | { readonly type: "wake" }
);

/** What the service manager is given of a unit. */
interface Given {
  readonly hash: string;
  readonly text: string;
  readonly fenced: boolean;
}

export type MachineEffect =
  | {
      readonly type: "task";
      readonly task: UnitTask;
      readonly unit: string;
      /** For `load`. */
      readonly given: Given;
      /** For `start`: Unit.order. */
      readonly order: number;
      readonly reason: string;
    }
  | { readonly type: "arm"; readonly until: Instant }
  /** What a report would say has changed. */
  | { readonly type: "report" }
  /** Wake this core then; replaces the former one. */
  | { readonly type: "wake"; readonly at: Instant };

type Task = Extract<MachineEffect, { type: "task" }>;

interface Held {
  given: Given;
  loaded: boolean;
  launched: boolean;
  /** The last order that was carried out (Unit.order); 0: nobody knows, and it counts as the present one. */
  order: number;
  busy: Task | null;
  /** The fence fired while a task was under way that only counts behind an open one. */
  fencedMeanwhile: boolean;
  /** It ran, and was stopped along with this unit, by an order for that one alone. So it starts along with it, too. */
  stoppedWith: string | null;
  failures: number;
  /** What failed last; the same again has to wait until `retryAt`, and longer each time. */
  failed: Task | null;
  retryAt: Instant;
  state: SystemdState;
  reported: UnitReport | null;
}

const neverArmed = Instant(Number.NEGATIVE_INFINITY);
const retryMs = { first: 250, max: 30_000 } as const;

export interface MachineOptions {
  /** The fence is moved when that gains at least this much. */
  readonly fenceStepMs: number;
  /** See UnitDriver. */
  readonly canFreeze?: boolean | undefined;
}

export class Machine {
  readonly #options: MachineOptions;
  readonly #held = new Map<string, Held>();
  #wanted: ReadonlyMap<string, Unit> | null = null;
  /** By unit, those that are to run and are bound to it. */
  #companions = new MultiMap<string>();
  #defaultLost: LostMode = "run";
  #revision = 0;
  #confirmedUntil = neverArmed;
  /** Units behind the fence may be started until then; later only after another confirmed report. */
  #armedUntil = neverArmed;
  /** Whether there has ever been a unit behind the fence. */
  #usesFence = false;
  #arming = false;
  #armRetryAt = neverArmed;
  #wakeAt: Instant | null = null;

  constructor(options: MachineOptions) {
    this.#options = options;
  }

  /** The revision of the registry up to which `reports` shows what this machine does about it. */
  get revision(): number {
    return this.#revision;
  }

  /** Every unit that is here, is coming, or is not quite gone. */
  reports(): UnitReport[] {
    return [...this.#held].map(([name, held]) => this.#reportOf(name, held));
  }

  /** The same object as long as it says the same: hosts have many units, and few of them change. */
  #reportOf(name: string, held: Held): UnitReport {
    const { reported: old, state } = held;
    const { hash } = held.given;
    const launched = held.launched && !this.#isReplaced(name, held);
    if (old && old.hash === hash && old.launched === launched && sameState(old, state)) return old;
    held.reported = { name, hash, launched, ...state };
    return held.reported;
  }

  /** Whether what runs is on its way out, to make room for another start: whoever waits for that must not take this one for it. */
  #isReplaced(name: string, { busy }: Held): boolean {
    if (busy?.task === "unload") return true;
    return busy?.task === "stop" && this.#wanted?.get(name)?.desired === "launched";
  }

  /** How many launched units are behind the fence. */
  get behindFence(): number {
    return [...this.#held.values()].filter(({ given, launched }) => given.fenced && launched).length;
  }

  step(event: MachineEvent): MachineEffect[] {
    const effects: MachineEffect[] = [];
    if (this.#armedUntil !== neverArmed && event.now >= this.#armedUntil) this.#disarmed();
    const changed = this.#take(event);
    // What happens to one unit concerns no other, but for those that were stopped with it.
    if ("unit" in event) this.#decideOne(event.unit, event.now, effects);
    else if (event.type !== "confirmed") this.#decideAll(event.now, effects);
    if (event.type === "done" && event.task === "start")
      this.#startCompanions(event.unit, event.now, effects);
    if (event.type !== "state") this.#armIfNeeded(event.now, effects);
    this.#wakeIfNeeded(event, effects);
    if (changed || effects.some((effect) => effect.type === "task")) effects.push({ type: "report" });
    return effects;
  }

  /** Whether a report would say something new. */
  #take(event: MachineEvent): boolean {
    switch (event.type) {
      case "found":
        for (const unit of event.units) this.#adopt(unit);
        return true;
      case "wanted":
        this.#wanted = event.units;
        this.#companions = companionsOf(event.units);
        this.#defaultLost = event.defaultLost;
        this.#revision = event.revision;
        return true;
      case "state":
        return this.#takeState(event.unit, event.state);
      case "done":
        this.#finish(event.unit, event.task);
        return true;
      case "failed":
        this.#fail(event.unit, event.now);
        return false;
      case "confirmed":
        if (event.until > this.#confirmedUntil) this.#confirmedUntil = event.until;
        return false;
      case "armed":
        this.#arming = false;
        if (event.until > this.#armedUntil) this.#armedUntil = event.until;
        return false;
      case "arm-failed":
        this.#arming = false;
        this.#armRetryAt = Instant(event.now + retryMs.first);
        return false;
      case "fenced":
        return this.#takeFence();
      case "wake":
        this.#wakeAt = null;
        return false;
      default:
        return assertNever(event);
    }
  }

  /** A unit that runs is taken over as it is; nothing is restarted. */
  #adopt({ name, hash, text, fenced, launched, order, state }: FoundUnit & { readonly hash: string }): void {
    if (fenced) this.#usesFence = true;
    const held = {
      ...fresh({ hash, text, fenced }),
      loaded: true,
      launched,
      order: launched ? order : 0,
      state,
    };
    forgetIfVanished(held);
    this.#held.set(name, held);
  }

  #takeState(unit: string, state: SystemdState): boolean {
    const held = this.#held.get(unit);
    if (!held || sameState(held.state, state)) return false;
    held.state = state;
    if (held.busy === null) forgetIfVanished(held);
    else forgetLaunchIfReloading(held);
    return true;
  }

  #finish(unit: string, task: UnitTask): void {
    const held = this.#held.get(unit)!;
    const { given, order } = held.busy!;
    held.busy = null;
    // One that cannot start since its file vanishes again and again is loaded again and again, too.
    if (task !== "load" || held.failed?.task === "load") held.failures = 0;
    if (task === "unload") this.#held.delete(unit);
    else if (task === "load") {
      held.loaded = true;
      held.given = given;
      if (held.fencedMeanwhile) held.launched = false;
    } else {
      held.launched = task === "start" && !held.fencedMeanwhile;
      held.order = order;
      held.stoppedWith = null;
    }
  }

  #fail(unit: string, now: Instant): void {
    const held = this.#held.get(unit)!;
    const { task, order } = held.busy!;
    if (!isSameAgain(held.failed, task, order)) held.failures = 0;
    held.failed = held.busy;
    held.busy = null;
    held.retryAt = Instant(now + backoffMs(retryMs, ++held.failures));
    // What was said of the unit during the task counts now.
    forgetIfVanished(held);
  }

  #takeFence(): boolean {
    this.#disarmed();
    let changed = false;
    for (const held of this.#held.values()) {
      if (!held.given.fenced && !held.busy?.given.fenced) continue;
      held.fencedMeanwhile = true;
      if (held.launched) changed = true;
      held.launched = false;
    }
    return changed;
  }

  /**
   * What was armed has fired, or is about to. Starting again takes a new confirmation, so that units do not flap in the
   * last moments of an old one.
   */
  #disarmed(): void {
    this.#armedUntil = neverArmed;
    this.#confirmedUntil = neverArmed;
  }

  #decideAll(now: Instant, effects: MachineEffect[]): void {
    // Before the registry has been read, nothing is known to be unwanted.
    if (this.#wanted === null) return;
    for (const [name, held] of this.#held) this.#decide(name, held, now, effects);
    for (const name of this.#wanted.keys()) if (!this.#held.has(name)) this.#decideOne(name, now, effects);
  }

  #decideOne(name: string, now: Instant, effects: MachineEffect[]): void {
    const wanted = this.#wanted?.get(name);
    const held = this.#held.get(name) ?? (wanted && fresh(this.#given(wanted)));
    if (this.#wanted === null || !held) return;
    this.#held.set(name, held);
    this.#decide(name, held, now, effects);
  }

  #given({ content: { hash, text }, requirements }: Unit): Given {
    const isLeased = requirements.replica?.leased && this.#options.canFreeze;
    const fenced = !isLeased && (requirements.lost ?? this.#defaultLost) === "stop";
    if (fenced) this.#usesFence = true;
    return { hash, text, fenced };
  }

  #decide(name: string, held: Held, now: Instant, effects: MachineEffect[]): void {
    if (held.busy !== null) return;
    const wanted = this.#wanted!.get(name);
    const given = wanted ? this.#given(wanted) : held.given;
    // An order to stop does not apply to a later start by another unit.
    const isStopped = !held.launched && !isRunning(held.state.active);
    if (wanted && (held.order === 0 || isStopped)) held.order = wanted.order;
    const next = nextTask(held, given, wanted);
    const order = wanted?.order ?? 0;
    if (!next || (now < held.retryAt && isSameAgain(held.failed, next.task, order))) return;
    if (now >= this.#armedUntil && needsLease(next.task, held, given)) return;
    if (next.task === "stop" || (held.launched && next.task === "unload")) this.#noteCompanions(name);
    held.busy = { type: "task", unit: name, given, order, ...next };
    held.fencedMeanwhile = false;
    forgetLaunchIfReloading(held);
    effects.push(held.busy);
  }

  /** Takes note of units that the service manager will stop along with this one, and of those that go with them. */
  #noteCompanions(unit: string): void {
    for (const name of this.#companions.get(unit)) {
      const held = this.#held.get(name);
      const runs = held?.launched && isRunning(held.state.active);
      // Each once: bonds may lead in circles.
      if (!runs || held.stoppedWith !== null) continue;
      held.stoppedWith = unit;
      this.#noteCompanions(name);
    }
  }

  #startCompanions(unit: string, now: Instant, effects: MachineEffect[]): void {
    for (const name of this.#companions.get(unit)) {
      const held = this.#held.get(name);
      if (held?.stoppedWith !== unit) continue;
      held.stoppedWith = null;
      held.launched = false;
      this.#decideOne(name, now, effects);
    }
  }

  /** The fence is armed only while something runs or is to start, so an idle host's service manager is left alone. */
  #armIfNeeded(now: Instant, effects: MachineEffect[]): void {
    const until = this.#confirmedUntil;
    if (this.#arming || until <= now || now < this.#armRetryAt) return;
    const gained = until - this.#armedUntil >= this.#options.fenceStepMs || this.#armedUntil <= now;
    if (!gained || !this.#fenceNeeded()) return;
    this.#arming = true;
    effects.push({ type: "arm", until });
  }

  #fenceNeeded(): boolean {
    if (!this.#usesFence) return false;
    for (const [name, held] of this.#held) {
      const wanted = this.#wanted?.get(name);
      if (!held.given.fenced && !(wanted && this.#given(wanted).fenced)) continue;
      if (held.launched || held.busy?.task === "start") return true;
      if (held.loaded && wanted?.desired === "launched") return true;
    }
    return false;
  }

  #wakeIfNeeded(event: MachineEvent, effects: MachineEffect[]): void {
    let at = Number.POSITIVE_INFINITY;
    for (const held of this.#held.values()) {
      if (held.busy === null && held.retryAt > event.now) at = Math.min(at, held.retryAt);
    }
    if (!this.#arming && this.#armRetryAt > event.now) at = Math.min(at, this.#armRetryAt);
    if (!Number.isFinite(at) || at === this.#wakeAt) return;
    this.#wakeAt = Instant(at);
    effects.push({ type: "wake", at: this.#wakeAt });
  }
}

function companionsOf(units: ReadonlyMap<string, Unit>): MultiMap<string> {
  const companions = new MultiMap<string>();
  for (const { name, desired, requirements } of units.values()) {
    if (desired !== "launched") continue;
    for (const other of requirements.bonds) companions.add(other, name);
  }
  return companions;
}

function nextTask(
  held: Held,
  given: Given,
  wanted: Unit | undefined,
): { task: UnitTask; reason: string } | undefined {
  if (!wanted) return { task: "unload", reason: "not scheduled to this machine" };
  const { desired, order } = wanted;
  if (!sameForDriver(held.given, given)) return { task: "unload", reason: "unit file changed" };
  if (!held.loaded) return { task: "load", reason: `desired state is ${desired}` };
  if (held.given.hash !== given.hash) return { task: "load", reason: "[X-Fleet] section changed" };
  if (held.given.fenced !== given.fenced)
    return { task: "load", reason: given.fenced ? "fencing enabled" : "fencing disabled" };
  if (!held.launched && desired === "launched") return { task: "start", reason: "desired state is launched" };
  if (!held.launched && held.order === order) return undefined;
  if (desired === "loaded") return { task: "stop", reason: "desired state is loaded" };
  if (held.order !== order) return { task: "stop", reason: "unit was stopped and relaunched" };
  return undefined;
}

/** Not what was asked for since: to let a unit go, to replace its content, or to launch it anew. Those wait for nothing. */
function isSameAgain(failed: Task | null, task: UnitTask, order: number): boolean {
  return failed?.order === order && (failed.task === "unload") === (task === "unload");
}

/** What runs may go behind the fence, and what is there may start, only while that is open. */
function needsLease(task: UnitTask, held: Held, given: Given): boolean {
  if (!given.fenced) return false;
  return task === "start" || (task === "load" && held.launched && !held.given.fenced);
}

/** Service managers do not read [X-Fleet]. */
function sameForDriver(one: Given, other: Given): boolean {
  if (one.hash === other.hash || differInHiddenValues(one.text, other.text)) return true;
  return withoutSection(one.text, "X-Fleet") === withoutSection(other.text, "X-Fleet");
}

/** The service manager knows no file of this name any more: somebody removed it, and it has to be loaded again. */
function forgetIfVanished(held: Held): void {
  if (held.state.load !== "not-found") return;
  held.loaded = false;
  held.launched = false;
}

/**
 * Loading a unit that the service manager does not know ends its launch (UnitDriver.load), so a start has to follow. A replica can be in
 * that state after its start, because the start does not wait for the service manager.
 */
function forgetLaunchIfReloading(held: Held): void {
  if (held.busy?.task === "load" && held.state.load === "not-found") held.launched = false;
}

function fresh(given: Given): Held {
  return {
    given,
    loaded: false,
    launched: false,
    order: 0,
    busy: null,
    fencedMeanwhile: false,
    stoppedWith: null,
    failures: 0,
    failed: null,
    retryAt: Instant(Number.NEGATIVE_INFINITY),
    state: unknownState,
    reported: null,
  };
}
