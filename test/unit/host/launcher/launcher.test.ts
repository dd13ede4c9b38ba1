/** The launcher and its programs, on their own: what a command is given, and how each step that fails is told. */
import { spawn, spawnSync } from "node:child_process";
import { closeSync, openSync } from "node:fs";
import { chmod, mkdtemp, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import tap, { type Test, test } from "tap";
import { instructionBytes, launcherFile, systemCallNumber } from "../../../../src/host/launcher/launcher.ts";
import { type Launch, launchProgram } from "../../../../src/units/supervisor/host/launch.ts";
import { type LaunchFact, readFacts } from "../../../../src/units/supervisor/host/launch-record.ts";
import { logLines } from "../../../../src/units/supervisor/host/log-frame.ts";

const root = process.getuid?.() === 0;
/** Runs programs of the other machine, where it is installed. */
const emulator = "qemu-aarch64";

const plain: Launch = {
  id: 1,
  path: "/bin/true",
  argv: ["true"],
  environment: [],
  groupFiles: [],
  gate: null,
  input: "/dev/null",
  output: { path: "/dev/null", mode: "append" },
  errors: "same",
  identity: null,
  workingDirectory: { path: "/", optional: false },
  rootDirectory: null,
  umask: 0o22,
  nice: null,
  oomScoreAdjust: null,
  limits: [],
  ignoreSigpipe: true,
  noNewPrivileges: false,
  sockets: { descriptors: [], names: [] },
  failure: null,
};

interface Outcome {
  /** Without pids; the end of a logger is left out. */
  readonly facts: string[];
  readonly said: string;
}

/** Runs one command to its end. */
async function run(
  t: Test,
  launch: Partial<Launch>,
  machine: string = process.arch,
  edit = (program: Buffer) => program,
): Promise<Outcome> {
  const directory = await mkdtemp(join(tmpdir(), "argosy-launcher-"));
  t.teardown(() => rm(directory, { recursive: true, force: true }));
  await chmod(directory, 0o755);
  const at = (name: string): string => join(directory, name);
  await writeFile(at("launcher"), launcherFile(machine)!, { mode: 0o755 });
  const output = launch.output ?? { log: at("log") };
  await writeFile(at("program"), edit(launchProgram({ ...plain, ...launch, output }, machine)));
  const descriptors = [openSync(at("record"), "a"), openSync(at("bell"), "a"), openSync(at("program"), "r")];
  const [file, ...argv] = machine === process.arch ? [at("launcher")] : [emulator, at("launcher")];
  const keeper = spawn(file!, argv, { stdio: ["ignore", ...descriptors], env: {} });
  for (const descriptor of descriptors) closeSync(descriptor);
  await new Promise((resolve) => keeper.on("exit", resolve));
  const facts = readFacts(await readFile(at("record")));
  const log = await readFile(at("log")).catch(() => Buffer.alloc(0));
  const lines = logLines(log).map(({ text }) => text);
  return { facts: told(facts), said: lines.join("\n") };
}

function told(facts: readonly LaunchFact[]): string[] {
  const main = facts.find((fact) => fact.type === "started");
  return facts.flatMap((fact) => {
    if (fact.type === "setup-failed") return [`failed ${fact.status}`];
    if (fact.type !== "ended") return [fact.type];
    if (fact.pid !== main?.pid) return [];
    return [fact.end.type === "code" ? `code ${fact.end.code}` : `${fact.end.type}`];
  });
}

test("output is logged on a kernel without close_range", async (t) => {
  const withUnknownCall = (program: Buffer): Buffer => {
    for (let at = 0; at + 8 <= program.length; at += instructionBytes)
      if (program.readUInt32LE(at) === systemCallNumber("close_range")) program.writeUInt32LE(9999, at);
    return program;
  };
  const { said } = await run(
    t,
    { path: "/bin/echo", argv: ["echo", "hello"] },
    process.arch,
    withUnknownCall,
  );
  t.equal(said, "hello");
});

test("what a command is given", async (t) => {
  const script = "pwd; umask; ulimit -n; nice; echo $WORD; echo error >&2; ls /proc/self/fd | wc -l; exit 3";
  const { facts, said } = await run(t, {
    path: "/bin/sh",
    argv: ["sh", "-c", script],
    environment: ["WORD=a b", "PATH=/usr/bin:/bin"],
    workingDirectory: { path: "/usr", optional: false },
    umask: 0o27,
    nice: 5,
    limits: [{ resource: 7, soft: 100, hard: 200 }],
  });
  t.strictSame(facts, ["started", "code 3", "empty"]);
  t.equal(said, ["/usr", "0027", "100", "5", "a b", "error", "4"].join("\n"));
});

test("a step that fails ends the command with systemd's status for it", async (t) => {
  const directory = { path: "/nonexistent", optional: false };
  const cases: Array<[status: number, launch: Partial<Launch>]> = [
    [203, { path: "/nonexistent" }],
    [203, { path: "/etc" }],
    [200, { workingDirectory: directory }],
    [208, { input: "/nonexistent" }],
    [209, { output: { path: "/nonexistent/file", mode: "append" } }],
    [219, { groupFiles: ["/nonexistent"] }],
    [254, { gate: "/nonexistent" }],
    [217, { failure: 217 }],
  ];
  for (const [status, launch] of cases) {
    const { facts } = await run(t, launch);
    t.strictSame(facts, [`failed ${status}`, "started", `code ${status}`, "empty"], String(status));
  }
  const optional = await run(t, { workingDirectory: { ...directory, optional: true } });
  t.strictSame(optional.facts, ["started", "code 0", "empty"], "a directory that may be missing");
});

test("another user", { skip: root ? false : "needs root" }, async (t) => {
  const identity = { uid: 65534, gid: 65534, groups: [65534, 4] };
  const { said } = await run(t, { path: "/bin/sh", argv: ["sh", "-c", "id -u; id -g; id -G"], identity });
  t.equal(said, "65534\n65534\n65534 4");
});

test("the keeper waits for those whose parent has left", async (t) => {
  const script = "(setsid sh -c 'sleep 0.2; echo late') & exit 0";
  const { facts, said } = await run(t, { path: "/bin/sh", argv: ["sh", "-c", script] });
  t.strictSame(facts, ["started", "code 0", "empty"]);
  t.equal(said, "late");
});

test("output without an end is slowed down", async (t) => {
  const started = process.hrtime.bigint();
  const { said } = await run(t, { path: "/bin/sh", argv: ["sh", "-c", "yes 2>/dev/null | head -c 400000"] });
  t.equal(said.length, 399_999);
  t.ok(process.hrtime.bigint() - started > 20_000_000n, "six pieces, and a rest of 4 ms after each");
});

const emulated = spawnSync(emulator, ["--version"]).status === 0 && process.arch === "x64";
test("arm64", { skip: emulated ? false : `needs ${emulator}` }, async (t) => {
  const argv = ["sh", "-c", "echo hello; exit 3"];
  t.strictSame(await run(t, { path: "/bin/sh", argv }, "arm64"), {
    facts: ["started", "code 3", "empty"],
    said: "hello",
  });
});

tap.setTimeout(600_000);

const canMount = spawnSync("unshare", ["--mount", "true"]).status === 0;

test("a command's own resolv.conf", { skip: !canMount && "needs mount namespaces" }, async (t) => {
  const directory = t.testdir({ own: "search own\n" });
  const before = await readFile("/etc/resolv.conf", "utf8");
  const count = { path: "/bin/grep", argv: ["grep", "-c", "^search own$", "/etc/resolv.conf"] };
  t.equal((await run(t, { ...count, resolvConf: join(directory, "own") })).said, "1");
  t.equal((await run(t, { ...count, resolvConf: join(directory, "missing") })).said, "0");
  t.equal(await readFile("/etc/resolv.conf", "utf8"), before);
});
