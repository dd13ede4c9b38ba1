/** What the leader does with blocked paths, and with the passwords in proxy labels. */
import { test } from "tap";
import { blockOf } from "../../../../../src/apps/spec/model/proxy-labels.ts";
import { RouteTable } from "../../../../../src/apps/traffic/ingress/core/table.ts";
import { servicesWorld, spec } from "../../../../support/services-world.ts";

const hosts = {
  h1: { offer: { features: ["overlay", "systemd", "podman", "containers"] } },
};
const route = (path: string) => ({ host: "a.test", path, port: 8080 });
const block = blockOf(route("/admin"));
const container = (name: string, image: string, labels?: string[]) => ({
  ...spec(name),
  unit: [],
  container: { image, labels },
});

async function deploy(world, specs, routes = []) {
  const response = await world.call(
    "deploy",
    specs,
    false,
    {},
    { replace: true, labelRoutes: [{ service: "web", routes }] },
  );
  await world.pass();
  return response;
}

test("a wider route does not get the paths of labels that are not used", async (t) => {
  const front = spec("front", "good", { routes: [route("/")] });
  const proxy = container("proxy", "traefik");
  for (const [name, specs, routes, expected] of [
    ["a route is taken", [front, spec("web")], [route("/"), route("/admin")], [block]],
    ["a block is taken", [front, spec("web")], [blockOf(route("/")), route("/x")], [route("/x")]],
    ["beside Route=", [{ ...front, name: "web" }], [block], [route("/"), block]],
    ["beside a proxy", [front, proxy, spec("web")], [route("/admin")], [block]],
    ["only a proxy", [proxy, spec("web")], [block], undefined],
    ["while it waits", [spec("db", "hang"), spec("web", "good", { dependsOn: ["db"] })], [block], [block]],
  ]) {
    const world = await servicesWorld(t, hosts);
    await deploy(world, specs, routes);
    t.same(world.endpoints("web").routes, expected, name);
  }
});

test("blocks alone start no proxy, and leave port 80 free", async (t) => {
  const world = await servicesWorld(t, hosts);
  await deploy(world, [spec("web")], [block]);
  const table = new RouteTable();
  table.set("web", world.endpoints("web"));
  t.same(table.routes, []);
  table.set("front", { replicas: [], routes: [route("/")] });
  t.same(
    table.routes.map((each) => each.route),
    [route("/"), block],
  );
  await t.resolves(world.deploy(spec("own", "good", { publish: [{ hostPort: 80, port: 8080 }] })));
});

test("passwords leave the labels, and change without a restart", async (t) => {
  const keys = [
    "traefik.http.middlewares.m.basicAuth.users",
    "traefik.http.middlewares.n.digestauth.users",
    "traefik.frontend.auth.basic",
    "caddy.tls.dns",
  ];
  const web = (hash: string) =>
    container(
      "web",
      "app",
      [...keys, `caddy_1.route.0_basic_auth.${hash}`].map((key) => `${key}=${hash}`),
    );
  const world = await servicesWorld(t, hosts);
  // Without `application` the labels stay, as in earlier releases.
  await world.deploy(web("HASH1"));
  const units = [...world.running.keys()];
  await deploy(world, [web("HASH1")]);
  t.notMatch(JSON.stringify(world.cluster().catalog.version("web", 2).spec), "HASH");
  t.match(await deploy(world, [web("HASH2")]), { changes: [{ action: "none" }] });
  t.same([[...world.running.keys()], units.length], [units, 1]);
  t.match(
    `${(await deploy(world, [web("HASH2"), container("proxy", "traefik")])).notes}`,
    "readable for viewers",
  );
  t.match(JSON.stringify(world.cluster().catalog.version("web", 3).spec), "HASH2");
});

test("labels whose login service has lost its route are blocked, and the deploy goes on", async (t) => {
  const world = await servicesWorld(t, hosts);
  const guarded = { ...route("/admin"), forwardAuth: { service: "login", port: 8080, path: "/" } };
  const labelRoutes = [
    { service: "web", routes: [guarded] },
    { service: "login", routes: [route("/")] },
  ];
  const specs = [spec("front", "good", { routes: [route("/")] }), spec("login"), spec("web")];
  const { notes } = await world.call("deploy", specs, false, {}, { replace: true, labelRoutes });
  await world.pass();
  t.same(world.endpoints("web").routes, [block]);
  t.match(notes.join("\n"), /a.test\/admin is blocked, because its login service has no route/);
});

test("a deploy does not prune a proxy that protects a whole entry point", async (t) => {
  const world = await servicesWorld(t, hosts);
  const command = ["--entryPoints.websecure.http.middlewares=sso@file"];
  const proxy = { ...container("proxy", "traefik"), container: { image: "traefik", command } };
  const send = (specs, routes) =>
    world.call(
      "deploy",
      specs,
      false,
      {},
      {
        project: "shop",
        compose: true,
        prune: true,
        services: specs.map(({ name }) => name),
        labelRoutes: [{ service: "web", routes }],
      },
    );
  await send([proxy, spec("web")], []);
  await world.pass();
  await t.rejects(
    send([spec("web")], [route("/")]),
    /would make a.test public.*agent service remove proxy.shop/,
  );
  await t.resolves(send([spec("web")], [{ ...route("/"), allow: ["::1"] }]));
});
