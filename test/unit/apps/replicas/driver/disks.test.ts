import { mkdtempSync } from "node:fs";
import { tmpdir } from "node:os";
import { test } from "tap";
import { HostVolumes } from "../../../../../src/apps/data/volumes/host/host-volumes.ts";
import { newRecord, recordsAfterUse } from "../../../../../src/apps/replicas/driver/core/disks.ts";
import { runFilesOf } from "../../../../../src/apps/replicas/driver/core/unit.ts";
import { LocalReplicas } from "../../../../../src/apps/replicas/driver/host/local-replicas.ts";
import { prepareMounts, rememberDisks } from "../../../../../src/apps/replicas/driver/host/mounts.ts";
import { sh } from "../../data/volumes/real-hosts.ts";
import { settings, volumeOf } from "./sample.ts";

const options = { skip: process.getuid() !== 0 && "needs root" };
const name = { owner: "db", name: "data" };

/** Each call is made by a new agent. A source that starts with a slash is a host path below the test's directory. */
function hostOf(t) {
  const base = mkdtempSync(`${tmpdir()}/disks-`);
  t.teardown(
    () => void sh("/", `findmnt -rno TARGET | grep ^${base}/ | tac | xargs -r umount; rm -rf ${base}`),
  );
  const run = (script: string): string => sh(base, script);
  run("mkdir -p v/db/data srv/db; touch v/db/data/row srv/db/row");
  const agent = () => {
    const local = new LocalReplicas(`${base}/v`);
    local.follow(new Map());
    return { local, cluster: { machine: "here", registry: { revision: 1, records: new Map() } } };
  };
  const unitOf = (source: string) => {
    const volumes = [{ source: source.replace(/^\//, `${base}/`), target: "/data", create: true }];
    return {
      name: "db@1.service",
      options: [],
      files: runFilesOf(base, "db@1.service"),
      settings: { ...settings, service: "db", volumes },
    };
  };
  return {
    run,
    addDisk: (point: string, disk = "disk") => run(`cp -a ${point} ${disk}; mount --bind ${disk} ${point}`),
    directories: () => agent().local.directories(),
    adopt: (source: string) => rememberDisks(unitOf(source), agent()),
    launch: (source = "data", record = {}): Promise<string | null> =>
      prepareMounts(unitOf(source), { volumes: [volumeOf(record)], imageVolumes: [] }, agent()).catch(
        ({ message }) => message,
      ),
  };
}

for (const [title, source, point, setUp = ":"] of [
  ["the root", "data", "v"],
  ["an owner's directory", "data", "v/db"],
  ["the volume", "data", "v/db/data"],
  ["the target of a link", "data", "mnt", "mkdir mnt; mv v/db mnt; ln -s ../mnt/db v/db"],
  ["a host path", "/srv/db", "srv/db"],
  ["a parent of a host path", "/srv/db", "srv"],
  ["a host path behind a link", "/link", "srv", "ln -s $PWD/srv/db link"],
])
  test(`a replica waits for the disk on ${title}`, options, async (t) => {
    const { run, addDisk, launch } = hostOf(t);
    run(setUp);
    t.equal(await launch(source), null);
    addDisk(point);
    t.equal(await launch(source), null, "a copy on a new disk needs no further step");
    run(`umount ${point}`);
    t.match(await launch(source), `/${point} is not mounted`);
    run(`mount --bind disk ${point}`);
    t.equal(await launch(source), null);
    run(`umount ${point}`);
    run((await launch(source)).split("that host: ")[1]);
    t.equal(await launch(source), null, "the message's command accepts the files");
  });

test("nothing reads, creates or deletes a volume under an unmounted disk", options, async (t) => {
  const host = hostOf(t);
  host.addDisk("v");
  await host.adopt("data");
  const before = host.run("umount v; find v");
  const directories = await host.directories();
  t.match(await host.launch("new", { hasData: false }), /not mounted/);
  await t.rejects(directories.find(name, 0), /not mounted/);
  await t.rejects(directories.stage(name, 1), /not mounted/);
  await t.rejects(
    directories.removeActive(name, 0, () => []),
    /not mounted/,
  );
  const request = { machine: "here", volumes: () => [volumeOf({ generation: 2 })], users: () => [] };
  await t.rejects(directories.settle(name, request), /not mounted/);
  const { signal } = new AbortController();
  t.same(await new HostVolumes({ directories, signal }).run("survey", { owner: null }, { signal }), []);
  t.equal(host.run("find v"), before);

  t.equal(await host.launch("new", { hasData: false, task: { kind: "reset" } }), null, "restore --empty");
  t.equal(await host.launch("new"), null);
  t.match(await host.launch(), /not mounted/, "the other volumes still wait");
});

test("data moves from disk to disk, but not back to an old copy", options, async (t) => {
  const { run, addDisk, launch } = hostOf(t);
  addDisk("v/db/data", "first");
  await launch();
  run("cp -a v second; umount v/db/data; mount --bind second v");
  t.equal(await launch(), null, "another mount point");
  addDisk("v", "third");
  t.equal(await launch(), null, "the same mount point");
  run("umount v");
  t.match(await launch(), /an earlier disk is mounted/);
});

test("a blank disk is not taken for the data", options, async (t) => {
  const { run, launch } = hostOf(t);
  run("mkdir -p disk/lost+found; mount --bind disk srv/db");
  t.match(await launch("/srv/db"), /a new, empty disk/);
  t.equal(await launch("/srv/db", { hasData: false }), null);
  t.equal(await launch("/srv/db"), null, "a replica need not write anything");
});

test("the flag of release 0.3.0 counts as a record", options, async (t) => {
  const { run, launch } = hostOf(t);
  run("mkdir v/.mounts; touch v/.mounts/$(printf %s $PWD/srv/db | sha256sum | cut -c-64)");
  run((await launch("/srv/db")).split("that host: ")[1]);
  t.equal(await launch("/srv/db"), null);
});

test("a disk whose identity cannot be read once stays the recorded one", async (t) => {
  const records = [{ ...newRecord("/srv"), id: "7", companions: ["/srv"] }];
  const mounted = new Map([["/srv", null]]);
  t.same(
    recordsAfterUse({ path: "/srv/db", realPath: "/srv/db", hasFiles: true, mounted, records }),
    records,
  );
});
