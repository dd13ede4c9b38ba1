/**
 * Pauses units with the cgroup v2 freezer, or with SIGSTOP on a host without one. Three things thaw them: the agent; a watchdog process,
 * when the agent dies or the limit passes; and the next agent, which finds the list of what was frozen in the run directory.
 */
import { randomUUID } from "node:crypto";
import { once } from "node:events";
import { appendFile, mkdir, readdir, readFile, rm, writeFile } from "node:fs/promises";
import { setTimeout as delay } from "node:timers/promises";
import { unavailable } from "../../../../cluster/records/core/service-error.ts";
import type { Commands } from "../../../../host/command/commands.ts";
import { statOf } from "../../../../host/processes/proc.ts";
import { type Member, memberFinder } from "../../../replicas/driver/host/unit-processes.ts";

export interface FreezerHost {
  readonly runDirectory: string;
  /** The control group that holds the embedded driver's units; null under systemd. */
  readonly groupName: string | null;
  readonly commands: Commands;
}

export interface Freeze {
  /** The paused processes. */
  readonly pids: readonly number[];
  /** Aborts at the limit. */
  readonly signal: AbortSignal;
  /** False if a process has started, ended or resumed since. `units` are those that may write now. */
  holds(units: readonly string[]): Promise<boolean>;
}

const listPrefix = "frozen-";
const pollMs = 2;
/** The subshell does not inherit the signal that ends the agent's programs with it. Its input ends when the agent does. */
const watchdog = `exec 3<&0
(
  trap '' HUP INT TERM PIPE
  echo ready
  timeout -s KILL "$1" cat <&3
  while read -r target; do
    case $target in /*) echo 0 >"$target/cgroup.freeze" ;; *) kill -CONT "$target" ;; esac
  done <"$0"
  rm -f "$0"
) &
wait`;

/** Runs `work` while the units are paused, and returns how long that took. `work` must end when the freeze's signal aborts. */
export async function whileFrozen<Result>(
  units: readonly string[],
  options: { readonly limitMs: number; readonly signal: AbortSignal },
  host: FreezerHost,
  work: (freeze: Freeze) => Promise<Result>,
): Promise<{ result: Result; pauseMs: number }> {
  const list = `${host.runDirectory}/${listPrefix}${randomUUID()}`;
  await mkdir(host.runDirectory, { recursive: true, mode: 0o700 });
  await writeFile(list, "");
  const seconds = `${options.limitMs / 1000 + 1}`;
  const guard = await host.commands.start("sh", ["-c", watchdog, list, seconds], {
    signal: new AbortController().signal,
  });
  const ended = new AbortController();
  const signal = AbortSignal.any([options.signal, ended.signal]);
  const advice = "raise it with agent backup setup --freeze-limit, or give the service a backup command";
  const late = unavailable(`the pause reached its limit of ${options.limitMs / 1000} s; ${advice}`);
  const timer = setTimeout(() => ended.abort(late), options.limitMs);
  // At once, because `work` may take seconds to end.
  const thawEarly = (): void => void guard.stdin.end();
  try {
    await Promise.race([once(guard.stdout.resume(), "data"), guard.ended]);
    const find = await memberFinder(host.groupName);
    const { members, startedAt } = await freeze(() => find(units), list, signal);
    signal.addEventListener("abort", thawEarly);
    const holds = async (now: readonly string[]): Promise<boolean> =>
      isSame(await find(now), members) && (await arePaused(members));
    const result = await work({ pids: members.map(({ pid }) => pid), signal, holds });
    signal.throwIfAborted();
    return { result, pauseMs: members.length > 0 ? Math.ceil(performance.now() - startedAt) : 0 };
  } finally {
    clearTimeout(timer);
    signal.removeEventListener("abort", thawEarly);
    await thaw(list);
    guard.stdin.end();
    await guard.ended;
  }
}

/** For the start of the agent. */
export async function thawAll(runDirectory: string): Promise<void> {
  for (const name of await readdir(runDirectory).catch(() => []))
    if (name.startsWith(listPrefix)) await thaw(`${runDirectory}/${name}`);
}

/** Repeats until nothing has changed, because a process may fork or a unit may start meanwhile. */
async function freeze(
  find: () => Promise<Member[]>,
  list: string,
  signal: AbortSignal,
): Promise<{ members: Member[]; startedAt: number }> {
  const targets = new Set<string>();
  let members = await find();
  const startedAt = performance.now();
  for (;;) {
    signal.throwIfAborted();
    for (const target of new Set(members.map(({ pid, group }) => group ?? `${pid}`))) {
      if (!targets.has(target)) await appendFile(list, `${target}\n`);
      targets.add(target);
      await setPaused(target, true);
    }
    await delay(pollMs);
    const isPaused = await arePaused(members);
    const now = await find();
    if (isPaused && isSame(now, members)) return { members, startedAt };
    members = now;
  }
}

async function thaw(list: string): Promise<void> {
  const targets = (await readFile(list, "utf8").catch(() => "")).split("\n").filter(Boolean);
  for (const target of targets) await setPaused(target, false);
  await rm(list, { force: true });
}

async function setPaused(target: string, isPaused: boolean): Promise<void> {
  try {
    if (target.startsWith("/")) await writeFile(`${target}/cgroup.freeze`, isPaused ? "1" : "0");
    else process.kill(Number(target), isPaused ? "SIGSTOP" : "SIGCONT");
  } catch {
    // It has ended. Any other failure shows as a process that is not paused.
  }
}

async function arePaused(members: readonly Member[]): Promise<boolean> {
  for (const group of new Set(members.flatMap(({ group }) => group ?? [])))
    if (!/^frozen 1$/m.test(await readFile(`${group}/cgroup.events`, "utf8").catch(() => ""))) return false;
  for (const { pid, group } of members)
    if (group === null && !/[TtZ]/.test((await statOf(pid))?.state ?? "")) return false;
  return true;
}

function isSame(one: readonly Member[], other: readonly Member[]): boolean {
  return JSON.stringify(one) === JSON.stringify(other);
}
