/** Timers on two clocks that the test moves. */
import { test } from "tap";
import { Instant } from "../../../../../src/base/ids.ts";
import { loadUnit } from "../../../../../src/units/supervisor/core/directives/load-unit.ts";
import {
  freshTimer,
  type TimerEffect,
  type TimerEvent,
  UnitTimer,
} from "../../../../../src/units/supervisor/core/timer/timer.ts";
import { specifierHost } from "../../../../support/specifier-host.ts";

type Told = TimerEvent extends infer Event
  ? Event extends TimerEvent
    ? Omit<Event, "now" | "wallMs" | "chance">
    : never
  : never;

const minute = 60_000;

/** A host that has been up for an hour; its manager for half of it. */
class World {
  now = 60 * minute;
  wallMs = Date.parse("2026-03-10T12:00:00Z");
  chance = 0;
  timer: UnitTimer;
  readonly #context: ConstructorParameters<typeof UnitTimer>[0];

  constructor(lines: string) {
    const unit = loadUnit("a.timer", `[Timer]\n${lines}`, specifierHost);
    if (unit.load !== "loaded" || unit.body.type !== "timer") throw new Error("not a timer");
    const settings = unit.body.timer;
    this.#context = { settings, timeZone: "UTC", managerStartedAt: Instant(30 * minute), fixedChance: 0.5 };
    this.timer = new UnitTimer(this.#context, freshTimer());
  }

  tell(event: Told): string[] {
    const { now, wallMs, chance } = this;
    return this.timer.step({ ...event, now: Instant(now), wallMs, chance } as TimerEvent).map(told);
  }

  start(persistedMs: number | null = null): string[] {
    return this.tell({ type: "start", persistedMs });
  }

  pass(ms: number): void {
    this.now += ms;
    this.wallMs += ms;
  }

  /** Lets time go on to where it elapses; the minutes that took, or null if it does not within a month. */
  untilElapsed(): number | null {
    const from = this.now;
    while (this.timer.wakeAt !== null && this.now - from < 31 * 24 * 60 * minute) {
      this.pass(Math.max(0, this.timer.wakeAt - this.now));
      if (this.tell({ type: "wake" }).includes("start a.service")) return (this.now - from) / minute;
    }
    return null;
  }

  /** The next agent goes on with what this one has written down. */
  takeOver(): void {
    this.timer = new UnitTimer(this.#context, JSON.parse(JSON.stringify(this.timer.data)));
  }

  /** The unit runs for a while. */
  run(minutes: number): void {
    this.tell({ type: "unit", runs: true });
    this.pass(minutes * minute);
    this.tell({ type: "unit", runs: false });
  }
}

function told(effect: TimerEffect): string {
  return effect.type === "persist" ? "persist" : `start ${effect.unit}`;
}

test("a span that comes once", async (t) => {
  const world = new World("OnActiveSec=5min");
  world.start();
  t.equal(world.untilElapsed(), 5);
  t.equal(world.timer.data.phase, "running");
  world.run(1);
  t.equal(world.timer.data.phase, "elapsed");
  world.tell({ type: "stop" });
  t.strictSame(world.start(), []);
  t.equal(world.untilElapsed(), 5, "anew with every start");
  const leaving = new World("OnActiveSec=1min\nRemainAfterElapse=no");
  leaving.start();
  leaving.untilElapsed();
  leaving.run(1);
  t.equal(leaving.timer.data.phase, "dead");
});

test("a span since the boot that is over elapses at once, and not again", async (t) => {
  for (const lines of ["OnBootSec=5min", "OnStartupSec=5min", "OnBootSec=0"]) {
    const world = new World(lines);
    t.strictSame(world.start(), ["start a.service"], lines);
    world.run(1);
    t.equal(world.untilElapsed(), null, lines);
  }
  const world = new World("OnBootSec=90min");
  world.start();
  t.equal(world.untilElapsed(), 30);
});

test("spans since the unit's last run", async (t) => {
  const active = new World("OnBootSec=0\nOnUnitActiveSec=10min");
  active.start();
  active.run(4);
  t.equal(active.untilElapsed(), 6);
  active.run(12);
  t.equal(active.timer.data.phase, "running", "a run that was missed is made up for once it is over");
  active.run(1);
  t.equal(active.untilElapsed(), 9);
  const inactive = new World("OnActiveSec=1min\nOnUnitInactiveSec=10min");
  inactive.start();
  t.equal(inactive.untilElapsed(), 1);
  inactive.run(4);
  t.equal(inactive.untilElapsed(), 10);
  const never = new World("OnUnitActiveSec=10min");
  never.start();
  t.equal(never.timer.data.phase, "elapsed", "nothing to count from");
  never.run(1);
  t.equal(never.untilElapsed(), 9, "until somebody else starts the unit");
});

test("the calendar, on a clock that is set", async (t) => {
  const world = new World("OnCalendar=*:0/20");
  world.start();
  t.equal(world.untilElapsed(), 20);
  world.run(25);
  t.equal(world.timer.data.phase, "running", "missed while the unit ran");
  world.tell({ type: "unit", runs: false });
  t.equal(world.untilElapsed(), 15, "12:45 to 13:00");
  world.run(1);
  world.takeOver();
  world.wallMs += 10 * minute;
  t.equal(world.untilElapsed(), 9);
});

test("the calendar, on a clock that was wrong and is set back", async (t) => {
  const world = new World("OnCalendar=*:0/20\nPersistent=yes");
  world.start(world.wallMs);
  t.equal(world.untilElapsed(), 20);
  world.run(1);
  world.wallMs -= 365 * 24 * 60 * minute;
  t.equal(world.untilElapsed(), 19, "not in a year");
  world.run(1);
  const next = new World("OnCalendar=*:0/20\nPersistent=yes");
  next.start(next.wallMs + 24 * 60 * minute);
  t.equal(next.untilElapsed(), 20, "also when the last run seems to lie ahead");
});

test("a persistent timer makes up for one missed run", async (t) => {
  const world = new World("OnCalendar=daily\nPersistent=yes");
  t.strictSame(world.start(), ["persist"], "nothing missed before the first start");
  t.equal(world.untilElapsed(), 12 * 60);
  const missed = new World("OnCalendar=daily\nPersistent=yes");
  t.strictSame(missed.start(missed.wallMs - 72 * 60 * minute), ["persist", "start a.service"]);
  missed.run(1);
  t.equal(missed.untilElapsed(), 12 * 60 - 1);
});

test("random delays", async (t) => {
  const world = new World("OnActiveSec=5min\nRandomizedDelaySec=10min");
  world.chance = 0.3;
  world.start();
  t.equal(world.untilElapsed(), 8);
  const fixed = new World("OnCalendar=hourly\nRandomizedDelaySec=10min\nFixedRandomDelay=yes");
  fixed.start();
  t.equal(fixed.untilElapsed(), 65);
});
