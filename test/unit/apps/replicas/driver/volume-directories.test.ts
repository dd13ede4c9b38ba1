import { existsSync, readdirSync, readFileSync, statSync } from "node:fs";
import { test } from "tap";
import {
  directoryInRoot,
  fillFromImage,
  giveToUser,
} from "../../../../../src/apps/replicas/driver/host/image-files.ts";
import { VolumeDirectories } from "../../../../../src/apps/replicas/driver/host/volume-directories.ts";
import { Commands } from "../../../../../src/host/command/commands.ts";
import { sh } from "../../data/volumes/real-hosts.ts";
import { volumeOf } from "./sample.ts";

const name = { owner: "db", name: "data" };
const movedAway = volumeOf({ machine: "other", generation: 2, copies: [{ machine: "here", generation: 0 }] });

/** Each directory holds one file, `is`. The result maps an entry to that file's text, or to its own. */
function contentsOf(directory: string): Record<string, string> {
  const read = (path: string): string =>
    readFileSync(statSync(path).isDirectory() ? `${path}/is` : path, "utf8").trim();
  return Object.fromEntries(readdirSync(directory).map((entry) => [entry, read(`${directory}/${entry}`)]));
}

const marker = ".data.generation";
const cases = {
  "a directory of an earlier release": [{ data: "old" }, [volumeOf()], { data: "old" }],
  "no record": [{ data: "old" }, [], { data: "old" }],
  "an import": [
    { data: "old", ".data.staged-2": "new" },
    [volumeOf({ generation: 2 })],
    { data: "new", ".data.kept-0": "old", [marker]: "2" },
  ],
  "a task that has not switched the record": [
    { data: "old", ".data.staged-2": "new" },
    [volumeOf()],
    { data: "old", ".data.staged-2": "new" },
  ],
  "a reset": [{ data: "old" }, [volumeOf({ generation: 2 })], { ".data.kept-0": "old", [marker]: "2" }],
  "a move away": [{ data: "old" }, [movedAway], { ".data.kept-0": "old" }],
  "a failover before the host has activated a restore": [
    { data: "old", ".data.staged-2": "new" },
    [{ ...movedAway, copies: [0, 2].map((generation) => ({ machine: "here", generation })) }],
    { ".data.kept-0": "old", ".data.kept-2": "new" },
  ],
  "a restored store": [{ data: "new", [marker]: "5" }, [volumeOf()], { data: "new", [marker]: "5" }],
  "an import after a restored store": [
    { data: "old", [marker]: "5", ".data.staged-2": "new" },
    [volumeOf({ generation: 2 })],
    { data: "new", ".data.kept-5": "old", [marker]: "2" },
  ],
};

test("settling reaches the same result after a crash at any step", async (t) => {
  for (const [title, [before, volumes, after]] of Object.entries(cases))
    for (const crashAt of [0, 1, 2, 3]) {
      const entries = Object.entries(before).map(([entry, is]) => [entry, entry === marker ? is : { is }]);
      const root = t.testdir({ db: Object.fromEntries(entries) });
      const settle = (read) =>
        new VolumeDirectories(root).settle(name, { machine: "here", volumes: read, users: () => [] });
      let steps = 0;
      await settle(() => {
        if (steps++ === crashAt) throw new Error("crash");
        return volumes;
      }).catch(() => {});
      await settle(() => volumes);
      t.strictSame(contentsOf(`${root}/db`), after, `${title}, after ${crashAt} steps`);
    }
});

test("settling neither overwrites a kept directory nor guesses a generation", async (t) => {
  const request = { machine: "here", volumes: () => [movedAway], users: () => [] };
  const root = t.testdir({ db: { data: {}, ".data.kept-0": {} } });
  await t.rejects(new VolumeDirectories(root).settle(name, request), { message: /kept-0 exists/ });
  sh(root, `: >db/${marker}`);
  await t.rejects(new VolumeDirectories(root).settle(name, request), { message: /is damaged/ });
});

test("links in an image stay inside it", async (t) => {
  const base = t.testdir({ outside: {}, image: { real: { sub: {} }, file: "" } });
  const root = `${base}/image`;
  sh(
    root,
    `ln -s /real absolute; ln -s ../../../real up; ln -s ../outside out; ln -s ${base}/outside host; ln -s loop loop`,
  );
  const paths = {
    "/absolute/sub": "/real/sub",
    "/up": "/real",
    "/out": null,
    "/host": null,
    "/loop": null,
    "/file/x": null,
  };
  for (const [path, inside] of Object.entries(paths))
    t.equal(await directoryInRoot(root, path), inside && root + inside, path);
});

test("an empty volume is filled from the image", {
  skip: process.getuid() !== 0 && "needs root",
}, async (t) => {
  const fill = async (script: string): Promise<string> => {
    const base = t.testdir({ image: { conf: { a: "", b: "" } } });
    sh(base, `chown -R 12:34 image/conf; chmod 750 image/conf; mkdir -m 755 v; ${script}`);
    const filling = {
      target: "/conf",
      directory: `${base}/v`,
      partial: `${base}/partial`,
      complete: `${base}/complete`,
    };
    await fillFromImage(`${base}/image`, filling, {
      commands: new Commands(),
      directories: new VolumeDirectories(base),
    });
    t.notOk(existsSync(filling.complete));
    return sh(base, "echo $(stat -c '%u:%g %a' v) $(ls -b v)").trim();
  };
  t.equal(await fill(String.raw`touch image/conf/$'\xff'`), String.raw`12:34 750 a b \377`);
  t.equal(await fill("touch v/own"), "0:0 755 own");
  t.equal(await fill("rm -r image/conf"), "0:0 755");
  t.equal(await fill("chmod 777 v"), "12:34 777 a b", "a volume of an earlier release stays writable");
  t.equal(await fill("mkdir partial; touch partial/half"), "12:34 750 a b", "after a crash during the copy");
  t.equal(
    await fill("cp -a image/conf complete; mv complete/a v"),
    "12:34 750 a b",
    "after a crash during the move",
  );
});

test("a volume at a path that the image lacks belongs to the container's user", {
  skip: process.getuid() !== 0 && "needs root",
}, async (t) => {
  for (const [user, target, owner] of [
    ["app", "/data", "70:71"],
    ["70", "/data", "70:71"],
    ["1234:5", "/data", "1234:5"],
    ["", "/data", "0:0"],
    ["unknown", "/data", "0:0"],
    ["app", "/etc", "0:0"],
  ]) {
    const base = t.testdir({ image: { etc: { passwd: "app:x:70:71::/:/bin/sh\n" } }, v: {} });
    await giveToUser(`${base}/image`, { target, directory: `${base}/v` }, async () => user);
    t.equal(sh(base, "stat -c %u:%g v").trim(), owner, `${user} on ${target}`);
  }
});

test("mounts are neither deleted nor renamed", {
  skip: process.getuid() !== 0 && "needs root",
}, async (t) => {
  const base = t.testdir({ "other disk": { file: "" }, db: { data: { "a b": {} }, own: {} } });
  const directories = new VolumeDirectories(base);
  sh(base, "mount --bind 'other disk' 'db/data/a b'; mount --bind 'other disk' db/own");
  try {
    await t.rejects(
      directories.removeActive({ owner: "db", name: "data" }, 0, () => []),
      /unmount that first/,
    );
    await t.resolves(directories.assertRenamable({ owner: "db", name: "data" }));
    await t.rejects(directories.assertRenamable({ owner: "db", name: "own" }), /is a mount point/);
    t.ok(existsSync(`${base}/other disk/file`));
  } finally {
    sh(base, "umount 'db/data/a b' db/own");
  }
});
