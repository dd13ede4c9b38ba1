import { test } from "tap";
import { Registry, registryKeys } from "../../../../src/units/core/registry.ts";
import { resetRegistry } from "../../../support/reset-registry.ts";
import { changesOf, registryOf } from "./build.ts";

test("after which revision no unit was taken from a machine", async (t) => {
  const registry = new Registry();
  const release = (unit: string, machine: string, revision: number) => ({
    key: registryKeys.release(unit),
    value: machine,
    revision,
  });
  const seen = (): number[] => ["m1", "m2"].map((machine) => registry.lastReleaseFrom(machine));
  t.strictSame(seen(), [0, 0]);
  resetRegistry(registry, [release("a.service", "m1", 5)], 20);
  t.strictSame(seen(), [20, 20], "one that was settled before the list is not in it");
  registry.apply([release("b.service", "m2", 21)], 21);
  t.strictSame(seen(), [20, 21]);
  registry.apply([{ key: registryKeys.release("b.service"), value: null, revision: 22 }], 22);
  t.strictSame(seen(), [20, 21], "settled, and still to be acted on");
  resetRegistry(registry, [], 30);
  t.strictSame(seen(), [30, 30]);
});

test("what becomes of a unit whose machine is lost: its own word, then the cluster's", async (t) => {
  const registry = registryOf([{ name: "a.service" }, { name: "b.service", fleet: ["Lost=wait"] }]);
  const modes = (): string[] => [...registry.units.values()].map((unit) => registry.lostOf(unit));
  t.strictSame(modes(), ["run", "wait"]);
  const say = (value: string | null): void => {
    registry.apply([{ key: registryKeys.defaultLost(), value, revision: 11 }], 11);
  };
  say("stop");
  t.strictSame(modes(), ["stop", "wait"]);
  say("nonsense");
  t.strictSame(modes(), ["run", "wait"]);
  say("stop");
  say(null);
  t.strictSame(modes(), ["run", "wait"]);
});

test("dynamic metadata wins over the machine's own; an empty value hides a key", async (t) => {
  const registry = registryOf([]);
  const machine = { id: "m1", metadata: { disk: "ssd", zone: "a" } };
  const set = (key: string, value: string | null, id = "m1"): void => {
    registry.apply([{ key: registryKeys.metadata(id, key), value, revision: 11 }], 11);
  };
  t.equal(registry.metadataOf(machine), machine.metadata);
  set("zone", "b");
  set("disk", "");
  set("rack", "7");
  set("rack", "8", "m2");
  t.strictSame(registry.metadataOf(machine), { zone: "b", rack: "7" });
  set("zone", null);
  t.strictSame(registry.metadataOf(machine), { zone: "a", rack: "7" });
});

test("what a change touched, and who has which units", async (t) => {
  const registry = registryOf([{ name: "a.service", target: "m1" }, { name: "b.service" }]);
  const apply = (...changes: [key: string, value: string | null][]) => {
    const delta = registry.apply(
      changes.map(([key, value]) => ({ key, value, revision: 11 })),
      11,
    );
    return [[...delta.units], [...delta.machines], delta.everywhere];
  };
  const held = (): string[][] => ["m1", "m2"].map((machine) => [...registry.assignedTo(machine).keys()]);
  t.strictSame(held(), [["a.service"], []]);
  t.strictSame(apply([registryKeys.target("a.service"), "m2"]), [["a.service"], ["m1", "m2"], false]);
  t.strictSame(held(), [[], ["a.service"]]);
  t.equal(registry.lastReleaseFrom("m1"), 11, "it has to learn of it before it may run units again");
  t.strictSame(apply([registryKeys.object("a.service"), null]), [["a.service"], ["m2"], false]);
  t.strictSame(held(), [[], []]);
  t.strictSame(apply([registryKeys.release("b.service"), "m1"]), [["b.service"], [], false]);
  const global = changesOf({ name: "g.service", fleet: ["Global=true"] }, 12);
  t.equal(registry.apply(global, 12).everywhere, true);
  t.strictSame([...registry.globalUnits.keys()], ["g.service"]);
  const [content, ...job] = changesOf({ name: "late.service", exec: "/bin/late" }, 13);
  registry.apply(job, 13);
  t.notOk(registry.units.has("late.service"));
  t.strictSame([...registry.apply([content!], 14).units], ["late.service"], "its content came after it");
  t.ok(registry.units.has("late.service"));
});

test("only what comes or goes changes the names", async (t) => {
  const registry = registryOf([{ name: "a.service" }]);
  const names = (key: string, value: string | null): boolean =>
    registry.apply([{ key, value, revision: 11 }], 11).names;
  t.notOk(names(registryKeys.target("a.service"), "m1"));
  t.notOk(names(registryKeys.targetState("a.service"), "loaded"));
  t.notOk(names(registryKeys.release("a.service"), "m2"));
  t.ok(registry.apply(changesOf({ name: "b.service" }, 12), 12).names);
  t.ok(names(registryKeys.object("b.service"), null));
  t.ok(resetRegistry(registry, [], 13).names);
});
