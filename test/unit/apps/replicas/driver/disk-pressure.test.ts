import { test } from "tap";
import { DiskPressure } from "../../../../../src/apps/replicas/driver/core/disk-pressure.ts";

/** Each writer adds its rate per step until it is blamed. `operator` is never measured. Runs until the disk is full. */
function fill(rates: Record<string, number>, sizes: Record<string, number> = {}, steps = 2000) {
  const [pressure, total] = [new DiskPressure(1000), 10_000];
  const [used, stopped] = [new Map(Object.entries(sizes)), []];
  let [free, measurements] = [total, 0];
  for (let step = 0; step < steps && free > 0; step++) {
    for (const [name, rate] of Object.entries(rates))
      if (!stopped.includes(name)) used.set(name, (used.get(name) ?? 0) + rate);
    free = total - [...used.values()].reduce((sum, each) => sum + each, 0);
    if (!pressure.observe({ free, total })) continue;
    measurements++;
    stopped.push(
      ...[
        pressure.measured(new Map([...used].filter(([name]) => name !== "operator")), (name) =>
          name.startsWith("low"),
        ) ?? [],
      ].flat(),
    );
  }
  return { stopped, free, measurements };
}

test("the fastest writer is stopped, and not the largest or a slow one", async (t) => {
  const { stopped, free } = fill({ fast: 50, slow: 0.1 }, { large: 5000 });
  t.same(stopped, ["fast"]);
  t.ok(free > 700, `${free} are free`);
});

test("several writers are stopped before the disk is full", async (t) => {
  const { stopped, free } = fill({ a: 30, b: 20, c: 10 });
  t.same(stopped, ["a", "b", "c"]);
  t.ok(free > 0);
});

test("a deployer is not blamed for what an operator's replica writes", async (t) => {
  t.same(fill({ operator: 50, slow: 5 }).stopped, []);
});

test("after a preview has filled the disk, another writer may use most of the rest", async (t) => {
  t.same(fill({ preview: 50, shop: 0.5 }, {}, 1300).stopped, ["preview"]);
  t.same(fill({ preview: 50, low: 0.5 }, {}, 1400).stopped, ["preview", "low"]);
  t.match(fill({ preview: 50, shop: 0.5 }, {}, 5000), { stopped: ["preview", "shop"] });
});

test("a directory that has just appeared has not grown", async (t) => {
  const pressure = new DiskPressure(1000);
  const measure = (free, sizes) =>
    pressure.observe({ free, total: 10_000 }) && pressure.measured(new Map(sizes), () => false);
  measure(1300, []);
  t.equal(measure(900, [["db", 5000]]), null);
});

test("a writer is stopped on a disk that was already low", async (t) => {
  t.same(fill({ fast: 10 }, { operator: 9500 }).stopped, ["fast"]);
});

test("a steady disk is measured once", async (t) => {
  t.equal(fill({}, { large: 5000 }).measurements, 1);
});
