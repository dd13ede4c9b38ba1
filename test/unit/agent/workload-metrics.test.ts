/** The leader's metrics, from the real controller and engine. */
import { test } from "tap";
import { workloadMetrics } from "../../../src/apps/rollout/controller/metrics.ts";
import { systemClock as clock } from "../../../src/host/clock.ts";
import { MetricRegistry } from "../../../src/host/metrics/metric-registry.ts";
import { phaseOf } from "../../../src/units/core/census.ts";
import { UnitStore } from "../../../src/units/shell/unit-store.ts";
import { servicesWorld, spec } from "../../support/services-world.ts";

/** Returns a scrape that lists the samples other than 0. */
function scraper(cluster) {
  const registry = new MetricRegistry();
  workloadMetrics(registry, { cluster, checks: { passed: 0, failed: 0 }, clock });
  return async () => (await registry.renderInSlices(clock)).match(/(?<=^argosy_).* [1-9].*/gm) ?? [];
}

test("machines, units, services and rollouts are counted by state, and only on the leader", async (t) => {
  const world = await servicesWorld(t);
  let leads = true;
  const scrape = scraper(() => (leads ? world.cluster() : null));
  const put = (name, desired, fleet = {}) =>
    new UnitStore(world).put(
      name,
      [
        { section: "Service", name: "ExecStart", value: "/good" },
        ...Object.entries(fleet).map(([name, value]) => ({ section: "X-Fleet", name, value })),
      ],
      desired,
    );
  await put("idle.service", "inactive");
  await put("nowhere.service", "launched", { MachineMetadata: "disk=tape" });
  await put("everywhere.service", "launched", { Global: "true" });
  await world.deploy(spec("web", "good", { replicas: 3 }));
  await world.deploy(spec("broken", "crash"));
  await world.pass(10_000);
  t.same(await scrape(), [
    'machines{state="live"} 3',
    'replicas{state="stable"} 3',
    'rollouts{state="deployed"} 1',
    'rollouts{state="rolled-back"} 1',
    'service_replicas_healthy{service="web"} 3',
    'service_replicas_wanted{service="web"} 3',
    'services{state="healthy"} 1',
    'services{state="failed"} 1',
    'units{state="inactive"} 1',
    'units{state="pending"} 1',
    'units{state="running"} 3',
  ]);

  world.powerOff("h3");
  await world.pass(20_000);
  await world.deploy(spec("slow", "hang"));
  const text = (await scrape()).join("\n");
  t.match(text, 'machines{state="live"} 2\nmachines{state="gone"} 1');
  t.match(text, 'units{state="running"} 2');
  t.match(text, /rollout_oldest_seconds 3\b/);
  t.match(text, 'wanted{service="slow"} 1\nservice_replicas_wanted{service="web"} 3');

  leads = false;
  t.same(await scrape(), []);
});

test("the state of a unit", async (t) => {
  const started = (active) => ({ launched: true, active });
  for (const [expected, ...facts] of [
    ["inactive", "inactive", "live", started("active")],
    ["pending", "loaded", null],
    ["unknown", "launched", "suspect", started("active")],
    ["loaded", "loaded", "live", { launched: false, active: "inactive" }],
    ["starting", "launched", "live"],
    ["starting", "launched", "live", started("activating")],
    ["running", "launched", "live", started("active")],
    ["exited", "launched", "live", started("inactive")],
    ["failed", "launched", "live", started("failed")],
  ])
    t.equal(phaseOf(...facts), expected, JSON.stringify(facts));
});
