/** What can go wrong with the rows on disk and with a stream of them. */
import { AgentError } from "../../../base/errors.ts";

export type LevelErrorDetail =
  /** Another process has the database open. */
  | { readonly code: "level.locked"; readonly path: string }
  | { readonly code: "level.open-failed"; readonly path: string }
  /** The disk is full. */
  | { readonly code: "level.no-room"; readonly path: string }
  /** Its files are not what was written: found by a start, before anything was changed. */
  | { readonly code: "level.damaged"; readonly path: string; readonly offset: number }
  /** The disk or the files failed while rows were read. The member stops; its next start looks at all of it. */
  | { readonly code: "level.read-failed"; readonly path: string }
  /** Written by a newer release. */
  | { readonly code: "level.version"; readonly path: string; readonly version: number }
  /** Its reader was too slow, or the database was replaced. */
  | { readonly code: "level.view-closed" }
  /** A snapshot stream was cut or altered; nothing of it is used. */
  | { readonly code: "level.stream-damaged" };

/** Thrown when opening and when receiving. Failed writes are StorageError (storage/wal/errors). */
export class LevelError extends AgentError<LevelErrorDetail> {
  override readonly name = "LevelError";
}
