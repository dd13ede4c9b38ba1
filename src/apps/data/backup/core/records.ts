/** What the registry holds of backups. Times are milliseconds since 1970. See docs/reference/backups.md. */

import { type RecordKey, recordIn } from "../../../../cluster/records/core/record.ts";
import type { Registry } from "../../../../units/core/registry.ts";
import type { DirectoryBackups } from "../../../rollout/controller/core/directories.ts";

export const backupKeys = {
  settings: "backup/settings" as RecordKey<Settings>,
  state: "backup/state" as RecordKey<State>,
} as const;

/** The numbers of backups to keep of each volume, with the meaning of restic's --keep-* flags. */
export interface Retention {
  readonly last: number;
  readonly hourly: number;
  readonly daily: number;
  readonly weekly: number;
  readonly monthly: number;
}

export const defaults = {
  schedule: "daily",
  keep: { last: 3, hourly: 0, daily: 7, weekly: 4, monthly: 6 } satisfies Retention,
  freezeLimitMs: 60_000,
  image: "docker.io/restic/restic:0.18.1",
} as const;

/** Every host can read this, so it holds no credentials. */
export interface Settings {
  readonly format: 1;
  /** Null after `agent backup disable`, which leaves restores possible. */
  readonly schedule: string | null;
  readonly repository: string;
  /** The ID in the repository's config file. */
  readonly repositoryId: string;
  /** Marks this cluster's snapshots. Unlike the store's cluster ID, it survives a restore of the store. */
  readonly cluster: string;
  /** The version of the internal secret that holds the credentials. */
  readonly secretVersion: number;
  readonly image: string;
  readonly keep: Retention;
  readonly freezeLimitMs: number;
  /** When the schedule was enabled. */
  readonly since: number;
}

/** `idle`: no replica was writing. `freeze`: a live pass and a frozen one. `dump`: the output of a command. `live`: other hosts kept writing. */
export type Method = "live" | "idle" | "reflink" | "freeze" | "dump" | "snapshot";

export interface Pause {
  readonly method: Method;
  readonly pauseMs: number;
  /** How long the whole backup took. Absent in old records. */
  readonly tookMs?: number;
}

export interface State {
  readonly format: 1;
  /** The store's cluster ID. Another one means that the store was restored, and that its volumes may not be yet. */
  readonly storeId: string;
  /** The latest scheduled run. `retryAt` is set until it has succeeded or has used up its attempts. */
  readonly run: {
    readonly startedAt: number;
    readonly attempts: number;
    readonly retryAt: number | null;
  } | null;
  readonly storeBackupAt: number | null;
  readonly storeProblem: string | null;
  readonly imagesProblem: string | null;
  readonly retentionProblem: string | null;
  /** When a verification last came to a result, and why the attempt after it did not. */
  readonly verifiedAt: number | null;
  readonly verifyProblem: string | null;
  /** The number of verifications so far. It selects the part of the data that the next one reads. */
  readonly verifications: number;
  /** What restic reported. Only a verification that reads all data clears it. */
  readonly damage: string | null;
  /** By volume ID or `store`, the time of a last backup that the repository does not have. */
  readonly missing: Readonly<Record<string, number>>;
  /** Of each volume's last backup, by volume ID. */
  readonly pauses: Readonly<Record<string, Pause>>;
  /** By ID, the directories without a volume record that the last run has found. */
  readonly directories: DirectoryBackups;
}

export const initialState: State = {
  format: 1,
  storeId: "",
  run: null,
  storeBackupAt: null,
  storeProblem: null,
  imagesProblem: null,
  retentionProblem: null,
  verifiedAt: null,
  verifyProblem: null,
  verifications: 0,
  damage: null,
  missing: {},
  pauses: {},
  directories: {},
};

export function settingsIn(registry: Registry): Settings | null {
  const settings = recordIn(registry.records, backupKeys.settings).value;
  return typeof settings?.repository === "string" && settings.keep ? settings : null;
}

export function stateIn(registry: Registry): State {
  return { ...initialState, ...recordIn(registry.records, backupKeys.state).value };
}
