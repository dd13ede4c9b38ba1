/** Restores a directory that has no volume record. No task can hold its replicas, so the host refuses while one of them runs. */

import { conflict } from "../../../../cluster/records/core/service-error.ts";
import { hostName } from "../../../rollout/controller/core/observe.ts";
import { restoreTarget } from "../core/directories.ts";
import { backupView } from "../core/operations.ts";
import { usingText } from "../core/restore.ts";
import { backupOf, backupsOf } from "../core/snapshots.ts";
import type { Replaced } from "../host/paths.ts";
import type { BackupLeader } from "./leader.ts";
import type { RestoreOperation } from "./restores.ts";

export function restoreDirectory(operation: RestoreOperation, leader: BackupLeader): Promise<void> {
  const { signal, show, record } = operation;
  const { volume, to, at = record.request.requestedAt } = record.request;
  const id = volume!;
  return leader.reading(async () => {
    show("listing the backups");
    const repository = await leader.open();
    const backup = backupOf(id, backupsOf(await repository.restic(signal).snapshots()), at);
    await leader.awaitHosts(operation);
    const { cluster } = leader.volumes;
    const { machine, location } = restoreTarget(id, to, cluster);
    await operation.update({ backups: [backupView(backup)] }, usingText(backup));
    let total = 0;
    const progress = (bytes: number): void => {
      total += bytes;
      show(`${id}: restoring`, total);
    };
    const staging = { type: "stage-path", location, snapshot: backup.snapshot } as const;
    await repository.onHost(machine, staging, { signal, progress });
    const result = await repository.onHost(machine, { type: "replace-path", location }, { signal, progress });
    const { isReplaced, kept } = (result ?? {}) as Partial<Replaced>;
    if (!isReplaced) throw conflict(`${id} had no files at that time; choose another backup with --at`);
    const previous = typeof kept === "string" ? `; the previous files are in ${kept.slice(0, 1200)}` : "";
    await operation.update(
      { isPlanned: true },
      `${id}: restored on ${hostName(machine, cluster)}${previous}`,
    );
  });
}
