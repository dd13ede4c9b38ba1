import { test } from "tap";
import { servicesWorld, spec } from "../../../../support/services-world.ts";

test("in a large cluster, replicas that become healthy one by one share their writes", async (t) => {
  const world = await servicesWorld(
    t,
    Object.fromEntries(Array.from({ length: 60 }, (_, at) => [`h${at + 1}`, {}])),
  );
  await world.deploy(spec("web", "hang", { replicas: 60, rollout: { deadlineMs: 60_000 } }));
  let writes = 0;
  world.view.onChange(({ records }) => {
    writes += Number(records.has("endpoints/web"));
  });
  const listed = () => world.endpoints("web").replicas.length;
  const [first, second, ...others] = world.running.values();
  first.set({ health: "stable" });
  second.set({ health: "stable" });
  await world.pass(1300);
  t.ok(listed() > 0, "the first replica does not wait for those that are starting");
  await world.pass(6000);
  t.equal(listed(), 2, "the wait of the others is limited");
  first.set({ health: "unhealthy" });
  await world.pass(1300);
  t.equal(listed(), 1, "a failure does not wait for them either");

  writes = 0;
  for (const replica of [first, ...others]) {
    replica.set({ health: "stable" });
    await world.pass(150);
  }
  await world.pass(1300);
  t.equal(listed(), 60);
  t.ok(writes <= 8, `${writes} writes for 59 replicas`);
});
