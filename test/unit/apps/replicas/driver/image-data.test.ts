import { test } from "tap";
import { ownPaths } from "../../../../../src/apps/replicas/driver/core/image-data.ts";
import {
  ImageVolumeCollector,
  imageVolumeOf,
} from "../../../../../src/apps/replicas/driver/host/image-volumes.ts";
import { LocalReplicas } from "../../../../../src/apps/replicas/driver/host/local-replicas.ts";
import { prepareMounts } from "../../../../../src/apps/replicas/driver/host/mounts.ts";
import { silent } from "../../../../../src/base/ports.ts";
import { systemClock as clock } from "../../../../../src/host/clock.ts";
import { Commands } from "../../../../../src/host/command/commands.ts";
import { sh } from "../../data/volumes/real-hosts.ts";
import { container, settings, volumeOf } from "./sample.ts";

/** The service `db`, whose image declares VOLUME /app/data. */
function hostOf(t) {
  const base = t.testdir({ image: { app: { conf: "", data: { sample: "" } } } });
  const registry = { revision: 1, records: new Map(), units: new Map() };
  const local = new LocalReplicas(`${base}/v`);
  local.follow(new Map());
  const real = new Commands();
  const commands = {
    run: async () => ({ status: 0, output: `${base}/image` }),
    start: (...args) => real.start(...args),
  };
  const host = {
    local,
    commands,
    clock,
    logger: silent,
    runDirectory: "run",
    cluster: { machine: "here", registry },
  };
  const run = (script: string): string => sh(base, script).trim();
  const collect = () => new ImageVolumeCollector(host, () => false).scan();
  const rollOut = (stable: number, target: number, more = {}) => {
    const state = {
      stable: { version: stable, replicas: 1 },
      target: { version: target, replicas: 1 },
      ...more,
    };
    registry.records.set("state/db", { value: JSON.stringify(state) });
    registry.records.set(`versions/db/${target}`, { value: '{"createdAt":100}' });
    return collect();
  };
  const assign = (serial: number, { version = 1, slot = 1, target = "here" } = {}) => {
    const options = Object.entries({ Service: "db", Version: version, Slot: slot }).map(([name, value]) => ({
      section: "X-Replica",
      name,
      value: `${value}`,
    }));
    registry.units.set(`db@${serial}.service`, { target, content: { options } });
    return options;
  };
  return {
    local,
    registry,
    run,
    rollOut,
    assign,
    collect,
    files: (path: string) => run(`cd ${path}; echo $(find * -type f | sort)`),
    remove(serial: number) {
      registry.units.delete(`db@${serial}.service`);
      return collect();
    },
    /** Returns the directory that the replica mounts. */
    async launch(serial: number, { mount = null, createdAt = 0, ...needs } = {}): Promise<string> {
      const name = `db@${serial}.service`;
      const volumes = mount ? [{ source: "data", target: mount, readOnly: false }] : [];
      const unit = {
        name,
        options: assign(serial, needs),
        settings: { ...settings, service: "db", container, volumes },
      };
      const imageVolumes = mount ? [] : [imageVolumeOf(name, "/app/data", host)];
      await prepareMounts(unit, { volumes: [volumeOf({ hasData: false, createdAt })], imageVolumes }, host);
      return imageVolumes[0]?.source ?? "v/db/data";
    },
  };
}

/** The first replica has replaced the image's file with `orders`, and has been deleted for version 2. */
async function afterFirstReplica(t, needs = {}) {
  const host = hostOf(t);
  host.run(`cd ${await host.launch(1, needs)}; mv sample orders; chmod 700 .`);
  await host.rollOut(1, 2);
  await host.remove(1);
  return host;
}

const named = { version: 2, mount: "/app/data" };

for (const [title, first, next, files] of [
  ["the same version and slot", {}, {}, "orders"],
  ["after a unit without a slot", { slot: 0 }, { slot: 2 }, "orders"],
  ["another slot", {}, { slot: 2 }, "sample"],
  ["another version", {}, { version: 2 }, "orders"],
  ["a named volume", {}, named, "orders"],
  ["a named volume on a parent", { slot: 0 }, { version: 2, mount: "/app/" }, "conf data/orders"],
])
  test(`the files of the next replica: ${title}`, async (t) => {
    const host = await afterFirstReplica(t, first);
    t.equal(host.files(await host.launch(2, next)), files);
  });

test("two units never get the same data", async (t) => {
  const host = await afterFirstReplica(t);
  const paths = await Promise.all([host.launch(2), host.launch(3)]);
  t.same(paths.map(host.files).sort(), ["orders", "sample"]);
});

for (const [title, change] of Object.entries({
  "another version is deployed": (host) => host.rollOut(2, 2),
  "the service is removed": (host) => host.rollOut(1, 1, { removing: true }),
  "the successor is on another host": (host) => host.assign(2, { target: "other" }),
}))
  test(`the data is saved when ${title}`, async (t) => {
    const host = await afterFirstReplica(t);
    await change(host);
    await host.collect();
    t.equal(host.run("ls v/.image-volumes/run"), "");
    t.equal(host.files("v/db/image-1-*.app.data"), "orders");
  });

test("a rollback finds the data, and the next attempt gets what was written since", async (t) => {
  const host = await afterFirstReplica(t);
  t.equal(host.run(`cd ${await host.launch(2, named)}; mv orders broken; stat -c %a .`), "700");
  t.equal(host.files(await host.launch(2, named)), "broken", "a restart does not seed again");
  await host.remove(2);
  host.run(`touch ${await host.launch(3)}/later`);
  await host.rollOut(1, 3);
  await host.remove(3);
  t.equal(host.files(await host.launch(4, { ...named, version: 3 })), "later orders");
  t.equal(host.files("v/db/.data.kept-*"), "broken");
});

for (const [title, createdAt, files] of [
  ["an earlier volume keeps its files", 0, ["other", "orders"]],
  ["a new volume is seeded even if another service has filled it first", 100, ["orders", "other"]],
])
  test(title, async (t) => {
    const host = await afterFirstReplica(t);
    host.run("mkdir -p v/db/data; touch v/db/data/other");
    t.same([await host.launch(2, { ...named, createdAt }), "v/db/.data.kept-*"].map(host.files), files);
  });

for (const crashAt of [0, 1, 2, 3])
  test(`seeding continues after a crash at step ${crashAt}`, async (t) => {
    const host = await afterFirstReplica(t);
    const directories = await host.local.directories();
    const removeTree = directories.removeTree.bind(directories);
    let steps = 0;
    directories.removeTree = (path) =>
      steps++ === crashAt ? Promise.reject(new Error("crash")) : removeTree(path);
    await t.rejects(host.launch(2, named), /crash/);
    t.equal(host.files(await host.launch(2, named)), "orders");
    t.equal(host.run("echo $(LC_ALL=C ls -A v/db)"), ".data.seed data");
  });

const recorded = {
  imageData: [{ slot: 1, unit: "db@1.service", machine: "here", version: 1, paths: ["/app/data"] }],
};

test("recorded data waits until a successor elsewhere is recorded", async (t) => {
  const host = await afterFirstReplica(t);
  host.assign(2, { target: "other" });
  await host.rollOut(1, 1, recorded);
  t.equal(host.run("ls v/.image-volumes/run"), "db@1.service");
  await host.rollOut(1, 1, {
    imageData: [{ ...recorded.imageData[0], unit: "db@2.service", machine: "other" }],
  });
  t.equal(host.files("v/db/image-1-*"), "orders");
});

test("a rollback gets the data back from the version that failed", async (t) => {
  const host = await afterFirstReplica(t);
  await host.rollOut(1, 2, recorded);
  host.run(`touch ${await host.launch(2, { version: 2 })}/later`);
  await host.remove(2);
  t.equal(host.files(await host.launch(3)), "later orders");
});

test("a replica keeps the paths of its slot that its image no longer declares, except for caches", async (t) => {
  const host = hostOf(t);
  await host.rollOut(1, 2, recorded);
  const pathsOf = (slot: number, more = {}) =>
    ownPaths(
      {
        name: "db@2.service",
        options: host.assign(2, { slot }),
        settings: { ...settings, service: "db", container, volumes: [], ...more },
      },
      ["/new"],
      { registry: host.registry },
    );
  t.same(pathsOf(1), ["/app/data", "/new"]);
  t.same(pathsOf(2), ["/new"]);
  t.same(pathsOf(1, { cachePaths: ["/app"] }), ["/new"]);
});

test("neither an empty directory nor one that has seeded a volume is saved", async (t) => {
  const host = await afterFirstReplica(t);
  await host.launch(2, named);
  host.run(`rm ${await host.launch(3, { slot: 2 })}/sample`);
  await host.remove(3);
  await host.rollOut(2, 2);
  t.same([host.run("ls v/db"), host.run("ls v/.image-volumes/run")], ["data", ""]);
});
