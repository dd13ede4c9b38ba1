/** What a host that shuts down waits for: the leader moves each project with a standby off it, which needs the host's last writes. */
import type { Registry } from "../../../../units/core/registry.ts";
import { projectOf } from "../../../spec/model/names.ts";
import { isRunning, volumeKeyPrefix } from "../../../spec/model/volumes.ts";
import { recordsOf, standbyIn } from "../../driver/core/volume-gate.ts";

export function switchoverOf(registry: Registry, machine: string): "none" | "expected" | "running" {
  const pooled = [...registry.records.keys()]
    .filter((key) => key.startsWith(volumeKeyPrefix))
    .map((key) => recordsOf(registry, key.slice(volumeKeyPrefix.length)))
    .flatMap((volumes) => (typeof volumes === "string" ? [] : volumes))
    .filter((volume) => volume.subvolume && volume.machine === machine);
  if (pooled.some(({ task }) => isRunning(task) && task.to !== machine)) return "running";
  return pooled.some(({ owner }) => standbyIn(registry, projectOf(owner))?.standby) ? "expected" : "none";
}
