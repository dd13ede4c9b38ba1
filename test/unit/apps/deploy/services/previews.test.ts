/** What keeps a preview from harming other projects, and what its removal leaves. */
import { test } from "tap";
import { assertUnusedImagesWithinBudget } from "../../../../../src/apps/deploy/services/core/budget.ts";
import { tagKey } from "../../../../../src/apps/rollout/controller/core/projects/pushed-tags.ts";
import { defaultRollout } from "../../../../../src/apps/spec/model/spec.ts";
import { deployerWorld, features, route, service } from "../../../../support/deployer-world.ts";

const [MiB, minute, day] = [2 ** 20, 60_000, 86_400_000];
const grant = { projects: ["pr-*"], deleteData: true };
const data = { volumes: [{ source: "data", target: "/data" }] };
const publish = (hostPort: number) => ({ publish: [{ hostPort, port: 8080 }] });
const secret = (value: string) => ({ secrets: [{ name: "key", value: btoa(value) }], replace: true });
const stopFirst = { rollout: { ...defaultRollout, healthyForMs: 100, order: "stop-first" } };
const recordsOf = (world, text: string) =>
  [...world.view.registry.records.keys()].filter((key) => key.includes(text));

async function later(world, ms: number) {
  world.clock.wallOffsetMs += ms;
  await world.pass(70_000, 250);
}

async function remove(world, project: string, volumes = false) {
  await world.call("removeProject", project, { volumes, confirm: project });
  await world.pass(8000);
}

async function push(world, name: string, more = {}) {
  const digest = `sha256:${"1".repeat(64)}`;
  const tag = {
    format: 1,
    digest,
    size: 3 * MiB,
    architectures: [],
    pushedAt: world.clock.wallMs(),
    ...more,
  };
  await Promise.all([world.controller().change((_, write) => write.record(tagKey(name), tag)), world.pass()]);
}

test("a budget covers all projects of the grant", async (t) => {
  const budget = { memoryBytes: 256 * MiB, replicas: 3 };
  const { world, ci, deploy } = await deployerWorld(t, { ...grant, budget });
  const web = (mebibytes: number, replicas = 1) => [
    service("web", { memoryBytes: mebibytes * MiB, replicas }),
  ];
  await t.rejects(deploy(ci, "pr-1", [service("web")]), /web.pr-1 needs a limit.*mem_limit/);
  await deploy(world.call, "shop", web(300));
  await deploy(ci, "pr-1", web(100, 2));
  await t.rejects(deploy(ci, "pr-2", web(64)), /is 256 MiB of memory for pr-\*.* add 64 MiB .* the 200 MiB/);
  await deploy(ci, "pr-2", web(16));
  for (const command of [
    ["scale", "web.pr-2", 2],
    ["startOneOff", "web.pr-2", {}],
  ])
    await t.rejects(ci(...command), /is 3 replicas/, command[0]);

  await ci("switchProject", "pr-1", true);
  await world.pass();
  await deploy(ci, "pr-3", web(200));
  await t.rejects(ci("switchProject", "pr-1", false), /budget/, "a stopped project gave up its part");

  await world.call("scale", "web.pr-2", 5);
  await world.pass();
  await t.resolves(ci("scale", "web.pr-2", 4), "a command that adds nothing works past the budget");
});

test("a deploy is refused while the images and volumes exceed the budget", async (t) => {
  const { world, ci, deploy } = await deployerWorld(t, { ...grant, budget: { diskBytes: 2 * MiB } });
  await push(world, "shop.project/web:latest");
  await deploy(ci, "pr-1", [service("web")]);
  await push(world, "pr-1.project/web:latest");
  await t.rejects(deploy(ci, "pr-2", [service("web")]), /2 MiB of disk space.* their images 3 MiB/);
  await t.resolves(deploy(ci, "pr-1", [service("web")]), "a deploy that changes nothing is allowed");
  await remove(world, "pr-1", true);
  await t.resolves(deploy(ci, "pr-2", [service("web")]), "the images of a removed project do not count");
  const pushAnother = () =>
    assertUnusedImagesWithinBudget({ ...grant, budget: { diskBytes: 2 * MiB } }, world.cluster().catalog);
  t.throws(pushAnother, /projects that do not exist use 3 MiB/);
});

test("a grant's domains", async (t) => {
  const { world, ci, deploy } = await deployerWorld(t, { ...grant, domains: ["pr-*.a.test"] });
  const on = (...hosts) => [service("web", { routes: hosts.map((host) => route(host)) })];
  for (const host of ["www.a.test", "*.a.test", "x.pr-1.a.test", "pr-1.a.test.b"])
    await t.rejects(deploy(ci, "pr-1", on(host)), /may use only pr-\*\.a\.test/, host);
  await deploy(world.call, "pr-1", on("b.test"));
  await t.resolves(
    deploy(ci, "pr-1", on("pr-1.a.test", "b.test")),
    "it keeps a name that an operator gave it",
  );
});

test("the host names and ports of kept versions and removed services are reserved", async (t) => {
  const { world, ci, deploy } = await deployerWorld(t, grant);
  const names = [{ routes: [route("www.a.test")] }, publish(9000)];
  const assertKept = async () => {
    for (const more of names) await t.rejects(deploy(ci, "pr-1", [service("web", more)]), /kept for another/);
  };
  await deploy(world.call, "shop", [service("web", Object.assign({}, ...names))]);
  await deploy(world.call, "shop", [service("web")]);
  await assertKept();
  await t.rejects(deploy(ci, "pr-1", [service("web", { routes: [route("*.a.test")] })]), /kept for another/);
  await remove(world, "shop");
  await later(world, 6 * day);
  await assertKept();
  await later(world, day);
  t.same(recordsOf(world, "shop"), []);
  await t.resolves(deploy(ci, "pr-1", [service("web", Object.assign({}, ...names))]));
});

test("a deployer cannot wait below an operator's route", async (t) => {
  const { world, ci, deploy } = await deployerWorld(t, grant);
  await deploy(ci, "pr-1", [
    service("web", { routes: [route("a.test", { path: "/login" }), route("x.b.test")] }),
  ]);
  for (const host of ["a.test", "*.b.test"]) {
    const specs = [service("web", { routes: [route(host)] })];
    await t.rejects(deploy(world.call, "shop", specs), /web.pr-1, would keep receiving .* --share-hosts/);
    await t.resolves(deploy(world.call, "shop", specs, { sharesHosts: true }));
  }
});

test("a port stays with the host's program while that restarts", async (t) => {
  const { world, ci, deploy } = await deployerWorld(t, grant);
  await deploy(ci, "pr-1", [service("web", publish(9000))]);
  for (const busyPorts of [["9000/tcp"], []]) {
    world.confirm("h1", { busyPorts });
    await world.pass();
    t.same(world.endpoints("web.pr-1").leftTo, { "9000/tcp": ["h1"] });
  }
  t.match((await ci("status", "web")).warnings, [/h1: port 9000\/tcp .* belongs to another program/]);
  await ci("restart", "web");
  await world.pass();
  t.same(world.endpoints("web.pr-1").leftTo, {});
});

test("a deployer's secret never hides an operator's", async (t) => {
  const { world, ci, deploy } = await deployerWorld(t, grant);
  const uses = { secrets: [{ name: "key" }] };
  const vpn = (image: string) => service("vpn", { container: { privileged: true, image }, ...uses });
  const boundTo = (name) => {
    const { catalog } = world.cluster();
    return catalog.goalVersion(catalog.state(name)).spec.secrets[0].name;
  };
  world.secrets.set("key", (await world.store.create("key", Buffer.from("operator"))).version);
  await deploy(world.call, "pr-1", [vpn("a")]);
  await deploy(ci, "pr-1", [service("web", uses)], secret("deployer"));
  await deploy(world.call, "pr-1", [vpn("b"), service("web", uses)]);
  t.same([boundTo("vpn.pr-1"), boundTo("web.pr-1")], ["key", "key.pr-1"]);
  await t.rejects(deploy(world.call, "pr-1", [service("new", uses)]), /a deployer has written key.pr-1/);
});

test("a deployer deploys a file in which a protected service is unchanged", async (t) => {
  const { world, ci, deploy } = await deployerWorld(t, grant);
  const db = service("db", { container: { privileged: true }, ...data });
  const file = (image: string) => [db, service("web", { container: { image }, dependsOn: ["db"] })];
  await deploy(world.call, "pr-1", file("a"));
  const { changes, notes } = await deploy(ci, "pr-1", file("b"), { prune: true, compose: true });
  t.same(
    changes.map(({ name, action }) => `${action} ${name}`),
    ["update web.pr-1"],
  );
  t.match(notes.join("\n"), "db.pr-1 is unchanged");
  t.match(await world.status("db.pr-1"), { status: "healthy", version: 1 });
});

test("a replica keeps its reservation while it is replaced", async (t) => {
  const { world, ci, deploy } = await deployerWorld(t, grant);
  const large = { memoryBytes: 700 * MiB };
  const patient = { rollout: { ...defaultRollout, deadlineMs: 600_000 } };
  await deploy(world.call, "shop", [service("db", { ...large, ...data, ...stopFirst })]);
  await deploy(ci, "pr-1", [service("web", { ...large, ...patient })]);
  await world.call("restart", "db.shop");
  await world.replaceLeader(20_000);
  t.same([world.hostsOf("db.shop"), world.hostsOf("web.pr-1")], ["h1", ""]);
  t.same(recordsOf(world, "reservations/"), []);
  await world.call("scale", "db.shop", 0);
  await world.pass(5000);
  t.equal(world.hostsOf("web.pr-1"), "h1", "a replica that is no longer wanted holds nothing");
});

for (const more of [{}, data])
  test(`a low priority is preempted when nothing else fits, with ${Object.keys(more).length} volumes`, async (t) => {
    const hosts = { h2: { offer: { features } } };
    const { world, ci, deploy } = await deployerWorld(t, { ...grant, lowPriority: true }, hosts);
    const large = { memoryBytes: 700 * MiB };
    await deploy(ci, "pr-1", [service("web", { ...large, ...more })]);
    const home = world.hostsOf("web.pr-1");
    await deploy(world.call, "shop", [service("web", large)]);
    t.equal(world.hostsOf("web.pr-1"), home);
    await world.call("scale", "web.shop", 2);
    await world.pass(5000);
    t.same([world.hostsOf("web.shop"), world.hostsOf("web.pr-1")], ["h1 h2", ""]);
    await world.call("remove", "web.shop");
    await world.pass(15_000);
    t.match(world.hostsOf("web.pr-1"), more === data ? home : /^h\d$/);
  });

test("only as many replicas are preempted as needed", async (t) => {
  const { world, ci, deploy } = await deployerWorld(t, { ...grant, lowPriority: true });
  await deploy(ci, "pr-1", [service("web", { memoryBytes: 200 * MiB, replicas: 5 })]);
  const before = [...world.running.values()];
  await deploy(world.call, "shop", [service("web", { memoryBytes: 300 * MiB })]);
  t.equal([...world.running.values()].filter((each) => before.includes(each)).length, 3);
});

test("later versions keep a grant's restrictions", async (t) => {
  const { world, as, deploy } = await deployerWorld(t, grant);
  const isBlocked = () => world.cluster().catalog.membership("web.pr-1").replicas.at(-1).blocksLinkLocal;
  const strict = as({ ...grant, blocksLinkLocal: true });
  await deploy(as(grant), "pr-1", [service("web")]);
  t.notOk(isBlocked());
  const { changes } = await deploy(strict, "pr-1", [service("web")]);
  t.same(changes[0].diff, ["+ grant: link-local addresses are blocked"]);
  for (const command of [() => strict("rollback", "web", 1), () => world.call("restart", "web.pr-1")]) {
    await command();
    await world.pass();
    t.ok(isBlocked());
  }
});

test("the records and images of a removed project expire", async (t) => {
  const { world, ci, deploy } = await deployerWorld(t, grant);
  for (const project of ["pr-1", "pr-2"]) {
    await push(world, `${project}.project/web:latest`);
    await deploy(ci, project, [service("web", { ...data, secrets: [{ name: "key" }] })], secret("a"));
  }
  await push(world, "pr-3.project/web:latest", { keptUntil: world.clock.wallMs() + 7 * day });
  await remove(world, "pr-1", true);
  await remove(world, "pr-2");
  const kept = recordsOf(world, "pr-2");
  await later(world, 10 * minute);
  t.same(recordsOf(world, "pr-1"), []);
  t.equal(recordsOf(world, "pr-3").length, 1);
  await later(world, 30 * day);
  t.same(recordsOf(world, "pr-3"), []);
  t.same(recordsOf(world, "pr-2"), kept, "a project with a volume keeps everything");
});

test("a lifetime", async (t) => {
  const { world, ci, as, deploy } = await deployerWorld(t, grant);
  const [specs, lifetime] = [
    [service("web", { ...data, secrets: [{ name: "key" }] })],
    { lifetimeMs: day, explicit: true },
  ];
  await t.rejects(deploy(as({ projects: ["pr-*"] }), "pr-1", specs, lifetime), /--delete-data/);
  await deploy(world.call, "shop", specs, secret("a"));
  await t.rejects(deploy(world.call, "shop", specs, lifetime), /shop already exists.*--confirm shop/);
  for (const project of ["pr-1", "pr-2"]) await deploy(ci, project, specs, { ...lifetime, ...secret("a") });
  await deploy(ci, "pr-2", specs, { lifetimeMs: 0 });
  await later(world, 0.9 * day);
  await deploy(ci, "pr-1", specs);
  await later(world, 0.9 * day);
  t.equal(world.hostsOf("web.pr-1"), "h1", "a deploy starts it again");
  await world.replaceLeader();
  await later(world, 0.1 * day);
  t.same(
    world
      .cluster()
      .catalog.allVolumes()
      .map(({ owner }) => owner)
      .sort(),
    ["web.pr-2", "web.shop"],
  );
  t.same(
    (await world.store.list()).map(({ name }) => name),
    ["key.pr-2", "key.shop"],
  );
  t.match(world.events("web.pr-1").join("\n"), "the lifetime of pr-1 has ended");
});

test("a lifetime outlasts the last service, but not a wrong clock", async (t) => {
  const { world, ci, deploy } = await deployerWorld(t, grant);
  const volumes = () => world.cluster().catalog.allVolumes().length;
  await deploy(ci, "pr-1", [service("web", data)], { lifetimeMs: day, explicit: true });
  await ci("remove", "web");
  for (const ms of [3650 * day, -3650 * day]) {
    await later(world, ms);
    t.equal(volumes(), 1);
  }
  t.ok((await ci("project", "pr-1")).expiresAt);
  await later(world, day);
  t.equal(volumes(), 0);
});

test("a deploy that selects no service still changes the lifetime", async (t) => {
  const { world, ci, deploy } = await deployerWorld(t, grant);
  const specs = [service("db", { container: { privileged: true } })];
  await deploy(world.call, "pr-1", specs, { lifetimeMs: day });
  await deploy(ci, "pr-1", specs, { lifetimeMs: 0 });
  t.equal((await ci("project", "pr-1")).expiresAt, undefined);
});

test("a repeated removal never reaches another project's service", async (t) => {
  const { world, deploy } = await deployerWorld(t, grant);
  for (const project of ["default", "shop"]) await deploy(world.call, project, [service("db")]);
  await world.call("remove", "db");
  await later(world, 0);
  await later(world, 8 * day);
  await t.rejects(world.call("remove", "db"), /not found/);
});

test("a deployer's warnings name no other project", async (t) => {
  const { world, ci, deploy } = await deployerWorld(t, grant);
  const file = [[service("web", data)], { compose: true, source: "a", services: ["web"] }];
  await deploy(world.call, "shop", ...file);
  t.notMatch(JSON.stringify(await deploy(ci, "pr-1", ...file)), "shop");
});
