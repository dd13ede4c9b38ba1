/**
 * The life of a timer with systemd's semantics (fleet.md 11.6), as a state machine: an event in, effects out.
 *
 *     dead -> waiting -> running -> waiting ...     or, if no trigger can come any more, -> elapsed
 *
 * `running` lasts as long as the unit that it started. Two clocks are at work: spans count on the one that lasts as long as the host is up,
 * calendar expressions on that of the wall.
 */
import { assertNever } from "../../../../base/assert.ts";
import { Instant } from "../../../../base/ids.ts";
import { nextElapse } from "../directives/calendar-next.ts";
import { TimeZone } from "../directives/time-zone.ts";
import type { TimerSettings, TimerTrigger } from "../directives/timer-keys.ts";

export type TimerPhase = "dead" | "waiting" | "running" | "elapsed";

export const activeStateOfTimer: Readonly<Record<TimerPhase, string>> = {
  dead: "inactive",
  waiting: "active",
  running: "active",
  elapsed: "active",
};

/** A moment on both clocks. */
export interface Moment {
  readonly now: Instant;
  /** Milliseconds since 1970. */
  readonly wallMs: number;
}

/** Plain data, so that the next agent goes on with it. */
export interface TimerData {
  phase: TimerPhase;
  startedAt: Moment | null;
  /** When it last started its unit. Of a run before this boot only the wall clock is known. */
  triggeredAt: { readonly now: Instant | null; readonly wallMs: number } | null;
  /** When it elapses next, by either clock. */
  next: { readonly at: Instant | null; readonly wallMs: number | null } | null;
  /** When the clocks are looked at again. */
  lookAt: Instant | null;
  /** The clocks as they were looked at last; missing in what an older agent wrote down. */
  lookedAt?: Moment;
  /** Of the unit that it starts: whether it runs, when it last began to, and when it last ended. */
  unitRuns: boolean;
  unitStartedAt: Instant | null;
  unitEndedAt: Instant | null;
}

export type TimerEvent = TimerInput &
  Moment & {
    /** In [0, 1), for RandomizedDelaySec=. */
    readonly chance: number;
  };

export type TimerInput =
  | {
      readonly type: "start";
      /** When a persistent timer last started its unit, by the wall clock; null if never. */
      readonly persistedMs: number | null;
    }
  | { readonly type: "stop" }
  | { readonly type: "wake" }
  /** The state of the unit that it starts; also told when a start has come to nothing. */
  | { readonly type: "unit"; readonly runs: boolean };

export type TimerEffect =
  | { readonly type: "start-unit"; readonly unit: string }
  /** To be kept where it outlives the host. */
  | { readonly type: "persist"; readonly wallMs: number };

export interface TimerContext {
  readonly settings: TimerSettings;
  /** Of the machine, for expressions that name none. */
  readonly timeZone: string;
  readonly managerStartedAt: Instant;
  /** In [0, 1): what FixedRandomDelay= has instead of chance. */
  readonly fixedChance: number;
}

/** The wall clock may be set at any time, so who waits for it looks at it this often. */
const lookMs = 60_000;
/** Clocks that go a little slower than each other have not been set. */
const driftMs = 1_000;

/** A unit that ends at once must not be started without a pause. */
const restMs = 50;

export function freshTimer(): TimerData {
  return {
    phase: "dead",
    startedAt: null,
    triggeredAt: null,
    next: null,
    lookAt: null,
    unitRuns: false,
    unitStartedAt: null,
    unitEndedAt: null,
  };
}

export class UnitTimer {
  readonly data: TimerData;
  readonly #context: TimerContext;
  #effects: TimerEffect[] = [];

  constructor(context: TimerContext, data: TimerData) {
    this.#context = context;
    this.data = data;
  }

  /** When it wants to be woken; null: never. */
  get wakeAt(): Instant | null {
    return this.data.phase === "waiting" ? this.data.lookAt : null;
  }

  step(event: TimerEvent): TimerEffect[] {
    this.#effects = [];
    switch (event.type) {
      case "start":
        this.#start(event, event.persistedMs);
        break;
      case "stop":
        this.data.phase = "dead";
        break;
      case "wake":
        if (this.data.phase !== "waiting") break;
        if (this.#isSetBack(event)) this.#plan(event, "again");
        else this.#look(event);
        break;
      case "unit":
        this.#unitChanged(event, event.runs);
        break;
      default:
        assertNever(event);
    }
    return this.#effects;
  }

  #start(event: TimerEvent, persistedMs: number | null): void {
    const { data } = this;
    if (data.phase !== "dead") return;
    const { persistent } = this.#context.settings;
    data.startedAt = { now: event.now, wallMs: event.wallMs };
    data.triggeredAt = persistent && persistedMs !== null ? { now: null, wallMs: persistedMs } : null;
    // A timer that never ran has missed nothing yet; from now on it can.
    if (persistent && persistedMs === null) this.#effects.push({ type: "persist", wallMs: event.wallMs });
    this.#plan(event, "anew");
  }

  #unitChanged(event: TimerEvent, runs: boolean): void {
    const { data } = this;
    if (runs && !data.unitRuns) data.unitStartedAt = event.now;
    if (!runs && data.unitRuns) data.unitEndedAt = event.now;
    data.unitRuns = runs;
    const over = data.phase === "running" && !runs;
    if (over || data.phase === "elapsed" || (data.phase === "waiting" && !this.#isDue(event)))
      this.#plan(event, "again");
  }

  /** Finds the trigger that comes first. */
  #plan(event: TimerEvent, when: "anew" | "again"): void {
    const { settings, fixedChance } = this.#context;
    const delay = settings.randomDelayMs * (settings.fixedRandomDelay ? fixedChance : event.chance);
    let at: number | null = null;
    let wallMs: number | null = null;
    for (const trigger of settings.triggers) {
      if (trigger.type === "calendar") wallMs = earlier(wallMs, this.#nextOfCalendar(trigger, event));
      else at = earlier(at, this.#nextOfSpan(trigger, event, when));
    }
    if (at === null && wallMs === null) {
      this.data.phase = this.#staysWhenElapsed ? "elapsed" : "dead";
      this.data.next = null;
      return;
    }
    const rested = (this.data.triggeredAt?.now ?? Number.NEGATIVE_INFINITY) + restMs;
    this.data.phase = "waiting";
    this.data.next = {
      at: at === null ? null : Instant(Math.max(at + delay, rested)),
      wallMs: wallMs === null ? null : wallMs + delay,
    };
    this.#look(event);
  }

  get #staysWhenElapsed(): boolean {
    const { remainAfterElapse, triggers } = this.#context.settings;
    return remainAfterElapse || triggers.some((trigger) => trigger.type === "after" && isOfUnit(trigger));
  }

  #nextOfCalendar({ calendar }: Extract<TimerTrigger, { type: "calendar" }>, { now, wallMs }: Moment) {
    const { timeZone, managerStartedAt } = this.#context;
    const last = this.data.triggeredAt ?? this.data.startedAt!;
    // A clock that was wrong, and was set back since, has runs in its future: they come again.
    const since = Math.min(last.wallMs, wallMs);
    const next = nextElapse(calendar, since, new TimeZone(calendar.timeZone ?? timeZone));
    // What was missed while the manager was away is due since it came back: a random delay counts from there.
    return next === null ? null : Math.max(next, wallMs - (now - managerStartedAt));
  }

  /** Null: it cannot come, or it comes once and has been. */
  #nextOfSpan(
    trigger: Extract<TimerTrigger, { type: "after" }>,
    event: TimerEvent,
    when: "anew" | "again",
  ): number | null {
    const base = this.#baseOf(trigger);
    if (base === null) return null;
    const next = base + trigger.delayMs;
    const spent = when === "again" && !isOfUnit(trigger) && next <= event.now;
    return spent ? null : next;
  }

  #baseOf({ base }: Extract<TimerTrigger, { type: "after" }>): number | null {
    const { startedAt, triggeredAt, unitStartedAt, unitEndedAt } = this.data;
    switch (base) {
      case "active":
        return startedAt!.now;
      case "boot":
        return 0;
      case "startup":
        return this.#context.managerStartedAt;
      case "unit-active":
        return later(unitStartedAt, triggeredAt?.now ?? null);
      case "unit-inactive":
        return later(unitEndedAt, triggeredAt?.now ?? null);
      default:
        return assertNever(base);
    }
  }

  /** Elapses if it is time, else sees to it that it is woken. */
  #look(event: TimerEvent): void {
    if (this.#isDue(event)) {
      this.#elapse(event);
      return;
    }
    this.data.lookedAt = { now: event.now, wallMs: event.wallMs };
    const { at, wallMs } = this.data.next!;
    const byWall = wallMs === null ? null : event.now + Math.min(wallMs - event.wallMs, lookMs);
    this.data.lookAt = Instant(earlier(at, byWall)!);
  }

  /** What was planned by a clock that went ahead would come late, perhaps by years. */
  #isSetBack({ now, wallMs }: Moment): boolean {
    const { lookedAt } = this.data;
    return lookedAt !== undefined && wallMs - lookedAt.wallMs < now - lookedAt.now - driftMs;
  }

  #isDue({ now, wallMs }: Moment): boolean {
    const { next } = this.data;
    return next !== null && ((next.at ?? now + 1) <= now || (next.wallMs ?? wallMs + 1) <= wallMs);
  }

  #elapse({ now, wallMs }: Moment): void {
    const { unit, persistent } = this.#context.settings;
    this.data.phase = "running";
    this.data.next = null;
    this.data.triggeredAt = { now, wallMs };
    if (persistent) this.#effects.push({ type: "persist", wallMs });
    this.#effects.push({ type: "start-unit", unit });
  }
}

/** Triggers that come again with every run of the unit. */
function isOfUnit({ base }: Extract<TimerTrigger, { type: "after" }>): boolean {
  return base === "unit-active" || base === "unit-inactive";
}

function earlier(one: number | null, other: number | null): number | null {
  if (one === null || other === null) return one ?? other;
  return Math.min(one, other);
}

function later(one: Instant | null, other: Instant | null): Instant | null {
  if (one === null || other === null) return one ?? other;
  return Instant(Math.max(one, other));
}
