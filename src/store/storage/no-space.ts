/** Recognizes a full disk in an error, and repeats a write once there is space. */
import { errnoOf } from "../../base/errors.ts";

const codes: readonly unknown[] = ["ENOSPC", "EDQUOT", "level.no-room"];
/** LevelDB reports the cause only as text. */
const levelText = /No space left on device|Disk quota exceeded/;

export function isNoSpace(error: unknown): boolean {
  if (!(error instanceof Error)) return false;
  return codes.includes(errnoOf(error)) || levelText.test(error.message) || isNoSpace(error.cause);
}

/** A write to a regular file stops short only if the disk is full. */
export function shortWrite(): Error {
  return Object.assign(new Error("short write"), { code: "ENOSPC" });
}

/** `write` must be safe to repeat. `waitForSpace` rejects to give up. */
export async function retryOnFullDisk<Result>(
  write: () => Promise<Result>,
  waitForSpace: () => Promise<void>,
): Promise<Result> {
  for (;;) {
    try {
      return await write();
    } catch (error) {
      if (!isNoSpace(error)) throw error;
      await waitForSpace();
    }
  }
}
