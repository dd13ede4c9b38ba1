/** A lone replica that nothing can connect to never runs twice. */
import { type Test, test } from "tap";
import { servicesWorld, spec } from "../../../../../support/services-world.ts";

/** The most replicas that run at once during an update. */
async function overlapOf(t: Test, listens: boolean | undefined, settings = {}) {
  const world = await servicesWorld(t, { h1: {}, h2: {} });
  const settle = async () => {
    let most = 0;
    for (let step = 0; step < 80; step++) {
      await world.pass(250, 250);
      most = Math.max(most, world.running.size);
      if (step % 8 === 7) for (const unit of world.running.values()) unit.set({ health: "stable", listens });
    }
    t.match((await world.status("beat")).rollout, { phase: "deployed" });
    return most;
  };
  for (const host of ["h1", "h2"]) world.faults.set(host, { health: "starting" });
  const rollout = { deadlineMs: 60_000, ...settings.rollout };
  await world.deploy(spec("beat", "old", { ...settings, rollout }));
  await settle();
  await world.deploy(spec("beat", "new", { ...settings, rollout }));
  return settle();
}

test("it stops before its successor starts", async (t) => {
  t.equal(await overlapOf(t, false), 1);
});

test("others still overlap", async (t) => {
  t.equal(await overlapOf(t, true), 2, "one that listens");
  t.equal(await overlapOf(t, undefined), 2, "one whose host does not say");
  t.equal(await overlapOf(t, false, { rollout: { order: "start-first" } }), 2, "one whose file says so");
  t.equal(await overlapOf(t, false, { replicas: 2 }), 3, "one of several");
});
