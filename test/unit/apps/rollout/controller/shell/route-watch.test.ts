/** Deploys that break a route, of their own services or of one in front, and deploys that only seem to. */
import { type Test, test } from "tap";
import { isInProgress } from "../../../../../../src/apps/rollout/controller/core/records.ts";
import { probeResultsOf } from "../../../../../support/route-probes.ts";
import { servicesWorld, spec } from "../../../../../support/services-world.ts";

const hosts = { h1: { offer: { features: ["overlay", "systemd", "volumes"] } } };
const routes = [{ host: "shop.example.com", path: "/", port: 8080 }];
const volumes = [{ source: "data", target: "/data", readOnly: false }];
const health = { probe: { type: "tcp", port: 8080 } };
const stepMs = 100;

interface Site {
  /** The status of a probe, by the command of the application and its age in seconds. */
  readonly answers?: (command: string, age: number) => number | undefined;
  /** The counts of the visitors' requests to the routed service. */
  readonly visitors?: (command: string, age: number) => object;
  /** The application has no route, and an unchanged service in front passes the requests on. */
  readonly front?: object;
  readonly app?: object;
}

/** The application's command is "good STATUS", and by default it answers with that. */
async function siteOf(t: Test, { answers = (command) => Number(command.split(" ")[1]), ...site }: Site) {
  const world = await servicesWorld(t, hosts);
  const service = (name: string, command: string, { rollout = {}, ...more } = {}) =>
    spec(name, command, { rollout: { deadlineMs: 120_000, drainForMs: 0, ...rollout }, ...more });
  const files = (command: string) => [
    service("app", command, site.front ? { ...site.app } : { routes, ...site.app }),
    ...(site.front ? [service("front", "good", { routes, dependsOn: ["app"], ...site.front })] : []),
  ];
  const since = new Map<string, number>();
  const stateOf = (name = "app") => world.cluster().catalog.state(name);

  /** What the replica, or the one behind it, runs. */
  function behind(unit: string): [command: string, age: number] {
    const { catalog } = world.cluster();
    const own = unit.startsWith("app@") ? unit : catalog.endpoints("app")?.replicas[0]?.unit;
    const replica = catalog.registry.units.get(own)?.requirements.replica;
    if (!replica) return ["good 502", 0];
    if (!since.has(own)) since.set(own, world.clock.now());
    return [
      catalog.version("app", replica.version).spec.unit[0].value,
      (world.clock.now() - since.get(own)) / 1000,
    ];
  }
  async function step(): Promise<void> {
    const { catalog } = world.cluster();
    const probes = probeResultsOf(catalog, "h1", (unit) => answers(...behind(unit)));
    const routed = catalog.endpoints(site.front ? "front" : "app")?.replicas ?? [];
    const none = { requests: 0, failures: 0, unavailable: 0, repeats: 0 };
    const replicas = routed.map(({ unit }) => ({ unit, ...none, ...site.visitors?.(...behind(unit)) }));
    const traffic = { replicas, routes: [] };
    world.confirm(
      "h1",
      {},
      { revision: catalog.registry.revision, requests: [], connections: [], probes, traffic },
    );
    await world.pass(stepMs);
  }
  async function pass(ms: number, isDone = () => false): Promise<void> {
    for (let left = ms; left > 0 && !isDone(); left -= stepMs) await step();
  }
  /** Returns the phase in which the rollout has ended, and the seconds that it took. */
  async function finish(): Promise<{ phase: string; seconds: number; reason?: string }> {
    const start = world.clock.now();
    await pass(200_000, () => !isInProgress(stateOf().rollout.phase));
    const { phase, failure } = stateOf().rollout;
    return { phase, seconds: (world.clock.now() - start) / 1000, reason: failure?.reason };
  }
  const begin = (command: string, force = false, more = []) =>
    world.call("deploy", [...files(command), ...more], false, {}, undefined, undefined, force);
  async function deploy(command: string, force = false) {
    await begin(command, force);
    const result = await finish();
    await pass(2000);
    return result;
  }
  return { world, service, stateOf, begin, pass, finish, deploy };
}

const warmsUp = (status: number, seconds: number) => (command: string, age: number) =>
  command.endsWith("next") && age < seconds ? status : 200;
const visitors = (before: object, after: object) => ({
  answers: () => 404,
  visitors: (command: string) => (command.endsWith("next") ? after : before),
});
const front = {};
const ok = { requests: 20 };
const oneUrl = { requests: 20, failures: 20, repeats: 19 };

for (const [title, site, next, phase, secondsMax] of [
  ["works", {}, "good 200 next", "deployed", 1.5],
  ["works behind a front", { front }, "good 200 next", "deployed", 1.5],
  ["answers 404", {}, "good 404", "deployed", 1.5],
  ["answers 500", {}, "good 500", "rolled-back", 13],
  ["answers 500 with a volume", { app: { volumes } }, "good 500", "rolled-back", 13],
  ["answers 500 behind a front", { front }, "good 500", "rolled-back", 13],
  [
    "answers 500 with OnFailure=pause",
    { front, app: { rollout: { onFailure: "pause" } } },
    "good 500",
    "paused",
    13,
  ],
  ["answers 503", {}, "good 503", "rolled-back", 33],
  [
    "passes its check, and leaves its front with 502",
    { front, app: { health } },
    "good 502",
    "rolled-back",
    33,
  ],
  ["has no check, and leaves its front with 502", { front }, "good 502", "rolled-back", 125],
  ["answers 500 while it warms up", { answers: warmsUp(500, 7) }, "good next", "deployed", 9],
  [
    "has a front with an old address",
    { front, app: { health }, answers: warmsUp(502, 20) },
    "good next",
    "deployed",
    22,
  ],
  [
    "migrates without a check behind a front",
    { front, answers: warmsUp(502, 80) },
    "good next",
    "deployed",
    82,
  ],
  [
    "shows 503 while it migrates its volume",
    { app: { volumes }, answers: warmsUp(503, 80) },
    "good next",
    "deployed",
    82,
  ],
  [
    "answers 500 with TrafficCheck=no",
    { front, app: { rollout: { trafficCheck: "off" } } },
    "good 500",
    "deployed",
    1.5,
  ],
  ["gets no result from any proxy", { answers: () => undefined }, "good 500", "deployed", 5],
  [
    "loses its proxy",
    { answers: (command) => (command.endsWith("next") ? undefined : 200) },
    "good next",
    "deployed",
    17,
  ],
  [
    "fails its visitors behind a front",
    { front, ...visitors(ok, { requests: 20, failures: 20 }) },
    "good next",
    "rolled-back",
    13,
  ],
  ["fails the only URL of a busy site", { front, ...visitors(ok, oneUrl) }, "good next", "rolled-back", 13],
  [
    "fails one client's URL on a quiet site",
    { front, ...visitors({ requests: 2 }, oneUrl) },
    "good next",
    "deployed",
    17,
  ],
  [
    "fails one client's URL among visitors",
    { front, ...visitors(ok, { ...oneUrl, requests: 22 }) },
    "good next",
    "deployed",
    17,
  ],
  ["fails the URL that failed before", { front, ...visitors(oneUrl, oneUrl) }, "good next", "deployed", 1.5],
  [
    "causes one stray 502",
    { front, ...visitors(ok, { requests: 3, failures: 1 }) },
    "good next",
    "deployed",
    1.5,
  ],
] as const)
  test(`a version that ${title} is ${phase}`, async (t) => {
    const { deploy } = await siteOf(t, site);
    await deploy("good 200");
    const result = await deploy(next);
    t.equal(result.phase, phase);
    t.ok(result.seconds <= secondsMax, `it took ${result.seconds} s`);
  });

test("a route that failed before blocks neither a first deploy, nor its repair, nor another failure", async (t) => {
  const { deploy } = await siteOf(t, { front });
  for (const command of ["good 500", "good 500 again", "good 200"])
    t.match(await deploy(command), { phase: "deployed" });
});

test("--force deploys a maintenance page", async (t) => {
  const { deploy } = await siteOf(t, {});
  await deploy("good 200");
  t.match(await deploy("good 503", true), { phase: "deployed" });
});

test("the old replica keeps running while the new one answers 500", async (t) => {
  const { world, deploy } = await siteOf(t, { app: { rollout: { healthyForMs: 0 } } });
  await deploy("good 200");
  await deploy("unproven 500");
  t.same([...world.running.keys()], ["app@1.service"]);
});

test("a new leader rolls back all services of the deploy, and says what the route answered", async (t) => {
  const { world, service, stateOf, begin, pass, finish } = await siteOf(t, { front });
  await begin("good 200", false, [service("worker", "good 1")]);
  await pass(3000);
  await begin("good 500", false, [service("worker", "good 2")]);
  await pass(5000);
  t.same(
    ["app", "worker"].map((name) => stateOf(name).rollout.phase),
    ["ready", "ready"],
  );
  await world.replaceLeader(2000);
  t.match(await finish(), { reason: "the route shop.example.com answered 200 before, and now answers 500" });
  await pass(3000);
  for (const name of ["app", "worker"])
    t.match(stateOf(name), { stable: { version: 1 }, rollout: { phase: "rolled-back" } });
});

test("a deploy that replaces a failing one compares with the time before both", async (t) => {
  const { deploy, begin, pass, stateOf } = await siteOf(t, { front });
  await deploy("good 200");
  await begin("good 500");
  await pass(4000);
  t.match(await deploy("good 500 again"), { phase: "rolled-back" });
  t.equal(stateOf().stable.version, 1);
});

test("the last probes wait until the front has no connection to the old replica", async (t) => {
  const { world, deploy, begin, pass, stateOf } = await siteOf(t, {
    front,
    app: { rollout: { drainForMs: 5000 } },
  });
  await deploy("good 200");
  const { confirm } = world;
  const connections = world.endpoints("app").replicas[0].addresses;
  world.confirm = (id, more, ingress) => confirm(id, more, { ...ingress, connections });
  await begin("good 200 next");
  await pass(3000);
  t.match(stateOf().rollout, { phase: "ready", watch: { step: "during" } });
  await pass(4000);
  t.equal(stateOf().rollout.phase, "deployed");
});

test("a deploy ends although an older leader has begun it without the first probes", async (t) => {
  const { world, service, stateOf, deploy, begin, finish } = await siteOf(t, { answers: () => undefined });
  await deploy("good 200");
  await begin("good 500", false, [service("worker", "good")]);
  const state = stateOf();
  t.match(state.rollout, { phase: "waiting", watch: { step: "before" } });
  const rolling = { ...state, rollout: { ...state.rollout, phase: "rolling" } };
  await world.controller().change((_cluster, write) => write.edit({ state: rolling }));
  t.match(await finish(), { phase: "deployed" });
});
