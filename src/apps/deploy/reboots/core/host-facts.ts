/** What a host's own state says about rebooting it. */
import { isObject } from "../../../../base/json.ts";

/** The programs that hold a package database's lock while they change it: dpkg with apt and unattended-upgrades, and rpm with dnf. */
const packageLocks = /^\/(var\/lib\/dpkg\/lock(-frontend)?|(var\/lib|usr\/lib\/sysimage)\/rpm\/\.rpm\.lock)$/;

export function isPackageLock(path: string): boolean {
  return packageLocks.test(path);
}

/** The processes that hold a write lock, from the text of /proc/locks (proc_locks(5)). Waiting ones are marked with an arrow. */
export function lockHolders(locks: string): number[] {
  const held = [...locks.matchAll(/^\d+: +\w+ +\w+ +WRITE +(\d+) /gm)];
  return [...new Set(held.map(([, pid]) => Number(pid)))];
}

/**
 * The first inhibitor that blocks a shutdown, from logind's ListInhibitors as `busctl --json` prints it. unattended-upgrades always
 * holds one of the mode `delay`, which is no obstacle.
 */
export function blockingInhibitor(response: unknown): string | undefined {
  const rows: unknown = isObject(response) && Array.isArray(response.data) && response.data[0];
  for (const row of Array.isArray(rows) ? rows : []) {
    const [what = "", who, why, mode = ""] = Array.isArray(row) ? row.map(String) : [];
    if (what.split(":").includes("shutdown") && mode.startsWith("block"))
      return `${who} inhibits the shutdown (${why})`;
  }
  return undefined;
}
