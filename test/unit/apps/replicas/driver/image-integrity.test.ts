/** Checks and repairs of images, in directories that have the layout of podman's store. */
import { execFileSync } from "node:child_process";
import { mkdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { writeFile } from "node:fs/promises";
import { dirname } from "node:path";
import { gzipSync } from "node:zlib";
import tap, { type Test, test } from "tap";
import { crc64, nextCheck } from "../../../../../src/apps/replicas/driver/core/image-layers.ts";
import { ImageIntegrity } from "../../../../../src/apps/replicas/driver/host/image-integrity.ts";
import { silent } from "../../../../../src/base/ports.ts";
import { Commands } from "../../../../../src/host/command/commands.ts";
import { until } from "../../../../support/until.ts";

tap.setTimeout(300_000);

const layers = { a: { "bin/shé": "shell", motd: "old" }, b: { motd: "newer" } };

function write(path: string, content: string | Buffer): void {
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(path, content);
}

function pathIn(root: string, driver: string, layer: string, name: string): string {
  return driver === "vfs" ? `${root}/vfs/dir/${layer}/${name}` : `${root}/overlay/${layer}/diff/${name}`;
}

function pull(root: string, driver: string, digest = "1"): void {
  write(
    `${root}/${driver}-images/images.json`,
    JSON.stringify([{ id: "i", names: ["app:latest"], layer: "b" }]),
  );
  write(`${root}/${driver}-images/i/manifest`, "{}");
  write(
    `${root}/${driver}-layers/layers.json`,
    JSON.stringify([{ id: "a" }, { id: "b", parent: "a", "diff-digest": digest }]),
  );
  for (const [id, files] of Object.entries(layers)) {
    const lines = Object.entries(files).map(
      ([name, text]) =>
        `${JSON.stringify({ type: 1, name, size: text.length, payload: crc64([Buffer.from(text)]) })}\n`,
    );
    write(`${root}/${driver}-layers/${id}.tar-split.gz`, gzipSync(lines.join("")));
    for (const [name, text] of Object.entries(driver === "vfs" ? { ...layers.a, ...files } : files))
      write(pathIn(root, driver, id, name), text);
  }
}

function open(t: Test, driver: string) {
  const root = t.testdir();
  pull(root, driver);
  const state = { fetches: 0, syncs: 0, now: 0, digest: "1", isDown: false, syncProgram: "true" };
  const timers = new Set<{ at: number; fire: () => void }>();
  const at = (at: number, fire: () => void) => {
    const timer = { at, fire };
    timers.add(timer);
    return { cancel: () => timers.delete(timer) };
  };
  /** Fires the timer of that instant as soon as it is set. */
  const expire = async (ms: number) => (await until(() => [...timers].find(({ at }) => at === ms))).fire();
  const real = new Commands();
  const commands = {
    run: async () => ({ status: 0, output: JSON.stringify({ graphRoot: root, graphDriverName: driver }) }),
    start(program: string, args: string[], options: never) {
      if (program === "sync") state.syncs++;
      return real.start(program === "sync" ? state.syncProgram : program, args, options);
    },
  };
  const fetch = async ({ storageFlags }: { storageFlags: string[] }) => {
    if (state.isDown) return { problem: "registry is down" };
    state.fetches++;
    pull(storageFlags[0].replace("--root=", ""), driver, state.digest);
    if (state.sourceDiffers)
      write(pathIn(storageFlags[0].replace("--root=", ""), driver, "a", "bin/shé"), "");
    return null;
  };
  const startAgent = () => {
    const integrity = new ImageIntegrity({ clock: { now: () => state.now, at }, logger: silent, commands });
    return async (hasFailed = false) => (await integrity.prepare({ name: "app", hasFailed, fetch }))?.problem;
  };
  return {
    root,
    state,
    expire,
    startAgent,
    shell: pathIn(root, driver, driver === "vfs" ? "b" : "a", "bin/shé"),
  };
}

test("the checksum is CRC-64/GO-ISO", async (t) => {
  t.equal(
    Buffer.from(crc64([Buffer.from("1234"), Buffer.from("56789")]), "base64").toString("hex"),
    "b90956c775a41001",
  );
});

test("sizes are compared at the first use, and checksums after the first failure", async (t) => {
  const after = (hasFailed: boolean) =>
    ([undefined, "sizes", "checksums"] as const).map((passed) => nextCheck(passed, hasFailed));
  t.same(after(false), ["sizes", null, null]);
  t.same(after(true), ["checksums", "checksums", "sizes"]);
});

for (const driver of ["overlay", "vfs"]) {
  test(`${driver}: an intact image is synced once, and a crash loop never fetches it`, async (t) => {
    const { state, startAgent } = open(t, driver);
    await startAgent()();
    const prepare = startAgent();
    for (const hasFailed of [false, true, true]) t.equal(await prepare(hasFailed), undefined);
    t.has(state, { syncs: 1, fetches: 0 });
  });

  test(`${driver}: an empty file is repaired at once, and a zeroed one after a failure`, async (t) => {
    const { state, startAgent, shell } = open(t, driver);
    const prepare = startAgent();
    write(shell, "");
    await Promise.all([prepare(), prepare()]);
    t.same([readFileSync(shell, "utf8"), state.fetches], ["shell", 1]);
    write(shell, Buffer.alloc(5));
    await prepare(true);
    t.same([readFileSync(shell, "utf8"), state.fetches], ["shell", 2]);
  });
}

test("an image stays as it is until its source has the same layers", async (t) => {
  const { state, startAgent, shell } = open(t, "overlay");
  const prepare = startAgent();
  write(shell, "sh");
  state.isDown = true;
  t.match(await prepare(), /damaged.*registry is down/);
  Object.assign(state, { isDown: false, digest: "2" });
  t.match(await prepare(), "other layers");
  t.match(await prepare(), "did not help");
  t.same([readFileSync(shell, "utf8"), state.fetches], ["sh", 1]);
  Object.assign(state, { now: 600_000, digest: "1" });
  t.same([await prepare(), readFileSync(shell, "utf8")], [undefined, "shell"]);
});

test("overlay's links are repaired without a fetch, and keep their names", async (t) => {
  const { root, state, startAgent } = open(t, "overlay");
  for (const file of ["a/link", "b/lower", "l/unrelated"]) write(`${root}/overlay/${file}`, "");
  symlinkSync("../a/diff", `${root}/overlay/l/SHORT`);
  await startAgent()();
  t.same([readFileSync(`${root}/overlay/b/lower`, "utf8"), state.fetches], ["l/SHORT", 0]);
});

test("a symbolic link in a layer is not followed", async (t) => {
  const { root, state, startAgent, shell } = open(t, "overlay");
  rmSync(dirname(shell), { recursive: true });
  symlinkSync(root, dirname(shell));
  t.same([await startAgent()(true), state.fetches], [undefined, 0]);
});

test("a start does not wait for a slow check, whose result applies to a later start", async (t) => {
  const { root, state, expire, startAgent, shell } = open(t, "overlay");
  const path = `${root}/overlay-layers/a.tar-split.gz`;
  const list = readFileSync(path);
  rmSync(path);
  execFileSync("mkfifo", [path]);
  write(shell, "");
  const prepare = startAgent();
  const [problem] = await Promise.all([prepare(), expire(10_000)]);
  t.same([problem, await prepare(), state.fetches], [undefined, undefined, 0]);
  await writeFile(path, list);
  rmSync(path);
  write(path, list);
  await until(() => prepare().then(() => state.fetches === 1));
  t.equal(readFileSync(shell, "utf8"), "shell");
});

test("an image is checked although its sync fails", async (t) => {
  const { state, startAgent, shell } = open(t, "overlay");
  Object.assign(state, { syncProgram: "false", isDown: true });
  write(shell, "");
  t.match(await startAgent()(), "damaged");
});

test("an image whose fresh copy differs too is fetched only once", async (t) => {
  const { state, startAgent, shell } = open(t, "overlay");
  state.sourceDiffers = true;
  write(shell, "");
  t.same([await startAgent()(), await startAgent()(true), state.fetches], [undefined, undefined, 1]);
});
