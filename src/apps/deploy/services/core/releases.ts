/** Describes the stored services in the terms of apps/rollout/releases. */

import type { Catalog } from "../../../rollout/controller/core/catalog.ts";
import {
  countOf,
  type ProjectRecord,
  storedProject,
} from "../../../rollout/controller/core/projects/project-record.ts";
import type { Version } from "../../../rollout/controller/core/records.ts";
import type { Edit } from "../../../rollout/controller/core/writes.ts";
import type { ReleasedImage } from "../../../rollout/releases/core/images.ts";
import {
  findRelease,
  liveNumber,
  originOf,
  type ReleasedService,
} from "../../../rollout/releases/core/release.ts";
import type { LiveRelease } from "../../../rollout/releases/core/views.ts";
import { projectOf } from "../../../spec/model/names.ts";
import type { ServiceSpec } from "../../../spec/model/spec.ts";
import type { NamedTarget } from "./project-operations.ts";

interface Changes {
  readonly targets: readonly NamedTarget[];
  /** They hold the versions that are not stored yet. */
  readonly edits?: readonly Edit[];
  readonly pruned: readonly string[];
}

function isOneShot({ mode, schedule }: ServiceSpec): boolean {
  return mode === "job" && schedule === null;
}

/** The project's services once a deploy has succeeded. */
export function releasedServices(
  project: string,
  { targets, edits = [], pruned }: Changes,
  catalog: Catalog,
): ReleasedService[] {
  const names = new Set([...catalog.inProject(project), ...targets.map(({ name }) => name)]);
  return [...names].sort().flatMap((name): ReleasedService | [] => {
    const state = catalog.state(name);
    const target = targets.find((each) => each.name === name);
    const added = edits.find((edit) => edit.state.name === name)?.version;
    const found = target ? (added ?? catalog.version(name, target.version)) : releasedVersion(name, catalog);
    if (!found || pruned.includes(name) || (!target && state!.removing)) return [];
    const { version, createdAt, spec, image } = found;
    const replicas = target?.replicas ?? countOf(state!);
    const runsOnce = isOneShot(spec) || undefined;
    return {
      name,
      version,
      createdAt,
      replicas,
      runsOnce,
      image: spec.container?.image,
      digest: image?.digest,
    };
  });
}

/** A rollback does not run a job again, so a job's deployed version may be that of a release that is no longer live. */
function releasedVersion(service: string, catalog: Catalog): Version | undefined {
  const record = storedProject(projectOf(service), catalog);
  const job = findRelease(record, liveNumber(record))?.services.find(
    ({ name, runsOnce }) => runsOnce && name === service,
  );
  const released = catalog.version(service, job?.version);
  const isKept = released !== undefined && released.createdAt === job?.createdAt;
  return isKept ? released : catalog.stableVersion(service);
}

/** A job that shares its image with a service is left out, because only the service shows which build is live. */
export function releasedVersions(project: string, catalog: Catalog): Version[] {
  const versions = catalog.inProject(project).flatMap((name) => releasedVersion(name, catalog) ?? []);
  const served = versions.filter(({ spec }) => !isOneShot(spec)).map(({ spec }) => spec.container?.image);
  return versions.filter(({ spec }) => !isOneShot(spec) || !served.includes(spec.container?.image));
}

export function releasedImages(project: string, catalog: Catalog): ReleasedImage[] {
  return releasedVersions(project, catalog).flatMap(({ spec: { name, container }, image: pin }) =>
    pin && container ? { service: name, name: container.image, pin } : [],
  );
}

export function liveReleaseOf(record: ProjectRecord, catalog: Catalog): LiveRelease | null {
  const live = findRelease(record, liveNumber(record));
  if (!live) return null;
  // A restart or a new secret makes a version too, but it runs the same code.
  const isSame = ({ createdAt, digest }: ReleasedService, running: Version | undefined): boolean =>
    running?.createdAt === createdAt ||
    (running !== undefined && running.cause !== "deploy" && running.image?.digest === digest);
  const changed = live.services
    .filter((each) => !each.runsOnce && !isSame(each, catalog.stableVersion(each.name)))
    .map(({ name }) => name);
  return { number: live.number, time: live.time, ...originOf(live), changed };
}
