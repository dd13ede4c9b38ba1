/** The results of compare.ts that would harm data, or that no placement can satisfy. Each check throws ServiceError. */

import { conflict, type ServiceError } from "../../../../../cluster/records/core/service-error.ts";
import { invalid } from "../../../../rollout/controller/core/guards.ts";
import { hasSource, type Version } from "../../../../rollout/controller/core/records.ts";
import type { Command, Comparison } from "../../../../rollout/controller/core/slots/comparison.ts";
import {
  conflictsOf,
  isCopiedIn,
  otherWritersOf,
  writesTo,
} from "../../../../rollout/controller/core/slots/handover.ts";
import { assertMembersApart, assertPrimaryKept } from "../../../../rollout/controller/core/slots/members.ts";
import { assertOneHost } from "../../../../rollout/controller/core/slots/one-host.ts";
import {
  areKeptApart,
  isStatedInVersion,
  slotsUpTo,
} from "../../../../rollout/controller/core/slots/placement.ts";
import {
  dataMountsOf,
  mayHoldData,
  sharingProblem,
  writtenVolumesOf,
} from "../../../../spec/model/mounts.ts";
import { exactName, externalOwner, localName, projectOf } from "../../../../spec/model/names.ts";
import type { ServiceSpec } from "../../../../spec/model/spec.ts";
import { isHostPath, isRunning, overlaps, volumeId } from "../../../../spec/model/volumes.ts";
import { assertFilesFound, assertPathsFollowed } from "./host-paths.ts";
import { assertImageDataKept } from "./image-data-refusals.ts";
import { assertImageVolumesFit } from "./image-volumes.ts";
import { assertSharingStated } from "./sharing.ts";

export function assertSafe(version: Version, comparison: Comparison, command: Command): void {
  const { before, after } = comparison;
  assertImageVolumesFit(version, comparison, command);
  // No move would help with such a service, so this comes before the advice for any other.
  for (const spec of command.specs) {
    const sharing = sharingProblem(spec, spec.replicas);
    if (sharing) throw invalid(spec, "replicas", `${spec.name}: ${sharing}`);
  }
  assertMembersApart(version, comparison, command);
  assertPrimaryKept(comparison, command);
  if (!command.onlyScales) assertNoTask(after, command);
  const slots = after.replicas === "all" || after.volumes.length === 0 ? [] : slotsUpTo(after.replicas);
  for (const slot of slots.slice(command.onlyScales ? Number(before?.replicas) : 0))
    assertOneHost(after, slot, command);
  if (after.replicas !== 0) assertOneWriter(version, comparison, command);
  if (command.isRollback && !command.orphans?.includes(after.name)) assertPathsKept(comparison);
  const { catalog } = command.placement.cluster;
  const { provenance } = catalog.state(after.name) ?? {};
  if (!command.onlyScales && !command.isRollback) assertPathsFollowed(comparison, command);
  else if (provenance) assertSharingStated(after, (mount) => isStatedInVersion(mount, provenance), catalog);
  if (command.application?.startEmpty || command.leavesData) return;
  assertNotEmpty(comparison, command);
  assertFilesFound(comparison, command);
  assertImageDataKept(version, comparison, command);
}

function assertNoTask(spec: ServiceSpec, { placement: { records } }: Command): void {
  for (const mount of dataMountsOf(spec)) {
    if (!records.isReadable(mount.owner))
      throw conflict(`${volumeId(mount)} has a record that this release cannot read; upgrade all servers`);
    const busy = records.instances(mount).find(({ task }) => isRunning(task));
    if (busy)
      throw conflict(
        `the ${busy.task!.kind} of volume ${volumeId(busy)} is still running; see agent volume status ${volumeId(busy)}`,
      );
  }
}

function assertOneWriter(version: Version, { before, after, entries }: Comparison, command: Command): void {
  const { placement, specs, application, orphans = [] } = command;
  const { cluster } = placement;
  const isOutside = (service: string): boolean => !specs.some(({ name }) => name === service);
  for (const { state, volume } of conflictsOf(version, cluster)) {
    const advice = orphans.includes(state.name)
      ? "pass --prune, which stops it first"
      : `deploy a file that says which of them mount it, or run agent service remove ${state.name}`;
    if (isOutside(state.name))
      throw invalid(
        after,
        "volumes",
        `${state.name} still uses the volume ${volume.name}, and ${after.name} would be a second writer; ${advice}`,
      );
  }
  const own = cluster.catalog.state(after.name)?.provenance;
  const source = application?.compose ? application.source : own?.id && own.source;
  for (const path of writtenVolumesOf(after).filter(isHostPath))
    for (const { spec } of otherWritersOf(after, cluster.catalog)) {
      const { provenance, removing } = cluster.catalog.state(spec.name)!;
      const isCopy = hasSource(provenance, source) || isCopiedIn(specs, spec, cluster.catalog);
      const isRunningThere =
        !removing && spec.replicas !== 0 && writesTo(spec, path) && !areKeptApart([spec, after], cluster);
      const wroteBefore = before !== undefined && before.replicas !== 0 && writesTo(before, path);
      const reachesData =
        entries.some((entry) => entry.isGained && overlaps(entry, path)) ||
        (!wroteBefore && placement.mountsOf(spec, 1).some((mount) => overlaps(mount, path)));
      if (isCopy && reachesData && isRunningThere && projectOf(spec.name) !== projectOf(after.name))
        throw invalid(
          after,
          "volumes",
          `${spec.name} of the project ${projectOf(spec.name)} writes to ${path.name}, and ${after.name} would be a second writer; run agent service remove ${exactName(spec.name)} first, use another path, or allow it with SharedPaths=`,
        );
    }
}

function assertPathsKept({ after, entries }: Comparison): void {
  for (const { name, id, slot, outcome, directory } of entries.filter(isHostPath)) {
    const isMounted = after.volumes.some((mount) => mount.source === name && mayHoldData(after, mount));
    if (outcome === "unused" && slot === 1 && directory!.hasData && isMounted)
      throw conflict(
        `that version of ${after.name} would not run beside the data in ${id}; deploy its file instead`,
      );
  }
}

/** A new volume must not stand in for data that is known to be elsewhere. */
function assertNotEmpty({ after, entries }: Comparison, command: Command): void {
  const { application } = command;
  for (const entry of entries.filter(({ outcome, slot }) => outcome === "new" && slot === 1)) {
    const refusal = (problem: string): ServiceError =>
      invalid(
        after,
        `volumes.${after.volumes.findIndex(({ target }) => target === entry.target)}`,
        `${problem}, or pass --start-empty`,
      );
    const found = command.placement.records
      .instances(entry)
      .find(({ copies }) => copies.some(({ cause }) => cause === "found"));
    if (found)
      throw refusal(
        `a host has data of ${entry.name} that the store did not know; restore one of the copies in agent volume status ${volumeId(found)}`,
      );
    const { path } =
      application?.expectedData.find(
        ({ service, target }) => service === localName(after.name) && target === entry.target,
      ) ?? {};
    const hasSeed = after.files?.some(({ kind, target }) => kind === "seed" && target === entry.target);
    if (path === undefined || hasSeed) continue;
    const cause =
      entry.owner === externalOwner
        ? `the external volume ${entry.name} does not exist`
        : `${path} holds data, and its volume would start empty`;
    const quoted = /^[\w./-]+$/.test(path) ? path : `'${path.replaceAll("'", "'\\''")}'`;
    throw refusal(
      `${cause}; stop its writers and run agent volume import ${exactName(entry.owner)}/${entry.name} ${quoted}`,
    );
  }
}
