/** Ends the processes of a command. Killing the OCI runtime, or a shell, would leave them running. */
import { readFile, rm } from "node:fs/promises";
import { setTimeout as delay } from "node:timers/promises";
import { allPids, type ProcessStat, statOf } from "../../../../host/processes/proc.ts";
import { kill } from "../../driver/host/programs.ts";

/** Inherited by the command's descendants, including those that leave its session and lose their parent. */
export const markVariable = "ARGOSY_SESSION";

/** Opens a file without reading it; see open(2). */
export const O_PATH = 0o10000000;

/** Each signal, and how long the processes get after it. */
const escalation = [
  ["SIGHUP", 1000],
  ["SIGTERM", 10_000],
  ["SIGKILL", 1000],
  ["SIGKILL", 0],
] as const;
const pollMs = 50;

interface Process extends ProcessStat {
  readonly pid: number;
}

/** `roots` are processes of the command that are known to be alive. */
export async function endProcesses(id: string, roots: readonly number[] = []): Promise<void> {
  let known = (await Promise.all(roots.map(processOf))).filter((each) => each !== null);
  for (const [signal, graceMs] of escalation) {
    known = await findProcesses(id, known);
    if (known.length === 0) return;
    for (const { pid } of known) for (const each of [signal, "SIGCONT"] as const) kill(pid, each);
    for (const end = performance.now() + graceMs; performance.now() < end; await delay(pollMs))
      if ((await stillAlive(known)).length === 0) break;
  }
}

/** For the start of the agent. `directory` has a file for each command that an earlier agent has not seen end. */
export async function endLeftovers(directory: string, names: readonly string[]): Promise<void> {
  await Promise.all([...new Set(names.map((name) => name.split(".")[0]!))].map((id) => endProcesses(id)));
  for (const name of names) await rm(`${directory}/${name}`, { force: true });
}

/** Signals the command's process group, as a terminal does. crun leaves the command in a group that it does not lead. */
export async function signalGroup(pid: number, signal: NodeJS.Signals): Promise<void> {
  const [command, own] = await Promise.all([processOf(pid), processOf(process.pid)]);
  if (command) kill(command.group > 1 && command.group !== own?.group ? -command.group : pid, signal);
}

/** The known and the marked processes, with their children and the other members of their sessions. */
async function findProcesses(id: string, known: readonly Process[]): Promise<Process[]> {
  const found = new Map((await stillAlive(known)).map((each) => [each.pid, each]));
  const all: Process[] = [];
  for (const pid of await allPids()) {
    const each = await processOf(pid);
    if (each === null) continue;
    all.push(each);
    if (`\0${await procFile(each.pid, "environ")}`.includes(`\0${markVariable}=${id}\0`))
      found.set(each.pid, each);
  }
  // A child that has just been started is still in the agent's session.
  const own = (await processOf(process.pid))?.session;
  for (const { pid, session } of found.values())
    for (const each of all)
      if (each.parent === pid || (each.session === session && session !== own)) found.set(each.pid, each);
  return [...found.values()];
}

async function stillAlive(known: readonly Process[]): Promise<Process[]> {
  const now = await Promise.all(known.map(({ pid }) => processOf(pid)));
  return known.filter(({ startedAt }, at) => now[at]?.startedAt === startedAt);
}

/** Null if it has ended. */
export async function processOf(pid: number): Promise<Process | null> {
  const stat = await statOf(pid);
  return stat === null || stat.state === "Z" ? null : { pid, ...stat };
}

/** Empty if the process has ended. */
export function procFile(pid: number, name: string): Promise<string> {
  return readFile(`/proc/${pid}/${name}`, "utf8").catch(() => "");
}
