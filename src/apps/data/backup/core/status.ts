/** Which volumes are backed up and how, and whether their backups are in order. */

import { conflict } from "../../../../cluster/records/core/service-error.ts";
import type { Catalog } from "../../../rollout/controller/core/catalog.ts";
import { belongsToHost, isExcluded, writtenPathsIn } from "../../../rollout/controller/core/directories.ts";
import { savedPathOf } from "../../../spec/model/image-data.ts";
import { type Remedy, remedy } from "../../../spec/model/remedy.ts";
import type { ServiceSpec } from "../../../spec/model/spec.ts";
import { isHostPath, isSameName, nameOfMount, type Volume, volumeId } from "../../../spec/model/volumes.ts";
import { mounts, usersOf } from "../../volumes/core/groups.ts";
import { remoteVolumesOf } from "./directories.ts";
import { type Settings, type State, settingsIn, stateIn } from "./records.ts";
import { nextRunAt, overdueSince } from "./schedule.ts";
import { isoTime, storeId } from "./snapshots.ts";
import type { BackupStatus, SubjectStatus } from "./views.ts";

const fixFirst = "fix the cause that agent backup status shows, and";

export interface Dump {
  readonly service: string;
  readonly command: readonly string[];
}

export interface DumpPolicy extends Dump {
  readonly isExtra: boolean;
  readonly onPrimary?: true;
}

/** What one snapshot is taken from. `standbys` are the volumes of other slots, for which a dump of the primary `unit` counts too. */
export interface Source {
  readonly volumes: readonly Volume[];
  readonly standbys?: readonly Volume[];
  readonly unit?: string;
}

/**
 * A named volume that no service mounts is still backed up, and a host path only while one writes to it, always with its files.
 * A backup command stands in for the files only while its service has a replica
 * there and is the only writer, since it knows nothing of what other services store. If the service writes to several volumes, nothing
 * says which of them the dump contains, so it is an extra to the files of each. With Primary=, the slots hold the same data, so the
 * primary's dump stands for each of them, even one whose replica is stopped.
 */
export function policyOf(volume: Volume, catalog: Catalog): "off" | "files" | DumpPolicy {
  if (isHostPath(volume) ? belongsToHost(volume.name) : savedPathOf(volume) && volume.services.length === 0)
    return "off";
  const specs = usersOf(volume, catalog).flatMap(
    (state) => catalog.specsInUse(state).findLast((spec) => mounts(spec, volume)) ?? [],
  );
  const wanted = specs.filter((spec) => targetsOf(volume, spec).some((target) => !isExcluded(spec, target)));
  if (specs.length > 0 && wanted.length === 0) return "off";
  const writes = ({ name, volumes }: ServiceSpec): boolean =>
    volumes.some((mount) => !mount.readOnly && isSameName(nameOfMount(name, mount), volume));
  const [writer, other] = wanted.filter(writes);
  if (isHostPath(volume) && !writer) return "off";
  if (!writer?.backupCommand || other || writer.mode === "job") return "files";
  const hasReplica = catalog.replicasOf(writer.name).some(({ target }) => target === volume.machine);
  const isExtra =
    isHostPath(volume) ||
    writer.volumes.some((mount) => !mount.readOnly && !isSameName(nameOfMount(writer.name, mount), volume));
  const dump = { service: writer.name, command: writer.backupCommand, isExtra };
  if (!writer.primary) return hasReplica ? dump : "files";
  const hasSlot = hasReplica || volume.slot <= Number(writer.replicas);
  return hasSlot ? { ...dump, onPrimary: true } : "files";
}

export function targetsOf(volume: Volume, { name, volumes }: ServiceSpec): string[] {
  return volumes.filter((mount) => isSameName(nameOfMount(name, mount), volume)).map(({ target }) => target);
}

/** Throws ServiceError if the service has no primary. */
export function primarySource(service: string, catalog: Catalog): Source {
  const endpoints = catalog.endpoints(service);
  const [primary] = endpoints?.primaryOnly ? endpoints.replicas : [];
  const covered = catalog.allVolumes().filter((volume) => {
    const policy = policyOf(volume, catalog);
    return typeof policy === "object" && policy.service === service;
  });
  const volumes = covered.filter(({ machine }) => machine === primary?.machine);
  if (!primary || volumes.length === 0)
    throw conflict(
      `${service} has no primary to run its backup command; see agent service status ${service}`,
    );
  return { volumes, standbys: covered.filter((each) => !volumes.includes(each)), unit: primary.unit };
}

export function statusOf(catalog: Catalog, now: number): BackupStatus {
  const settings = settingsIn(catalog.registry);
  if (settings === null)
    return {
      ...{ repository: null, schedule: null, keep: null, freezeLimitMs: null, nextRunAt: null },
      verifiedAt: null,
      subjects: [],
      problems: [],
    };
  const { repository, schedule, keep, freezeLimitMs } = settings;
  const state = stateIn(catalog.registry);
  const { run, pauses, storeBackupAt, storeProblem } = state;
  const volumes = catalog.allVolumes().map((volume): SubjectStatus => {
    const { backupProblem, createdAt, hasData } = volume;
    const id = volumeId(volume);
    const policy = policyOf(volume, catalog);
    const { method = null, pauseMs = null } = pauses[id] ?? {};
    const common = { id, lastBackupAt: volume.lastBackupAt, method, pauseMs };
    if (policy === "off") return { ...common, state: "off", problem: null };
    // An old backup has only the dump.
    const lacksFiles = policy !== "files" && policy.isExtra && common.method === "dump";
    const lastBackupAt = lacksFiles ? null : volume.lastBackupAt;
    const since = hasData ? (volume.lastBackupAt ?? createdAt) : now;
    return { ...common, ...condition(settings, { lastBackupAt, since, failure: backupProblem }, now) };
  });
  const remote = remoteVolumesOf(catalog).map(
    ({ id, problem }): SubjectStatus => ({
      id,
      state: problem ? "failed" : "off",
      lastBackupAt: null,
      method: null,
      pauseMs: null,
      problem,
    }),
  );
  const store = { lastBackupAt: storeBackupAt, since: storeBackupAt ?? 0, failure: storeProblem };
  const subjects = [
    ...[...volumes, ...directorySubjects(catalog, settings, state, now), ...remote].sort((a, b) =>
      a.id.localeCompare(b.id),
    ),
    {
      id: storeId,
      lastBackupAt: storeBackupAt,
      method: null,
      pauseMs: null,
      ...condition(settings, store, now),
    },
  ].map((subject) => verified(subject, state));
  return {
    repository,
    schedule,
    keep,
    freezeLimitMs,
    nextRunAt: nextRunAt(settings, run),
    verifiedAt: state.verifiedAt,
    subjects,
    problems: faultsOf(subjects, state, settings).map(faultText),
  };
}

export interface BackupFault extends Remedy {
  readonly id: string;
  /** The ID of the volume or the store. Null for the whole repository. */
  readonly subject: string | null;
  readonly summary: string;
  /** May quote restic, with the names of files and the place of the repository. */
  readonly detail: string;
}

export function backupFaults(catalog: Catalog, now: number): BackupFault[] {
  const settings = settingsIn(catalog.registry);
  return settings ? faultsOf(statusOf(catalog, now).subjects, stateIn(catalog.registry), settings) : [];
}

function faultText({ summary, detail }: BackupFault): string {
  return `${summary}: ${detail}`;
}

function faultsOf(subjects: readonly SubjectStatus[], state: State, { schedule }: Settings): BackupFault[] {
  const losses = lossFaults(subjects, state);
  if (schedule === null) return losses;
  const steps = [
    { id: "images", summary: "the backup of pushed images failed", detail: state.imagesProblem, verb: "run" },
    { id: "retention", summary: "failed to remove old backups", detail: state.retentionProblem, verb: "run" },
    { id: "verify", summary: "failed to verify the backups", detail: state.verifyProblem, verb: "verify" },
  ];
  return [
    ...losses,
    ...subjectFaults(subjects, ["failed", "overdue"]),
    ...steps.flatMap(({ id, summary, detail, verb }) =>
      detail ? { id, subject: null, summary, detail, ...remedy(`agent backup ${verb}`, fixFirst) } : [],
    ),
  ];
}

/** Only a run finds out which hosts have a path, so until then it is listed by its name. */
function directorySubjects(catalog: Catalog, settings: Settings, state: State, now: number): SubjectStatus[] {
  const byName = Map.groupBy(Object.entries(state.directories), ([, { name }]) => name);
  const recorded = new Set(
    catalog
      .allVolumes()
      .flatMap(({ owner, services, name }) => [owner, ...services].map((service) => `${service}:${name}`)),
  );
  const paths = catalog.states().flatMap((each) => writtenPathsIn(each, catalog));
  return paths.flatMap(({ name, spec, target }): SubjectStatus[] => {
    const isOff = isExcluded(spec, target);
    const found = isOff ? undefined : byName.get(name);
    const unsaved = { id: name, lastBackupAt: null, method: null, pauseMs: null, problem: null };
    if (!found) return recorded.has(name) ? [] : [{ ...unsaved, state: isOff ? "off" : "waiting" }];
    return found.map(([id, { lastBackupAt, problem }]) => {
      const { method = null, pauseMs = null } = state.pauses[id] ?? {};
      const times = { lastBackupAt, since: lastBackupAt ?? now, failure: problem };
      return { id, lastBackupAt, method, pauseMs, ...condition(settings, times, now) };
    });
  });
}

/** What is known not to restore. */
export function lossesOf(subjects: readonly SubjectStatus[], state: State): string[] {
  return lossFaults(subjects, state).map(faultText);
}

function lossFaults(subjects: readonly SubjectStatus[], { damage }: State): BackupFault[] {
  return [...(damage === null ? [] : [damageFault(damage)]), ...subjectFaults(subjects, ["missing"])];
}

function subjectFaults(
  subjects: readonly SubjectStatus[],
  states: readonly SubjectStatus["state"][],
): BackupFault[] {
  return subjects
    .filter(({ state }) => states.includes(state))
    .map(({ id, state, problem }) => ({
      id,
      subject: id,
      summary: `the backup of ${nameOf(id)} ${state === "failed" ? state : `is ${state}`}`,
      detail: problem ?? "",
      ...remedy("agent backup run", state === "failed" ? fixFirst : ""),
    }));
}

function damageFault(damage: string): BackupFault {
  const command = "agent backup setup";
  const advice = `run ${command} with a new, empty location and then agent backup run, or see "Repair" in docs/reference/backups.md`;
  const summary = "the backup repository is damaged, and even new backups may not restore";
  return { id: "damage", subject: null, summary, detail: `${damage}; ${advice}`, advice, command };
}

/** Backups share their data, so damage puts all of them in doubt. */
function verified(subject: SubjectStatus, { damage, missing }: State): SubjectStatus {
  const { id, state, lastBackupAt } = subject;
  if (lastBackupAt === null || state === "off" || state === "failed") return subject;
  if (damage !== null) return { ...subject, state: "damaged", problem: faultText(damageFault(damage)) };
  if (missing[id] !== lastBackupAt) return subject;
  const problem = `the snapshot of ${isoTime(lastBackupAt)} was not found in the repository; run agent backup run`;
  return { ...subject, state: "missing", problem };
}

export function nameOf(id: string): string {
  return id === storeId ? "the store" : id;
}

function condition(
  settings: Settings,
  { lastBackupAt, since, failure }: { lastBackupAt: number | null; since: number; failure: string | null },
  now: number,
): Pick<SubjectStatus, "state" | "problem"> {
  if (failure !== null) return { state: "failed", problem: failure };
  const due = overdueSince(settings, since, now);
  if (due !== null)
    return { state: "overdue", problem: `it was due at ${isoTime(due)}; run agent backup run` };
  return { state: lastBackupAt === null ? "waiting" : "ok", problem: null };
}
