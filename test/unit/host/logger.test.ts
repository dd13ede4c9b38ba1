/** The log as its readers find it, in files. */
import { execFileSync } from "node:child_process";
import { readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { test } from "tap";
import { createLogger, type LogFormat } from "../../../src/host/logger.ts";

test("forms of the log", async (t) => {
  const directory = t.testdir();
  const logged = async (format: LogFormat): Promise<string> => {
    const path = join(directory, format);
    await writeFile(path, "before\n");
    const logger = createLogger({ level: "info", format, outputs: [path] });
    logger.info({ error: new Error("e") }, "own");
    logger.child({ module: "raft" }).warn({ term: 1 }, "snapshot installed");
    logger.child({ module: "raft" }).child({ peer: "p" }).info({}, "snapshot installed");
    logger.debug({}, "quiet");
    const text = await readFile(path, "utf8");
    t.match(text, /^before\n/, "a file is added to");
    return text.slice("before\n".length);
  };
  const parsed = async (format: LogFormat) =>
    (await logged(format))
      .trimEnd()
      .split("\n")
      .map((line) => JSON.parse(line) as Record<string, unknown>);

  const etcd = await parsed("etcd");
  for (const line of etcd) t.match(line.ts, /^\d{4}-\d\d-\d\dT[\d:.]+Z$/);
  t.same(
    etcd.map(({ ts: _, ...line }) => line),
    [
      { level: "info", caller: "agent", error: "e", msg: "own" },
      { level: "warn", caller: "raft", term: 1, msg: "snapshot installed" },
      { level: "info", caller: "raft", peer: "p", msg: "applied snapshot" },
    ],
  );
  t.match(await parsed("json"), [
    { msg: "own", time: String },
    { module: "raft" },
    { msg: "snapshot installed" },
  ]);
  t.match(await logged("text"), /info {2}own {2}error=e\n.* warn {2}snapshot installed/);
});

test("two outputs get the same", async (t) => {
  const paths = ["a", "b"].map((name) => join(t.testdir({}), name));
  createLogger({ level: "info", format: "json", outputs: paths }).info({}, "hello");
  const [a, b] = await Promise.all(paths.map((path) => readFile(path, "utf8")));
  t.match(a, /hello/);
  t.equal(a, b);
});

test("a file that cannot be written to is an error at once", async (t) => {
  t.throws(() => createLogger({ level: "info", format: "json", outputs: ["/nowhere/log"] }), {
    code: "ENOENT",
  });
});

test("a field cannot forge a line or drive the terminal", async (t) => {
  const directory = t.testdir();
  const key = "\x1b[2J\u009b\nFORGED";
  for (const format of ["text", "json", "etcd"] as const) {
    const path = join(directory, format);
    createLogger({ level: "info", format, outputs: [path] }).warn({ key, error: new Error(key) }, key);
    const text = await readFile(path, "utf8");
    t.match(text, /^[ -~]+\n$/, format);
    t.equal(text.split("\\u001b[2J\\u009b\\nFORGED").length, 4);
  }
});

test("a standard stream on a full disk loses lines, and is written again when there is space", {
  skip: process.getuid?.() === 0 ? false : "needs root to mount a small file system",
}, async (t) => {
  const script = `
    import fs from "node:fs";
    import { createLogger } from ${JSON.stringify(import.meta.resolve("../../../src/host/logger.ts"))};
    const logger = createLogger({ level: "info", format: "json" });
    try { fs.writeFileSync("filler", Buffer.alloc(4 << 20)); } catch {}
    for (let n = 0; n < 3000; n++) logger.info({}, "x".repeat(1000));
    fs.rmSync("filler");
    for (const message of ["x".repeat(2000), "last"]) logger.info({}, message);`;
  const shell =
    'mount -t tmpfs -o size=2m tmpfs "$1" && cd "$1" && "$2" --input-type=module -e "$3" 2>log && cat log';
  const args = ["--mount", "sh", "-c", shell, "sh", t.testdir(), process.execPath, script];
  const lines = execFileSync("unshare", args, { encoding: "utf8", maxBuffer: 4 << 20 })
    .trimEnd()
    .split("\n");
  t.equal(JSON.parse(lines.at(-1)).msg, "last");
  t.ok(lines.length < 1100, `${lines.length} lines were kept`);
});
