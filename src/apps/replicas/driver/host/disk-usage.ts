/** Measures what replicas have written. */

import type { Commands } from "../../../../host/command/commands.ts";
import { readOrEmpty } from "../../../../host/read-file.ts";
import type { Sizes } from "../core/disk-pressure.ts";
import type { ReplicaUnit } from "../core/unit.ts";
import { unescaped } from "./disks.ts";
import { containerPidOf } from "./run-files.ts";

/** du fails if a file vanishes meanwhile, and still prints the sizes. Rejects with CommandError. */
export async function diskUsage(
  paths: readonly string[],
  flag: string,
  timeoutMs: number,
  commands: Pick<Commands, "run">,
): Promise<Sizes> {
  if (paths.length === 0) return new Map();
  const flags = ["--summarize", "--null", flag, ...paths.flatMap(mountExclusions)];
  const { output } = await commands.run("du", [...flags, "--", ...paths], { timeoutMs });
  return new Map([...output.matchAll(/(\d+)\t([^\0]+)\0/g)].map(([, size, path]) => [path!, Number(size)]));
}

/** In place of --one-file-system, with which du skips every file of a host whose root is itself an overlay. */
function mountExclusions(path: string): string[] {
  const [root, pid = "self"] = /^\/proc\/(\d+)\/root/.exec(path) ?? [""];
  return readOrEmpty(`/proc/${pid}/mountinfo`)
    .split("\n")
    .map((line) => root + unescaped(line.split(" ")[4] ?? "/"))
    .filter((point) => point.startsWith(path.replace(/\/?$/, "/")) && !point.endsWith("/"))
    .map((point) => `--exclude=${point.replace(/[*?[\\]/g, "\\$&")}`);
}

/** With the overlay driver, a container's own files are in the upper directory of its root. With vfs, the root is a plain directory. */
export function ownFilesOf(unit: ReplicaUnit): string[] {
  const pid = containerPidOf(unit);
  if (!pid) return [];
  const [, upper] =
    /^(?:\S+ ){3}\/ \/ .*[ ,]upperdir=([^,\s]+)/m.exec(readOrEmpty(`/proc/${pid}/mountinfo`)) ?? [];
  return [upper ?? `/proc/${pid}/root/`];
}
