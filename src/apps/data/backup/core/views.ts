/** The JSON bodies of the backup routes under /argosy/v1. Times are milliseconds since 1970. */
import type { TaskStart } from "../../volumes/core/views.ts";
import type { Method, Retention } from "./records.ts";
import type { Credentials } from "./repository.ts";
import type { Backup } from "./snapshots.ts";

/** Of a volume, or of the store. */
export interface SubjectStatus {
  readonly id: string;
  readonly state: "ok" | "waiting" | "failed" | "overdue" | "off" | "damaged" | "missing";
  readonly lastBackupAt: number | null;
  readonly method: Method | null;
  /** How long the last backup paused its replicas. */
  readonly pauseMs: number | null;
  readonly problem: string | null;
}

export interface BackupStatus {
  /** Null until backups have been set up. */
  readonly repository: string | null;
  /** Null while they are disabled. */
  readonly schedule: string | null;
  readonly keep: Retention | null;
  readonly freezeLimitMs: number | null;
  readonly nextRunAt: number | null;
  /** When the repository was last verified, with or without damage. */
  readonly verifiedAt: number | null;
  readonly subjects: readonly SubjectStatus[];
  /** Each says what is wrong and what to do. */
  readonly problems: readonly string[];
}

/** Omitted settings keep their present values. */
export interface SetupRequest {
  readonly repository: string;
  readonly credentials: Credentials;
  readonly schedule?: string | undefined;
  readonly keep?: { readonly [Rule in keyof Retention]?: number | undefined } | undefined;
  readonly freezeLimitMs?: number | undefined;
  readonly image?: string | undefined;
  readonly adopt?: boolean | undefined;
}

export interface RestoreRequest {
  /** The newest backup up to this time. */
  readonly at?: number | undefined;
  readonly to?: string | undefined;
  /** Leaves out the other volumes of the replica. */
  readonly only?: boolean | undefined;
  /** Reads the snapshots or backups of this volume. */
  readonly from?: string | undefined;
  readonly backupOnly?: boolean | undefined;
  /** Only the snapshot or backup whose time is `at` will do. */
  readonly exact?: boolean | undefined;
}

export interface ServiceRestoreRequest {
  readonly service: string;
  readonly at?: number | undefined;
  /** Runs in the primary, and reads the dump from its standard input. */
  readonly command?: readonly string[] | undefined;
  /** Uses the kept copies that were in use at `at`, instead of a backup. */
  readonly copies?: boolean | undefined;
  /** Services to stop meanwhile, besides those that depend on this one. */
  readonly stop?: readonly string[] | undefined;
}

export interface BackupView extends Pick<Backup, "volume" | "time" | "kind" | "snapshot" | "host"> {
  /** Set if `snapshot` is one of a pool: the volume to read there. */
  readonly snapshotOf?: string;
  /** Set if the backup is that of another volume. */
  readonly backupOf?: string;
  /** Of the files, if it is known. */
  readonly bytes?: number;
}

/** A view of an operation on backups, or a listing. A listing has no operation, and is lost when the leader changes. */
export interface JobView {
  readonly id: string;
  readonly operation?: number | undefined;
  /** Absent in the response that starts the job. */
  readonly cursor?: number | undefined;
  readonly isDone: boolean;
  /** The present step, and the bytes that it has processed. */
  readonly step: string;
  readonly bytes: number;
  readonly notes: readonly string[];
  /** It has succeeded if it is done and there are none. */
  readonly problems: readonly string[];
  /** Those that it listed, made or restored. */
  readonly backups: readonly BackupView[];
  /** The tasks that a restore has started. They go on when the job is done. */
  readonly tasks: readonly TaskStart[];
}
