/** Which volumes are backed up and how, and whether their backups are in order. */
import type { Catalog } from "../../services/core/catalog.ts";
import type { ServiceSpec } from "../../spec/spec.ts";
import { isHostPath, isSameName, nameOfMount, type Volume, volumeId } from "../../spec/volumes.ts";
import { mounts, usersOf } from "../../volumes/core/groups.ts";
import { type Settings, settingsIn, stateIn } from "./records.ts";
import { nextRunAt, overdueSince } from "./schedule.ts";
import { isoTime, storeId } from "./snapshots.ts";
import type { BackupStatus, SubjectStatus } from "./views.ts";

export interface Dump {
  readonly service: string;
  readonly command: readonly string[];
}

/**
 * A volume that no service mounts is still backed up. A backup command stands in for the files only while its service has a replica
 * there and is the only writer, since it knows nothing of what other services store.
 */
export function policyOf(volume: Volume, catalog: Catalog): "off" | "files" | Dump {
  if (isHostPath(volume)) return "off";
  const specs = usersOf(volume, catalog).flatMap(
    (state) => catalog.specsInUse(state).findLast((spec) => mounts(spec, volume)) ?? [],
  );
  const wanted = specs.filter(({ backup }) => backup !== "off");
  if (specs.length > 0 && wanted.length === 0) return "off";
  const writes = ({ name, volumes }: ServiceSpec): boolean =>
    volumes.some((mount) => !mount.readOnly && isSameName(nameOfMount(name, mount), volume));
  const [writer, other] = wanted.filter(writes);
  if (!writer?.backupCommand || other || writer.mode === "job") return "files";
  const hasReplica = catalog.replicasOf(writer.name).some(({ target }) => target === volume.machine);
  return hasReplica ? { service: writer.name, command: writer.backupCommand } : "files";
}

export function statusOf(catalog: Catalog, now: number): BackupStatus {
  const settings = settingsIn(catalog.registry);
  if (settings === null)
    return {
      ...{ repository: null, schedule: null, keep: null, freezeLimitMs: null, nextRunAt: null },
      ...{ subjects: [], problems: [] },
    };
  const { repository, schedule, keep, freezeLimitMs } = settings;
  const { run, pauses, storeBackupAt, storeProblem, imagesProblem, retentionProblem } = stateIn(
    catalog.registry,
  );
  const volumes = catalog.allVolumes().map((volume): SubjectStatus => {
    const { lastBackupAt, backupProblem, createdAt, hasData } = volume;
    const id = volumeId(volume);
    const common = { id, lastBackupAt, method: null, pauseMs: null, ...pauses[id] };
    if (policyOf(volume, catalog) === "off") return { ...common, state: "off", problem: null };
    const since = hasData ? (lastBackupAt ?? createdAt) : now;
    return { ...common, ...condition(settings, { lastBackupAt, since, failure: backupProblem }, now) };
  });
  const store = { lastBackupAt: storeBackupAt, since: storeBackupAt ?? 0, failure: storeProblem };
  const subjects = [
    ...volumes.sort((a, b) => a.id.localeCompare(b.id)),
    {
      id: storeId,
      lastBackupAt: storeBackupAt,
      method: null,
      pauseMs: null,
      ...condition(settings, store, now),
    },
  ];
  const problems = [
    ...subjects.flatMap(({ id, state, problem }) =>
      problem === null
        ? []
        : `the backup of ${nameOf(id)} ${state === "failed" ? "failed" : "is overdue"}: ${problem}`,
    ),
    ...(imagesProblem ? [`the backup of pushed images failed: ${imagesProblem}`] : []),
    ...(retentionProblem ? [`failed to remove old backups: ${retentionProblem}`] : []),
  ];
  return {
    ...{ repository, schedule, keep, freezeLimitMs, nextRunAt: nextRunAt(settings, run), subjects },
    problems: schedule === null ? [] : problems,
  };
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
