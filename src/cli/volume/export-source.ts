/** Chooses what `agent volume export` reads: the present files, a kept copy, a snapshot or a backup. */
import type { IncomingMessage } from "node:http";
import { chooseBackups, isoTime } from "../../apps/data/backup/core/snapshots.ts";
import type { BackupView } from "../../apps/data/backup/core/views.ts";
import { noPointText } from "../../apps/data/volumes/standby/core/history.ts";
import { atOf, exactOf } from "../backup/flags.ts";
import { listBackups } from "../backup/handlers.ts";
import type { Arguments } from "../command.ts";
import { failure, usageError } from "../errors.ts";
import type { CommandContext } from "../operation/follow.ts";
import { hasStatus } from "../response-errors.ts";
import { copyOf, ofVolume } from "./names.ts";

export interface ExportRequest {
  readonly volume: string;
  readonly copy: number | undefined;
  readonly stop: boolean;
  readonly at: number | undefined;
  readonly exact: boolean;
  readonly backupOnly: boolean;
}

export interface ExportSource {
  readonly id: string;
  /** The restore point; absent for the present files and for a kept copy. */
  readonly point?: string;
  /** The services whose replicas stop meanwhile. */
  readonly stops: readonly string[];
  open(): Promise<IncomingMessage>;
}

/** The longest time between two regular snapshots. No backup can be much closer than such a snapshot. */
const snapshotGapMs = 3_600_000;

/** Throws `cli.usage`. */
export function exportRequestOf(given: Arguments): ExportRequest {
  const request = {
    volume: ofVolume(given.text("volume")).params.id,
    copy: copyOf(given),
    stop: given.flag("stop"),
    at: atOf(given),
    exact: exactOf(given),
    backupOnly: given.flag("backup"),
  };
  if (namesPoint(request) && (request.stop || request.copy !== undefined))
    throw usageError("--at and --backup cannot be combined with --copy or --stop");
  return request;
}

function namesPoint({ at, backupOnly }: ExportRequest): boolean {
  return at !== undefined || backupOnly;
}

export async function exportSourceOf(request: ExportRequest, context: CommandContext): Promise<ExportSource> {
  if (namesPoint(request)) return restorePointOf(request, context);
  const { client } = context;
  const { volume, copy, stop } = request;
  const { id, services, state } = await client.call("GET /argosy/v1/volumes/:id", ofVolume(volume));
  return {
    id,
    stops: stop && state === "in use" && copy === undefined ? services : [],
    open: () =>
      client.download("GET /argosy/v1/volumes/:id/archive", { ...ofVolume(id), query: { copy, stop } }),
  };
}

/** As a restore does, it takes the newest snapshot or backup up to `at`. */
async function restorePointOf(
  { volume, at, exact, backupOnly }: ExportRequest,
  context: CommandContext,
): Promise<ExportSource> {
  const { client } = context;
  const snapshots = backupOnly ? [] : await snapshotsOf(volume, context);
  const choose = <Point extends { volume: string; time: number }>(points: readonly Point[], id: string) =>
    exact ? points.find(({ time }) => Math.floor(time) === at) : chooseBackups(points, [id], at ?? null)?.[0];
  const snapshot = snapshots[0] && choose(snapshots, snapshots[0].volume);
  const isClose = snapshot !== undefined && at! - snapshot.time <= snapshotGapMs;
  const backups = isClose ? [] : await backupsOf(snapshots.length > 0, context);
  const id = snapshots[0]?.volume ?? backups[0]?.volume;
  if (id === undefined) throw failure(`${volume} has no backup; see agent backup list`);
  const points = [...snapshots, ...backups].sort((a, b) => b.time - a.time);
  const point = choose(points, id);
  if (!point && exact) throw failure(noPointText(id, at!));
  if (!point)
    throw failure(
      `${id} has no ${backupOnly ? "backup" : "snapshot or backup"} that old; its oldest is from ${isoTime(points.at(-1)!.time)}`,
    );
  const time = isoTime(point.time);
  if (!("snapshot" in point)) {
    const params = { id, time: String(Math.floor(point.time)) };
    const open = () =>
      client.download("GET /argosy/v1/volumes/:id/snapshots/:time/archive", {
        params,
        query: exact ? { exact } : {},
      });
    return { id, point: `the snapshot of ${time}`, stops: [], open };
  }
  if (point.kind !== "files")
    throw failure(
      `the backup of ${id} from ${time} has no files; read a dump with agent backup dump ${id} --at ${time}`,
    );
  const params = { snapshot: point.snapshot };
  const open = () => client.download("GET /argosy/v1/backup/archives/:snapshot", { params });
  return { id, point: `the backup of ${time}`, stops: [], open };
}

/** Newest first. A volume that was removed has none, but may have backups. */
async function snapshotsOf(
  volume: string,
  { client }: CommandContext,
): Promise<{ volume: string; time: number }[]> {
  const view = await client
    .call("GET /argosy/v1/volumes/:id", ofVolume(volume))
    .catch((error: unknown) => (hasStatus(error, 404) ? null : Promise.reject(error)));
  if (!view?.standby) return [];
  const listed = await client.call("GET /argosy/v1/volumes/:id/restore-points", ofVolume(view.id));
  return listed.points
    .flatMap(({ kind, time }) => (kind === "snapshot" ? { volume: view.id, time } : []))
    .reverse();
}

/** With `isOptional`, a cluster without backups is no error. Of a volume's files and a dump beside them, the files come first. */
async function backupsOf(isOptional: boolean, context: CommandContext): Promise<BackupView[]> {
  const backups = await listBackups(context).catch((error: unknown) =>
    isOptional && hasStatus(error, 409) ? [] : Promise.reject(error),
  );
  return backups.toSorted((a, b) => Number(b.kind === "files") - Number(a.kind === "files"));
}
