/** What the leader lets a deployer do. */
import { test } from "tap";
import { assertRepositoryUnprotected } from "../../../../../src/apps/deploy/services/core/confinement.ts";
import { Catalog } from "../../../../../src/apps/rollout/controller/core/catalog.ts";
import { allowedSettings } from "../../../../../src/apps/spec/model/baseline.ts";
import { hasProject } from "../../../../../src/apps/spec/model/grant.ts";
import { parseImage, pushedRepository } from "../../../../../src/apps/spec/model/image.ts";
import { ingressAddressKey, ingressSettingsKey } from "../../../../../src/apps/spec/model/ingress.ts";
import { settingsOf } from "../../../../../src/apps/spec/model/replica-unit.ts";
import { declaredSettings } from "../../../../../src/apps/spec/model/spec.ts";
import { isProjectPattern } from "../../../../../src/cluster/trust/core/project-patterns.ts";
import { deployerWorld, route, service } from "../../../../support/deployer-world.ts";
import { spec } from "../../../../support/services-world.ts";

const deniedSettings = `network=host health.probe.type=notify sharedPaths storeAccess
  container.autoUpdate=registry container.autoUpdateIntervalMs container.privileged container.devices container.deviceRules
  container.uidMaps container.gidMaps container.annotations
  container.hostNamespaces=pid container.hostNamespaces=ipc container.hostNamespaces=uts container.hostNamespaces=cgroupns
  container.remoteVolumes.type=nfs container.remoteVolumes.type=nfs4 container.remoteVolumes.type=cifs
  volumes.importFrom volumes.options=shared volumes.options=rshared volumes.options=slave volumes.options=rslave`.split(
  /\s+/,
);

const grant = { projects: ["shop", "pr-*"] };
const forbidden = { code: "services.forbidden" };
const data = { source: "data", target: "/data" };
const setUp = (t, hosts = {}) => deployerWorld(t, grant, hosts);

test("every setting is either allowed or denied", async (t) => {
  t.same([...allowedSettings.keys(), ...deniedSettings].sort(), [...new Set(declaredSettings)].sort());
});

test("the advice for a missing secret leaves the project open to its deployers", async (t) => {
  const { world, ci, deploy } = await setUp(t);
  const specs = [service("web", { secrets: [{ name: "key" }] })];
  await t.rejects(deploy(world.call, "shop", specs), /run agent secret create key\.shop$/);
  await world.store.create("key.shop", Buffer.from("a"));
  await deploy(world.call, "shop", specs);
  await t.resolves(deploy(ci, "shop", specs));
});

test("hosts distrust the image of a service once a deployer has deployed it", async (t) => {
  const { world, ci, deploy } = await setUp(t);
  const confined = () =>
    [...world.view.registry.units.values()].map(({ content }) => settingsOf(content.options).confined);
  await deploy(world.call, "shop", [service("web")]);
  t.strictSame(confined(), [undefined]);
  await deploy(ci, "shop", [service("web", { container: { image: "other" } })]);
  t.strictSame(confined(), [true]);
  await world.call("restart", "web.shop");
  await world.pass();
  t.strictSame(confined(), [true], "an operator's restart keeps the deployer's image");
  await ci("rollback", "web.shop", 1);
  await world.pass();
  await deploy(world.call, "shop", [service("web", { container: { image: "other" } })]);
  t.strictSame(confined(), [true], "also after a rollback");
});

test("versions that keep an operator's replicas also keep the trust in their image", async (t) => {
  const { world, ci, deploy } = await setUp(t);
  const web = (options, container = {}) => [
    service("web", { routes: [route("a.test", options)], container }),
  ];
  const assertTrusted = async (version: number) => {
    await ci("scale", "web", version);
    await world.pass();
    t.equal(new Catalog(world.view.registry).state("web.shop").stable.version, version);
    t.strictSame(
      [...world.view.registry.units.values()].map(({ content }) => settingsOf(content.options).confined),
      Array(version).fill(undefined),
    );
  };
  await deploy(world.call, "shop", web({}));
  await deploy(ci, "shop", web({ allow: ["10.0.0.0/8"] }));
  await assertTrusted(2);
  world.faults.set("h1", { health: "unhealthy", restarts: 3, problem: "the image has device files" });
  await deploy(ci, "shop", web({ allow: ["10.1.0.0/16"] }, { image: "other" }));
  world.faults.clear();
  await world.pass();
  await assertTrusted(4);
});

test("patterns", async (t) => {
  t.same(["shop", "pr-*", "*", "default", "a*b", "a.b", ""].filter(isProjectPattern), ["shop", "pr-*"]);
  t.same(
    ["shop", "shop2", "pr-1", "pr"].filter((name) => hasProject(grant, name)),
    ["shop", "pr-1"],
  );
  t.notOk(hasProject({ projects: ["d*"] }, "default"));
});

test("a deployer reaches neither the host nor another project", async (t) => {
  const { world, ci, deploy, enter } = await setUp(t);
  const publish = (hostPort: number) => ({ publish: [{ hostPort, port: 8080 }] });
  await deploy(world.call, "blog", [
    service("web", { routes: [route("a.b.test"), route("*.c.test")], ...publish(9000) }),
  ]);
  world.secrets.set("key", 1);
  for (const more of [
    ...[
      { privileged: true },
      { capAdd: ["SYS_ADMIN"] },
      { securityOptions: ["seccomp=unconfined"] },
      { tmpfs: ["/a:dev"] },
      { image: "traefik" },
      { remoteVolumes: [{ type: "nfs", device: "a:/b", target: "/b" }] },
      { remoteVolumes: [{ type: "tmpfs", device: "/etc", options: "bind", target: "/b" }] },
    ].map((container) => ({ container })),
    ...[{ source: "/etc" }, { owner: "db.other" }, { owner: "external.default" }].map((mount) => ({
      volumes: [{ ...data, ...mount }],
    })),
    ...[
      route("a.b.test", { path: "/x" }),
      route("*.b.test"),
      route("x.c.test"),
      route("d.test", { basicAuth: "key" }),
    ].map((each) => ({ routes: [each] })),
    ...[22, 80, 443, 9000].map(publish),
    ...["ExecStartPre", "Environment"].map((name) => ({ unit: [{ section: "Service", name, value: "a" }] })),
    ...["shared", "x_default"].map((name) => ({ networks: [{ name }] })),
    { network: "host" },
    { pod: "web.other" },
    { secrets: [{ name: "key" }] },
  ])
    await t.rejects(
      deploy(ci, "shop", [service("web", more)], { sharedNetworks: ["shared"] }),
      { ...forbidden, message: /^(?!.*blog)/ },
      JSON.stringify(more),
    );
  const labelRoutes = [{ service: "web", routes: [route("a.b.test", { path: "/x" })] }];
  await t.rejects(deploy(ci, "shop", [service("web")], { labelRoutes }), forbidden);
  await t.rejects(deploy(ci, "shop", [spec("program")]), forbidden);
  for (const project of ["blog", "default", undefined])
    await t.rejects(deploy(ci, project, [service("web")]), forbidden);
  for (const image of ["localhost/app", "localhost/shop.project/app", "private"])
    await t.rejects(
      ci("deploy", [service("web", { container: { image } })], false, { web: "never" }, { project: "shop" }),
      /not an image of the project|is private/,
    );
  for (const command of [
    "status",
    "history",
    "explain",
    "restart",
    "scale",
    "rollback",
    "abort",
    "remove",
    "runJob",
  ])
    for (const name of ["web", "web.blog"]) await t.rejects(ci(command, name), /not found in shop/, command);
  for (const command of ["switchProject", "rollbackProject"])
    await t.rejects(ci(command, "blog"), forbidden, command);
  t.throws(() => enter("web.blog@1"), /not found/);

  await deploy(ci, "pr-1", [service("web", { routes: [route("pr-1.b.test")], ...publish(9001) })]);
  t.same(
    (await ci("list")).services.map(({ name, networks }) => [name, networks]),
    [["web.pr-1", ["pr-1_default"]]],
  );
  const below = [service("web", { routes: [route("pr-1.b.test", { path: "/x" })] })];
  await t.rejects(deploy(ci, "pr-2", below), forbidden, "also not another project of its grant");
  t.equal(enter("web").unit, "web.pr-1@1.service");
  await t.resolves(ci("switchProject", "pr-1", true));
});

test("what an operator deployed", async (t) => {
  const { world, ci, deploy, enter } = await setUp(t);
  world.secrets.set("key.shop", 1);
  const secrets = [{ name: "key" }];
  const key = (value: string) => ({ secrets: [{ name: "key", value: btoa(value) }], replace: true });
  await deploy(
    world.call,
    "shop",
    [service("vpn", { container: { privileged: true }, volumes: [data], secrets })],
    key("a"),
  );
  for (const [command, ...args] of [
    ["restart", "vpn"],
    ["scale", "vpn", 0],
    ["remove", "vpn"],
    ["startOneOff", "vpn", {}],
    ["switchProject", "shop", true],
    ["checkSecret", "key.shop"],
  ])
    await t.rejects(ci(command, ...args), forbidden, command);
  t.throws(() => enter("vpn"), forbidden);
  for (const each of [
    service("vpn"),
    service("web", { volumes: [{ ...data, owner: "vpn" }] }),
    service("web", { secrets }),
  ])
    await t.rejects(deploy(ci, "shop", [each], key("b")), forbidden);

  const plain = (image: string) => [
    service("vpn", { container: { image }, volumes: [data], publish: [{ hostPort: 25, port: 25 }] }),
  ];
  await deploy(world.call, "shop", plain("private:1"));
  await t.rejects(ci("rollback", "vpn", 1), forbidden);
  await t.rejects(ci("rollbackProject", "shop"), forbidden);
  await t.resolves(deploy(ci, "shop", plain("private:2")), "the project keeps its port and its repository");
  await t.resolves(ci("rollback", "vpn"));
});

for (const [setting, more] of [
  ["dnsSecret", { dnsCommand: "/bin/dns" }],
  ["addressSecret", { addressCommand: "/bin/move" }],
])
  test(`a deployer neither reads nor replaces the ingress's ${setting}`, async (t) => {
    const { world, ci, deploy } = await setUp(t);
    const { version } = await world.store.create("token.shop", Buffer.from("a"));
    const settings = { [setting]: "token.shop", ...more };
    const record =
      setting === "dnsSecret" ? [ingressSettingsKey, settings] : [ingressAddressKey, { settings }];
    await Promise.all([
      world.controller().change((_cluster, write) => write.record(...record)),
      world.pass(),
    ]);
    const specs = [service("web", { secrets: [{ name: "token" }] })];
    const refusal = { ...forbidden, message: /ingress/ };
    await t.rejects(deploy(ci, "shop", specs), refusal);
    await t.rejects(deploy(ci, "shop", specs, { secrets: [{ name: "token", value: btoa("b") }] }), refusal);
    await t.rejects(ci("checkSecret", "token.shop"), refusal);
    t.same([...(await world.store.currentVersions(["token.shop"])).values()], [version]);
  });

test("a deployer cannot push over an image that the agents run", async (t) => {
  const { catalog } = (await setUp(t)).world.cluster();
  const push = (image) => () =>
    assertRepositoryUnprotected(
      pushedRepository(parseImage(image)),
      ["localhost/shop.project/proxy:1"],
      catalog,
    );
  t.throws(push("localhost/shop.project/proxy"), forbidden);
  t.doesNotThrow(push("localhost/shop.project/web"));
});

test("a one-off replica of an earlier version keeps its secrets protected", async (t) => {
  const { world, ci, deploy } = await setUp(t);
  await world.store.create("key.shop", Buffer.from("a"));
  const secrets = [{ name: "key" }];
  await deploy(world.call, "shop", [service("vpn", { container: { privileged: true }, secrets })]);
  const { unit } = await world.call("startOneOff", "vpn.shop", {});
  await deploy(world.call, "shop", [service("vpn", { secrets })]);
  t.equal(world.cluster().catalog.state("vpn.shop").stable.version, 2);
  await t.rejects(ci("checkSecret", "key.shop"), forbidden);
  await world.call("stopOneOff", unit);
  await t.resolves(ci("checkSecret", "key.shop"));
});

test("a stop that would be denied halfway stops nothing", async (t) => {
  const { world, ci, deploy } = await setUp(t);
  const specs = [service("db", { container: { privileged: true } }), service("web", { dependsOn: ["db"] })];
  await deploy(world.call, "shop", specs);
  await t.rejects(ci("switchProject", "shop", true), forbidden);
  t.match(await world.status("web"), { status: "healthy" });
  const changed = [service("db", { container: { privileged: true, image: "other" } }), specs[1]];
  await t.rejects(deploy(ci, "shop", changed), /differs in .*image.*--service/);
});

test("an empty list of networks does not end the isolation", async (t) => {
  const { ci, deploy } = await setUp(t);
  await deploy(ci, "shop", [service("web", { networks: [] })]);
  t.same((await ci("list")).services[0].networks, ["shop_default"]);
});

test("a deployer cannot wait on a network that another project will use", async (t) => {
  const { world, ci, deploy } = await setUp(t);
  const on = (name: string) => [service("web", { networks: [{ name }] })];
  const taken = /cannot have the network shop_x_back: a deployer uses that name/;
  await deploy(world.call, "shop_x", on("old"));
  await deploy(world.call, "shop_x", on("front"));
  for (const name of ["x_old", "x_front"]) await t.rejects(deploy(ci, "shop", on(name)), forbidden, name);
  world.faults.set("h1", { health: "unhealthy", restarts: 3, problem: "exited with status 1" });
  await deploy(ci, "shop", on("x_back"));
  world.faults.clear();
  await t.rejects(deploy(world.call, "shop_x", on("back")), taken, "a failed version can run as a one-off");
  await deploy(ci, "shop", on("x_back"));
  await t.rejects(deploy(world.call, "shop_x", on("back")), taken);
  await deploy(ci, "shop", on("other"));
  await t.rejects(deploy(world.call, "shop_x", on("back")), taken, "an earlier version may still run");
  await deploy(ci, "shop", on("x_back"));
  for (const project of ["shop_x", "blog"]) {
    await deploy(world.call, project, on("shop_x_back"), { sharedNetworks: ["shop_x_back"] });
    await t.resolves(world.call("restart", `web.${project}`), `${project} can use it as an external network`);
  }
  await t.resolves(ci("restart", "web"), "the deployer keeps it");
});

test("a service that is not selected lends no volume of another project", async (t) => {
  const { world, ci, deploy } = await setUp(t);
  await deploy(world.call, "blog", [service("db", { volumes: [data] })]);
  const specs = [
    service("lender", { volumes: [{ ...data, owner: "db.blog" }] }),
    service("web", { volumes: [{ ...data, owner: "lender" }] }),
  ];
  for (const dryRun of [true, false])
    await t.rejects(ci("deploy", specs, dryRun, {}, { project: "shop", only: ["web"] }), forbidden);
});

test("a pruned service keeps its network for as long as a rollback can bring it back", async (t) => {
  const { world, ci, deploy } = await setUp(t);
  const [web, db] = [service("web"), service("db", { networks: [{ name: "back" }] })];
  const file = { compose: true, source: "file", prune: true };
  await deploy(world.call, "shop_x", [web, db], { ...file, services: ["web", "db"] });
  await deploy(world.call, "shop_x", [web], { ...file, services: ["web"] });
  t.equal(world.cluster().catalog.state("db.shop_x"), undefined);
  await t.rejects(deploy(ci, "shop", [service("web", { networks: [{ name: "x_back" }] })]), forbidden);
});

test("repeating a deploy that hangs starts no further operation", async (t) => {
  const { world, ci } = await setUp(t);
  world.faults.set("h1", { health: "starting" });
  for (let i = 0; i < 3; i++) await ci("deploy", [service("web")], false, {}, { project: "shop" });
  t.equal(world.controller().operations.all().length, 1);
});

for (const project of ["shop", "blog"])
  test(`a deployer neither closes nor opens a network for an operator's service in ${project}`, async (t) => {
    const { world, ci, deploy } = await setUp(t);
    const on = (name: string, internal: boolean) =>
      service(name, { networks: [{ name: "back", ...(internal && { internal }) }] });
    const isInternal = () => world.cluster().catalog.internalBy(`tool.${project}`, "shop_back") !== undefined;
    const closes = {
      ...forbidden,
      message: /changing web.shop would close the network shop_back (?!.*blog)/,
    };
    const opens = { ...forbidden, message: /would open the network shop_back (?!.*blog)/ };
    const file = { source: "shop/compose.yaml" };
    await deploy(ci, "shop", [on("web", false), on("db", false)], file);
    await deploy(ci, "shop", [on("web", true), on("db", false)], file);
    await deploy(ci, "shop", [on("web", false), on("db", false)], file);
    const tool = service("tool", { networks: [{ name: "shop_back" }], container: { privileged: true } });
    await deploy(world.call, project, [tool], { sharedNetworks: ["shop_back"], source: "tool/compose.yaml" });

    await t.rejects(deploy(ci, "shop", [on("web", true)], file), closes, "a deploy");
    await t.rejects(
      ci("deploy", [on("web", true)], true, {}, { project: "shop", ...file }),
      closes,
      "a dry run",
    );
    await t.rejects(ci("rollback", "web.shop", 2), closes, "a rollback");
    t.notOk(isInternal());

    await deploy(world.call, "shop", [on("web", true), on("db", false)], file);
    await t.rejects(deploy(ci, "shop", [on("web", false)], file), opens, "a deploy");
    await t.rejects(deploy(ci, "shop", [service("web")], file), opens, "leaving the network");
    await t.rejects(
      deploy(ci, "shop", [on("db", false)], { ...file, prune: true }),
      project === "shop" ? forbidden : opens,
      "a prune",
    );
    await t.rejects(ci("rollback", "web.shop", 1), opens, "a rollback");
    await t.rejects(ci("rollbackProject", "shop"), opens, "a rollback of the project");
    await t.rejects(ci("remove", "web.shop"), opens, "a removal beside another service of its file");

    await deploy(ci, "shop", [on("web", true), on("db", true)], file);
    for (const name of ["db.shop", "web.shop"]) {
      await ci("remove", name);
      await world.pass();
    }
    t.ok(isInternal(), "removing the whole file leaves the network closed");
    await t.rejects(deploy(ci, "shop", [on("api", false)], file), forbidden, "the file returns");
    await t.rejects(deploy(ci, "shop", [service("web")]), opens, "the name returns");
    await t.resolves(deploy(ci, "shop", [service("api")], file), "another name and network");
  });
