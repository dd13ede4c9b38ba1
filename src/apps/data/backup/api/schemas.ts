/** The schemas of the types in core/views.ts. */
import {
  choice,
  flag,
  integer,
  list,
  nullable,
  optional,
  text,
  time,
  view,
  where,
} from "../../../../host/routes/schema/schema.ts";
import { closed, host } from "../../../rollout/controller/api/schemas.ts";
import { cursor, operationId } from "../../../rollout/operations/api/schemas.ts";
import { taskStart } from "../../volumes/api/schemas.ts";
import type { Retention } from "../core/records.ts";
import type * as views from "../core/views.ts";

const repository = text("s3:https://s3.example.com/backups");
const schedule = text("daily", "A calendar expression, as for jobs");
const subject = text("db/data", "The ID of a volume or of another directory, or store");
const count = integer(7);
const problems = list(text("the backup of db/data failed: h2 is down or not responding"));

export const status = view<views.BackupStatus>("BackupStatus", {
  repository: nullable(repository),
  schedule: nullable(schedule),
  keep: nullable(
    view<Retention>("BackupRetention", {
      last: count,
      hourly: count,
      daily: count,
      weekly: count,
      monthly: count,
    }),
  ),
  freezeLimitMs: nullable(integer(60_000)),
  nextRunAt: nullable(time),
  verifiedAt: nullable(time),
  subjects: list(
    view<views.SubjectStatus>("BackupSubject", {
      id: subject,
      state: choice("ok", "waiting", "failed", "overdue", "off", "damaged", "missing"),
      lastBackupAt: nullable(time),
      method: nullable(choice("freeze", "reflink", "idle", "dump", "snapshot", "live")),
      pauseMs: nullable(integer(800, "How long the last backup paused its replicas")),
      problem: nullable(text("h2 is down or not responding")),
    }),
  ),
  problems,
});

export const job = view<views.JobView>("BackupJob", {
  id: text("0b0f6e0c-6f0e-4c55-9a43-0d6f2d5f8a11"),
  operation: optional(operationId),
  cursor: optional(cursor),
  isDone: flag(true),
  step: text("db/data: backing up"),
  bytes: integer(2 ** 20, "Processed in this step"),
  notes: list(text("db/data: paused for 800 ms (freeze)")),
  problems,
  backups: list(
    view<views.BackupView>("Backup", {
      volume: subject,
      time,
      kind: choice("files", "dump", "store", "images"),
      snapshot: text("409b81ab", "The ID of the restic snapshot, or the name of a pool's snapshot"),
      bytes: optional(integer(2 ** 30, "The size of its files")),
      backupOf: optional(text("db.shop/data", "Set if a restore uses the backup of another volume")),
      snapshotOf: optional(
        text("db.shop/data", "Set if a restore has read this volume in a pool's snapshot"),
      ),
      host,
    }),
    "Those that it listed, made or restored",
  ),
  tasks: list(taskStart, "The tasks that a restore has started; follow them with GET /argosy/v1/volumes/ID"),
});

const kept = (minimum: number) => where(optional(count), { minimum, maximum: 10_000 });
const credential = (description: string) => optional(text("...", description));

export const setup = closed(
  {
    repository: where(repository, { maxLength: 1024 }),
    credentials: closed(
      {
        password: text("..."),
        s3AccessKey: credential("Required for S3"),
        s3SecretKey: credential("Required for S3"),
        s3Region: optional(text("eu-central-1")),
        s3Cacert: credential("In PEM"),
        sshKey: credential("Required for SFTP; a private key without a passphrase"),
        sshKnownHosts: credential("Required for SFTP; lines of a known_hosts file"),
      },
      { password: "..." },
    ),
    schedule: optional(schedule),
    keep: optional(
      closed(
        { last: kept(1), hourly: kept(0), daily: kept(0), weekly: kept(0), monthly: kept(0) },
        { daily: 7 },
      ),
    ),
    freezeLimitMs: where(optional(integer(60_000)), { minimum: 1000, maximum: 3_600_000 }),
    image: optional(text("docker.io/restic/restic:0.18.1", "For hosts without restic")),
    adopt: optional(flag(false, "Take over the backups of another cluster")),
  },
  { repository: "/mnt/backups", credentials: { password: "..." } },
);
