import { test } from "tap";
import { Instant } from "../../../../src/base/ids.ts";
import { type Decision, Engine } from "../../../../src/units/core/engine.ts";
import { changesOf, type MachineInWords, registryOf, tableOf, ttlMs, type UnitInWords } from "./build.ts";

const now = Instant(100_000);

/** Steps until nothing is left to do. */
function run(engine: Engine): Decision[] {
  const made: Decision[] = [];
  while (engine.hasWork(true)) {
    const decision = engine.step(now);
    if (decision) made.push(decision);
  }
  return made;
}

function engineOf(units: readonly UnitInWords[], machines: readonly MachineInWords[], since = 0): Engine {
  return new Engine({ registry: registryOf(units), table: tableOf(machines, now, since) });
}

function inWords(decisions: readonly Decision[]): string[] {
  return decisions.map(({ type, unit, machine }) => `${type} ${unit} ${machine}`);
}

function decisions(units: readonly UnitInWords[], machines: readonly MachineInWords[], since = 0): string[] {
  return inWords(run(engineOf(units, machines, since)));
}

/** Per machine, what is said about a unit. */
function reasons(unit: string, units: readonly UnitInWords[], machines: readonly MachineInWords[]): string[] {
  const engine = engineOf(units, machines);
  run(engine);
  return engine.explain(unit)!.machines.map(({ id, obstacle }) => `${id}: ${obstacle}`);
}

const m = (id: string, more: Partial<MachineInWords> = {}): MachineInWords => ({ id, ...more });
const u = (name: string, more: Partial<UnitInWords> = {}): UnitInWords => ({ name, ...more });

test("placement: least loaded, then id; units in name order", async (t) => {
  t.strictSame(decisions([u("b.service"), u("a.service"), u("c.service")], [m("m2"), m("m1")]), [
    "assign a.service m1",
    "assign b.service m2",
    "assign c.service m1",
  ]);
  t.strictSame(
    decisions(
      [u("a.service", { target: "m1" }), u("b.service")],
      [m("m1", { units: ["a.service"] }), m("m2")],
    ),
    ["assign b.service m2"],
  );
  t.strictSame(decisions([u("a.service", { desired: "inactive" })], [m("m1")]), []);
  t.strictSame(decisions([u("a.service", { desired: "loaded" })], [m("m1")]), ["assign a.service m1"]);
  t.strictSame(decisions([u("a.service")], [m("m1", { draining: true })]), []);
  const nobody = engineOf([u("a.service")], []);
  run(nobody);
  t.match(nobody.explain("a.service"), {
    machineId: null,
    reason: "no machines are reporting to the engine",
    machines: [],
  });
  t.equal(nobody.explain("b.service"), null);
});

test("placement: MachineID, metadata, MachineOf, Conflicts, Global", async (t) => {
  const two = [m("m1"), m("m2", { metadata: { disk: "ssd" } })];
  t.strictSame(decisions([u("a.service", { fleet: ["MachineID=m2"] })], two), ["assign a.service m2"]);
  t.strictSame(decisions([u("a.service", { fleet: ["MachineMetadata=disk=ssd"] })], two), [
    "assign a.service m2",
  ]);
  t.strictSame(reasons("a.service", [u("a.service", { fleet: ["MachineMetadata=disk=ssd"] })], two), [
    "m1: missing metadata disk=ssd",
    "m2: null",
  ]);
  t.strictSame(
    decisions([u("a.service", { fleet: ["MachineOf=z.service"] }), u("z.service")], two),
    ["assign z.service m1", "assign a.service m1"],
    "a follower is placed in the same round",
  );
  t.strictSame(
    decisions(
      ["1", "2", "3"].map((i) => u(`w@${i}.service`, { fleet: ["Conflicts=w@*.service"] })),
      two,
    ),
    ["assign w@1.service m1", "assign w@2.service m2"],
  );
  t.strictSame(
    decisions(
      [
        u("g.service", { fleet: ["Global=true", "Conflicts=a.service", "MachineMetadata=disk=ssd"] }),
        u("a.service"),
      ],
      two,
    ),
    ["assign a.service m1"],
    "a global unit is never assigned, but counts where it is",
  );
});

test("leaving: inactive, gone, no longer able; a suspect machine keeps its units", async (t) => {
  const cases: [unit: Partial<UnitInWords>, machines: MachineInWords[], expected: string[]][] = [
    [{ desired: "inactive", target: "m1" }, [m("m1")], ["unassign a.service m1"]],
    [{ target: "m1" }, [m("m1"), m("m2")], []],
    [{ target: "m1" }, [m("m1", { at: now - 10_000 }), m("m2")], []],
    [{ target: "m1" }, [m("m1", { at: now - ttlMs }), m("m2")], ["move a.service m2"]],
    [{ target: "m1" }, [m("m1", { at: now - ttlMs })], []],
    [{ target: "m1", fleet: ["Lost=wait"] }, [m("m1", { at: now - ttlMs }), m("m2")], []],
    [{ target: "m1" }, [m("m1", { draining: true }), m("m2")], ["unassign a.service m1"]],
    [{ target: "m1" }, [m("m1", { draining: true }), m("m2", { draining: true })], []],
    [{ target: "m1" }, [m("m1", { draining: true }), m("m2", { at: now - 10_000 })], []],
    [{ target: "m1", fleet: ["MachineMetadata=x=y"] }, [m("m1"), m("m2")], ["unassign a.service m1"]],
    [{ target: "m1", fleet: ["MachineOf=b.service"] }, [m("m1"), m("m2")], ["unassign a.service m1"]],
  ];
  for (const [unit, machines, expected] of cases) {
    t.strictSame(decisions([u("a.service", unit)], machines), expected, JSON.stringify(unit));
  }
});

test("a new engine waits a full TTL before it calls a silent machine gone", async (t) => {
  const units = [u("a.service", { target: "m1" })];
  t.strictSame(decisions(units, [m("m2")], now - ttlMs + 1), []);
  t.strictSame(decisions(units, [m("m2")], now - ttlMs), ["move a.service m2"]);
});

test("a machine that is gone is forgotten when the registry names it no more", async (t) => {
  const registry = registryOf([u("a.service", { target: "m1" })]);
  const engine = new Engine({ registry, table: tableOf([m("m2")], now) });
  const [move] = run(engine);
  t.match(move, { type: "move", from: "m1" });
  engine.timePassed(now);
  t.equal(engine.explain("a.service")?.machines.length, 2, "not before the move is written");
  engine.registryChanged(registry.apply(changesOf(u("a.service", { target: "m2" }), 11), 11));
  engine.written(move!);
  run(engine);
  engine.timePassed(now);
  t.match(engine.explain("a.service")?.machines, [{ id: "m2" }]);
  t.equal(engine.explain("a.service")?.machines.length, 1);
});

test("a unit that was taken from a machine goes elsewhere only when that machine let go, or is gone", async (t) => {
  const unit = [u("a.service", { releasedFrom: "m1" })];
  const cases: [why: string, machines: MachineInWords[], since: number, expected: string[]][] = [
    ["m1 has not acted on it", [m("m1", { revision: 9 }), m("m2")], 0, ["assign a.service m1"]],
    ["m1 still holds it", [m("m1", { units: ["a.service"] }), m("m2")], 0, ["assign a.service m1"]],
    ["m1 is suspect", [m("m1", { revision: 9, at: now - 20_000 }), m("m2")], 0, []],
    ["m1 is unknown to a new engine", [m("m2")], now - 1, []],
    ["m1 is gone", [m("m1", { units: ["a.service"], at: now - ttlMs }), m("m2")], 0, ["assign a.service m2"]],
    ["m1 never came back", [m("m2")], 0, ["assign a.service m2"]],
    ["m1 let go, and is the more loaded", [m("m1"), m("m2")], 0, ["assign a.service m1"]],
  ];
  for (const [why, machines, since, expected] of cases)
    t.strictSame(decisions(unit, machines, since), expected, why);
  const busy = [u("0.service", { target: "m1" }), ...unit];
  const at0 = { units: ["0.service"] };
  t.strictSame(decisions(busy, [m("m1", at0), m("m2")]), ["assign a.service m2"], "m1 let go");
  t.strictSame(decisions(busy, [m("m1", { ...at0, revision: 9 }), m("m2")]), ["assign a.service m1"]);
  const gone = registryOf([]);
  gone.apply([{ key: "/_coreos.com/fleet/release/x.service", value: "m1", revision: 11 }], 11);
  const settle = (revision: number, units: string[]): number =>
    run(new Engine({ registry: gone, table: tableOf([m("m1", { revision, units })], now) })).length;
  t.strictSame(
    [settle(10, []), settle(11, ["x.service"]), settle(11, [])],
    [0, 0, 1],
    "a destroyed unit's release",
  );
});

test("a unit that any other live machine reports is not placed", async (t) => {
  const held = m("m2", { units: ["a.service"] });
  t.strictSame(decisions([u("a.service")], [m("m1"), held]), ["assign a.service m2"]);
  t.strictSame(decisions([u("a.service", { fleet: ["MachineID=m1"] })], [m("m1"), held]), []);
  t.strictSame(reasons("a.service", [u("a.service", { fleet: ["MachineID=m1"] })], [m("m1"), held]), [
    "m1: unit is still loaded on machine m2",
    "m2: does not match MachineID=m1",
  ]);
});

test("Replaces: the replaced unit moves; units that name each other, or a circle, stay", async (t) => {
  const two = [m("m1"), m("m2")];
  const old = u("old.service", { target: "m1" });
  const other = ["1", "2"].map((i) => u(`other@${i}.service`, { target: "m2" }));
  t.strictSame(decisions([old, ...other, u("new.service", { fleet: ["Replaces=old.service"] })], two), [
    "assign new.service m1",
    "unassign old.service m1",
  ]);
  const back = u("old.service", { target: "m1", fleet: ["Replaces=new.service"] });
  t.strictSame(decisions([back, ...other, u("new.service", { fleet: ["Replaces=old.service"] })], two), [
    "assign new.service m1",
  ]);
  const circle = ["a", "b", "c"].map((name, i, all) =>
    u(`${name}.service`, { target: "m1", fleet: [`Replaces=${all[(i + 1) % 3]}.service`] }),
  );
  const registry = registryOf(circle);
  const engine = new Engine({ registry, table: tableOf(two, now) });
  t.strictSame(inWords(run(engine)), []);
  engine.registryChanged(registry.apply(changesOf(u("c.service", { target: "m1" }), 11), 11));
  t.strictSame(inWords(run(engine)), ["unassign b.service m1"], "the circle is broken");
});

test("MachineOf: chains in one round; a circle waits, and nobody else does", async (t) => {
  const follow = (name: string, ...peers: string[]) =>
    u(name, { fleet: peers.map((peer) => `MachineOf=${peer}`) });
  t.strictSame(
    decisions(
      [follow("a.service", "b.service"), follow("b.service", "c.service"), u("c.service")],
      [m("m1")],
    ),
    ["assign c.service m1", "assign b.service m1", "assign a.service m1"],
  );
  const circle = [follow("a.service", "b.service"), follow("b.service", "a.service"), u("z.service")];
  t.strictSame(decisions(circle, [m("m1")]), ["assign z.service m1"]);
  t.strictSame(reasons("a.service", circle, [m("m1")]), [
    "m1: peer b.service is not scheduled on this machine",
  ]);
});
