/** The counters of the whole host, from proc(5) and statfs(2). */
import { stat, statfs } from "node:fs/promises";
import { type Counters, sum } from "../core/samples.ts";
import type { DiskUsage, Limits } from "../core/views.ts";
import { type KernelFiles, total } from "./kernel-files.ts";

/** USER_HZ, which is the same on x86-64 and arm64. */
export const ticksPerSecond = 100;
const sectorBytes = 512;
const btrfsMagic = 0x9123683e;

export type Interfaces = ReadonlyMap<string, { readonly received: number; readonly sent: number }>;

export function readInterfaces(files: KernelFiles): Interfaces {
  const lines = [
    ...(files.text("/proc/net/dev") ?? "").matchAll(/^ *([^\s:]+): *(\d+)(?: +\d+){7} +(\d+)/gm),
  ];
  return new Map(
    lines.map(([, name, received, sent]) => [name!, { received: Number(received), sent: Number(sent) }]),
  );
}

export function readMachine(files: KernelFiles, interfaces: Interfaces): Counters & Limits {
  const times = files.text("/proc/stat");
  const [user = 0, nice = 0, system = 0, , , irq = 0, softirq = 0] = (
    /^cpu +(.*)/.exec(times ?? "")?.[1] ?? ""
  )
    .split(" ")
    .map(Number);
  const memory = files.text("/proc/meminfo");
  const totalKib = total(memory, /^MemTotal: +(\d+)/gm);
  const disks = (files.text("/proc/diskstats") ?? "").split("\n").map((line) => line.trim().split(/ +/));
  const hardware = hardwareOf(files, "/sys/block", files.directories("/sys/block"));
  const sectors = (column: number): number | null =>
    sum(disks.map((fields) => (hardware.includes(fields[2]!) ? Number(fields[column]) * sectorBytes : null)));
  const external = externalInterfaces(files, interfaces).map((name) => interfaces.get(name)!);
  return {
    cpuSeconds: times === null ? null : (user + nice + system + irq + softirq) / ticksPerSecond,
    memoryBytes: totalKib && (totalKib - total(memory, /^MemAvailable: +(\d+)/gm)!) * 1024,
    readBytes: sectors(5),
    writtenBytes: sectors(9),
    receivedBytes: sum(external.map(({ received }) => received)),
    sentBytes: sum(external.map(({ sent }) => sent)),
    cpuLimitMillis: (times?.match(/^cpu\d/gm)?.length ?? 0) * 1000 || null,
    memoryLimitBytes: totalKib && totalKib * 1024,
  };
}

/** Bridges, tunnels and bonds would count the same packets again. A host that is a container has no hardware. */
function externalInterfaces(files: KernelFiles, interfaces: Interfaces): string[] {
  const names = [...interfaces.keys()].filter((name) => !name.startsWith("veth"));
  const hardware = hardwareOf(files, "/sys/class/net", names);
  return hardware.length > 0 ? hardware : names.filter((name) => /^(eth|en|host|venet)[^.]*$/.test(name));
}

function hardwareOf(files: KernelFiles, directory: string, names: readonly string[]): string[] {
  return names.filter((name) => files.text(`${directory}/${name}/device/uevent`) !== null);
}

/** One entry per file system, under the first of `paths` that is on it. */
export async function readDisks(paths: readonly string[]): Promise<DiskUsage[]> {
  const disks = new Map<string, DiskUsage>();
  for (const path of paths) {
    const found = await Promise.all([stat(path), statfs(path)]).catch(() => null);
    if (!found) continue;
    const [{ dev }, { type, blocks, bfree, bavail, bsize }] = found;
    // Subvolumes share their space, but each has its own device number.
    const id = type === btrfsMagic ? `btrfs ${blocks}` : `${dev}`;
    const usedBytes = (blocks - bfree) * bsize;
    if (blocks > 0 && !disks.has(id))
      disks.set(id, { path, usedBytes, totalBytes: usedBytes + bavail * bsize });
  }
  return [...disks.values()];
}
