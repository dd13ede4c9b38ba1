/** The store snapshots that each server keeps on its own disk, with k3s's interval and count. */
import { readdir, rm, stat } from "node:fs/promises";
import { join } from "node:path";
import { unlessMissing } from "../../../../base/errors.ts";
import { guardSpace, spaceOf } from "../../../../host/disk-reserve.ts";
import { replaceFile } from "../../../../host/replace-file.ts";

const intervalMs = 12 * 3_600_000;
const countMax = 5;
const diskShareMax = 0.1;
const namePattern = /^store-(\d{4})(\d\d)(\d\d)T(\d\d)(\d\d)(\d\d)Z\.db$/;

interface Saved {
  readonly name: string;
  readonly bytes: number;
}

export interface SnapshotRequest {
  readonly directory: string;
  readonly wallMs: number;
  readonly signal: AbortSignal;
  readonly snapshot: (signal: AbortSignal) => AsyncIterable<{ readonly blob: Uint8Array }>;
}

/** Saves one if it is due, and returns the time until the next. Rejects with the errors of the store and of the disk. */
export async function keepStoreSnapshots(request: SnapshotRequest): Promise<number> {
  const { directory, wallMs, signal, snapshot } = request;
  const entries = (await unlessMissing(readdir(directory))) ?? [];
  const earlier: Saved[] = [];
  for (const name of entries.sort().reverse()) {
    if (namePattern.test(name)) earlier.push({ name, bytes: (await stat(join(directory, name))).size });
    // A crash has left it.
    else if (name.endsWith("Z.db.tmp")) await rm(join(directory, name));
  }
  // One from the future, after the clock was set back, must not put off the next.
  const ages = earlier.map(
    ({ name }) => wallMs - Date.parse(name.replace(namePattern, "$1-$2-$3T$4:$5:$6Z")),
  );
  const ageMs = ages.find((each) => each >= 0) ?? intervalMs;
  if (ageMs < intervalMs) return intervalMs - ageMs;

  const name = `store-${new Date(wallMs).toISOString().replace(/[-:]|\.\d+/g, "")}.db`;
  const path = join(directory, name);
  await guardSpace({ directory, bytes: earlier[0]?.bytes, signal }, (guarded) =>
    replaceFile(
      path,
      async (file) => {
        for await (const { blob } of snapshot(guarded)) {
          guarded.throwIfAborted();
          await file.writeFile(blob);
        }
      },
      { mode: 0o600, directoryMode: 0o700 },
    ),
  );
  const past = earlier.filter((_, index) => ages[index]! >= 0);
  const all = [
    { name, bytes: (await stat(path)).size },
    ...past,
    ...earlier.filter((each) => !past.includes(each)),
  ];
  const { totalBytes } = await spaceOf(directory);
  for (const each of surplusOf(all, totalBytes)) await rm(join(directory, each.name));
  return intervalMs;
}

/** `saved` has the most valuable first, and that one always stays. Some file systems report a size of 0. */
export function surplusOf(saved: readonly Saved[], diskBytes: number): Saved[] {
  let total = 0;
  for (const [index, { bytes }] of saved.entries()) {
    total += bytes;
    const isTooLarge = index > 0 && diskBytes > 0 && total > diskBytes * diskShareMax;
    if (index === countMax || isTooLarge) return saved.slice(index);
  }
  return [];
}
