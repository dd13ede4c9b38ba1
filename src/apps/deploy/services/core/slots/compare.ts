/** Compares the directory behind each mount before and after a command. It reports the result, and refuses what would harm data. */

import { hostName } from "../../../../rollout/controller/core/observe.ts";
import type { Version } from "../../../../rollout/controller/core/records.ts";
import type { Command, Entry } from "../../../../rollout/controller/core/slots/comparison.ts";
import { hostOfImageData, pathOf } from "../../../../rollout/controller/core/slots/first-hosts.ts";
import { memberWarnings } from "../../../../rollout/controller/core/slots/members.ts";
import { slotsUpTo } from "../../../../rollout/controller/core/slots/placement.ts";
import type { DataChange } from "../../../../rollout/controller/core/views/views.ts";
import { dataMountsOf, podMountPoint } from "../../../../spec/model/mounts.ts";
import type { ServiceSpec } from "../../../../spec/model/spec.ts";
import { isHostPath, volumeId } from "../../../../spec/model/volumes.ts";
import { notesOf } from "./notes.ts";
import { assertSafe } from "./refusals.ts";

export interface DataReport {
  readonly data?: readonly DataChange[];
  readonly warnings: readonly string[];
}

/** `version` is what the service runs after the command, with its number of replicas. Throws ServiceError. */
export function compareData(version: Version, command: Command): DataReport {
  const { cluster } = command.placement;
  const after = version.spec;
  const state = cluster.catalog.state(after.name);
  const before = state && cluster.catalog.goalVersion(state)?.spec;
  const [old, next] = [entriesOf(before, command), entriesOf(after, command)];
  const entries: Entry[] = [...next].map(([key, entry]) => ({ ...entry, isGained: !old.has(key) }));
  for (const [key, entry] of old)
    if (entry.directory && !next.has(key)) entries.push({ ...entry, outcome: "unused" });
  const comparison = { before, after, entries: entries.filter(({ target }) => target !== podMountPoint) };
  assertSafe(version, comparison, command);
  const data = comparison.entries.map((entry): DataChange => {
    const { id, target, slots, directory, machine, outcome } = entry;
    const isSeeded =
      outcome === "new" &&
      !isHostPath(entry) &&
      machine &&
      hostOfImageData(after.name, entry, cluster) === machine;
    const host = directory?.host ?? (machine ? hostName(machine, cluster) : null);
    return { volume: id, target, slots, host, outcome: isSeeded ? "seeded" : outcome };
  });
  const warnings = [...notesOf(comparison, command), ...memberWarnings(comparison, command)];
  return { ...(data.length > 0 && { data }), warnings: [...new Set(warnings)] };
}

function entriesOf(
  spec: ServiceSpec | undefined,
  { placement, paths, onlyScales }: Command,
): Map<string, Entry> {
  const { records } = placement;
  const entries = new Map<string, Entry>();
  if (!spec?.volumes.length) return entries;
  const recorded = dataMountsOf(spec).flatMap((mount) => records.instances(mount).map(({ slot }) => slot));
  const slots =
    spec.replicas === "all" ? new Set(recorded.length > 0 ? recorded : [1]) : slotsUpTo(spec.replicas);
  for (const slot of slots)
    for (const mount of placement.mountsOf(spec, slot)) {
      const { directory } = mount;
      const key = volumeId({ ...mount, instance: mount.slot });
      if (entries.get(key)?.slots.push(slot)) continue;
      const id = volumeId(directory ?? { ...mount, instance: records.instanceFor(mount.slot, mount) });
      const machine = directory?.machine ?? placement.hostOf(spec, slot);
      const hasFiles = paths?.filled
        .get(pathOf(mount))
        ?.some((host) =>
          machine ? host === machine : !placement.unsuitableHosts(spec, slot).includes(host),
        );
      // Scaling down makes a volume of the host path that slot 1 already runs on.
      const isInUse =
        onlyScales &&
        slot === 1 &&
        isHostPath(mount) &&
        placement.cluster.catalog.replicasOf(spec.name).length > 0;
      const isKept = hasFiles || isInUse || directory?.hasData || directory?.services.length;
      entries.set(key, {
        ...mount,
        id,
        slots: [slot],
        machine,
        outcome: directory?.imported && !directory.hasData ? "imported" : isKept ? "kept" : "new",
        isGained: false,
      });
    }
  return entries;
}
