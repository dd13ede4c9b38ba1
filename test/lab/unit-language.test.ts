/**
 * systemd's unit language, asked of a real systemd: the same random files are read by it and by supervisor/core/directives, and what runs prints
 * its arguments and its environment.
 */

import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { getPriority } from "node:os";
import { join } from "node:path";
import tap, { test } from "tap";
import { parseCommandLines } from "../../src/units/supervisor/core/directives/command-line.ts";
import { parseEnvironmentFile } from "../../src/units/supervisor/core/directives/environment-file.ts";
import { loadUnit } from "../../src/units/supervisor/core/directives/load-unit.ts";
import { signalName } from "../../src/units/supervisor/core/directives/signals.ts";
import { formatTimeSpan } from "../../src/units/supervisor/core/directives/time-span.ts";
import { argvOf } from "../../src/units/supervisor/core/directives/variables.ts";
import { type SeededRandom, seededRandom } from "../support/random.ts";
import { specifierHost } from "../support/specifier-host.ts";
import { type Host, Lab, skipReason } from "./hosts.ts";

tap.setTimeout(300_000);

const skip = (await skipReason()) ?? false;
const seed = Number(process.env.SEED ?? 1);

/** Texts of up to `most` of these pieces. */
function texts(random: SeededRandom, count: number, most: number, pieces: readonly string[]): string[] {
  return Array.from({ length: count }, () =>
    Array.from({ length: 1 + random.below(most) }, () => random.pick(pieces)).join(""),
  );
}

/** Files for the host's systemd, `NAME0.service` and so on, and one reload for all. */
async function install(host: Host, name: string, files: readonly string[]): Promise<void> {
  for (const [i, text] of files.entries())
    writeFileSync(join(host.root, "run/systemd/system", `${name}${i}.service`), text);
  await host.must("systemctl daemon-reload");
}

/** What a script prints for each number below `count`. */
async function forEach(host: Host, count: number, script: string): Promise<string[]> {
  const out = await host.must(`for i in $(seq 0 ${count - 1}); do ${script}; printf '\\1'; done`);
  return out.split("\x01").slice(0, count);
}

async function commandLines(host: Host): Promise<[text: string, ours: string, theirs: string][]> {
  const random = seededRandom(seed);
  const heads = [
    "/bin/a",
    "b",
    "-/bin/a",
    "-@/bin/a x",
    "@c d",
    "+/x",
    "!!/y",
    "!/z",
    "-",
    ":/q",
    "",
    "../x",
    "/a/",
    '"/a b"',
    "$X",
  ];
  const pieces = [
    "a",
    "b ",
    ";",
    " ; ",
    " \\; ",
    "'",
    '"',
    "\\",
    "\\n",
    "\\s",
    "\\x41",
    "\\u00e9",
    "\\101",
    " ",
    "\t",
    "$X",
    "%%",
    "%n",
    "%z",
    "é",
    "-",
    "''",
  ];
  const lines = texts(random, 150, 10, pieces).map((text) => `${random.pick(heads)} ${text}`);
  await install(
    host,
    "line",
    lines.map((line) => `[Service]\nType=oneshot\nExecStart=${line}\n`),
  );
  const path = `/org/freedesktop/systemd1/unit/line\${i}_2eservice`;
  const call = `busctl --json=short get-property org.freedesktop.systemd1 ${path} org.freedesktop.systemd1.Service ExecStartEx`;
  const answers = await forEach(host, lines.length, call);
  return lines.map((line, i) => {
    const commands = (JSON.parse(answers[i]!) as { data: [string, string[], string[]][] }).data;
    // The last byte of a line may be a backslash, which joins it with the next.
    const value = line.replace(/(^|[^\\])((?:\\\\)*)\\$/, "$1$2").trim();
    const ours = parseCommandLines(value, { unit: `line${i}.service`, host: specifierHost }).commands;
    return [
      line,
      JSON.stringify(ours.map(({ path: program, words, ignoreFailure }) => [program, words, ignoreFailure])),
      JSON.stringify(
        commands.map(([program, words, flags]) => [program, words, flags.includes("ignore-failure")]),
      ),
    ];
  });
}

async function argumentVectors(host: Host): Promise<[text: string, ours: string, theirs: string][]> {
  const pieces = [
    "$X",
    `\${X}`,
    "$Y",
    `\${Y}`,
    "$",
    "$$",
    "$$X",
    `\${`,
    "}",
    `\${N}`,
    "$N",
    "a",
    " ",
    " ",
    "'",
    '"',
    "$Z",
    "$Q",
    "$W",
    `\${X:-a}`,
  ];
  const variables = 'X=one two\nY="\'a b\' c\\\\ d"\nZ=\nQ="un\'closed x"\nW="a\\\\"\n';
  const environment = new Map(parseEnvironmentFile(variables).map(({ name, value }) => [name, value]));
  const lines = texts(seededRandom(seed + 1), 120, 9, pieces).map(
    (text) => `/usr/bin/printf [%%s] first ${text}`,
  );
  mkdirSync(join(host.root, "root/said"), { recursive: true });
  writeFileSync(join(host.root, "root/variables"), variables);
  const file = (line: string, i: number): string =>
    `[Service]\nType=oneshot\nEnvironmentFile=/root/variables\nStandardOutput=truncate:/root/said/${i}\nExecStart=${line}\n`;
  await install(host, "argv", lines.map(file));
  await host.must(`systemctl start $(seq -f 'argv%g' 0 ${lines.length - 1}) 2>/dev/null || true`);
  const said = await forEach(host, lines.length, "cat /root/said/$i 2>/dev/null || true");
  return lines.map((line, i) => {
    const [command] = parseCommandLines(line, { unit: "a.service", host: specifierHost }).commands;
    const words = command ? argvOf(command, environment).slice(2) : [];
    return [line, words.map((word) => `[${word}]`).join(""), said[i]!];
  });
}

async function environmentFiles(host: Host): Promise<[text: string, ours: string, theirs: string][]> {
  const pieces = [
    "A",
    "B",
    "=",
    "=",
    "C=",
    "1",
    "x y",
    " ",
    "'",
    '"',
    "\\",
    "\\\n",
    "\n",
    "\n",
    "# c",
    "; d\n",
    "$X",
    '\\"',
    "export ",
    "\r\n",
    'D="a b"c\n',
  ];
  const files = texts(seededRandom(seed + 2), 120, 16, pieces);
  mkdirSync(join(host.root, "root/environment"), { recursive: true });
  for (const [i, text] of files.entries()) writeFileSync(join(host.root, `root/environment/${i}`), text);
  const unit = (i: number): string =>
    `[Service]\nType=oneshot\nEnvironmentFile=/root/environment/${i}\nExecStart=/usr/bin/env -0\nStandardOutput=truncate:/root/environment/${i}.out\n`;
  await install(
    host,
    "env",
    files.map((_text, i) => unit(i)),
  );
  await host.must(`systemctl start $(seq -f 'env%g' 0 ${files.length - 1})`);
  const given = /^(LANG|PATH|INVOCATION_ID|JOURNAL_STREAM|SYSTEMD_EXEC_PID|container)=/;
  return files.map((text, i) => {
    const theirs = readFileSync(join(host.root, `root/environment/${i}.out`), "utf8").split("\0");
    const ours = new Map(parseEnvironmentFile(text).map(({ name, value }) => [name, value]));
    return [
      text,
      [...ours]
        .map(([name, value]) => `${name}=${value}`)
        .sort()
        .join("|"),
      theirs
        .filter((entry) => entry !== "" && !given.test(entry))
        .sort()
        .join("|"),
    ];
  });
}

/** Keys with values of every kind: valid, empty, nonsense. */
const values: Readonly<Record<string, readonly string[]>> = {
  Type: ["simple", "oneshot", "notify", "forking", "exec", "", "bogus"],
  Restart: ["no", "always", "on-failure", "on-success", ""],
  RestartSec: ["5", "100ms", "1min 3s", "", "x", "0"],
  TimeoutSec: ["0", "7", "infinity", ""],
  TimeoutStartSec: ["0", "8", "infinity", "", "-1"],
  TimeoutStopSec: ["0", "9", "infinity", "1h"],
  TimeoutAbortSec: ["3", "", "infinity"],
  KillMode: ["mixed", "process", "none", "", "bogus"],
  KillSignal: ["SIGINT", "HUP", "9", "RTMIN+3", "", "99"],
  RestartKillSignal: ["SIGUSR1", "x"],
  NotifyAccess: ["none", "all", "exec", ""],
  WatchdogSec: ["5", "0", ""],
  RemainAfterExit: ["yes", "no", "maybe", ""],
  UMask: ["077", "9", "", "0027"],
  Nice: ["5", "-30", "", "-5"],
  SuccessExitStatus: ["5 TEMPFAIL", "SIGKILL 300", "", "7 TERM"],
  LimitNPROC: ["10:20", "5", "infinity", "7:3", "", "x"],
  WorkingDirectory: ["/a//b", "~", "-/c", ""],
  User: ["nobody", "", "%n"],
  StartLimitBurst: ["3", "x"],
};

const shown =
  "LoadState,Type,Restart,RestartUSec,TimeoutStartUSec,TimeoutStopUSec,TimeoutAbortUSec,KillMode,KillSignal,RestartKillSignal,NotifyAccess,RemainAfterExit,UMask,Nice,SuccessExitStatus,LimitNPROC,LimitNPROCSoft,WorkingDirectory,User,StartLimitBurst".split(
    ",",
  );

function shownByUs(name: string, text: string): Map<string, string> {
  const unit = loadUnit(name, text, specifierHost);
  if (unit.load !== "loaded" || unit.body.type !== "service") return new Map([["LoadState", unit.load]]);
  const { service } = unit.body;
  const { exec, kill, successExitStatus: clean } = service;
  const limit = exec.limits.find((each) => each.name === "NPROC");
  const bound = (value: number | null): string => String(value ?? "infinity");
  const { path, optional } = exec.workingDirectory;
  const numbers = (list: readonly number[]): number[] => list.toSorted((one, other) => one - other);
  return new Map([
    ["LoadState", "loaded"],
    ["Type", service.type],
    ["Restart", service.restart],
    ["RestartUSec", formatTimeSpan(service.restartDelayMs)],
    ["TimeoutStartUSec", formatTimeSpan(service.startTimeoutMs)],
    ["TimeoutStopUSec", formatTimeSpan(service.stopTimeoutMs)],
    ["TimeoutAbortUSec", formatTimeSpan(service.abortTimeoutMs)],
    ["KillMode", kill.mode],
    ["KillSignal", String(kill.signal)],
    ["RestartKillSignal", String(kill.restartSignal)],
    ["NotifyAccess", service.notifyAccess],
    ["RemainAfterExit", service.remainAfterExit ? "yes" : "no"],
    ["UMask", exec.umask.toString(8).padStart(4, "0")],
    // Unsaid it is the service manager's, which got it from us.
    ["Nice", String(exec.nice ?? getPriority())],
    ["SuccessExitStatus", [...numbers(clean.codes), ...numbers(clean.signals).map(signalName)].join(" ")],
    ...(limit
      ? ([
          ["LimitNPROC", bound(limit.hard)],
          ["LimitNPROCSoft", bound(limit.soft)],
        ] as const)
      : []),
    ["WorkingDirectory", path === "/" ? "" : `${optional ? "!" : ""}${path}`],
    ["User", exec.user ?? ""],
    ["StartLimitBurst", String(unit.unit.startLimit.burst)],
  ]);
}

async function settings(host: Host): Promise<[text: string, ours: string, theirs: string][]> {
  const random = seededRandom(seed + 3);
  const keys = Object.keys(values);
  const line = (): string => {
    const key = random.pick(keys);
    return `${key}=${random.pick(values[key]!)}\n`;
  };
  const files = Array.from({ length: 120 }, () => {
    const lines = Array.from({ length: 1 + random.below(8) }, line);
    return `[Service]\nExecStart=/bin/true\n${lines.join("")}`;
  });
  await install(host, "set", files);
  const answers = await forEach(host, files.length, `systemctl show -p ${shown.join(",")} set$i`);
  return files.map((text, i) => {
    const theirs = new Map(
      answers[i]!.trim()
        .split("\n")
        .map((row) => row.split(/=(.*)/s) as [string, string]),
    );
    const ours = shownByUs(`set${i}.service`, text);
    // Of a broken unit only that counts; what systemd leaves out is empty.
    const compared = [...ours.keys()];
    const said = (from: ReadonlyMap<string, string>): string =>
      compared.map((key) => `${key}=${from.get(key) ?? ""}`).join(" ");
    return [text, said(ours), said(theirs)];
  });
}

test("what systemd makes of the same text", { skip }, async (t) => {
  const lab = await Lab.up(1, { init: "systemd" });
  t.teardown(() => lab.down());
  const questions = { commandLines, argumentVectors, environmentFiles, settings };
  for (const [name, ask] of Object.entries(questions)) {
    const rows = await ask(lab.host(1));
    const differing = rows.filter(([, ours, theirs]) => ours !== theirs);
    t.strictSame(differing.slice(0, 5), [], `${name}: ${rows.length} texts, seed ${seed}`);
  }
});
