/**
 * Reads commands, flags and variables from `--help`. The help of a released build never changes, and reading it takes hundreds of
 * processes, so it is recorded in released-help.jsonl. After a release, run `node test/upgrade/help.ts`.
 */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import { text } from "node:stream/consumers";
import { previousCommit, release } from "./releases.ts";

/** One command of the previous release. */
export interface ReleasedHelp {
  /** An index into `programs`. */
  readonly program: number;
  readonly path: string[];
  readonly code: number;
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

export function readRecordedHelp(): { commit: string; commands: ReleasedHelp[] } {
  const [commit, ...commands] = readFileSync(file, "utf8")
    .trimEnd()
    .split("\n")
    .map((line) => JSON.parse(line));
  return { commit, commands };
}

/** Yields the command and all below it. */
async function* walk(executable: string, program: number, path: string[]): AsyncGenerator<ReleasedHelp> {
  const help = await run(executable, [...path, "--help"], programs[program].env);
  const listed = new Set(subcommandsIn(help.text, path).map(String));
  const subcommands = [...listed].filter((each) => !each.endsWith(",help"));
  yield { program, path, code: help.code, subcommands, names: [...new Set(namesIn(help.text))] };
  for (const subcommand of subcommands) yield* walk(executable, program, subcommand.split(","));
}

if (import.meta.main) {
  const { executable, skip } = await release(previousCommit);
  if (skip) throw new Error(skip);
  const lines: unknown[] = [previousCommit];
  for (const [at, { path }] of programs.entries())
    lines.push(...(await Array.fromAsync(walk(executable, at, path))));
  writeFileSync(file, lines.map((line) => `${JSON.stringify(line)}\n`).join(""));
}
