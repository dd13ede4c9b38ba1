/** The metrics of backups (docs/reference/metrics.md). */

import type { MetricRegistry } from "../../../host/metrics/metric-registry.ts";
import { optional, type Sample } from "../../../host/metrics/metric-text.ts";
import type { BackupStatus } from "./core/views.ts";

const volumesMax = 100;

/** `status` is null unless backups are set up and this agent is the leader. */
export function backupMetrics(registry: MetricRegistry, status: () => Promise<BackupStatus | null>): void {
  let current: BackupStatus | null = null;
  registry.beforeScrape(async () => {
    current = await status();
  });
  const byVolume = (measure: (subject: BackupStatus["subjects"][number]) => number | null): Sample[] =>
    (current?.subjects ?? [])
      .flatMap((subject) =>
        optional(measure(subject)).map(({ value }) => ({ labels: { volume: subject.id }, value })),
      )
      .slice(-volumesMax);
  registry.gauge(
    "argosy_backup_problems",
    "Failed, overdue or missing backups, and problems of their repository.",
    () => optional(current?.problems.length ?? null),
  );
  registry.gauge(
    "argosy_backup_last_success_timestamp_seconds",
    "Time of the last backup of a volume or of the store (up to 100).",
    () => byVolume(({ lastBackupAt }) => lastBackupAt && lastBackupAt / 1000),
  );
  registry.gauge(
    "argosy_backup_pause_seconds",
    "How long a volume's last backup paused its replicas (up to 100).",
    () => byVolume(({ pauseMs }) => pauseMs && pauseMs / 1000),
  );
}
