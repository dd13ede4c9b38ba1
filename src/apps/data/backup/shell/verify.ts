/** Verifies the repository, and records what it finds. */
import { ServiceError } from "../../../../cluster/records/core/service-error.ts";
import { stateIn } from "../core/records.ts";
import { damageIn } from "../core/repository.ts";
import { type Backup, backupOfImage } from "../core/snapshots.ts";
import { statusOf } from "../core/status.ts";
import { missingBackups, partToRead } from "../core/verification.ts";
import type { Restic } from "../host/restic.ts";
import type { BackupLeader } from "./leader.ts";
import type { RunningReport } from "./report.ts";

/** Records which of the last backups `list` lacks. It must not run beside a backup. */
export async function findMissing(
  list: () => Promise<readonly Backup[]>,
  leader: BackupLeader,
): Promise<void> {
  const { catalog, wallMs } = leader.volumes.cluster;
  const { subjects } = statusOf(catalog, wallMs);
  const backups = await list().catch(async (error: unknown) => {
    if (error instanceof ServiceError && error.code === "services.not-found")
      await leader.updateState(() => ({ missing: missingBackups(subjects, []) }));
    throw error;
  });
  const lacksImage = backups
    .find(({ kind }) => kind === "store")
    ?.images.some((digest) => !backupOfImage(digest, backups));
  await leader.updateState(({ imagesProblem }) => ({
    missing: missingBackups(subjects, backups),
    imagesProblem:
      imagesProblem ?? (lacksImage ? "the repository lacks one of them; run agent backup run" : null),
  }));
}

/** Rejects if it comes to no result, as when the repository is locked or unreachable. */
export async function findDamage(
  restic: Restic,
  readsAll: boolean,
  leader: BackupLeader,
  report: RunningReport,
): Promise<void> {
  const before = stateIn(leader.registry);
  let found: string | null = null;
  try {
    // Separately, because restic 0.14 tries for a minute to read each missing pack.
    await restic.check();
    const { part, parts } =
      readsAll || before.damage !== null
        ? { part: 1, parts: 1 }
        : partToRead(before.verifications, await restic.packCount());
    const what = parts === 1 ? "all data" : `part ${part} of ${parts} of the data`;
    report.begin(`verifying ${what}`);
    await restic.check(`${part}/${parts}`);
    report.notes.push(`Verified the repository's structure and ${what}`);
  } catch (error) {
    found = damageIn(error);
    if (found === null) throw error;
  }
  await leader.updateState(({ damage }) => ({
    verifiedAt: Math.floor(leader.modules.clock.wallMs()),
    verifications: before.verifications + 1,
    // A restore may have found damage meanwhile.
    damage: found ?? (damage === before.damage ? null : damage),
  }));
}
