/** When the repository is verified, which part of it is read, and which backups it must have. */
import type { State } from "./records.ts";
import type { Backup } from "./snapshots.ts";
import type { SubjectStatus } from "./views.ts";

/** Under a day, so that every run of a daily schedule verifies. */
const intervalMs = 12 * 3_600_000;
/** About 1 GiB, at restic's default pack size. */
const packsPerPart = 64;
const partsMax = 32;

export function isVerificationDue({ verifiedAt, verifyProblem }: State, runStartedAt: number): boolean {
  return verifiedAt === null || verifyProblem !== null || Math.abs(runStartedAt - verifiedAt) >= intervalMs;
}

/**
 * restic assigns a pack to a part by the first byte of its ID, modulo the number of parts. That number is a power of two, so any 32
 * successive verifications read every pack even if the repository grows or shrinks meanwhile.
 */
export function partToRead(verifications: number, packs: number): { part: number; parts: number } {
  const parts = Math.min(partsMax, 2 ** Math.ceil(Math.log2(Math.max(1, packs / packsPerPart))));
  return { part: (verifications % parts) + 1, parts };
}

/** A later backup counts too, because a restored store does not know the backups that followed its own. */
export function missingBackups(
  subjects: readonly SubjectStatus[],
  backups: readonly Backup[],
): State["missing"] {
  const byVolume = Map.groupBy(
    backups.filter(({ isExtra }) => !isExtra),
    ({ volume }) => volume,
  );
  return Object.fromEntries(
    subjects.flatMap(({ id, state, lastBackupAt }) =>
      state === "off" || lastBackupAt === null || byVolume.get(id)?.some(({ time }) => time >= lastBackupAt)
        ? []
        : [[id, lastBackupAt]],
    ),
  );
}
