/** The readers of the journal and of the supervisor's log files. */
import { appendFileSync, mkdtempSync, renameSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { PassThrough } from "node:stream";
import { type Test, test } from "tap";
import { isHostUnit, JournalReader } from "../../../../../src/apps/monitoring/logs/shell/journal.ts";
import { LogFilesReader } from "../../../../../src/apps/monitoring/logs/shell/log-files.ts";
import type { LogReader } from "../../../../../src/apps/monitoring/logs/shell/ports.ts";
import { systemClock } from "../../../../../src/host/clock.ts";
import { CommandError } from "../../../../../src/host/command/errors.ts";
import { VirtualClock } from "../../../../support/virtual-clock.ts";

const target = { service: "web" };

async function read(reader: LogReader, lines = 100, bytes = 1 << 20): Promise<string[]> {
  const batch = await reader.read({ lines, bytes });
  return [...(batch.isCut ? ["cut"] : []), ...batch.lines.map(({ text }) => text)];
}

function logFiles(t: Test, since = 0) {
  const directory = mkdtempSync(join(tmpdir(), "argosy-logs-"));
  t.teardown(() => rmSync(directory, { recursive: true }));
  const write = (unit: string, seconds: number, text: string): void => {
    const head = new BigInt64Array([text.length, seconds, 0, 1].map(BigInt));
    appendFileSync(join(directory, unit), Buffer.concat([Buffer.from(head.buffer), Buffer.from(text)]));
  };
  const rotate = (unit: string): void => renameSync(join(directory, unit), join(directory, `${unit}.1`));
  return { write, rotate, reader: new LogFilesReader({ directory, target, since }) };
}

test("log files: replicas are merged, and followed through rotations", async (t) => {
  const { write, rotate, reader } = logFiles(t, 2000);
  write("web@1.service", 1, "too old\n");
  write("web@1.service", 2, "a\n");
  rotate("web@1.service");
  write("web@1.service", 4, "c\n");
  write("web@2.service", 3, "b\n");
  for (const other of ["web.service", "web@x.service", "webs@1.service"]) write(other, 3, "other\n");
  t.strictSame(await read(reader), ["a", "b", "c"]);
  t.strictSame(await read(reader), []);
  write("web@1.service", 5, "d\nsp");
  rotate("web@1.service");
  t.strictSame(await read(reader), ["d"]);
  write("web@1.service", 6, "lit\nunfinished");
  write("web@3.service", 7, "new\n");
  t.strictSame(await read(reader), ["split", "new"]);
  t.strictSame(await read(reader), ["unfinished"]);
});

test("log files: a flood is skipped", async (t) => {
  const { write, reader } = logFiles(t);
  for (let frame = 0; frame < 50; frame++) write("web@1.service", frame, `${"y".repeat(999)}\n`.repeat(60));
  write("web@1.service", 50, `${"z".repeat(20_000)}\n`);
  const lines = await read(reader, 10_000, 200_000);
  t.equal(lines[0], "cut");
  t.ok(lines.length > 100 && lines.length < 350, `${lines.length} lines`);
  t.match(lines.at(-1), /^z{16372} \[truncated\]$/);
});

test("journal: entries are read once, also if they have the same time", async (t) => {
  const entries: string[] = [];
  const add = (fields: object): number =>
    entries.unshift(
      `${JSON.stringify({ __CURSOR: `c${entries.length}`, __REALTIME_TIMESTAMP: "5000001", _SYSTEMD_UNIT: "web@1.service", ...fields })}\n`,
    );
  let errors = "Failed to add filter for units: No data available\n";
  let flags: readonly string[] = [];
  const run = async (_program: string, given: readonly string[]) => {
    flags = given;
    return { status: 0, output: entries.join(""), errors };
  };
  const reader = new JournalReader(
    { target, since: 0 },
    { commands: { run }, isHostUnit: (unit) => unit === "web@9.service", clock: systemClock },
  );
  t.strictSame(await read(reader), []);
  add({ MESSAGE: "Started", _SYSTEMD_UNIT: "init.scope", UNIT: "web@1.service" });
  add({ MESSAGE: [97, 27, 10, 98] });
  add({ MESSAGE: "not a replica", _SYSTEMD_UNIT: "web@1x.service" });
  add({ MESSAGE: "the host's", _SYSTEMD_UNIT: "web@9.service" });
  t.strictSame(await read(reader), ["Started", "a\x1b", "b"]);
  add({ MESSAGE: "c" });
  t.strictSame(await read(reader), ["c"]);
  t.ok(flags.includes("--since=@5.000001"));
  for (const MESSAGE of "def") add({ MESSAGE });
  t.strictSame(await read(reader, 2), ["cut", "e", "f"]);
  entries.length = 0;
  errors = "sh: 1: journalctl: not found\n";
  await t.rejects(read(reader), /journalctl: not found/);
});

test("journal: one process follows, and a scan fills the gap when it is replaced", async (t) => {
  const entry = (MESSAGE: string) =>
    `${JSON.stringify({ __CURSOR: MESSAGE, __REALTIME_TIMESTAMP: "5", UNIT: "web@1.service", MESSAGE })}\n`;
  let stored = entry("a");
  const runs: { flags: string[]; signal: AbortSignal; stdout: PassThrough }[] = [];
  const commands = {
    run: async () => ({ output: stored, errors: "" }),
    start: async (_program: string, flags: string[], { signal }) => {
      runs.push({ flags, signal, stdout: new PassThrough() });
      return { ...runs.at(-1), ended: new Promise(() => {}) };
    },
  };
  const reader = new JournalReader(
    { target, since: 0 },
    { commands, isHostUnit: () => false, clock: new VirtualClock() },
  );
  const client = new AbortController();
  const next = async (units: string[], ...chunks: string[]) => {
    for (const chunk of chunks) runs.at(-1).stdout.emit("data", chunk);
    const { lines } = await reader.read({ lines: 9, bytes: 500, follows: { units, signal: client.signal } });
    return lines.map(({ text }) => text).join();
  };
  const [one, two] = [["web@1.service"], ["web@1.service", "web@2.service"]];
  t.equal(await next(one), "a");
  t.equal(await next(one, entry("b") + entry("c"), entry("d").slice(0, 9)), "b,c");
  t.equal(await next(one, entry("d").slice(9)), "d");
  t.equal(runs.length, 1);
  stored = entry("f") + entry("e") + entry("d");
  t.equal(await next(two, entry("f")), "e,f", "a new unit");
  t.match(runs[1].flags.join(" "), /--unit=web@2.service .*--after-cursor=f$/);
  stored = entry("z") + stored;
  t.equal(await next(two, entry("g").repeat(20), entry("h")), "z", "a flood");
  t.same(
    runs.map(({ signal }) => signal.aborted),
    [true, true, false],
  );
  client.abort();
  t.ok(runs[2].signal.aborted);
});

test("a cluster unit with the name of a host's unit does not reveal its log", async (t) => {
  const files = [
    "/etc/systemd/system/argosy.service",
    "/lib/systemd/system/ssh.service",
    "/lib/systemd/system/user@.service",
  ];
  for (const [unit, isLoaded, expected] of [
    ["argosy.service", true, true],
    ["ssh.service", false, true],
    ["ssh.service", true, false],
    ["user@1000.service", false, true],
    ["web@1.service", false, false],
  ] as const)
    t.equal(
      isHostUnit(unit, isLoaded, (path) => files.includes(path)),
      expected,
      unit,
    );
});

test("journal: the program's output is found behind the messages of systemd and podman", async (t) => {
  const entries = [
    ...Array(300).fill({ MESSAGE: "container died", PODMAN_EVENT: "died" }),
    { MESSAGE: "Started", _PID: "1", PRIORITY: "6" },
    { MESSAGE: "Failed to load environment files", _PID: "1", PRIORITY: "3" },
    { MESSAGE: "FATAL", _PID: "7", PRIORITY: "6" },
  ].map(
    (fields, index) =>
      `${JSON.stringify({ __CURSOR: `c${index}`, __REALTIME_TIMESTAMP: "5", UNIT: "web@1.service", ...fields })}\n`,
  );
  const run = async (_program: string, flags: readonly string[]) => ({
    output: entries.slice(0, Number(/--lines=(\d+)/.exec(flags.join())[1])).join(""),
    errors: "",
  });
  const readerOf = (system: boolean) =>
    new JournalReader(
      { target, since: 0, system },
      { commands: { run }, isHostUnit: () => false, clock: systemClock },
    );
  t.strictSame(await read(readerOf(false), 5), ["FATAL", "Failed to load environment files"]);
  t.strictSame(await read(readerOf(true), 1), ["cut", "container died"]);
});

test("journal: a read waits for the queued lines of an active log", async (t) => {
  for (const [ageMs, waits, timesOut, text, isBehind] of [
    [0, true, false, "FATAL", undefined],
    [0, true, true, "35892", true],
    [0, false, false, "35892", undefined],
    [60_000, true, false, "35892", undefined],
  ]) {
    const entry = {
      __CURSOR: "c",
      __REALTIME_TIMESTAMP: `${(Date.now() - ageMs) * 1000}`,
      UNIT: "web@1.service",
      MESSAGE: "35892",
    };
    const run = async (_program: string, flags: readonly string[]) => {
      if (flags.includes("--sync") && timesOut)
        throw new CommandError("timed out", { code: "command.timeout" });
      if (flags.includes("--sync")) entry.MESSAGE = "FATAL";
      return { output: `${JSON.stringify(entry)}\n`, errors: "" };
    };
    const reader = new JournalReader(
      { target, since: 0 },
      { commands: { run }, isHostUnit: () => false, clock: systemClock },
    );
    const batch = await reader.read({ lines: 5, bytes: 1000, waits });
    t.strictSame([batch.lines[0].text, batch.isBehind], [text, isBehind]);
  }
});
