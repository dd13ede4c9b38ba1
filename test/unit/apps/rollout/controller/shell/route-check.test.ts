/** A rollout must reach the ports of its routes. */
import { type Test, test } from "tap";
import { blockOf } from "../../../../../../src/apps/spec/model/proxy-labels.ts";
import { servicesWorld, spec } from "../../../../../support/services-world.ts";

const features = ["overlay", "systemd", "volumes"];
const route = (port: number, path = "/") => ({ host: "shop.example.com", path, port });
const web = (command: string, routes: object[], more = {}) =>
  spec("web", command, { routes, rollout: { deadlineMs: 300_000 }, ...more });
const refusing = { refusedPorts: "300", listensOn: "3000" };

async function worldOf(t: Test) {
  const world = await servicesWorld(t, { h1: { offer: { features } } });
  world.faults.set("h1", { health: "stable", openPorts: "" });
  const report = async (state: object, ms = 1000) => {
    [...world.running.values()].at(-1).set({ health: "stable", openPorts: "", ...state });
    await world.pass(ms, 250);
  };
  const rollout = async () => (await world.status("web")).rollout;
  const served = () =>
    world.endpoints("web").replicas.flatMap(({ routePorts = {} }) => Object.values(routePorts));
  return { world, report, rollout, served };
}

async function servingWorld(t: Test) {
  const site = await worldOf(t);
  await site.world.deploy(web("good", [route(3000)]));
  t.match(await site.rollout(), { phase: "rolling" }, "a first deploy waits for the probe");
  await site.report({ openPorts: "3000" });
  t.match(await site.rollout(), { phase: "deployed" });
  return site;
}

test("a wrong port alone fails, and the replica keeps serving its old one", async (t) => {
  const { world, report, rollout, served } = await servingWorld(t);
  await world.deploy(web("good", [route(300)]));
  await report(refusing);
  t.same(served(), [3000]);
  await world.pass(6000);
  t.match(await rollout(), {
    phase: "rolled-back",
    failure: { reason: /^web@1.service refuses connections on port 300; it listens on 3000; check/ },
  });
  t.same([served(), [...world.running.keys()]], [[3000], ["web@1.service"]]);
  await world.deploy(web("good", [route(4000)]));
  await report({ openPorts: "4000" });
  t.same([served(), (await rollout()).phase], [[4000], "deployed"]);
});

test("a new route with a wrong port is never served", async (t) => {
  const { world, report, rollout } = await servingWorld(t);
  await world.deploy(web("good", [route(3000), route(300, "/api")]));
  await report(refusing);
  t.same(world.endpoints("web").routes, [route(3000)]);
  await world.pass(6000);
  t.match(await rollout(), { phase: "rolled-back" });
});

test("a new replica that cannot be reached replaces no old one", async (t) => {
  for (const [port, state, ms, reason] of [
    [300, refusing, 11_000, /port 300; it listens on 3000/],
    [300, { ...refusing, health: "starting" }, 11_000, /port 300; it listens on 3000/],
    [3000, { refusedPorts: "3000", listensOn: "127.0.0.1:3000" }, 11_000, /make it listen on 0\.0\.0\.0/],
    [3000, { refusedPorts: "3000", listensOn: "80" }, 31_000, /port 3000; it listens on 80/],
  ] as const) {
    const { world, report, rollout, served } = await servingWorld(t);
    await world.deploy(web("good 2", [route(port)]));
    await report(state, ms - 3000);
    t.same([served(), (await rollout()).phase], [[3000], "rolling"]);
    await world.pass(4000);
    t.match(await rollout(), { failure: { reason } });
    t.ok(world.running.has("web@1.service"));
  }
});

test("a program that listens on nothing yet has until the deadline", async (t) => {
  const { world, report, rollout } = await worldOf(t);
  await world.deploy(web("good", [route(3000)]));
  await report({ refusedPorts: "3000" }, 90_000);
  await report({ openPorts: "3000" });
  t.match(await rollout(), { phase: "deployed" });
});

test("nothing is awaited without a port or a replica", async (t) => {
  for (const [title, wanted] of [
    ["no replicas", web("good", [route(300)], { replicas: 0 })],
    ["a redirect", web("good", [{ host: "a.example.com", path: "/", redirect: "https://example.com" }])],
    ["a block", web("good", [blockOf(route(300))])],
    ["no primary", web("good", [route(300)], { primary: { type: "tcp", port: 1 } })],
  ]) {
    const { world, rollout } = await worldOf(t);
    await world.deploy(wanted);
    t.match(await rollout(), { phase: "deployed" }, title);
  }
});

test("a new or changed route must work in a proxy", async (t) => {
  const { world, report, rollout } = await worldOf(t);
  const proxy = async (check: object, ms: number) => {
    world.confirm(
      "h1",
      {},
      { revision: 0, requests: [], connections: [], routeChecks: [{ service: "web", ...check }] },
    );
    await world.pass(ms, 250);
  };
  await proxy({ version: 1, isReached: false }, 0);
  await world.deploy(web("good", [route(3000)]));
  await report({ openPorts: "3000" });
  await proxy({ version: 1, isReached: false }, 60_000);
  t.match(await rollout(), { phase: "rolling" }, "a proxy may take long to start");
  await proxy({ version: 1, isReached: true }, 1000);
  t.match(await rollout(), { phase: "deployed" });
  await world.deploy(web("good", [route(3000), route(3000, "/api")]));
  await report({ openPorts: "3000" });
  t.match(await rollout(), { phase: "rolling" }, "the result for another version does not count");
  await proxy({ version: 2, isReached: false, problem: "cannot connect" }, 32_000);
  t.match(await rollout(), { phase: "rolled-back", failure: { reason: "the proxy on h1 cannot connect" } });
});
