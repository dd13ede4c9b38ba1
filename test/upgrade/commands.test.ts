/** Every command, flag and variable in the released build's help is still there, and so are its exit codes. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { text } from "node:stream/consumers";
import { type Test, test } from "tap";
import { builtExecutable } from "../support/built-agent.ts";
import { noRelease, releasedExecutable } from "./released.ts";

async function run(executable: string, [argv0, ...words]: string[], env = {}) {
  const child = spawn(executable, words, { argv0, env, stdio: ["ignore", "pipe", "pipe"] });
  const [out, err, [code]] = await Promise.all([text(child.stdout), text(child.stderr), once(child, "exit")]);
  return { code, text: out + err };
}

/** Flags and environment variables. yargs breaks a long list of aliases in the first column, so that column is joined again. */
function namesIn(help: string): string[] {
  // A wrapped example can start a line with a flag of another command.
  const options = help.replace(/^Examples:\n(?:.+\n?)*/m, "");
  const joined = options.replace(/^( +--\S+, --\S+)( {2}.*)\n {6}([a-z-]+)/gm, "$1$3$2\n");
  const declared = joined.match(/^ {2,6}-[\w-]+(?:, -[\w-]+)*/gm) ?? [];
  return [
    ...declared.flatMap((line) => line.trim().split(", ")),
    ...(help.match(/(?<=\$)[A-Z][A-Z0-9_]+/g) ?? []),
  ];
}

function subcommandsIn(help: string, path: string[]): string[][] {
  const list = /^Commands:\n(.*?)\n\n/ms.exec(help)?.[1] ?? "";
  const rows = list.matchAll(/^ {2}([a-z][a-z -]*?)(?: {2}| [[<]|$)/gm);
  return [...rows].map(([, words]) =>
    words.startsWith(`${path[0]} `) ? words.split(" ") : [...path, ...words.split(" ")],
  );
}

async function compareHelp(t: Test, path: string[], env = {}): Promise<number> {
  const line = [...path, "--help"];
  const [old, now] = await Promise.all([run(releasedExecutable, line, env), run(builtExecutable, line, env)]);
  const names = new Set(namesIn(now.text));
  const children = new Set(subcommandsIn(now.text, path).map(String));
  const subcommands = subcommandsIn(old.text, path).filter((each) => each.at(-1) !== "help");
  const missing = [
    ...namesIn(old.text).filter((name) => !names.has(name)),
    ...subcommands.filter((each) => !children.has(String(each))),
  ];
  t.strictSame({ code: now.code, missing }, { code: old.code, missing: [] }, path.join(" "));
  let count = namesIn(old.text).length;
  for (const subcommand of subcommands) count += await compareHelp(t, subcommand, env);
  return count;
}

const programs = [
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

for (const { path, namesAtLeast, env } of programs) {
  test(`the help of ${path.join(" ")}`, { skip: noRelease }, async (t) => {
    const count = await compareHelp(t, path, env);
    t.ok(count >= namesAtLeast, `${count} flags and variables were compared`);
  });
}

test("exit codes", { skip: noRelease }, async (t) => {
  const lines = [
    "agent version",
    "agent no-such-command",
    "agent run --no-such-flag",
    "agent run --role nothing",
    "agent status --endpoint unix:///nonexistent",
    "agent net config check {}",
    "agent snapshot status /nonexistent",
    "etcd --no-such-flag",
    "etcd --config-file /nonexistent",
    "etcdctl get",
    "etcdctl no-such-command",
    "etcdutl snapshot status /nonexistent",
    "fleetctl --no-such-flag",
    "flanneld --no-such-flag",
  ];
  for (const line of lines) {
    const [old, now] = await Promise.all(
      [releasedExecutable, builtExecutable].map((each) => run(each, line.split(" "))),
    );
    t.equal(now.code, old.code, `${line}: ${old.code}`);
  }
});
