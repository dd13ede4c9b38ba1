/**
 * Decides how all members of a database are restored together, or why that is refused. Each function throws ServiceError.
 *
 *     preparing ─► replacing ─► starting ─► loading ─► resuming
 *                      ▲                       │
 *                      └── the leader changed ─┘
 */

import { conflict } from "../../../../cluster/records/core/service-error.ts";
import { decideScale, deployedSpec, stateOf } from "../../../deploy/services/core/commands.ts";
import type { Catalog } from "../../../rollout/controller/core/catalog.ts";
import type { Cluster } from "../../../rollout/controller/core/observe.ts";
import type { ServiceState } from "../../../rollout/controller/core/records.ts";
import type { Operation } from "../../../rollout/operations/core/records.ts";
import { resolveName } from "../../../spec/model/names.ts";
import { isHostPath, type KeptCopy, type Volume, volumeId } from "../../../spec/model/volumes.ts";
import { areInOneSubvolume, type Choice } from "../../volumes/core/commands.ts";
import {
  assertNotTied,
  assertReachable,
  groupOf,
  placeFor,
  tiedByReaders,
  writersOf,
} from "../../volumes/core/groups.ts";
import { noTask, type TaskProgress } from "../../volumes/core/views.ts";
import type { Report } from "./operations.ts";
import { underPresentIds } from "./renames.ts";
import { planRestore } from "./restore.ts";
import { type Backup, backupOf, isoTime } from "./snapshots.ts";
import type { ServiceRestoreRequest } from "./views.ts";

type Counts = Readonly<Record<string, number>>;

export interface ServiceRestoreIntent extends ServiceRestoreRequest {
  readonly at: number;
  /** The number of replicas that the service and each of its clients get back. */
  readonly replicas: Counts;
  /** The previous restore left services stopped, so the present data may be incomplete. */
  readonly followsFailure: boolean;
  /** See `unfinishedSince`. */
  readonly firstAttemptAt?: number | undefined;
  /** The volume IDs of each member. */
  readonly members: readonly (readonly string[])[];
}

export interface ServiceRestoreResult extends Report, TaskProgress {
  readonly phase: "preparing" | "replacing" | "starting" | "loading" | "resuming";
  /** The number of members whose volumes have been replaced. */
  readonly replaced: number;
  readonly loads: number;
  /** The services that it has stopped and not started again, with their numbers of replicas before. */
  readonly stopped: Counts;
}

export type ServiceRestoreRecord = Operation<ServiceRestoreIntent, ServiceRestoreResult>;

const unfinishedMsMax = 86_400_000;

/** The services that restores of `service` keep stopped. */
export function stoppedFor(service: string, catalog: Catalog): ServiceState[] {
  return catalog.states().filter(({ stoppedBy }) => stoppedBy?.service === service);
}

/**
 * When the first of the restores began that have left the data incomplete. Undefined if `previous` has not, or if the user has gone on
 * with that data: all services run again, and a day has passed.
 */
function unfinishedSince(previous: ServiceRestoreRecord | undefined, cluster: Cluster): number | undefined {
  if (!previous || previous.result.phase === "resuming") return undefined;
  const { request, result, startedAt, finishedAt } = previous;
  const isStopped = stoppedFor(request.service, cluster.catalog).length > 0;
  if (!isStopped && cluster.wallMs - finishedAt! > unfinishedMsMax) return undefined;
  const hasReplaced =
    result.replaced + result.loads > 0 || (result.task && Object.keys(result.stopped).length > 0);
  return request.firstAttemptAt ?? (hasReplaced ? startedAt : undefined);
}

/** The value of --at that selects the same data again. */
export function repeatTime({ request, result: { backups } }: ServiceRestoreRecord): string {
  return backups.length > 0
    ? isoTime(Math.max(...backups.map(({ time }) => time)))
    : new Date(request.at).toISOString();
}

/** `previous` is the last restore of the service. No other command may change the services in `holds` meanwhile. */
export function planServiceRestore(
  { requestedAt, ...given }: ServiceRestoreRequest & { readonly requestedAt: number },
  previous: ServiceRestoreRecord | undefined,
  cluster: Cluster,
): Pick<ServiceRestoreRecord, "request" | "result"> & { readonly holds: readonly string[] } {
  const firstAttemptAt = unfinishedSince(previous, cluster);
  if (firstAttemptAt !== undefined && given.at === undefined)
    throw conflict(
      `the last restore of ${given.service} did not finish, so later backups may be incomplete; to use the same one, pass --at ${repeatTime(previous!)}`,
    );
  const held = stoppedFor(given.service, cluster.catalog).map(({ name }) => name);
  const counts = Object.entries(previous?.result.stopped ?? {});
  const stopped = Object.fromEntries(counts.filter(([name]) => held.includes(name)));
  const clients = [...new Set([...clientsOf(given, cluster.catalog), ...held])];
  const at = given.at ?? requestedAt;
  return {
    holds: [...new Set([...clients, given.service])],
    request: intentOf({ ...given, at, firstAttemptAt }, clients, stopped, cluster),
    result: { ...noTask, phase: "preparing", replaced: 0, loads: 0, stopped, backups: [], problems: [] },
  };
}

function clientsOf({ service, stop = [] }: ServiceRestoreRequest, catalog: Catalog): string[] {
  const dependents = catalog.states().flatMap((state) => {
    const spec = catalog.goalVersion(state)?.spec;
    return spec?.mode === "service" &&
      (spec.replicas || state.stoppedFrom) !== "all" &&
      spec.dependsOn.includes(service)
      ? state.name
      : [];
  });
  return [...dependents, ...stop.map((name) => resolveName(name, catalog.names))];
}

function intentOf(
  request: ServiceRestoreRequest & Pick<ServiceRestoreIntent, "at" | "firstAttemptAt">,
  clients: readonly string[],
  leftStopped: Counts,
  cluster: Cluster,
): ServiceRestoreIntent {
  const { catalog } = cluster;
  const { service, command, copies } = request;
  if (command && copies)
    throw conflict("kept copies need no command to load them; leave out the command or --copies");
  const countOf = (name: string): number => {
    decideScale(name, 0, cluster);
    return Number(deployedSpec(name, cluster).replicas) || Number(leftStopped[name]) || 0;
  };
  // A host path has no kept copies, and cannot be emptied for a dump.
  const isRestored = (each: Volume): boolean =>
    !isHostPath(each) || (!command && !copies && each.lastBackupAt !== null);
  const written = catalog
    .allVolumes()
    .filter((each) => isRestored(each) && writersOf(each, catalog).includes(service));
  const count =
    countOf(service) ||
    Number(stateOf(service, catalog).stoppedFrom) ||
    Math.max(...written.map(({ slot }) => slot));
  const volumes = written.filter(({ slot }) => slot <= count).sort((a, b) => a.slot - b.slot);
  if (volumes.length === 0) throw conflict(`${service} writes to no named volume; see agent volume list`);
  const shared = volumes.find((each) => writersOf(each, catalog).length > 1);
  if (shared && command)
    throw conflict(
      `other services write to ${volumeId(shared)} too; use agent volume restore ${volumeId(shared)}`,
    );
  const names = [...new Set(volumes.map(({ name }) => name))];
  if (command && names.length > 1)
    throw conflict(
      `${service} writes to ${names.join(" and ")}, and its dump may not cover them all; empty the database's volume with agent volume restore ID --empty, and load the output of agent backup dump ID`,
    );
  if (command && count > 1 && !deployedSpec(service, cluster).primary)
    throw conflict(
      `${service} has no Primary=, so each replica has its own dump; load each from agent backup dump VOLUME`,
    );
  const running = clients.map((name) => [name, countOf(name)] as const).filter(([, each]) => each > 0);
  return {
    ...request,
    followsFailure: stoppedFor(service, catalog).length > 0,
    replicas: { ...Object.fromEntries(running), [service]: count },
    members: [...Map.groupBy(volumes, ({ slot }) => slot).values()].map((own) => own.map(volumeId)),
  };
}

/** The one dump, or the files of each member. */
export function chooseServiceBackups(
  { service, members, command, at }: ServiceRestoreIntent,
  listed: readonly Backup[],
  cluster: Cluster,
): Backup[] {
  const all = underPresentIds(listed, cluster.catalog.allVolumes()).filter(({ isExtra }) => !isExtra);
  const newest = backupOf(members[0]![0]!, all, at);
  const subject = `the backup of ${service} from ${isoTime(newest.time)}`;
  if (newest.kind === "dump" && !command)
    throw conflict(
      `${subject} is a dump; add the command that loads it, as in agent backup restore ${service} -- psql`,
    );
  if (newest.kind !== "dump" && command)
    throw conflict(
      `${subject} holds files; leave out the command, or choose a dump from agent backup list with --at`,
    );
  return command ? [newest] : members.flatMap(([id]) => planRestore(id!, { at }, listed, cluster).backups);
}

/** The data that the first restore since that time has replaced. A move keeps a copy too, but replaces no data. */
export function copyAt(volume: Volume, at: number): KeptCopy | undefined {
  return volume.copies.find(({ keptAt, cause }) => keptAt >= at && cause !== "move");
}

/** What one member's task replaces. It is empty if the member still has the wanted data. */
export function chooseMember(
  ids: readonly string[],
  { at, copies, command }: ServiceRestoreIntent,
  { backups }: Pick<Report, "backups">,
  cluster: Cluster,
): Choice {
  const { catalog } = cluster;
  const volume = catalog.allVolumes().find((each) => volumeId(each) === ids[0]);
  if (!volume) throw conflict(`${ids[0]} was removed meanwhile; see agent volume list`);
  const group = groupOf(volume, catalog);
  const replaced = group.filter((each) => {
    if (!copies && !command) return backups.some((backup) => backup.volume === volumeId(each));
    return ids.includes(volumeId(each)) && (!copies || copyAt(each, at));
  });
  for (const { machine, host } of copies ? replaced.map((each) => copyAt(each, at)!) : [])
    assertReachable(machine, host, cluster);
  const to = placeFor(group, undefined, cluster);
  if (to === volume.machine || replaced.length === 0) {
    const kept = copies ? replaced.map((each) => copyAt(each, at)) : [];
    return { volumes: replaced, to, isFromPool: areInOneSubvolume(kept, to) };
  }
  assertNotTied(volume, tiedByReaders(volume, catalog), cluster, false);
  return { volumes: group, to };
}
