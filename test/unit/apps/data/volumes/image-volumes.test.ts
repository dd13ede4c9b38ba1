/** The leader's rules for an image's VOLUME under the real controller and engine. test/simulation/edits follows the data itself. */
import { test } from "tap";
import { servicesWorld, spec } from "../../../../support/services-world.ts";

const offer = { features: ["overlay", "systemd", "podman", "volumes"] };
const db = (more = {}) => ({ ...spec("db"), unit: [], container: { image: "db" }, ...more });

async function open(t) {
  const world = await servicesWorld(t, { h1: { offer }, h2: { offer }, h3: { offer } });
  return {
    ...world,
    async apply(service, more = {}) {
      const application = { compose: true, source: "here", services: ["db"], ...more };
      const { changes } = await world.call("deploy", [service], false, {}, application);
      await world.pass();
      return changes[0];
    },
    /** As hosts do for replicas that an earlier release has started. */
    async report(imageVolumes: string) {
      for (const each of world.running.values()) each.set({ health: "stable", imageVolumes });
      await world.pass();
    },
    mounts: async () =>
      (await world.call("history", "db")).versions[0].spec.volumes.map(
        ({ source, target }) => `${source}:${target}`,
      ),
  };
}

test("a replica with data outside a volume stays on its host, and keeps running", async (t) => {
  const { apply, report, drain, powerOff, pass, running, status, call } = await open(t);
  await apply(db());
  await report("/data");
  t.match(await apply(db()), { action: "none" });
  await drain("h1");
  await pass(20_000);
  t.same((await call("rebalance", ["db"])).moving, []);
  t.match((await status("db")).replicas, [{ unit: "db@1.service", host: "h1", tiedBy: /data in \/data/ }]);
  powerOff("h1");
  await pass(60_000);
  t.same([...running.keys()], []);
  await t.rejects(apply(db({ cpuMillis: 10 })), /on h1, which is down; .* --start-empty/);
  await apply(db({ cpuMillis: 10 }), { startEmpty: true });
  t.equal(running.size, 1);
});

for (const [title, paths, more] of [
  ["CachePaths=", "/var/cache/app", { cachePaths: ["/var/cache"] }],
  ["node_modules", "/app/node_modules", {}],
])
  test(`a cache ties no replica: ${title}`, async (t) => {
    const { apply, report, drain, pass, hostsOf, mounts } = await open(t);
    await apply(db(more));
    await report(paths);
    await drain("h1");
    await pass(20_000);
    t.not(hostsOf("db"), "h1");
    await apply(db({ ...more, cpuMillis: 10 }));
    t.same(await mounts(), []);
  });

test("the next change adds the volume, which stays until the file says otherwise", async (t) => {
  const { apply, report, call, pass, mounts } = await open(t);
  await apply(db());
  await report("/data");
  t.match(await apply(db({ cpuMillis: 10 })), { data: [{ volume: "db/db.data", outcome: "seeded" }] });
  t.match(await apply(db({ cpuMillis: 10 })), { action: "none" });
  await call("rollback", "db", 1);
  await pass();
  t.same(await mounts(), ["db.data:/data"]);
  for (const target of ["/data", "/"])
    await t.rejects(apply(db({ volumes: [{ source: "other", target }] })), /db\/db.data .* --start-empty/);
  await t.rejects(call("scale", "db", 4), /at most 3 can run; .*CachePaths: \/data/);
  const failsOver = { unit: [{ section: "X-Fleet", name: "Lost", value: "run" }] };
  await t.rejects(apply(db(failsOver)), /remove Lost=, or add "CachePaths: \/data"/);
  await apply(db({ cachePaths: ["/data"] }));
  t.same(await mounts(), []);
});

test("several replicas return to their hosts, and no mount hides their data", async (t) => {
  const { apply, report, status, mounts } = await open(t);
  const places = async () => (await status("db")).replicas.map(({ slot, host }) => `${slot} ${host}`).sort();
  await apply(db({ replicas: 4 }));
  await report("/data");
  const before = await places();
  const hidden = db({ replicas: 4, container: { image: "db", tmpfs: ["/data"] } });
  await t.rejects(apply(hidden), /the mount over \/data would not get/);
  await t.rejects(apply(db({ replicas: 33 })), /at most 32 replicas/);
  await apply(db({ replicas: 4, cpuMillis: 10 }));
  t.same([await places(), await mounts()], [before, []]);
});
