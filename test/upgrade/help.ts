/**
 * Reads commands, flags and variables from `--help`. The help of a released build never changes, and reading it takes hundreds of
 * processes, so it is recorded in released-help.jsonl. After adding a release, run `node test/upgrade/help.ts`.
 */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import { text } from "node:stream/consumers";
import { release, releasedCommits } from "./releases.ts";

/** One command, in all releases that have it. */
export interface ReleasedHelp {
  /** An index into `programs`. */
  readonly program: number;
  readonly path: string[];
  readonly codes: number[];
  readonly subcommands: string[];
  readonly names: string[];
}

const file = new URL("./released-help.jsonl", import.meta.url);

export const programs = [
  { path: ["agent"], namesAtLeast: 600 },
  { path: ["etcdctl"], namesAtLeast: 900 },
  { path: ["etcdctl"], namesAtLeast: 500, env: { ETCDCTL_API: "2" } },
  { path: ["etcdutl"], namesAtLeast: 20 },
  { path: ["fleetctl"], namesAtLeast: 200 },
  { path: ["etcd"], namesAtLeast: 100 },
  { path: ["etcd", "grpc-proxy", "start"], namesAtLeast: 15 },
  { path: ["etcd", "gateway", "start"], namesAtLeast: 5 },
  { path: ["flanneld"], namesAtLeast: 25 },
];

export async function run(executable: string, [argv0, ...words]: string[], env = {}) {
  const child = spawn(executable, words, { argv0, env, stdio: ["ignore", "pipe", "pipe"] });
  const [out, err, [code]] = await Promise.all([text(child.stdout), text(child.stderr), once(child, "exit")]);
  return { code, text: out + err };
}

/** Flags and environment variables. yargs breaks a long list of aliases in the first column, so that column is joined again. */
export function namesIn(help: string): string[] {
  // A wrapped example can start a line with a flag of another command.
  const options = help.replace(/^Examples:\n(?:.+\n?)*/m, "");
  const joined = options.replace(/^( +--\S+, --\S+)( {2}.*)\n {6}([a-z-]+)/gm, "$1$3$2\n");
  const declared = joined.match(/^ {2,6}-[\w-]+(?:, -[\w-]+)*/gm) ?? [];
  return [
    ...declared.flatMap((line) => line.trim().split(", ")),
    ...(help.match(/(?<=\$)[A-Z][A-Z0-9_]+/g) ?? []),
  ];
}

export function subcommandsIn(help: string, path: string[]): string[][] {
  // The top page of `agent` lists its commands under several headings.
  const list =
    (/^Commands:\n(.*?)\n\n/ms.exec(help) ?? /^Applications:\n(.*?)\n\nFlags:/ms.exec(help))?.[1] ?? "";
  const rows = list.matchAll(/^ {2}([a-z][a-z -]*?)(?: {2}| [[<]|$)/gm);
  return [...rows].map(([, words]) =>
    words.startsWith(`${path[0]} `) ? words.split(" ") : [...path, ...words.split(" ")],
  );
}

export function readRecordedHelp(): { commits: string[]; commands: ReleasedHelp[] } {
  const [commits, ...commands] = readFileSync(file, "utf8")
    .trimEnd()
    .split("\n")
    .map((line) => JSON.parse(line));
  return { commits, commands };
}

/** Yields the command and all below it. `executables` are the released builds that have it. */
async function* walk(executables: string[], program: number, path: string[]): AsyncGenerator<ReleasedHelp> {
  const helps = await Promise.all(
    executables.map((each) => run(each, [...path, "--help"], programs[program].env)),
  );
  const children = helps.map(({ text }) => subcommandsIn(text, path).map(String));
  const subcommands = [...new Set(children.flat())].filter((each) => !each.endsWith(",help"));
  const names = [...new Set(helps.flatMap(({ text }) => namesIn(text)))];
  yield { program, path, codes: helps.map(({ code }) => code), subcommands, names };
  for (const subcommand of subcommands) {
    const having = executables.filter((_, at) => children[at].includes(subcommand));
    yield* walk(having, program, subcommand.split(","));
  }
}

if (import.meta.main) {
  const commits = Object.values(releasedCommits);
  const executables = (await Promise.all(commits.map(release))).map(({ executable, skip }) => {
    if (skip) throw new Error(skip);
    return executable;
  });
  const lines: unknown[] = [commits];
  for (const [at, { path }] of programs.entries())
    lines.push(...(await Array.fromAsync(walk(executables, at, path))));
  writeFileSync(file, lines.map((line) => `${JSON.stringify(line)}\n`).join(""));
}
