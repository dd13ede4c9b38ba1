/** Why a snapshot file cannot be used, or no data directory be made of it. */
import { AgentError } from "../../../base/errors.ts";

/** Nothing is left behind; the message names the file and what to do. */
export class RestoreError extends AgentError<
  | { readonly code: "restore.unreadable"; readonly path: string }
  /** It has no checksum at its end, or another one. */
  | { readonly code: "restore.checksum"; readonly path: string }
  /** It is no database of etcd's, or a damaged one. */
  | { readonly code: "restore.no-snapshot"; readonly path: string }
  /** The data directory holds something. */
  | { readonly code: "restore.not-empty"; readonly path: string }
  /** The file system refused to make it. */
  | { readonly code: "restore.unwritable"; readonly path: string }
> {
  override readonly name = "RestoreError";
}
