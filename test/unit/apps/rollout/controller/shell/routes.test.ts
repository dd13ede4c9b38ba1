/** How the controller lists routes, guards them, and drains the replicas behind them. */
import { test } from "tap";
import { routesIn } from "../../../../../../src/apps/spec/model/endpoints.ts";
import { blockOf } from "../../../../../../src/apps/spec/model/proxy-labels.ts";
import { servicesWorld, spec } from "../../../../../support/services-world.ts";

const offer = { features: ["overlay", "systemd", "volumes"] };
const hosts = { h1: { offer }, h2: { offer } };
const route = (more = {}) => ({ host: "shop.example.com", path: "/", port: 8080, ...more });
const web = (command, ...routes) => spec("web", command, { routes });
const publish = [{ hostPort: 443, port: 8443, protocol: "tcp" }];

test("a change of routes, and its rollback, keep the replicas", async (t) => {
  const world = await servicesWorld(t, hosts);
  await world.deploy(spec("web"));
  for (let port = 1; port <= 12; port++) await world.deploy(web("good", route({ port })));
  t.match(await world.status("web"), { version: 13, updated: 1, replicas: [{ unit: "web@1.service" }] });
  t.match(world.endpoints("web"), { routes: [{ port: 12 }], replicas: [{ routePorts: { 12: 12 } }] });
  t.ok(world.cluster().catalog.version("web", 1), "the version that the units name is kept");
  await world.call("scale", "web", 2);
  await world.call("rollback", "web");
  await world.pass();
  t.same([...world.running.keys()], ["web@1.service", "web@2.service"]);
  t.match(world.endpoints("web").routes, [{ port: 11 }]);
  await world.deploy(web("good 2", route({ port: 11 })));
  t.same([...world.running.keys()], ["web@3.service"]);
});

test("a new value of a route's secret needs no restart", async (t) => {
  const world = await servicesWorld(t, hosts);
  await t.rejects(world.deploy(web("good", route({ basicAuth: "users" }))), /agent secret create users/);
  world.secrets.set("users", 1);
  await world.deploy(web("good", route({ basicAuth: "users" })));
  world.secrets.set("users", 2);
  await world.call("rollSecret", "users");
  await world.pass();
  t.match(world.endpoints("web"), { routes: [{ usersVersion: 2 }], replicas: [{ unit: "web@1.service" }] });
});

test("a missing replica does not bring an old password back", async (t) => {
  const world = await servicesWorld(t, hosts);
  world.secrets.set("users", 1);
  await world.deploy({
    ...web("good", route({ basicAuth: "users" })),
    volumes: [{ source: "data", target: "/data" }],
  });
  await world.call("scale", "web", 3);
  world.secrets.set("users", 2);
  await world.call("rollSecret", "users");
  await world.pass(10_000);
  t.match(await world.status("web"), { version: 2, healthy: 2, rollout: { phase: "deployed" } });
  t.match(world.endpoints("web").routes, [{ usersVersion: 2 }]);
});

test("a failed deploy keeps the protection that it added, and restores what it removed", async (t) => {
  const office = { allow: ["192.0.2.0/24"] };
  const login = { basicAuth: "users" };
  const [admin, wide, dropped] = ["/admin", "/wide", "/dropped"].map((path) => route({ path, ...office }));
  for (const [command, other] of [
    ["good", "hang"],
    ["good 2", "hang"],
    ["hang", "good"],
  ]) {
    const world = await servicesWorld(t, hosts);
    world.secrets.set("users", 1);
    await world.deploy(web("good", route(login), wide, dropped), spec("worker"));
    world.secrets.set("users", 2);
    const added = [admin, route({ path: "/open" }), route({ host: "new.example.com", ...office })];
    await world.deploy(
      web(command, route({ ...login, ...office, sticky: true }), { ...wide, allow: ["0.0.0.0/0"] }, ...added),
      spec("worker", other),
    );
    const pins = new Set();
    for (let step = 0; step < 100; step++) {
      await world.pass(100);
      pins.add(world.endpoints("web").routes[0].usersVersion);
    }
    t.same([...pins], [2]);
    t.match(await world.status("web"), { version: 3, healthy: 1, rollout: { phase: "rolled-back" } });
    const kept = [route({ ...login, ...office, usersVersion: 2 }), wide, dropped];
    t.same(world.endpoints("web").routes, kept);
    await world.call("restart", "web");
    await world.pass(10_000);
    t.same(world.endpoints("web").routes, kept, "after a restart");
    t.match((await world.call("rollback", "web", 1)).changes[0].warnings, [/returns to the passwords/]);
    await world.pass(10_000);
    t.same(
      world.endpoints("web").routes,
      [route({ ...login, usersVersion: 1 }), wide, dropped],
      "on request",
    );
  }
});

test("what a failed deploy leaves neither opens nor closes a site", async (t) => {
  const [office, login] = [{ allow: ["192.0.2.0/24"] }, { basicAuth: "users" }];
  const admin = (more) => route({ path: "/admin", ...more });
  for (const [title, stable, failed, added] of [
    ["below an open route", route(), admin(office), [admin(office)]],
    ["below a password", route(login), admin(office), [admin({ ...office, ...login })]],
    ["a weaker route", route({ ...office, ...login }), admin({ allow: ["0.0.0.0/0"] }), []],
    ["below a wildcard", route({ host: "*.example.com" }), admin(office), []],
    ["a block in its place", route(), blockOf(route()), []],
    ["in place of a block", blockOf(route()), route(office), []],
  ]) {
    const world = await servicesWorld(t, hosts);
    world.secrets.set("users", 1);
    await world.deploy(web("good", stable));
    await world.deploy(web("hang", failed));
    await world.pass(10_000);
    t.same(
      world.endpoints("web").routes.map(({ usersVersion: _, ...rest }) => rest),
      [stable, ...added],
      title,
    );
  }
});

test("during a rollout, old replicas keep their port and their protection", async (t) => {
  const world = await servicesWorld(t, hosts);
  await world.deploy(web("good", route({ allow: ["192.0.2.0/24"] })));
  await world.deploy(web("hang", route({ port: 9000 }), route({ path: "/api", port: 9001 })));
  t.same(
    world.endpoints("web").routes,
    [route({ port: 9000, allow: ["192.0.2.0/24"] })],
    "/api has no replica yet",
  );
  t.same(world.endpoints("web").replicas[0].routePorts, { 9000: 8080 });
  await world.pass(6000);
  t.same(world.endpoints("web").routes, [route({ allow: ["192.0.2.0/24"] })]);
  await world.deploy(web("good 2", route({ port: 9000 })));
  t.same(world.endpoints("web").routes, [route({ port: 9000 })]);
});

test("a route has one service, and needs ports 80 and 443", async (t) => {
  const world = await servicesWorld(t, hosts);
  const other = (more) => spec("other", "good", more);
  await t.rejects(world.deploy(web("good", route()), other({ routes: [route()] })), /the service web has it/);
  await t.rejects(world.deploy(web("good", route()), other({ publish })), /other uses port 443/);
  await world.deploy(web("good", route()));
  await t.rejects(world.deploy(other({ routes: [route()] })), /the service web has it/);
  await t.rejects(world.deploy(other({ publish })), /it serves routes, such as shop.example.com of web/);
  await world.deploy(spec("web"), other({ routes: [route()] }));
  t.same([world.endpoints("web").routes, world.endpoints("other").routes], [undefined, [route()]]);
  await t.rejects(world.call("rollback", "web"), /the service other has it/);
});

test("labels make routes only where the ingress can run", async (t) => {
  const application = { labelRoutes: [{ service: "web", routes: [route()] }] };
  for (const [world, others, note] of [
    [await servicesWorld(t, hosts), [], undefined],
    [await servicesWorld(t, hosts), [spec("edge", "good", { publish })], /edge publishes port 80 or 443/],
    [
      await servicesWorld(t, hosts),
      [spec("old", "good", { routes: [route()] })],
      /the service old has the route/,
    ],
  ]) {
    if (others.length > 0) await world.deploy(...others);
    const { notes = [] } = await world.call("deploy", [spec("web")], false, {}, application);
    await world.pass();
    t.match(notes[0], note);
    t.same(world.endpoints("web").routes, note ? undefined : [route()]);
  }
});

test("a route of a later release denies its requests", async (t) => {
  const routes = [{ ...route(), path: "/admin", login: "oidc" }, { host: 1 }, null];
  t.match(routesIn({ routes }), [{ path: "/admin", allow: { length: 0 } }]);
  t.equal(routesIn({ routes }).length, 1);
});

test("a replica with routes stops when its requests and connections have ended", async (t) => {
  for (const [open, stopsAfterMs] of [
    [null, 0],
    ["connections", 5000],
    ["requests", 30_000],
  ]) {
    const world = await servicesWorld(t, hosts);
    await world.deploy(web("good", route()));
    const { addresses } = world.endpoints("web").replicas[0];
    const confirm = (host, more) =>
      world.confirm(
        host,
        {},
        { revision: world.view.registry.revision, requests: [], connections: [], ...more },
      );
    for (const host of ["h1", "h2"]) confirm(host);
    await world.call("scale", "web", 0);
    confirm("h1");
    world.confirm("h2");
    await world.pass(2000);
    t.equal(world.running.size, 1, "one proxy has not confirmed");
    confirm("h2", open && { [open]: addresses });
    if (open) await world.pass(stopsAfterMs - 500);
    t.equal(world.running.size, 1);
    await world.pass(1000);
    t.equal(world.running.size, 0, `with open ${open}`);
  }
});
