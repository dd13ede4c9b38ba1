/** Finds out whether a reboot would interrupt the installation of packages. */
import { readdir, readFile, readlink } from "node:fs/promises";
import { AgentError } from "../../../../base/errors.ts";
import type { Commands } from "../../../../host/command/commands.ts";
import { blockingInhibitor, isPackageLock, lockHolders } from "../core/host-facts.ts";

const listInhibitors = [
  "--json=short",
  "--auto-start=no",
  "--timeout=5",
  "call",
  "org.freedesktop.login1",
  "/org/freedesktop/login1",
  "org.freedesktop.login1.Manager",
  "ListInhibitors",
];

/** apt holds an inhibitor only while dpkg runs, and none on a host without logind, so the locks count too. */
export async function packageWork(commands: Commands): Promise<string | undefined> {
  return (await inhibitor(commands)) ?? (await lockHolder());
}

/** Without logind there are no inhibitors. */
async function inhibitor(commands: Commands): Promise<string | undefined> {
  try {
    const { status, output } = await commands.run("busctl", listInhibitors);
    return status === 0 ? blockingInhibitor(JSON.parse(output)) : undefined;
  } catch (error) {
    if (error instanceof AgentError || error instanceof SyntaxError) return undefined;
    throw error;
  }
}

/** Taking the lock to test it would make an apt that starts at that moment fail. A process may end at any step. */
async function lockHolder(): Promise<string | undefined> {
  for (const pid of lockHolders(await readFile("/proc/locks", "utf8").catch(() => ""))) {
    for (const descriptor of await readdir(`/proc/${pid}/fd`).catch(() => [])) {
      const path = await readlink(`/proc/${pid}/fd/${descriptor}`).catch(() => "");
      if (!isPackageLock(path)) continue;
      const program = await readFile(`/proc/${pid}/comm`, "utf8").catch(() => "a program");
      return `${program.trim()} is changing packages (process ${pid} holds ${path})`;
    }
  }
  return undefined;
}
