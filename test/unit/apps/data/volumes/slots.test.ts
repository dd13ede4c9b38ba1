/** The rules of src/apps/data/volumes/DESIGN.md under the real controller. Random edits are the job of test/simulation/edits. */
import { test } from "tap";
import { servicesWorld, spec } from "../../../../support/services-world.ts";

const features = ["overlay", "systemd", "podman", "volumes"];
const key = (name) => Buffer.from(`/_coreos.com/fleet/services/${name}`);
const mount = (source, more) => ({ source, target: `/mnt/${source.replaceAll("/", "")}`, ...more });
const service = (name, source, { command = "good", options, ...more } = {}) =>
  spec(name, command, { volumes: source ? [mount(source, options)] : [], ...more });

const twoOwn = { replicas: 2, options: { sharing: "per-replica" } };

async function open(t) {
  const offer = { features };
  const world = await servicesWorld(t, { h1: { offer }, h2: { offer }, h3: { offer } });
  return {
    ...world,
    /** Deploys a Compose file, and writes a row to each empty directory: the name of the slot that first had it. */
    async apply(specs, more) {
      const services = specs.map(({ name }) => name);
      const { changes } = await world.call(
        "deploy",
        specs,
        false,
        {},
        { compose: true, source: "here", services, ...more },
      );
      await world.pass();
      for (const [unit, { mounts }] of world.running) {
        const { service, slot } = world.view.registry.units.get(unit).requirements.replica;
        for (const { rows } of mounts) if (rows.length === 0) rows.push(`${service}-${slot}`);
      }
      return changes;
    },
    /** The first row that each slot sees. */
    seenBy: async (name) =>
      (await world.status(name)).replicas
        .sort((a, b) => a.slot - b.slot)
        .map(({ unit }) => world.running.get(unit)?.mounts[0]?.rows[0])
        .join(" "),
    stored: async (name) => JSON.parse(`${(await world.kv.range({ key: key(name) })).kvs[0].value}`),
  };
}

for (const source of ["data", "/srv/data"]) {
  test(`a renamed service gets ${source} after the old one has stopped, and returns it if it fails`, async (t) => {
    const { apply, seenBy, events, call } = await open(t);
    await apply([service("db", source)]);
    await apply([service("pg", source, { command: "crash" })], { prune: true });
    t.equal(await seenBy("db"), "db-1");
    t.match(await apply([service("pg", source)]), [
      { data: [{ outcome: "kept" }] },
      { name: "db", action: "scale" },
    ]);
    t.same([await seenBy("db"), await seenBy("pg")], ["", "db-1"]);
    t.match(
      events().join("\n"),
      /removed db@1.*created pg@1.*removed pg@1.*created db@2.*removed db@2.*created pg@2/s,
    );
    await t.rejects(call("scale", "db", 1), /pg still uses the volume/);
  });

  test(`${source} is handed to a service that the old writer depends on`, async (t) => {
    const { apply, seenBy, events, call } = await open(t);
    await apply([service("app", source)]);
    await apply([service("app", null, { dependsOn: ["db"] }), service("db", source)]);
    t.equal(await seenBy("db"), "app-1");
    t.match(events().join("\n"), /removed app@1.*db takes over.*created db@1.*created app@2/s);
    await t.rejects(call("rollback", "app"), /second writer/);
  });
}

test("the sharing of a volume changes only when the file says so", async (t) => {
  const { apply, seenBy, call } = await open(t);
  const web = (options, command) => service("web", "files", { replicas: 2, options, command });
  await apply([service("web", "files")]);
  await t.rejects(call("scale", "web", 2), /Sharing: shared.*Sharing: per-replica/);
  await t.rejects(apply([web()]), /Sharing: shared.*Sharing: per-replica/);
  t.match(await apply([web({ sharing: "per-replica" })]), [
    { data: [{ outcome: "kept" }, { outcome: "new", volume: "web/files@2" }] },
  ]);
  const options = { owner: "web" };
  await apply([web(options), service("cron", "files", { options })]);
  t.same([await seenBy("web"), await seenBy("cron")], ["web-1 web-2", "web-1"]);
  await apply([web({ sharing: "shared" }, "crash")], { startEmpty: true });
  t.match(await apply([web()]), [{ action: "none" }], "a failed deploy changes nothing");
  await t.rejects(apply([web({ sharing: "shared" })]), /web\/files@2 on h2/);
  await apply([web({ sharing: "shared" })], { startEmpty: true });
  await call("remove", "web");
  await apply([web()]);
  t.equal(await seenBy("web"), "web-1 web-1");
  await apply([web({ sharing: "per-replica" })], { startEmpty: true });
  t.equal(await seenBy("web"), "web-1 web-2");
});

test("jobs and readers run beside a host path, unless constraints keep them apart", async (t) => {
  const { apply, hostsOf, status } = await open(t);
  await apply([
    service("web", "/srv/app/static", { replicas: 2, options: { readOnly: true } }),
    service("migrate", "/srv/app", { mode: "job", command: "succeed" }),
    service("app", "/srv/app", { constraints: ["host=h3"] }),
    service("other", "/srv/app", { constraints: ["host=h1"] }),
  ]);
  t.same([hostsOf("web"), (await status("migrate")).runs[0].host, hostsOf("other")], ["h3 h3", "h3", "h1"]);
});

for (const host of ["h1", "h2", "h3"]) {
  test(`a new shared volume is created on ${host} if one of its users must run there`, async (t) => {
    const { apply, hostsOf } = await open(t);
    await apply([
      service("reader", "uploads", { options: { owner: "reader", readOnly: true } }),
      service("writer", "uploads", { options: { owner: "reader" }, constraints: [`host=${host}`] }),
    ]);
    t.same([hostsOf("reader"), hostsOf("writer")], [host, host]);
  });
}

test("a file under another project name takes no data, and says nothing", async (t) => {
  const { apply } = await open(t);
  await apply([service("db", "data"), service("mail", "/srv/mail")], { project: "shop" });
  await t.rejects(apply([service("mail", "/srv/mail")], { project: "store" }), /mail.shop .* second writer/);
  t.match(await apply([service("db", "data")], { project: "store" }), [{ warnings: { length: 0 } }]);
});

test("a volume that the store does not know is found by the deploy", async (t) => {
  const { apply, disks, seenBy } = await open(t);
  Object.assign(disks.disk("h3", { owner: "db.shop", name: "data" }), {
    active: { rows: ["old"] },
    marker: 7,
  });
  t.match(await apply([service("pg", "data")], { project: "shop" }), [{ warnings: [/found on h3/] }]);
  t.equal(await seenBy("pg.shop"), "old");
});

test("slots keep their data when another slot's is moved or removed", async (t) => {
  const { apply, call, volume, seenBy } = await open(t);
  await apply([service("db", "data", twoOwn)]);
  await call("remove", "db");
  await volume("move", "db/data@2", { to: "h3" });
  await volume("remove", "db/data", { confirm: "db/data", copy: null, forget: false });
  await apply([service("pg", "data", twoOwn)]);
  t.equal(await seenBy("pg"), "pg-1 db-2");
});

test("a new volume is created where the image's VOLUME has its data, and a rollback returns there", async (t) => {
  const { apply, drain, running, pass, hostsOf, volume } = await open(t);
  await drain("h1");
  await apply([service("db")]);
  await drain("h1", "false");
  running.get("db@1.service").set({ health: "stable", imageVolumes: "/mnt/data" });
  await pass();
  await t.rejects(
    apply([service("db", "data", { constraints: ["host=h1"] })]),
    /has the data of \/mnt\/data on h2/,
  );
  t.match(await apply([service("db", "data", { command: "crash" })]), [{ data: [{ outcome: "seeded" }] }]);
  t.same([(await volume("status", "db/data")).host, hostsOf("db")], ["h2", "h2"]);
});

test("a completed one-shot does not run again after a drain, a move or the loss of its host", async (t) => {
  const { apply, drain, volume, powerOff, pass, running, status } = await open(t);
  const once = { command: "succeed", mayComplete: true };
  await apply([service("seed", "data", once), service("setup", null, once)]);
  await drain("h2");
  await volume("move", "seed/data", { to: "h3" });
  for (const host of ["h1", "h2"]) powerOff(host);
  await pass(20_000);
  t.equal(running.size, 0);
  for (const name of ["seed", "setup"])
    t.match(await status(name), {
      status: "completed",
      replicas: [{ unit: `${name}@1.service`, tiedBy: /completed/ }],
    });
});

test("a rollout keeps the slots, and scaling down ends with the first ones", async (t) => {
  const { apply, call, pass, status, running } = await open(t);
  const replicas = async () => (await status("web")).replicas.sort((a, b) => a.slot - b.slot);
  const slots = async () => (await replicas()).map(({ slot }) => slot);
  for (const command of ["good", "good 2"]) await apply([service("web", null, { replicas: 3, command })]);
  t.same(await slots(), [1, 2, 3]);
  const first = running.get((await replicas())[0].unit);
  first.set({ health: "unhealthy" });
  await pass(200);
  await call("scale", "web", 1);
  t.equal((await slots()).length, 2, "another replica serves while slot 1 cannot");
  first.set({ health: "stable" });
  await pass();
  t.same(await slots(), [1]);
});

test("a restored store without slots gets them from the order of its hosts", async (t) => {
  const { apply, stored, kv, pass, replaceLeader, seenBy, running, call } = await open(t);
  await apply([service("db", "data", twoOwn)]);
  const state = await stored("state/db");
  const record = await stored("volumes/db");
  const homes = record.volumes.sort((a, b) => b.slot - a.slot).map(({ machine }) => machine);
  const put = (name, value) => ({
    request_put: { key: key(name), value: Buffer.from(JSON.stringify(value)) },
  });
  await kv.txn({
    success: [
      put("state/db", { ...state, homes, slots: undefined }),
      put("volumes/db", { ...record, volumes: record.volumes.map(({ slot: _slot, ...volume }) => volume) }),
      { request_delete_range: { key: Buffer.from("/_coreos.com/fleet/format") } },
    ],
  });
  await pass(100);
  await replaceLeader();
  t.match(
    (await stored("volumes/db")).volumes.find(({ instance }) => instance === 2),
    { slot: 1 },
  );
  t.same([...running.keys()], ["db@1.service", "db@2.service"], "nothing restarts");
  await call("scale", "db", 1, true);
  await pass();
  t.equal(await seenBy("db"), "db-2");
});

test("a deploy is refused when it cannot tell whose data a volume is", async (t) => {
  const { apply, call } = await open(t);
  for (const name of ["db", "pg"]) await apply([service(name, "data")]);
  await call("remove", "db");
  await t.rejects(apply([service("db", "data")], { source: "other" }), /db\/data now belongs to pg/);
  const units = (...names) =>
    apply(
      names.map((name) => service(name, "data")),
      { compose: false, project: "p", explicit: true, prune: true },
    );
  await units("a", "b");
  await t.rejects(units("c", "d"), /rename one service per deploy/);
});

test("the data in an image's VOLUME is not dropped in silence by a rename, a host path or a move", async (t) => {
  const { apply, running, pass, volume } = await open(t);
  await apply([service("db", "logs")]);
  running.get("db@1.service").set({ health: "stable", imageVolumes: "/mnt/data" });
  await pass();
  for (const next of [service("pg", "data"), service("db", "/data")])
    await t.rejects(apply([next], { prune: true }), /db has the data of \/mnt\/data on h1/);
  await t.rejects(volume("move", "db/logs", { dryRun: true }), /in no volume, so it cannot move/);
});

test("100 services find the files in their host paths", async (t) => {
  const { apply, disks, running } = await open(t);
  const paths = Array.from({ length: 100 }, (_, index) => `/srv/${index}`);
  for (const name of paths) disks.disk("h2", { name }).active = { rows: ["mine"] };
  await apply(paths.map((path, index) => service(`s${index}`, path)));
  t.equal([...running.values()].filter(({ host }) => host === "h2").length, 100);
});

test("each slot goes to the host that has the files in its own path", async (t) => {
  const { apply, disks } = await open(t);
  disks.disk("h3", { name: "/srv/1" }).active = { rows: ["first"] };
  disks.disk("h1", { name: "/srv/2" }).active = { rows: ["second"] };
  const db = service("db", "/srv/{{.Task.Slot}}", { replicas: 2, options: { sharing: "per-replica" } });
  t.match(await apply([db]), [
    {
      data: [
        { host: "h3", outcome: "kept" },
        { host: "h1", outcome: "kept" },
      ],
    },
  ]);
});

test("an anonymous volume stays when the file asks for a second replica", async (t) => {
  const { apply, seenBy } = await open(t);
  const db = (container, more) => ({
    ...spec("db"),
    unit: [],
    container: { image: "db", ...container },
    ...more,
  });
  await apply([db({}, { volumes: [{ source: "db.data", target: "/data" }] })]);
  t.match(await apply([db({ scratchPaths: ["/data"] }, { replicas: 2 })]), [{ action: "scale" }]);
  t.equal(await seenBy("db"), "db-1 db-2");
});

test("a stopped slot returns to the data in its image's VOLUME, also on a drained host", async (t) => {
  const { apply, drain, running, pass, hostsOf, call } = await open(t);
  const scale = async (count) => {
    for (const each of running.values()) each.set({ health: "stable", imageVolumes: "/mnt/data" });
    await pass();
    const { changes } = await call("scale", "db", count);
    await pass();
    return changes[0];
  };
  await drain("h1");
  await apply([service("db")]);
  await drain("h1", "false");
  await scale(0);
  await scale(1);
  t.equal(hostsOf("db"), "h2");
  await scale(0);
  for (const host of ["h1", "h2"]) await drain(host);
  await scale(1);
  t.equal(hostsOf("db"), "h2");
  await scale(0);
  await drain("h1", "false");
  t.match(await apply([service("db", "data")]), [{ data: [{ outcome: "seeded", host: "h2" }] }]);
});

test("a saved volume outlasts any number of deploys, and can be mounted", async (t) => {
  const { apply, disks, pass, volume, seenBy } = await open(t);
  const names = [1, 2, 3].map((serial) => `image-${serial}-1798946482.data`);
  await apply([service("db")]);
  for (const name of names) disks.disk("h2", { owner: "db", name }).active = { rows: [name] };
  await pass(60_000);
  for (const cpuMillis of [10, 20]) await apply([service("db", null, { cpuMillis })]);
  await apply([service("db", names[0])]);
  await pass(10_000);
  t.same(
    (await volume("list")).volumes.map(({ name }) => name),
    names,
  );
  t.equal(await seenBy("db"), names[0]);
});

test("a deploy names a writer of an inactive profile", async (t) => {
  const { apply } = await open(t);
  const file = { services: ["db", "debug"] };
  await apply([service("db", "data")], file);
  t.match(await apply([service("debug", "data")], file), [{ warnings: [/db is not part of this deploy/] }]);
});

test("the data that a host saves of a short-lived replica is listed within seconds", async (t) => {
  const { apply, call, disks, pass, running, volume } = await open(t);
  await pass(60_000);
  await apply([service("db")]);
  running.get("db@1.service").set({ health: "stable", imageVolumes: "/data" });
  await pass(500);
  await call("remove", "db");
  disks.disk("h1", { owner: "db", name: "image-1-1798946482.data" }).active = { rows: ["row"] };
  await pass(10_000);
  t.match((await volume("list")).volumes, [{ state: "unused", host: "h1" }]);
});
