import { test } from "tap";
import { Instant } from "../../../../src/base/ids.ts";
import { desiredUnits } from "../../../../src/units/core/desired.ts";
import { Machine, type MachineEffect, type MachineEvent } from "../../../../src/units/core/machine.ts";
import type { LostMode } from "../../../../src/units/core/state.ts";
import { hashOfUnitText } from "../../../../src/units/core/unit-file.ts";
import { registryOf, textOf, type UnitInWords } from "./build.ts";

type Given = MachineEvent extends infer Event
  ? Event extends MachineEvent
    ? Omit<Event, "now">
    : never
  : never;

/** A machine, its time, and what it did, in words. */
function bench(
  defaultLost: LostMode = "stop",
  canFreeze = false,
): {
  at(ms: number): void;
  step(event: Given): string[];
  wants(...units: UnitInWords[]): string[];
  machine: Machine;
} {
  const machine = new Machine({ fenceStepMs: 5_000, canFreeze });
  let now = 0;
  const step = (event: Given): string[] =>
    machine.step({ now: Instant(now), ...event } as MachineEvent).map(inWords);
  return {
    machine,
    step,
    at: (ms) => {
      now = ms;
    },
    wants: (...units) => {
      const registry = registryOf(units.map((unit) => ({ target: "m1", ...unit })));
      return step({
        type: "wanted",
        units: desiredUnits(registry, { id: "m1", metadata: {} }),
        defaultLost,
        revision: 10,
      });
    },
  };
}

function inWords(effect: MachineEffect): string {
  switch (effect.type) {
    case "task":
      return `${effect.task} ${effect.unit} (${effect.reason})`;
    case "arm":
      return `arm ${effect.until}`;
    case "wake":
      return `wake ${effect.at}`;
    default:
      return "report";
  }
}

const active = { load: "loaded", active: "active", sub: "running" };
const armed = (b: ReturnType<typeof bench>): void => {
  b.step({ type: "confirmed", until: Instant(20_000) });
  b.step({ type: "armed", until: Instant(20_000) });
};

test("the life of a unit", async (t) => {
  const b = bench();
  armed(b);
  t.strictSame(b.wants({ name: "a.service" }), ["load a.service (desired state is launched)", "report"]);
  t.match(b.machine.reports(), [{ name: "a.service", launched: false }], "it is reported before it is there");
  t.strictSame(b.step({ type: "done", unit: "a.service", task: "load" }), [
    "start a.service (desired state is launched)",
    "report",
  ]);
  t.strictSame(b.step({ type: "done", unit: "a.service", task: "start" }), ["report"]);
  t.strictSame(b.step({ type: "state", unit: "a.service", state: active }), ["report"]);
  t.match(b.machine.reports(), [{ name: "a.service", launched: true, active: "active" }]);
  t.strictSame(b.wants({ name: "a.service", desired: "loaded" }), [
    "stop a.service (desired state is loaded)",
    "report",
  ]);
  t.strictSame(b.step({ type: "done", unit: "a.service", task: "stop" }), ["report"]);
  t.strictSame(b.wants({ name: "a.service", desired: "inactive" }), [
    "unload a.service (not scheduled to this machine)",
    "report",
  ]);
  t.match(b.machine.reports(), [{ name: "a.service" }], "it is reported until it has ended");
  b.step({ type: "done", unit: "a.service", task: "unload" });
  t.strictSame(b.machine.reports(), []);
});

test("nothing starts before the fence is armed, and an idle machine does not arm it", async (t) => {
  const b = bench();
  t.strictSame(b.step({ type: "confirmed", until: Instant(20_000) }), []);
  b.wants({ name: "a.service" });
  t.strictSame(b.step({ type: "done", unit: "a.service", task: "load" }), ["arm 20000", "report"]);
  t.strictSame(
    b.step({ type: "arm-failed" }),
    ["wake 250"],
    "not at once: the service manager may be in trouble",
  );
  b.at(250);
  t.strictSame(b.step({ type: "wake" }), ["arm 20000"]);
  t.strictSame(b.step({ type: "armed", until: Instant(20_000) }), [
    "start a.service (desired state is launched)",
    "report",
  ]);
  b.step({ type: "done", unit: "a.service", task: "start" });
  b.at(4_000);
  t.strictSame(b.step({ type: "confirmed", until: Instant(24_000) }), [], "too little to gain");
  b.at(5_000);
  t.strictSame(b.step({ type: "confirmed", until: Instant(25_000) }), ["arm 25000"]);
});

test("after the fence, units start again only with a new confirmation", async (t) => {
  const b = bench();
  b.wants({ name: "a.service" });
  b.step({ type: "done", unit: "a.service", task: "load" });
  armed(b);
  b.step({ type: "done", unit: "a.service", task: "start" });
  b.at(19_000);
  t.strictSame(b.step({ type: "fenced" }), ["report"]);
  t.match(b.machine.reports(), [{ launched: false }]);
  t.strictSame(b.step({ type: "wake" }), []);
  t.strictSame(b.step({ type: "confirmed", until: Instant(39_000) }), ["arm 39000"]);
  t.strictSame(b.step({ type: "armed", until: Instant(39_000) }), [
    "start a.service (desired state is launched)",
    "report",
  ]);
  t.strictSame(b.step({ type: "fenced" }), [], "the fence overtakes the answer of the start");
  b.step({ type: "done", unit: "a.service", task: "start" });
  t.match(b.machine.reports(), [{ launched: false }]);
});

test("outside the fence nothing needs a confirmation", async (t) => {
  const b = bench("run");
  b.wants({ name: "free.service" }, { name: "fenced.service", fleet: ["Lost=stop"] });
  t.strictSame(b.step({ type: "done", unit: "free.service", task: "load" }), [
    "start free.service (desired state is launched)",
    "report",
  ]);
  b.step({ type: "done", unit: "free.service", task: "start" });
  t.strictSame(b.step({ type: "confirmed", until: Instant(20_000) }), [], "nor does it keep the lease");
  t.strictSame(b.step({ type: "done", unit: "fenced.service", task: "load" }), ["arm 20000", "report"]);
  b.step({ type: "armed", until: Instant(20_000) });
  b.step({ type: "done", unit: "fenced.service", task: "start" });
  b.step({ type: "fenced" });
  t.match(b.machine.reports(), [
    { name: "free.service", launched: true },
    { name: "fenced.service", launched: false },
  ]);
});

test("a unit that runs goes behind the fence once that is open, and leaves it at once", async (t) => {
  const b = bench("run");
  const launched = (fleet: readonly string[] = []) => b.wants({ name: "a.service", fleet });
  launched();
  b.step({ type: "done", unit: "a.service", task: "load" });
  b.step({ type: "state", unit: "a.service", state: active });
  b.step({ type: "done", unit: "a.service", task: "start" });
  t.strictSame(launched(["Lost=stop"]), ["report"]);
  t.strictSame(b.step({ type: "confirmed", until: Instant(20_000) }), ["arm 20000"]);
  t.strictSame(b.step({ type: "armed", until: Instant(20_000) }), [
    "load a.service ([X-Fleet] section changed)",
    "report",
  ]);
  b.step({ type: "done", unit: "a.service", task: "load" });
  t.strictSame(launched(), ["load a.service ([X-Fleet] section changed)", "report"]);
  t.match(b.machine.reports(), [{ launched: true }]);
  b.step({ type: "fenced" });
  t.match(b.machine.reports(), [{ launched: false }], "it may have been stopped before it was out");
  t.strictSame(b.step({ type: "done", unit: "a.service", task: "load" }), [
    "start a.service (desired state is launched)",
    "report",
  ]);
});

test("each order is one stop and one start", async (t) => {
  const b = bench("run");
  b.wants({ name: "a.service" });
  b.step({ type: "done", unit: "a.service", task: "load" });
  b.step({ type: "done", unit: "a.service", task: "start" });
  const restart = "stop a.service (unit was stopped and relaunched)";
  t.strictSame(
    b.wants({ name: "a.service", order: 12 }),
    [restart, "report"],
    "the stop itself was not seen",
  );
  t.strictSame(b.wants({ name: "a.service", order: 14 }), ["report"]);
  const start = "start a.service (desired state is launched)";
  t.strictSame(b.step({ type: "done", unit: "a.service", task: "stop" }), [start, "report"]);
  t.strictSame(b.wants({ name: "a.service", order: 16 }), ["report"]);
  t.strictSame(b.step({ type: "done", unit: "a.service", task: "start" }), [restart, "report"]);
  b.step({ type: "done", unit: "a.service", task: "stop" });
  t.strictSame(b.step({ type: "done", unit: "a.service", task: "start" }), ["report"]);
});

test("a loaded unit that another unit has started stops at the next order", async (t) => {
  const b = bench("run");
  const loaded = (order: number): string[] => b.wants({ name: "a.service", desired: "loaded", order });
  loaded(10);
  b.step({ type: "done", unit: "a.service", task: "load" });
  t.strictSame(loaded(11), ["report"], "nothing runs yet");
  t.strictSame(b.step({ type: "state", unit: "a.service", state: active }), ["report"], "it may run");
  t.strictSame(loaded(11), ["report"]);
  t.strictSame(loaded(12), ["stop a.service (desired state is loaded)", "report"]);
  t.strictSame(b.step({ type: "done", unit: "a.service", task: "stop" }), ["report"], "once");
});

test("a sidekick that goes down with its unit, by an order for that one, comes up with it", async (t) => {
  const b = bench("run");
  const main = { name: "web@1.service" };
  const side = { name: "side@1.service", bond: "BindsTo=db.service \\\n  web@%i.service" };
  const others = [
    { name: "third.service", bond: "Requires=side@1.service" },
    { name: "free.service", bond: "Wants=web@1.service\nAfter=web@1.service" },
    { name: "once.service", bond: "PartOf=web@1.service" },
  ];
  const names = [main, side, ...others].map(({ name }) => name);
  const started = (unit: string): string[] => b.step({ type: "done", unit, task: "start" });
  b.wants(main, side, ...others);
  for (const unit of names) {
    b.step({ type: "done", unit, task: "load" });
    started(unit);
    b.step({ type: "state", unit, state: active });
  }
  b.step({ type: "state", unit: "once.service", state: { ...active, active: "inactive", sub: "dead" } });
  const reason = "(desired state is launched)";
  for (const order of [12, 14]) {
    b.wants({ ...main, order }, side, ...others);
    t.match(b.machine.reports(), [{ name: main.name, launched: false }], "what runs is the former start's");
    b.step({ type: "done", unit: main.name, task: "stop" });
    t.strictSame(started(main.name), [`start side@1.service ${reason}`, "report"]);
    t.strictSame(started(side.name), [`start third.service ${reason}`, "report"]);
    t.strictSame(started("third.service"), ["report"]);
  }
  b.wants({ ...main, desired: "loaded" }, side, ...others);
  b.step({ type: "done", unit: main.name, task: "stop" });
  b.wants({ ...main, desired: "loaded" }, { ...side, desired: "loaded" }, ...others);
  b.step({ type: "done", unit: side.name, task: "stop" });
  b.wants({ ...main, order: 16 }, { ...side, desired: "loaded" }, ...others);
  t.strictSame(started(main.name), ["report"], "but not if it was stopped itself since");
});

test("units that are all bound to each other", async (t) => {
  const b = bench("run");
  const names = ["a.service", "b.service", "c.service"];
  const bond = `BindsTo=${names.join(" ")}`;
  const units = names.map((name) => ({ name, bond }));
  b.wants(...units);
  for (const unit of names) {
    b.step({ type: "done", unit, task: "load" });
    b.step({ type: "done", unit, task: "start" });
    b.step({ type: "state", unit, state: active });
  }
  b.wants({ name: "a.service", bond, order: 12 }, ...units.slice(1));
  b.step({ type: "done", unit: "a.service", task: "stop" });
  let started = ["a.service"];
  for (let rounds = 0; started.length > 0 && rounds < 10; rounds++) {
    const effects = started.flatMap((unit) => b.step({ type: "done", unit, task: "start" }));
    started = effects.flatMap((effect) => /^start (\S+)/.exec(effect)?.[1] ?? []);
  }
  t.strictSame(started, [], "each is started once, and that is all");
  t.match(b.machine.reports(), [{ launched: true }, { launched: true }, { launched: true }]);
});

test("other content: unload, then load", async (t) => {
  const b = bench();
  armed(b);
  b.wants({ name: "a.service" });
  b.step({ type: "done", unit: "a.service", task: "load" });
  b.step({ type: "done", unit: "a.service", task: "start" });
  t.strictSame(b.wants({ name: "a.service", exec: "/bin/true" }), [
    "unload a.service (unit file changed)",
    "report",
  ]);
  t.strictSame(b.step({ type: "done", unit: "a.service", task: "unload" }), [
    "load a.service (desired state is launched)",
    "report",
  ]);
});

test("a unit that fails is tried again later and later, and delays no other", async (t) => {
  const b = bench();
  armed(b);
  t.strictSame(b.wants({ name: "bad.service" }, { name: "good.service" }), [
    "load bad.service (desired state is launched)",
    "load good.service (desired state is launched)",
    "report",
  ]);
  t.strictSame(b.step({ type: "failed", unit: "bad.service", task: "load" }), ["wake 250"]);
  t.match(b.step({ type: "done", unit: "good.service", task: "load" }), [
    "start good.service (desired state is launched)",
  ]);
  b.at(250);
  t.match(b.step({ type: "wake" }), ["load bad.service (desired state is launched)"]);
  t.strictSame(b.step({ type: "failed", unit: "bad.service", task: "load" }), ["wake 750"]);
  b.at(300);
  const unload = ["unload bad.service (not scheduled to this machine)", "report"];
  t.strictSame(b.wants({ name: "good.service" }), unload, "who lets it go does not wait");
  t.strictSame(b.step({ type: "failed", unit: "bad.service", task: "unload" }), ["wake 550"]);
  t.strictSame(b.wants({ name: "good.service" }), ["report"], "but the same again waits");
});

test("what runs already is adopted, not restarted", async (t) => {
  const b = bench();
  const text = textOf({});
  const hash = hashOfUnitText(text);
  const found = (name: string, launched: boolean) => ({
    name,
    text,
    hash,
    fenced: true,
    launched,
    order: 0,
    state: active,
  });
  t.strictSame(b.step({ type: "found", units: [found("a.service", true), found("b.service", true)] }), [
    "report",
  ]);
  t.strictSame(
    b.step({ type: "confirmed", until: Instant(20_000) }),
    ["arm 20000"],
    "its fence is kept up at once",
  );
  b.step({ type: "armed", until: Instant(20_000) });
  t.strictSame(b.wants({ name: "a.service" }), [
    "unload b.service (not scheduled to this machine)",
    "report",
  ]);
});

const notFound = { load: "not-found", active: "inactive", sub: "dead" };

test("one that was restarted while nobody was here is restarted now", async (t) => {
  const b = bench("run");
  const text = textOf({});
  const found = {
    name: "a.service",
    text,
    hash: hashOfUnitText(text),
    fenced: false,
    launched: true,
    order: 7,
  };
  b.step({ type: "found", units: [{ ...found, state: active }] });
  t.strictSame(b.wants({ name: "a.service", order: 9 }), [
    "stop a.service (unit was stopped and relaunched)",
    "report",
  ]);
});

test("a unit whose file vanished is loaded and started again", async (t) => {
  const b = bench();
  armed(b);
  b.wants({ name: "a.service" });
  b.step({ type: "done", unit: "a.service", task: "load" });
  b.step({ type: "done", unit: "a.service", task: "start" });
  b.step({ type: "state", unit: "a.service", state: active });
  t.strictSame(b.step({ type: "state", unit: "a.service", state: notFound }), [
    "load a.service (desired state is launched)",
    "report",
  ]);
  b.step({ type: "done", unit: "a.service", task: "load" });
  t.strictSame(
    b.step({ type: "state", unit: "a.service", state: notFound }),
    ["report"].slice(1),
    "nothing new",
  );
  // Noticed by the start itself, the state coming before the refusal.
  t.strictSame(b.step({ type: "failed", unit: "a.service", task: "start" }), ["wake 250"]);
  b.at(250);
  t.match(b.step({ type: "wake" }), ["load a.service (desired state is launched)"]);
});

test("a unit that is loaded again before its first state arrives is started again", async (t) => {
  const b = bench("run");
  b.wants({ name: "a.service" });
  b.step({ type: "done", unit: "a.service", task: "load" });
  b.step({ type: "done", unit: "a.service", task: "start" });
  t.match(b.wants({ name: "a.service", fleet: ["Lost=run"] }), [
    "load a.service ([X-Fleet] section changed)",
  ]);
  b.step({ type: "state", unit: "a.service", state: { load: "loaded", active: "inactive", sub: "dead" } });
  t.match(b.step({ type: "done", unit: "a.service", task: "load" }), [
    "start a.service (desired state is launched)",
  ]);
});

test("a unit that vanishes while it is loaded again is started again", async (t) => {
  const b = bench("run");
  b.wants({ name: "a.service" });
  b.step({ type: "done", unit: "a.service", task: "load" });
  b.step({ type: "state", unit: "a.service", state: active });
  b.step({ type: "done", unit: "a.service", task: "start" });
  b.wants({ name: "a.service", fleet: ["Lost=run"] });
  b.step({ type: "state", unit: "a.service", state: notFound });
  b.step({ type: "state", unit: "a.service", state: { load: "loaded", active: "inactive", sub: "dead" } });
  t.match(b.step({ type: "done", unit: "a.service", task: "load" }), [
    "start a.service (desired state is launched)",
  ]);
});

test("one whose file vanishes at each start is tried again later and later", async (t) => {
  const b = bench("run");
  b.wants({ name: "a.service" });
  let at = 0;
  for (const pauseMs of [250, 500, 1000, 2000]) {
    b.step({ type: "done", unit: "a.service", task: "load" });
    b.step({ type: "state", unit: "a.service", state: notFound });
    t.strictSame(b.step({ type: "failed", unit: "a.service", task: "start" }), [`wake ${at + pauseMs}`]);
    at += pauseMs;
    b.at(at);
    t.match(b.step({ type: "wake" }), ["load a.service (desired state is launched)"]);
    b.step({ type: "state", unit: "a.service", state: { ...notFound, load: "loaded" } });
  }
});

test("a unit that is found without its file is loaded", async (t) => {
  const b = bench();
  const text = textOf({});
  const marks = { fenced: true, launched: true, order: 0 };
  const found = { name: "a.service", text, hash: hashOfUnitText(text), ...marks, state: notFound };
  b.step({ type: "found", units: [found] });
  t.match(b.wants({ name: "a.service" }), ["load a.service (desired state is launched)"]);
});

test("a leased replica starts without a confirmation, unless its host cannot freeze it", async (t) => {
  for (const canFreeze of [true, false]) {
    const b = bench("stop", canFreeze);
    b.wants({ name: "a.service", exec: "/bin/a\n[X-Replica]\nService=a\nLeased=true" });
    const starts = b.step({ type: "done", unit: "a.service", task: "load" });
    t.equal(starts.includes("start a.service (desired state is launched)"), canFreeze);
    t.same(b.step({ type: "confirmed", until: Instant(20_000) }), canFreeze ? [] : ["arm 20000"]);
  }
});
