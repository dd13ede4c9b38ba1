/** What can go wrong with snapshot files. */
import { AgentError, messageOf } from "../../../base/errors.ts";

export type SnapshotFileErrorDetail =
  /** The file is not what was written; nothing of it is used. */
  | { readonly code: "snapshot-file.damaged"; readonly path: string }
  /** Of another cluster, or not of the state that was announced. */
  | { readonly code: "snapshot-file.foreign"; readonly path: string }
  /** Written by a newer release. */
  | { readonly code: "snapshot-file.version"; readonly path: string; readonly version: number }
  /** The file system has less room than the file needs. Nothing was written. */
  | { readonly code: "snapshot-file.no-room"; readonly path: string; readonly bytesFree: number }
  /** The disk refused to read or write it. */
  | { readonly code: "snapshot-file.disk"; readonly path: string };

/** Thrown by everything in storage/snapshot. The state of the member is untouched. */
export class SnapshotFileError extends AgentError<SnapshotFileErrorDetail> {
  override readonly name = "SnapshotFileError";
}

export function damagedFile(path: string, problem: string): SnapshotFileError {
  return new SnapshotFileError(`${path} is damaged: ${problem}`, { code: "snapshot-file.damaged", path });
}

/** `cause` as it is if it is one of ours, otherwise as a refusal of the disk. */
export function diskRefused(path: string, cause: unknown): unknown {
  if (cause instanceof AgentError) return cause;
  return new SnapshotFileError(
    `${path}: ${messageOf(cause)}; check the disk`,
    { code: "snapshot-file.disk", path },
    { cause },
  );
}
