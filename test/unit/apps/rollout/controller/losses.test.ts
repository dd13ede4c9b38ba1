/** The commands that need the user's word, from the Compose file to the refusal. Random edits are in test/simulation/edits. */
import { test } from "tap";
import { servicesWorld, spec } from "../../../../support/services-world.ts";
import { read } from "../../spec/formats/files.ts";

const offer = { features: ["overlay", "systemd", "podman", "volumes"] };

/** `services` has the keys of each service, by name. */
function fileOf(services: Record<string, string>, volumes = "data: {}, other: {}"): string {
  const lines = Object.entries(services).map(([name, keys]) => `  ${name}: {image: box, ${keys}}`);
  return `name: shop\nvolumes: {${volumes}}\nservices:\n${lines.join("\n")}\n`;
}

async function open(t) {
  const world = await servicesWorld(t, { h1: { offer }, h2: { offer }, h3: { offer } });
  /** Returns the refusal, or "ok". */
  const attempt = async (command: string, ...args: unknown[]): Promise<string> => {
    const said = await world.call(command, ...args).then(
      () => "ok",
      ({ message }) => message,
    );
    await world.pass(30_000, 200);
    return said;
  };
  const deploy = async (text: string, flags = {}, files = {}): Promise<string> => {
    const { specs, application, said } = await read(t, { "compose.yaml": text, ...files });
    return specs ? attempt("deploy", specs, false, {}, { ...application, source: "here", ...flags }) : said;
  };
  return { ...world, attempt, deploy };
}

const db = { db: "volumes: [data:/var/db]" };
const onPath = { db: "volumes: [/srv/app/db:/app/db]" };

test("an edit that leaves data unused is refused, and goes on with --start-empty", async (t) => {
  const edits: Record<string, [before: Record<string, string>, after: Record<string, string>]> = {
    "a renamed volume": [db, { db: "volumes: [other:/var/db]" }],
    "a dropped mount": [db, { db: "user: app" }],
    "another target": [db, { db: "volumes: [data:/var]" }],
    "a tmpfs in its place": [db, { db: "tmpfs: /var/db" }],
    "a new volume inside it": [db, { db: "volumes: [data:/var/db, other:/var/db/tables]" }],
    "a host path inside it": [db, { db: "volumes: [data:/var/db, /srv/tables:/var/db/tables]" }],
    "a tmpfs inside it": [db, { db: `${db.db}, tmpfs: /var/db/tables` }],
    "a renamed service and volume": [db, { pg: "volumes: [other:/var/db]" }],
    "a renamed service with an anonymous volume": [
      { db: "volumes: [/var/db]" },
      { pg: "volumes: [/var/db]" },
    ],
    "a writer that leaves it to a reader": [
      { ...db, dump: "volumes: [data:/var/db:ro]" },
      { db: "user: app", dump: "volumes: [data:/var/db:ro]" },
    ],
    "another host path": [onPath, { db: "volumes: [/srv/db:/app/db]" }],
    "a volume in place of a host path": [onPath, { db: "volumes: [data:/app/db]" }],
  };
  edits["a volume in place of a shared path"] = [
    { db: `${onPath.db}, x-argosy: {SharedPaths: /srv}` },
    { db: "volumes: [data:/app/db]" },
  ];
  edits["another path on all hosts"] = [
    { db: `${onPath.db}, deploy: {mode: global}` },
    { db: "volumes: [/srv/db:/app/db], deploy: {mode: global}" },
  ];
  for (const [title, [before, after]] of Object.entries(edits)) {
    const { deploy } = await open(t);
    await deploy(fileOf(before));
    t.match(
      await deploy(fileOf(after), { prune: true }),
      /leave data unused: .*db.shop.*--start-empty/,
      title,
    );
    t.equal(await deploy(fileOf(after), { prune: true, startEmpty: true }), "ok");
  }
});

test("an edit that keeps the data needs no flag", async (t) => {
  const edits: Record<string, [before: Record<string, string>, after: Record<string, string>]> = {
    "a renamed service": [db, { pg: db.db }],
    "a further volume": [db, { db: "volumes: [data:/var/db, other:/logs]" }],
    "a reader that leaves": [
      { ...db, dump: "volumes: [data:/in:ro]" },
      { ...db, dump: "user: app" },
    ],
    "a pruned service": [{ ...db, web: "user: app" }, { web: "user: app" }],
    "the parent of a host path": [onPath, { db: "volumes: [/srv/app:/app]" }],
    "no replicas": [db, { db: `${db.db}, scale: 0` }],
  };
  for (const [title, [before, after]] of Object.entries(edits)) {
    const { deploy } = await open(t);
    await deploy(fileOf(before));
    t.equal(await deploy(fileOf(after), { prune: true }), "ok", title);
  }
});

test("a stop or a removal does not hide a renamed volume", async (t) => {
  for (const command of [
    ["scale", "db.shop", 0],
    ["remove", "db.shop"],
  ] as const) {
    const { deploy, attempt } = await open(t);
    await deploy(fileOf(db));
    await attempt(...command);
    t.match(await deploy(fileOf({ db: "volumes: [other:/var/db]" })), /db.shop\/data on h1/, command[0]);
  }
});

test("a rollback does not drop what the last release has written", async (t) => {
  const { deploy, attempt } = await open(t);
  await deploy(fileOf({ web: "user: app" }));
  await deploy(fileOf({ web: "volumes: [other:/uploads]", ...db }));
  t.match(await attempt("rollback", "web.shop"), /web.shop\/other.*--start-empty/);
  t.match(await attempt("rollbackProject", "shop", false), /web.shop\/other.*db.shop\/data/);
  t.equal(await attempt("rollbackProject", "shop", false, null, true), "ok");
});

test("several writers of a host path must say how they share it", async (t) => {
  const { deploy } = await open(t);
  const web = (mount: string, more = "") => fileOf({ web: `volumes: ["${mount}"], scale: 2, ${more}` });
  t.match(await deploy(web("/srv/up:/up")), /sharing=shared.*sharing=per-replica.*SharedPaths/);
  for (const file of [web("/srv/up:/up:ro"), web("/srv/up:/up", "x-argosy: {SharedPaths: /srv}")])
    t.equal(await deploy(file), "ok");
});

test("replicas stay with a host path whose sharing was never stated", async (t) => {
  const world = await open(t);
  const web = (command = "good", more = {}) =>
    spec("web", command, { replicas: 2, volumes: [{ source: "/srv/up", target: "/up" }], ...more });
  await world.attempt("deploy", [web()], false);
  await world.drain("h2");
  await world.pass();
  t.equal(world.hostsOf("web"), "h1 h2", "a drain");
  await world.drain("h2", "false");
  await world.attempt("deploy", [web("good 2")], false);
  t.equal(world.hostsOf("web"), "h1 h2", "an update");
  t.match(
    await world.attempt("deploy", [web("good 2", { constraints: ["host!=h2"] })], false),
    /--start-empty/,
  );
  t.match(await world.call("removalProblem", "h2", "h2"), /\/srv\/up on h2/);
  world.powerOff("h2");
  await world.pass(60_000);
  t.equal(world.hostsOf("web"), "h1", "a lost host");
  await world.attempt("deploy", [web("good 2", { sharedPaths: ["/srv"] })], false);
  t.equal(world.hostsOf("web"), "h1 h3", "SharedPaths= lets it go");
});

test("a reader does not decide how the replicas of a writer share a volume", async (t) => {
  const { deploy, attempt } = await open(t);
  const dump = "volumes: [data:/in:ro]";
  t.match(await deploy(fileOf({ db: `${db.db}, scale: 3`, dump })), /does not say whether they share it/);
  t.equal(await deploy(fileOf({ ...db, dump })), "ok");
  t.match(await attempt("scale", "db.shop", 3), /does not say whether they share it/);
  const global = (mount: string) => fileOf({ db: `volumes: ["${mount}"], deploy: {mode: global}` });
  t.match(await deploy(global("data:/var/db"), { prune: true }), /only one of db.shop would have the data/);
});

test("a reader of a host path does not decide that either", async (t) => {
  const { deploy, attempt } = await open(t);
  const file = (option: string) =>
    fileOf({ db: `volumes: ["/srv/db:/db${option}"]`, dump: "volumes: [/srv/db:/in:ro]" });
  await deploy(file(""));
  t.match(await attempt("scale", "db.shop", 2), /does not say whether they share it/);
  await deploy(file(":sharing=shared"));
  t.equal(await attempt("scale", "db.shop", 2), "ok");
});

test("a standby waits for the removal of the volumes of former replicas", async (t) => {
  const { deploy, attempt } = await open(t);
  await deploy(fileOf({ db: 'volumes: ["data:/var/db:sharing=per-replica"], scale: 2' }));
  await attempt("scale", "db.shop", 1, true);
  t.match(await deploy(`x-argosy: {Standby: 1G}\n${fileOf(db)}`), /agent volume remove db.shop\/data@2/);
});

test("another application writes to a host path only if it says so", async (t) => {
  const { deploy } = await open(t);
  await deploy(fileOf(onPath));
  const blog = (mount: string) =>
    deploy(fileOf({ pg: `volumes: ["${mount}"]` }).replace("shop", "blog"), { source: "there" });
  t.match(await blog("/srv/app/db:/db"), /db.shop writes to \/srv\/app\/db.*sharing=shared/);
  t.equal(await blog("/srv/app/db:/db:sharing=shared"), "ok");
});

test("a host with the only copy of a volume is not removable", async (t) => {
  const { deploy, call, volume } = await open(t);
  await deploy(fileOf(db));
  t.match(await call("removalProblem", "h1", "h1"), /db.shop\/data on h1.*--move-volumes.*--leave-data/);
  await volume("move", "db.shop/data", { to: "h2" });
  t.equal(await call("removalProblem", "h1", "h1"), null);
});

test("a variable that is not set blanks no live value", async (t) => {
  const uses = [
    'environment: {URL: "db://app:$PW@db"}',
    'environment: ["KEY=$PW"]',
    "environment: [PW]",
    // biome-ignore lint/suspicious/noTemplateCurlyInString: It is Compose's syntax.
    'environment: {KEY: "${PW:-}"}',
    'command: [serve, "--password=$PW"]',
    "env_file: app.env",
  ];
  for (const keys of uses) {
    const { deploy } = await open(t);
    const withEnv = (text: string) =>
      deploy(fileOf({ db: keys }), {}, { ".env": text, "app.env": "KEY=$PW\n" });
    t.equal(await withEnv(""), "ok", "nothing is live yet");
    t.equal(await withEnv("PW=secret"), "ok");
    t.match(await withEnv(""), /the variable PW is not set/, keys);
    t.equal(await withEnv("PW="), "ok");
  }
});

test("an optional variable that was never set does not keep its value from changing", async (t) => {
  const { deploy } = await open(t);
  for (const port of [80, 81])
    t.equal(await deploy(fileOf({ db: `command: "serve ${port} \${EXTRA:-}"` })), "ok");
});

test("the users of a tmpfs volume run on one host, with one file system", async (t) => {
  const { deploy, hostsOf, cluster } = await open(t);
  const tmpfs = "{driver_opts: {type: tmpfs, device: tmpfs}}";
  const users = { a: "volumes: [one:/x]", b: "volumes: [one:/x, two:/y]", c: "volumes: [two:/y:ro]" };
  t.equal(await deploy(fileOf(users, `one: ${tmpfs}, two: ${tmpfs}`)), "ok");
  t.equal(new Set(["a", "b", "c"].map((name) => hostsOf(`${name}.shop`))).size, 1);
  const devices = (name: string) =>
    cluster()
      .catalog.stableVersion(`${name}.shop`)
      .spec.container.remoteVolumes.map(({ device }) => device);
  t.same(devices("b"), [...devices("a"), ...devices("c")]);
});
