/** Deploys of applications on the real controller: projects, ownership, stored files and membership. */
import { join } from "node:path";
import { test } from "tap";
import { chooseProject } from "../../../../../src/apps/deploy/services/core/project-choice.ts";
import { storedProject } from "../../../../../src/apps/rollout/controller/core/projects/project-record.ts";
import { isArchive, readApplication } from "../../../../../src/apps/spec/model/application.ts";
import { servicesWorld, spec } from "../../../../support/services-world.ts";

const offer = { features: ["overlay", "systemd", "podman", "volumes"] };
const container = (name, image, settings = {}, more = {}) => ({
  ...spec(name),
  unit: [],
  container: { image, ...settings },
  ...more,
});
const data = { volumes: [{ source: "data", target: "/data" }] };
const db = (settings = {}, more = {}) =>
  container(
    "db",
    "postgres:15",
    { environment: [{ name: "POSTGRES_DB", value: "shop" }], ...settings },
    { ...data, ...more },
  );
const web = (more = {}) => container("web", "localhost/shop-web", {}, more);
const staging = { project: "staging", explicit: true };
const elsewhere = { source: "there", directory: "copy" };

async function open(t, hosts = { h1: { offer }, h2: { offer, metadata: { disk: "ssd" } } }) {
  const world = await servicesWorld(t, hosts);
  const send = (dryRun, specs, more) =>
    world.call(
      "deploy",
      specs,
      dryRun,
      {},
      {
        compose: true,
        source: "here",
        directory: "default",
        services: specs.map(({ name }) => name),
        ...more,
      },
    );
  const { catalog } = world.cluster();
  return {
    ...world,
    specOf: (name) => catalog.goalVersion(catalog.state(name)).spec,
    preview: (specs, more) =>
      send(true, specs, more).then(
        ({ changes }) => changes.map(({ name, action }) => `${action} ${name}`).join(", "),
        ({ message }) => message,
      ),
    async apply(specs, more) {
      const response = await send(false, specs, more);
      await world.pass();
      return response;
    },
  };
}

test("the default project stops another application, and accepts the same from elsewhere", async (t) => {
  const { apply, preview, call } = await open(t);
  await apply([db(), web()]);
  const wiki = db({ environment: [{ name: "POSTGRES_DB", value: "wiki" }] });
  const cases = [
    [
      [db({ image: "mirror.test/postgres:16" }), container("web", "localhost/copy-web")],
      elsewhere,
      "update db, update web",
    ],
    [[db(), web(), spec("worker")], elsewhere, "none db, none web, create worker"],
    [[db({ image: "mysql" })], {}, "update db"],
    [[db({ image: "mysql" })], elsewhere, "it runs the image postgres:15; pass -p"],
    [[db({ command: ["other"] })], elsewhere, "it runs another command"],
    [[db(), spec("wiki")], elsewhere, "deployed together with web"],
    [[wiki, web()], elsewhere, "another value of POSTGRES_DB"],
    [[wiki], { ...elsewhere, replace: true }, "update db"],
    [[wiki], { ...elsewhere, project: "wiki" }, "create db.wiki"],
    [[db(), web()], { ...elsewhere, project: "shop" }, "it was deployed without the name shop"],
    [[db(), web()], { project: "shop" }, "update db, update web"],
  ];
  for (const [specs, more, wanted] of cases) t.match(await preview(specs, more), wanted);
  await call("remove", "db");
  t.match(await preview([db()], elsewhere), "the volume of db may belong to another application");
});

test("a file without a name gets that of its directory, and never starts without its data", async (t) => {
  const { apply, preview, call } = await open(t);
  const routed = (host) => web({ routes: [{ host, port: 80 }] });
  const here = { directory: "My Shop", path: "/srv/My Shop/compose.yaml" };
  const sameName = { source: "there", directory: "myshop", path: "/home/ann/myshop/compose.yaml" };
  const renamed = { source: "there", directory: "store", path: "/srv/store/compose.yaml" };
  const wiki = db({ environment: [{ name: "POSTGRES_DB", value: "wiki" }] });
  await apply([db(), routed("shop.test")], here);
  const cases = [
    [[db(), routed("shop.test")], here, "none db.myshop, none web.myshop"],
    [[db(), routed("shop.test")], sameName, "none db.myshop, none web.myshop"],
    [[db(), routed("wiki.test")], sameName, "it has the route shop.test; pass -p"],
    [[db({ command: ["other"] })], sameName, "it runs another command"],
    [[wiki, web()], sameName, "another value of POSTGRES_DB"],
    [[spec("cache")], sameName, "the project myshop may belong to another application"],
    [[spec("cache")], here, "create cache.myshop"],
    [[db(), web()], renamed, "db.store would start without the data of db.myshop"],
    [[db(), web()], { ...here, project: "store" }, "pass -p myshop to update that, or -p store for"],
    [[db(), web()], { ...renamed, project: "store", explicit: true }, "create db.store, create web.store"],
    [[db(), web()], { ...here, project: "default", explicit: true }, "create db, create web"],
    [[wiki, web()], renamed, "create db.store, create web.store"],
    [[wiki], { source: "there", directory: "日本" }, "cannot be the name of a project; pass -p"],
    [[wiki], { source: "there", directory: "service" }, "cannot be the name of a project; pass -p"],
    [[wiki], { ...renamed, otherNames: ["default"] }, /^create db$/],
  ];
  for (const [specs, more, wanted] of cases) t.match(await preview(specs, more), wanted);
  await call("remove", "db.myshop");
  t.match(await preview([db()], renamed), "would start without the data of db.myshop");
});

test("a file without a name stays with its services in the default project", async (t) => {
  const { apply, preview } = await open(t);
  const here = { directory: "shop" };
  await apply([db(), web()], { ...here, explicit: true });
  await apply([db(), web()], { ...here, project: "shop", explicit: true });
  for (const from of [here, { ...here, source: "ci" }, elsewhere, { source: "there", directory: "日本" }])
    t.equal(await preview([db(), web()], from), "none db, none web");
  t.equal(await preview([spec("renamed")], here), "create renamed");
  t.equal(await preview([spec("wiki")], { source: "there", directory: "wiki" }), "create wiki.wiki");
  await apply([db(), web()], { ...elsewhere, project: "copy", explicit: true });
  t.equal(await preview([db(), web()], elsewhere), "none db.copy, none web.copy");
});

const inputs = (names, more = {}, root = "/srv") => ({
  inputs: { files: names.split(" ").map((name) => ({ name, path: join(root, name) })), ...more },
});

test("a deploy that lacks an input file of the live release is refused", async (t) => {
  const { apply, preview, call, pass, cluster } = await open(t);
  const shop = { project: "shop", explicit: true };
  const all = "compose.yaml prod.yaml ../etc/prod.env";
  const refusal =
    "this deploy lacks prod.yaml, ../etc/prod.env; name the same files with -f and --env-file, or pass --drop-inputs";
  const few = { ...shop, ...inputs("compose.yaml") };
  const confirmed = { ...shop, ...inputs("compose.yaml", { mayDrop: true }) };
  const version = (command) => [spec("web", command), spec("worker")];
  await apply(version("good"), { ...shop, ...inputs(all) });
  t.same(storedProject("shop", cluster().catalog).releases[0].inputs, all.split(" "));
  t.match(await preview(version("good"), few), refusal);
  t.match(await preview(version("good"), { ...few, only: ["web"], keepsCount: true }), refusal);
  for (const [names, root] of [
    [`${all} more.yaml`, "/ci/shop"],
    ["compose.yaml prod.yaml ../../etc/prod.env", "/ci/shop"],
  ])
    t.match(await preview(version("good"), { ...shop, ...inputs(names, {}, root) }), /^none/, names);

  await apply(version("good 2"), shop);
  t.match(await preview(version("good"), few), refusal, "a request without inputs keeps them");
  await apply(version("good 3"), { ...confirmed, only: ["web"] });
  t.match(await preview(version("good"), few), refusal, "the other services still come from them");
  await apply(version("crash"), confirmed);
  await pass(600_000, 2000);
  t.match(await preview(version("good"), few), refusal, "a failed release keeps them");
  await apply(version("good 4"), confirmed);
  t.match(await preview(version("good"), few), /^update/);
  await call("rollbackProject", "shop");
  await pass();
  t.match(await preview(version("good"), few), refusal, "a rollback restores them");
});

test("an env file that names its project makes a separate copy of a file", async (t) => {
  const { apply, preview } = await open(t);
  const target = (project, file) => ({ project, ...inputs(`compose.yaml ${file}`, { namesProject: true }) });
  await apply([db()], { ...staging, ...inputs("compose.yaml staging.env") });
  t.equal(await preview([db()], target("shop", "production.env")), "create db.shop");
  t.match(await preview([db()], target("shop", "staging.env")), "pass -p staging to update that");
  await apply([db()], { explicit: true });
  t.match(await preview([db()], target("shop", "production.env")), "it was deployed without the name shop");
});

test("without the overlay, a file without a name goes to the default project", async (t) => {
  const { cluster } = await open(t);
  const application = readApplication({ compose: true, source: "here", directory: "shop" });
  const { catalog } = cluster();
  t.equal(chooseProject([db()], application, { catalog, hasOverlay: false }), "default");
  t.equal(chooseProject([db()], application, { catalog, hasOverlay: true }), "shop");
});

test("a named file that an earlier release deployed keeps its services and volumes", async (t) => {
  const { deploy, apply, preview, call } = await open(t);
  await deploy(db(), web());
  t.match(
    await preview([db({ command: ["wiki"] })], { project: "wiki" }),
    "may belong to another application",
  );
  await apply([spec("monitor")], { ...elsewhere, project: "shop" });
  const { changes, notes } = await apply([db(), web({ mayComplete: true, limitsOnly: true })], {
    project: "shop",
  });
  t.same(
    changes.map(({ name, diff }) => `${name} ${diff.length}`),
    ["db 1", "web 1"],
    "only their network changes",
  );
  t.match(notes, ["shop stays in the default project"]);
  t.equal(await preview([db()], { ...elsewhere, project: "wiki" }), "create db.wiki");
  for (const name of ["db", "web"]) await call("remove", name);
  t.equal(await preview([db()], { ...elsewhere, project: "shop" }), "create db");
});

test("a project keeps its isolation, ports and volumes", async (t) => {
  const { apply, preview, specOf, call, rowsOf, pass } = await open(t);
  const open80 = web({ publish: [{ hostPort: 80, port: 80, assigned: true }] });
  await apply([db(), open80], staging);
  t.match(await preview([db()]), "pass -p staging to update that");
  await apply([db(), open80], { ...elsewhere, project: "named" });
  t.same(
    [specOf("db.staging").networks, specOf("db.named").networks],
    [[{ name: "staging_default" }], [{ name: "named_default" }]],
  );
  t.not(specOf("web.staging").publish[0].hostPort, specOf("web.named").publish[0].hostPort);
  t.equal(await preview([db(), open80], { project: "staging" }), "none db.staging, none web.staging");
  t.match(await preview([db()], { otherNames: ["named"] }), "deploy its file alone");
  t.same((await apply([db()], staging)).orphans, ["web.staging"]);
  t.equal(
    (await apply([db()], { ...staging, services: ["db", "web"] })).orphans,
    undefined,
    "an inactive profile stays",
  );
  const [rows] = rowsOf("db.staging");
  const renamed = { ...db(), name: "postgres" };
  t.match(await preview([renamed], { ...staging, ...elsewhere }), "db.staging still uses the volume data");
  await call("remove", "db.staging");
  await pass();
  await apply([renamed], staging);
  t.equal(rowsOf("postgres.staging")[0], rows);
  t.equal(await preview([renamed], staging), "none postgres.staging");
});

test("the default project has only the application's own orphans", async (t) => {
  const { apply, preview } = await open(t);
  await apply([db(), web()]);
  t.match(await preview([{ ...db(), name: "pg" }, web()], { prune: true }), "create pg, none web, scale db");
  await apply([spec("other")], { ...elsewhere, explicit: true });
  for (const _again of [1, 2]) t.same((await apply([db()])).orphans, ["web"]);
});

test("a volume whose data is elsewhere does not start empty unasked", async (t) => {
  const { apply, preview } = await open(t);
  const expects = { ...staging, expectedData: [{ service: "db", target: "/data", path: "/my data" }] };
  t.match(
    await preview([db()], expects),
    "agent volume import db.staging/data '/my data', or pass --start-empty",
  );
  await apply([db()], { ...expects, startEmpty: true });
  t.equal(await preview([db()], expects), "none db.staging");
  t.match(
    await preview([db({}, { volumes: [], files: [{ target: "/data", content: 1 }] })], {
      ...staging,
      contents: [btoa("x")],
    }),
    "would leave data unused: db.staging/data",
  );
});

test("files and secrets are stored once, and only by a deploy that is accepted", async (t) => {
  const { apply, preview, store, specOf, call, pass } = await open(t);
  const uses = { files: [{ target: "/etc/a", content: 1 }], secrets: [{ name: "key" }] };
  const values = (file, secret = "one") => ({
    contents: [btoa(file)],
    secrets: [{ name: "key", value: btoa(secret) }],
  });
  await apply([web(uses)], values("0"));
  const [first, written] = [specOf("web").files[0].content, await store.nextVersion()];
  await apply([web(uses)], values("0"));
  t.equal(await preview([web(uses)], values("0", "two")), "update web");
  await t.rejects(
    apply([web({ ...uses, publish: [{ hostPort: 2379, port: 1 }] })], values("1", "two")),
    /reserved/,
  );
  await t.rejects(
    apply([db({}, uses)], { ...elsewhere, explicit: true, ...values("1", "two") }),
    /secret key exists with another value/,
  );
  t.equal(await store.nextVersion(), written);
  for (let text = 1; text <= 10; text++) await apply([web(uses)], values(`${text}`));
  t.equal(await store.has(".files-web", first), false, "a file goes with its last version");
  await call("rollback", "web", 2);
  await pass();
  t.equal(`${await store.readInternal(".files-web", specOf("web").files[0].content)}`, "1");
});

test("a secret changes in the transaction of its deploy, or not at all", async (t) => {
  const { apply, store, cluster } = await open(t);
  const uses = { secrets: [{ name: "key" }] };
  const withValue = (text) => ({ secrets: [{ name: "key", value: btoa(text) }] });
  const current = async () => {
    const version = (await store.currentVersions(["key"])).get("key");
    return `${await store.read("key", version)}`;
  };
  await apply([web(uses)], withValue("one"));
  await apply([web(uses)], withValue("two"));
  t.equal(await current(), "two");

  const stage = store.stage.bind(store);
  const staged = [];
  store.stage = async (write) => {
    await stage(write);
    staged.push(write.version);
    t.equal(await current(), "two", "a staged value is not the current one");
    await store.update("key", Buffer.from("by hand"));
  };
  await t.rejects(apply([web(uses)], withValue("three")), /another command changed the secret key/);
  t.equal(await current(), "by hand");
  t.same(await Promise.all(staged.map((version) => store.has("key", version))), [false]);
  t.equal(cluster().catalog.state("web").versions.length, 2);
});

test("another directory name does not start an empty copy of a database", async (t) => {
  const { apply, preview } = await open(t);
  const files = [db(), web(), spec("worker")];
  const renamed = { source: "ci", directory: "shop-main", path: "/ci/shop-main/compose.yaml" };
  await apply(files, { directory: "shop", path: "/srv/shop/compose.yaml" });
  for (const [what, specs, application] of [
    ["--replace", files, { ...renamed, replace: true }],
    ["a new flag", [db({ command: ["postgres", "-c", "fsync=on"] }), web(), spec("worker")], renamed],
    ["a renamed worker", [db(), web(), spec("celery")], renamed],
    ["a new name in another checkout", files, { source: "ci", directory: "shop", project: "store" }],
  ])
    t.match(await preview(specs, application), "would start without the data of db.shop", what);
  t.match(
    await preview([db(), spec("api"), spec("cron")], renamed),
    "create db.shop-main",
    "another application",
  );
});

test("another site does not take over one in the default project", async (t) => {
  const { apply, preview } = await open(t);
  const site = (name) => [
    container("redis", "redis:7", {}, data),
    container("web", `localhost/${name}-web`, {}, { routes: [{ host: `${name}.test`, port: 80 }] }),
  ];
  await apply(site("blog"), { directory: "blog", explicit: true });
  t.match(await preview(site("wiki"), { source: "wiki", directory: "wiki" }), "it has the route blog.test");
});

test("a seed that changes no service is not stored", async (t) => {
  const { apply, store } = await open(t);
  const volumes = [{ source: "data", target: "/data", sharing: "shared" }];
  const seeded = web({ replicas: 2, volumes, files: [{ target: "/data", content: 1, kind: "seed" }] });
  await apply([seeded], { contents: [btoa("1")] });
  const next = await store.nextVersion();
  await apply([seeded], { contents: [btoa("2")] });
  t.equal(await store.nextVersion(), next);
});

test("members include starting and stopping replicas, and outlast the leader", async (t) => {
  const { apply, cluster, replaceLeader, powerOff, pass, endpoints } = await open(t);
  const units = (name) =>
    cluster()
      .catalog.membership(name)
      .replicas.map(({ unit }) => unit);
  await apply([spec("slow", "hang")], staging);
  t.same([units("slow.staging"), endpoints("slow.staging").starting.length], [["slow.staging@1.service"], 1]);
  for (const command of ["good unstoppable", "good"])
    await apply([spec("web", command, { constraints: ["host=h2"] })], staging);
  await replaceLeader();
  t.same(units("web.staging"), ["web.staging@1.service", "web.staging@2.service"]);
  powerOff("h2");
  await pass(30_000);
  t.same(units("web.staging"), ["web.staging@2.service"], "it has no replacement, and may still run");
  await pass(3_600_000, 2000);
  t.same(units("web.staging"), [], "its subnet may be leased to another host");
});

test("constraints, reservations and limits", async (t) => {
  const { deploy, hostsOf } = await open(t);
  const cases = {
    a: [{ constraints: ["host!=h1"] }, "h2 h2 h2"],
    b: [{ unit: [{ section: "X-Fleet", name: "MachineMetadata", value: "disk!=ssd" }] }, "h1 h1 h1"],
    c: [{ replicasPerHost: 1 }, "h1 h2"],
    d: [{ memoryBytes: 2 ** 40, limitsOnly: true, replicas: 2 }, "h1 h2"],
    e: [{ reservedMemoryBytes: 2 ** 30 }, "h1 h2"],
  };
  for (const [name, [more, hosts]] of Object.entries(cases)) {
    await deploy(spec(name, "good", { replicas: 3, ...more }));
    t.equal(hostsOf(name), hosts, JSON.stringify(more));
  }
});

test("100 services deploy as one", async (t) => {
  const { apply, call } = await open(t);
  await apply(
    Array.from({ length: 100 }, (_, index) => spec(`s${index}`)),
    staging,
  );
  t.equal((await call("list")).services.filter(({ status }) => status === "healthy").length, 100);
});

test("an archive cannot name a path outside its root", async (t) => {
  const archive = (...entries) =>
    [["", "directory"], ...entries].map(([path, type = "file"]) => ({
      path,
      type,
      mode: 0,
      uid: 0,
      gid: 0,
      data: "",
    }));
  t.ok(isArchive(archive(["a", "directory"], ["a/b"])));
  for (const entries of [
    [["../a"]],
    [["/a"]],
    [["a", "link"], ["a/b"]],
    [
      ["a", "link"],
      ["a", "directory"],
    ],
  ])
    t.notOk(isArchive(archive(...entries)), `${entries}`);
});

test("a project's data and secrets are not reached by accident", async (t) => {
  const { apply, call, pass, specOf, store, secrets, volume } = await open(t);
  await apply(
    [db({}, { volumes: [{ source: "data", target: "/data", owner: "external.default" }] })],
    staging,
  );
  await apply([db()], { ...staging, startEmpty: true });
  t.equal(specOf("db.staging").volumes[0].owner, undefined, "a volume stops being external");
  await t.rejects(volume("import", "db/data", {}), /name the project/);
  secrets.set("key.staging", (await store.create("key.staging", Buffer.from("theirs"))).version);
  await apply([db({}, { secrets: [{ name: "key.staging" }] })], { ...elsewhere, explicit: true });
  await t.rejects(
    apply([web({ secrets: [{ name: "key" }] })], {
      ...staging,
      secrets: [{ name: "key", value: btoa("ours") }],
    }),
    /another application/,
  );
  await call("remove", "db");
  await pass();
  await t.rejects(call("remove", "db"), /not found/);
});

test("only a service that has never kept running may complete", async (t) => {
  const { apply, call, pass, cluster, status } = await open(t);
  const mayComplete = (name) => cluster().catalog.replicasOf(name)[0].content.text.includes("mayComplete");
  await apply([
    spec("once", "succeed", { mayComplete: true }),
    spec("server", "good", { mayComplete: true }),
  ]);
  for (const name of ["once", "server"]) await call("restart", name);
  await pass();
  t.same(
    [mayComplete("once"), mayComplete("server"), (await status("once")).status],
    [true, false, "completed"],
  );
});

test("a network is internal for all its services, whichever is deployed first", async (t) => {
  const world = await open(t);
  const publish = [{ hostPort: 81, port: 80, protocol: "tcp" }];
  const deploy = (project, internal, more) =>
    world.apply([web({ networks: [{ name: "back", internal }], ...more })], {
      project,
      explicit: true,
      source: project,
      sharedNetworks: ["back"],
    });
  const guest = () => {
    const [{ unit, isInternal, ports }] = world.cluster().catalog.membership("web.guest").replicas;
    return [unit, isInternal, ports.length, world.endpoints("web.guest").published.length];
  };
  await deploy("guest", false, { publish });
  const [unit] = guest();
  t.same(guest(), [unit, false, 1, 1]);
  await deploy("owner", true);
  t.same(guest(), [unit, true, 0, 0]);
  await deploy("late", false);
  t.ok(world.cluster().catalog.membership("web.late").replicas[0].isInternal);
  await world.call("remove", "web.owner");
  await world.pass(10_000);
  t.same(guest(), [unit, true, 0, 0], "removing the declaring service opens nothing");
  await deploy("owner", false, { name: "renamed" });
  t.same(guest(), [unit, false, 1, 1]);
  await deploy("broken", true, { ...spec("web", "hang"), container: undefined });
  await world.pass(30_000);
  t.same(guest(), [unit, false, 1, 1], "a failed deploy closes nothing for good");
});
