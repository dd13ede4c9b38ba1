/** Finds the processes of units by their control groups. `groupName` holds the embedded driver's units, and is null under systemd. */
import { existsSync } from "node:fs";
import { readFile } from "node:fs/promises";
import { directoryOf } from "../../../../host/processes/control-group-tree.ts";
import { allPids } from "../../../../host/processes/proc.ts";

export interface Member {
  readonly pid: number;
  /** The directory of its unit's control group, if that has a freezer. */
  readonly group: string | null;
}

/** Returns a function that finds the processes of units by /proc/PID/cgroup, which works with either version of cgroups. */
export async function memberFinder(
  groupName: string | null,
): Promise<(units: readonly string[]) => Promise<Member[]>> {
  const mounts = await readFile("/proc/self/mountinfo", "utf8");
  // systemd's tree does not begin at the root in a container without a cgroup namespace.
  const [, root = ""] = /:([^:\n]*)\/init\.scope$/m.exec(await readFile("/proc/1/cgroup", "utf8")) ?? [];
  const slices = `${root.replace(/[^\w/]/g, "\\$&")}(?:/[^/\\n]+\\.slice)+`;
  const parent = groupName === null ? slices : `.*/${groupName}/(?:fenced|free)`;
  const pattern = new RegExp(`^(\\d+:[^:]*:${parent}/([^/\\n]+))(?:/.*)?$`, "gm");
  return async (units) => {
    const members: Member[] = [];
    for (const pid of units.length > 0 ? await allPids() : []) {
      const text = await readFile(`/proc/${pid}/cgroup`, "utf8").catch(() => "");
      const lines = [...text.matchAll(pattern)].filter(([, , unit]) => units.includes(unit!));
      const group = directoryOf(mounts, lines.map(([, line]) => line).join("\n"), "cgroup2", "");
      if (lines.length > 0)
        members.push({ pid, group: group !== null && existsSync(`${group}/cgroup.freeze`) ? group : null });
    }
    return members;
  };
}
