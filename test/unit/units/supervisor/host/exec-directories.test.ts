/** RuntimeDirectory= and its kin: where a service could lead us elsewhere, and from one activation to the next. */
import { mkdir, mkdtemp, readFile, rm, stat, symlink } from "node:fs/promises";
import { basename, join } from "node:path";
import { test } from "tap";
import { makeDirectories } from "../../../../../src/units/supervisor/host/exec-directories.ts";
import { until } from "../../../../support/until.ts";
import { TestHost } from "./test-host.ts";

const root = process.getuid?.() === 0;

test("what a link leads to is not given away", { skip: root ? false : "needs root" }, async (t) => {
  const directory = await mkdtemp("/run/argosy-directories-");
  t.teardown(() => rm(directory, { recursive: true, force: true }));
  await mkdir(join(directory, "precious"), { mode: 0o755 });
  await symlink(join(directory, "precious"), join(directory, "link"));
  const path = (name: string): string => join(basename(directory), name);
  const settings = { kind: "runtime", links: [], mode: 0o700 } as const;
  const owner = { uid: 65534, gid: 65534 };
  const made = await makeDirectories(
    [
      { ...settings, path: path("own") },
      { ...settings, path: path("link") },
    ],
    owner,
  );
  t.strictSame(made, [["RUNTIME_DIRECTORY", `${directory}/own:${directory}/link`]]);
  t.match(await stat(join(directory, "own")), { uid: 65534, mode: 0o40700 });
  t.match(await stat(join(directory, "precious")), { uid: 0, mode: 0o40755 });
});

test("each activation has a fresh runtime directory", { skip: root ? false : "needs root" }, async (t) => {
  const host = await TestHost.open(t);
  const { driver } = await host.probe();
  t.teardown(() => driver.close());
  const unit = "own.service";
  const said = join(host.directory, "said");
  const name = basename(host.directory);
  // It says what it finds, and leaves enough behind for the removal to take its time. The first life fails.
  const script = `cd /run/${name}; ls | wc -l >> ${said}; seq 3000 | xargs touch; test $(wc -l < ${said}) -gt 1 && exec sleep 100`;
  const lines = `RuntimeDirectory=${name}\nRestart=on-failure\nRestartSec=0\nExecStart=/bin/sh -c '${script}'`;
  await driver.load(unit, `[Service]\n${lines}\n`, false);
  const lives = async (count: number): Promise<void> => {
    const found = await until(`it lives for the ${count}. time`, async () => {
      const counts = (await readFile(said, "utf8").catch(() => "")).split("\n").slice(0, -1);
      return counts.length === count && counts;
    });
    t.strictSame(found, Array(count).fill("0"));
  };
  await driver.start(unit, 1);
  await lives(2);
  await until("it has left something", () => stat(`/run/${name}/3000`).catch(() => null));
  await driver.stop(unit);
  await driver.start(unit, 2);
  await lives(3);
  await driver.unload(unit);
  await t.rejects(stat(`/run/${name}`), { code: "ENOENT" });
});

test("RuntimeDirectoryPreserve=restart: a restart by hand keeps it, a stop does not", {
  skip: root ? false : "needs root",
}, async (t) => {
  const host = await TestHost.open(t);
  const { driver } = await host.probe();
  t.teardown(() => driver.close());
  const unit = "keeps.service";
  const name = basename(host.directory);
  const starts = (): Promise<string> => readFile(`/run/${name}/starts`, "utf8").catch(() => "");
  const lines = `RuntimeDirectory=${name}\nRuntimeDirectoryPreserve=restart\nExecStart=/bin/sh -c 'echo x >>/run/${name}/starts; exec sleep 100'`;
  await driver.load(unit, `[Service]\n${lines}\n`, false);
  await driver.start(unit, 1);
  await until("it has started", async () => (await starts()) === "x\n");
  driver.supervisor.restart(unit);
  await until("it has started again, in the same directory", async () => (await starts()) === "x\nx\n");
  await driver.stop(unit);
  await until("the directory is gone", () =>
    stat(`/run/${name}`).then(
      () => false,
      () => true,
    ),
  );
  await driver.unload(unit);
});
