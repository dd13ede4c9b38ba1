/** Finds the replica that has filled a disk with the files of its container, because a spare would do the same on another host. */
import { stat, statfs } from "node:fs/promises";
import { Commands } from "../../../../host/command/commands.ts";
import type { DiskReport } from "../../../../units/core/host-checks.ts";
import type { ReplicaUnit } from "../../../replicas/driver/core/unit.ts";
import { diskUsage, ownFilesOf } from "../../../replicas/driver/host/disk-usage.ts";

const shareMin = 0.1;
const measureMs = 5000;
/** In checks. */
const measureEvery = 20;

/** Returns a function that completes a report of the disks. It holds a full disk back until the first measurement has ended. */
export function fillerSearch(
  units: () => readonly ReplicaUnit[],
): (disk?: DiskReport) => DiskReport | undefined {
  let search: { checks: number; isDone: boolean; unit?: string | undefined } | undefined;
  return (disk) => {
    if (disk?.fault !== "full" || disk.services) {
      search = undefined;
      return disk;
    }
    search ??= { checks: 0, isDone: false };
    const current = search;
    if (current.checks++ % measureEvery === 0)
      void largestOn(disk.path, units()).then(
        (unit) => Object.assign(current, { isDone: true, unit: unit ?? current.unit }),
        () => Object.assign(current, { isDone: true }),
      );
    return current.isDone ? { ...disk, filledBy: current.unit } : undefined;
  };
}

async function largestOn(path: string, units: readonly ReplicaUnit[]): Promise<string | undefined> {
  const owners = new Map(units.flatMap((unit) => ownFilesOf(unit).map((each) => [each, unit.name])));
  const { dev } = await stat(path);
  for (const each of owners.keys())
    if ((await stat(each).catch(() => null))?.dev !== dev) owners.delete(each);
  const sizes = await diskUsage([...owners.keys()], "--block-size=1", measureMs, new Commands());
  const [largest] = [...sizes].sort(([, a], [, b]) => b - a);
  const { blocks, bsize } = await statfs(path);
  return largest && largest[1] >= shareMin * blocks * bsize ? owners.get(largest[0]) : undefined;
}
