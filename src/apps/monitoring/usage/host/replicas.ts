/**
 * The counters of replicas. Each comes from cgroup v2 if the host has the controller there, else from cgroup v1, and else from the
 * replica's processes. See the kernel's admin-guide/cgroup-v2 and proc(5).
 */
import type { Steps } from "../../../../base/steps.ts";
import { directoryOf } from "../../../../host/processes/control-group-tree.ts";
import { type Counters, sum } from "../core/samples.ts";
import { type KernelFiles, total } from "./kernel-files.ts";
import { ticksPerSecond } from "./machine.ts";

/** Where the service manager has put a unit: in a slice of systemd, or below a shim of the embedded driver. */
export type UnitPlace = { readonly slice: string | undefined } | { readonly shims: readonly number[] };

export type ProcessCounters = Omit<Counters, "receivedBytes" | "sentBytes">;

const hierarchies = ["unified", "cpuacct", "memory", "blkio", "pids"] as const;
type Groups = { readonly [Name in (typeof hierarchies)[number]]?: string };

const processesMax = 1000;
const groupDepthMax = 4;

/** For one sample. */
export class ReplicaReader {
  readonly #stacked = new Map<string, boolean>();
  readonly #files: KernelFiles;
  readonly #mounts: string;
  /** The roots of systemd's trees. They are not those of the hierarchies in a container without a cgroup namespace. */
  readonly #roots: Groups;
  readonly #pageBytes: number;
  #children: Map<number, number[]> | undefined;

  constructor(files: KernelFiles) {
    this.#files = files;
    this.#mounts = (files.text("/proc/self/mountinfo")?.match(/^.* - cgroup2? .*$/gm) ?? []).join("\n");
    this.#roots = this.#groupsOf((files.text("/proc/1/cgroup") ?? "").replace(/init\.scope$/gm, ""));
    this.#pageBytes = pageBytesOf(files);
  }

  /** Null if the unit has no cgroup and no process. */
  *read(unit: string, place: UnitPlace): Steps<ProcessCounters | null> {
    const groups =
      "shims" in place
        ? yield* this.#embeddedGroups(unit, place.shims)
        : this.#systemdGroups(unit, place.slice);
    const counters = this.#readGroups(groups);
    if (!Object.values(counters).includes(null)) return counters;
    const group = groups.unified ?? groups.pids ?? groups.cpuacct;
    const pids = group
      ? this.#pidsIn(group, groupDepthMax)
      : "shims" in place
        ? yield* this.#below(place.shims)
        : [];
    if (pids.length === 0 && counters.cpuSeconds === null) return null;
    return yield* this.#completed(counters, pids.slice(0, processesMax));
  }

  /** `membership` has the form of /proc/PID/cgroup. */
  #groupsOf(membership: string): Groups {
    const directories = hierarchies.map((name) => [
      name,
      name === "unified"
        ? directoryOf(this.#mounts, membership, "cgroup2", "")
        : directoryOf(this.#mounts, membership, "cgroup", name),
    ]);
    return Object.fromEntries(directories.filter(([, directory]) => directory !== null));
  }

  /** By systemd.slice(5), the slice a-b.slice is in a.slice, and the instances of a template have a slice of their own. */
  #systemdGroups(
    unit: string,
    slice = `system-${unit.split("@")[0]!.replaceAll("-", "\\x2d")}.slice`,
  ): Groups {
    const parts = slice.replace(/\.slice$/, "").split("-");
    const slices =
      slice === "-.slice" ? [] : parts.map((_, at) => `${parts.slice(0, at + 1).join("-")}.slice`);
    const path = [...slices, unit].map(escapedGroupName).join("/");
    return Object.fromEntries(Object.entries(this.#roots).map(([name, root]) => [name, `${root}/${path}`]));
  }

  *#embeddedGroups(unit: string, shims: readonly number[]): Steps<Groups> {
    for (const pid of yield* this.#below(shims)) {
      const lines = (this.#files.text(`/proc/${pid}/cgroup`) ?? "").split("\n");
      const own = lines.filter((line) => line.endsWith(unit));
      if (own.length > 0) return this.#groupsOf(own.join("\n"));
    }
    return {};
  }

  #readGroups({ unified, cpuacct, memory, blkio }: Groups): ProcessCounters {
    const text = (group: string | undefined, file: string): string | null =>
      group === undefined ? null : this.#files.text(`${group}/${file}`);
    const scaled = (value: number | null, perSecond: number): number | null => value && value / perSecond;
    const workingSet = (group: string | undefined, file: string, inactive: RegExp): number | null => {
      const used = total(text(group, file), /^(\d+)/g);
      return used && Math.max(0, used - (total(text(group, "memory.stat"), inactive) ?? 0));
    };
    const devices = text(unified, "io.stat") ?? text(blkio, "blkio.throttle.io_service_bytes_recursive");
    const io =
      devices?.replace(/^(\d+:\d+) .*/gm, (line, device) => (this.#isStacked(device) ? "" : line)) ?? null;
    return {
      cpuSeconds:
        scaled(total(text(unified, "cpu.stat"), /^usage_usec (\d+)/gm), 1e6) ??
        scaled(total(text(cpuacct, "cpuacct.usage"), /^(\d+)/g), 1e9),
      memoryBytes:
        workingSet(unified, "memory.current", /^inactive_file (\d+)/gm) ??
        workingSet(memory, "memory.usage_in_bytes", /^total_inactive_file (\d+)/gm),
      readBytes: total(io, / (?:rbytes=|Read )(\d+)/g),
      writtenBytes: total(io, / (?:wbytes=|Write )(\d+)/g),
    };
  }

  /** The kernel counts I/O on LVM, LUKS and md devices again on the disks below them. */
  #isStacked(device: string): boolean {
    const has = (file: string): boolean => this.#files.text(`/sys/dev/block/${device}/${file}`) !== null;
    if (!this.#stacked.has(device)) this.#stacked.set(device, has("dm/name") || has("md/level"));
    return this.#stacked.get(device)!;
  }

  /** Fills in what the cgroups do not account. */
  *#completed(known: ProcessCounters, pids: readonly number[]): Steps<ProcessCounters> {
    const [ticks, read, written]: [(number | null)[], (number | null)[], (number | null)[]] = [[], [], []];
    let [privatePages, sharedPages] = [0, 0];
    for (const pid of pids) {
      // With the times of the children that it has waited for.
      if (known.cpuSeconds === null) ticks.push(sum(this.#statOf(pid).slice(11, 15).map(Number)));
      if (known.memoryBytes === null) {
        const [, resident = 0, shared = 0] = (this.#files.text(`/proc/${pid}/statm`) ?? "")
          .split(" ")
          .map(Number);
        privatePages += resident - shared;
        // The processes of one program map mostly the same files and shared memory.
        sharedPages = Math.max(sharedPages, shared);
      }
      const io = known.readBytes === null ? this.#files.text(`/proc/${pid}/io`) : null;
      read.push(total(io, /^read_bytes: (\d+)/gm));
      written.push(total(io, /^write_bytes: (\d+)/gm));
      yield;
    }
    return {
      cpuSeconds: known.cpuSeconds ?? (sum(ticks) ?? 0) / ticksPerSecond,
      memoryBytes: known.memoryBytes ?? (privatePages + sharedPages) * this.#pageBytes,
      readBytes: known.readBytes ?? sum(read),
      writtenBytes: known.writtenBytes ?? sum(written),
    };
  }

  #pidsIn(group: string, depth: number): number[] {
    const own = this.#files.text(`${group}/cgroup.procs`)?.match(/\d+/g)?.map(Number) ?? [];
    const children = depth > 0 ? this.#files.directories(group) : [];
    return [...own, ...children.flatMap((name) => this.#pidsIn(`${group}/${name}`, depth - 1))];
  }

  /** The fields of /proc/PID/stat from the state on. The name before it may contain spaces. */
  #statOf(pid: number): string[] {
    const text = this.#files.text(`/proc/${pid}/stat`) ?? "";
    return text.slice(text.lastIndexOf(")") + 2).split(" ");
  }

  *#below(ancestors: readonly number[]): Steps<number[]> {
    this.#children ??= yield* this.#readChildren();
    const found = new Set(ancestors);
    for (const pid of found) for (const child of this.#children.get(pid) ?? []) found.add(child);
    return [...found].slice(ancestors.length);
  }

  *#readChildren(): Steps<Map<number, number[]>> {
    const parents = new Map<number, number>();
    for (const pid of this.#files.directories("/proc").map(Number).filter(Boolean)) {
      parents.set(pid, Number(this.#statOf(pid)[1]));
      yield;
    }
    return Map.groupBy(parents.keys(), (pid) => parents.get(pid)!);
  }
}

/** As systemd's cg_escape(), for names that could be those of the kernel's own files. */
function escapedGroupName(name: string): string {
  return /^(cgroup|cpu|cpuacct|cpuset|io|blkio|memory|devices|pids)\.[^.]*$|^cgroup\./.test(name)
    ? `_${name}`
    : name;
}

/** AT_PAGESZ of getauxval(3). arm64 kernels have pages of 4, 16 or 64 KiB. */
function pageBytesOf(files: KernelFiles): number {
  const vector = Buffer.from(files.text("/proc/self/auxv") ?? "", "latin1");
  for (let at = 0; at + 16 <= vector.length; at += 16)
    if (vector.readUInt32LE(at) === 6) return vector.readUInt32LE(at + 8);
  return 4096;
}
