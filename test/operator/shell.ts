/**
 * Runs a task of test/operator/tasks.md: one bash in a directory of its own, `etcd` and `etcdctl` found on PATH. The page's hosts 10.0.0.x are
 * loopback addresses that no other task has.
 */

import { spawn, spawnSync } from "node:child_process";
import { mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { membersNotReady } from "../support/until.ts";
import type { Task } from "./page.ts";

/** `etcd` and `etcdctl`: the files that these names lead to. */
export interface Programs {
  readonly etcd: string;
  readonly etcdctl: string;
}

/** How long a fact may take to become true on a busy machine. */
const patienceSeconds = 120;
/** After this a task is ended: a server that should have refused to start runs for ever. */
const taskMsMax = 1_000_000;

/**
 * Precedes every task. A command is polled until it succeeds (or fails) with all texts in its output. A change that must succeed is repeated
 * only while its server is not up or the members are not ready. Descriptor 3 closes when the test's process ends, which kills all that the
 * task started.
 */
const prelude = `
set -eE
{ cat <&3 >/dev/null; kill -KILL 0; } 2>/dev/null &
exec 3<&-
trap 'echo "=== failed: $BASH_COMMAND"' ERR
changes='^etcdctl.* (put|del|add|remove|promote|update|passwd|enable|disarm|compact|defrag|move-leader)( |$)'
early='${membersNotReady.source}|connection refused|ECONNREFUSED'
awaited() {
  local wanted=$1 line=$2 text output code end=$((SECONDS + ${patienceSeconds})); shift 2
  while :; do
    code=0; output=$(set +eE; trap - ERR; eval "$line" 2>&1) || code=1
    if [ $code = $wanted ]; then
      for text; do [[ $output == *"$text"* ]] || code=unsaid; done
      [ $code = unsaid ] || return 0
    fi
    if [[ $wanted = 0 && $line =~ $changes && ! $output =~ $early ]]; then end=0; fi
    if [ $SECONDS -ge $end ]; then
      echo "=== $line"; echo "=== must end with $wanted and say: $*"; echo "=== ended with $code, said: $output"
      exit 1
    fi
    sleep 0.25
  done
}
says() { awaited 0 "$@"; }
fails() { awaited 1 "$@"; }
`;

/** Which program that the page uses is not here, or false. */
export const noProgram: string | false =
  ["curl", "openssl"]
    .filter((name) => spawnSync(name, ["--version"]).error !== undefined)
    .map((name) => `no ${name} here: apt-get install ${name}`)[0] ?? false;

/**
 * Why a task cannot have a network of its own here, or false. A user namespace would do for etcd; but in one, nothing seems to belong to
 * root, and dist/agent keeps its native parts in no directory that a stranger could change.
 */
export const noOwnNetwork: string | false =
  spawnSync("unshare", ["--net", "--mount", "true"]).status !== 0 && "a network of its own needs root";

/** Null when everything on the page came true; else what did not, and what was printed before. */
export async function runTask(
  task: Task,
  shared: string,
  { programs, prefix }: { readonly programs: Programs; readonly prefix: string },
): Promise<string | null> {
  const root = mkdtempSync(join(tmpdir(), "argosy-task-"));
  try {
    const bin = join(root, "bin");
    mkdirSync(bin);
    symlinkSync(programs.etcd, join(bin, "etcd"));
    symlinkSync(programs.etcdctl, join(bin, "etcdctl"));
    for (const name of ["discovery-service", "name-server"]) {
      const file = fileURLToPath(new URL(`../support/${name}.ts`, import.meta.url));
      writeFileSync(join(bin, name), `#!/bin/sh\nexec "${process.execPath}" "${file}" "$@"\n`, {
        mode: 0o755,
      });
    }
    const script = `${prelude}${shared}\n${task.script}`.replaceAll("10.0.0.", `${prefix}.`);
    writeFileSync(join(root, "task.sh"), script);
    mkdirSync(join(root, "here"));
    const passed = await bash(root, task.needsOwnNetwork);
    return passed ? null : readFileSync(join(root, "output"), "utf8").slice(-8_000);
  } finally {
    rmSync(root, { recursive: true, force: true, maxRetries: 10 }); // what was killed may still write
  }
}

/** A session of its own, so that all that the task left running ends with it. */
async function bash(root: string, ownNetwork: boolean): Promise<boolean> {
  const run = `exec bash --norc ${join(root, "task.sh")} >${join(root, "output")} 2>&1`;
  const alone = [
    "ip link set lo up",
    `echo nameserver 127.0.0.1 >${join(root, "resolv.conf")}`,
    `mount --bind ${join(root, "resolv.conf")} /etc/resolv.conf`,
    run,
  ];
  const [command, ...words] = ownNetwork
    ? ["unshare", "--net", "--mount", "sh", "-ec", alone.join("\n")]
    : ["sh", "-c", run];
  const child = spawn(command!, words, {
    cwd: join(root, "here"),
    detached: true,
    env: {
      PATH: `${join(root, "bin")}:${process.env.PATH}:/usr/sbin:/sbin`,
      HOME: join(root, "here"),
    },
    stdio: ["ignore", "inherit", "inherit", "pipe"],
  });
  const endAll = (): void => {
    try {
      process.kill(-child.pid!, "SIGKILL");
    } catch {
      // Nothing was left.
    }
  };
  const timer = setTimeout(endAll, taskMsMax);
  const code = await new Promise((resolve) => child.once("exit", resolve));
  clearTimeout(timer);
  endAll();
  return code === 0;
}
