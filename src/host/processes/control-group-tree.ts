/**
 * Where this process may make control groups: cgroup v2, and v1's `pids` where that is still in use. A container often may not; its
 * units are then told apart by their keepers alone (processes.ts) and have no limits.
 */
import { access, constants, mkdir, readdir, readFile, rmdir, writeFile } from "node:fs/promises";
import { join, relative } from "node:path";

export interface ControlGroupTree {
  /** Directory of cgroup v2 that holds our groups; null: there is none. */
  readonly unified: string | null;
  /** Controllers of cgroup v2 that our groups have, such as memory. */
  readonly controllers: ReadonlySet<string>;
  /** Directory of v1's pids controller; null where v2 has it, or nobody. */
  readonly pids: string | null;
}

const wanted = ["pids", "memory", "cpu", "io"];

/** Makes `name` below this process's own groups, and in it `parts`. Never rejects: what cannot be had is null. */
export async function openControlGroups(name: string, parts: readonly string[]): Promise<ControlGroupTree> {
  const mounts = await readFile("/proc/self/mountinfo", "utf8").catch(() => "");
  const own = await readFile("/proc/self/cgroup", "utf8").catch(() => "");
  const unifiedBase = directoryOf(mounts, own, "cgroup2", "");
  const unified = unifiedBase && (await makeGroup(join(unifiedBase, name)));
  const controllers = new Set(
    unified ? await delegate(unifiedBase!, [unified, ...parts.map((part) => join(unified, part))]) : [],
  );
  const pidsBase = controllers.has("pids") ? null : directoryOf(mounts, own, "cgroup", "pids");
  return { unified, controllers, pids: pidsBase && (await makeGroup(join(pidsBase, name))) };
}

/** Removes what `openControlGroups` has made. Does nothing to groups that somebody is in. */
export async function removeControlGroups({ unified, pids }: ControlGroupTree): Promise<void> {
  for (const group of [unified, pids]) {
    const parts = group === null ? [] : await readdir(group, { withFileTypes: true }).catch(() => []);
    for (const part of parts) if (part.isDirectory()) await rmdir(join(group!, part.name)).catch(() => {});
    if (group !== null) await rmdir(group).catch(() => {});
  }
}

/**
 * The directory of this process's group in a hierarchy, from /proc/self/mountinfo and /proc/self/cgroup; null if it is not mounted.
 *
 *     42 32 0:39 / /sys/fs/cgroup rw shared:1 - cgroup2 cgroup2 rw        0::/init.scope
 *     33 32 0:27 / /sys/fs/cgroup/pids rw - cgroup cgroup rw,pids         8:pids:/docker/1f2e
 */
export function directoryOf(
  mounts: string,
  own: string,
  type: "cgroup" | "cgroup2",
  controller: string,
): string | null {
  const path = own.split("\n").find((line) => {
    const [hierarchy, controllers] = line.split(":");
    return type === "cgroup2" ? hierarchy === "0" : controllers?.split(",").includes(controller);
  });
  const mount = mounts.split("\n").find((line) => {
    const [found, , options] = (line.split(" - ")[1] ?? "").split(" ");
    return found === type && (type === "cgroup2" || options?.split(",").includes(controller));
  });
  if (path === undefined || mount === undefined) return null;
  const [, , , root, point] = mount.split(" ") as [string, string, string, string, string];
  const below = relative(root, path.split(":").slice(2).join(":"));
  // A mount may show only a part of the hierarchy that this process is not in.
  return below.startsWith("..") ? point : join(point, below);
}

async function makeGroup(path: string): Promise<string | null> {
  try {
    await mkdir(path, { recursive: true });
    await access(join(path, "cgroup.procs"), constants.W_OK);
    return path;
  } catch {
    return null;
  }
}

/** Makes these groups and hands controllers on to what is below them; answers those that it could. */
async function delegate(base: string, groups: readonly string[]): Promise<string[]> {
  const given: string[] = [];
  if (process.pid === 1) await leaveRoot(base);
  for (const group of groups) await mkdir(group, { recursive: true });
  for (const controller of wanted) {
    const enable = (path: string): Promise<void> =>
      writeFile(join(path, "cgroup.subtree_control"), `+${controller}`);
    try {
      for (const group of [base, ...groups]) await enable(group);
      given.push(controller);
    } catch {
      // Not here, or the base holds processes: the kernel gives most controllers only to groups without any.
    }
  }
  return given;
}

/** In a container of our own all processes move to a leaf, so that the root can hand its controllers on. */
async function leaveRoot(base: string): Promise<void> {
  const leaf = join(base, "agent");
  const pids = (await readFile(join(base, "cgroup.procs"), "utf8")).split("\n").filter(Boolean);
  // Processes of other pid namespaces: this group is not the container's own.
  if (pids.includes("0")) return;
  try {
    await mkdir(leaf, { recursive: true });
    for (const pid of pids) await writeFile(join(leaf, "cgroup.procs"), pid).catch(() => {});
  } catch {
    await rmdir(leaf).catch(() => {});
  }
}
