/** What the leader can have a host do with its volume directories. Methods reject with ServiceError, whose text names the host. */

import type { Readable } from "node:stream";
import type { VolumeName } from "../../../spec/model/volumes.ts";
import type { FoundDirectory } from "../core/survey.ts";
import type { Operation, RequestOf, ResultOf } from "../host/requests.ts";

/** One directory of a named volume on one host. */
export interface Directory extends VolumeName {
  readonly machine: string;
  readonly generation: number;
  /** The source of a copy may be the volume as it was in this snapshot of its pool. */
  readonly snapshot?: string | undefined;
}

export type PoolOperation = Exclude<
  Extract<Operation, `pool-${string}`>,
  `pool-${"send" | "receive" | "copy"}`
>;

export type { FoundDirectory };

export interface Transfer {
  readonly signal: AbortSignal;
  /** Called with each further number of bytes. */
  readonly progress: (bytes: number) => void;
}

export interface VolumeHosts {
  /** The directories of one owner, or of all. Measuring them, the default, takes long for large ones. */
  survey(
    machine: string,
    owner: string | null,
    signal: AbortSignal,
    measures?: boolean,
  ): Promise<FoundDirectory[]>;
  /** Rejects if the host could not rename its present directory of the volume. */
  checkTarget(machine: string, volume: VolumeName, signal: AbortSignal): Promise<void>;
  /** An operation on a project's pool; see host/requests.ts. */
  pool<Name extends PoolOperation>(
    machine: string,
    name: Name,
    request: RequestOf<Name>,
    signal: AbortSignal,
  ): Promise<ResultOf<Name>>;
  /** Resolves when the target has the snapshot on disk. */
  sendSnapshot(request: RequestOf<"pool-copy">, transfer: Transfer): Promise<void>;
  pullImage(machine: string, image: RequestOf<"pull">, signal: AbortSignal): Promise<void>;
  /** Whether a host path is a file, or a directory that is not empty. With `orEmpty`, whether it exists. */
  hasFiles(machine: string, path: string, signal: AbortSignal, orEmpty?: boolean): Promise<boolean>;
  /** The space that a host path takes; null if it has no files. */
  measurePath(machine: string, path: string, signal: AbortSignal): Promise<number | null>;
  /** Resolves when the host has saved the data in an image's VOLUME that no replica can inherit as of `revision`. */
  saveImageData(machine: string, revision: number, signal: AbortSignal): Promise<void>;
  /** Resolves when no process of a replica uses the volume on that host. Also for a host path. */
  awaitUnused(machine: string, volume: VolumeName, signal: AbortSignal): Promise<void>;
  /**
   * Makes the staged directory `to` equal to `from`, sending only what has changed since the previous call with the same `to`. A final
   * pass fails if the source is in use, and resolves only when the target has been compared with the source and is on disk.
   */
  copy(from: Directory, to: Directory, options: Transfer & { readonly isFinal: boolean }): Promise<void>;
  /** Fills the staged directory from a tar stream, and resolves when it is on disk. A truncated or damaged archive is an error. */
  import(to: Directory, tar: Readable, transfer: Transfer): Promise<void>;
  /** A tar stream of an active or kept directory. It fails, and does not just end, if the archive is incomplete. */
  export(from: Directory, signal: AbortSignal): Promise<Readable>;
  /** As `export`, for a snapshot or for a directory that replicas write to. The latter pauses them briefly. */
  exportInstant(from: Directory, signal: AbortSignal): Promise<Readable>;
  /** Has the host rename its directories of the volume to match the records of `revision` or later. It also does so before a launch. */
  settle(machine: string, volume: VolumeName, revision: number, signal: AbortSignal): Promise<void>;
  /** Succeeds if the directory does not exist. The host refuses while a replica uses it. `staged` never deletes other data. */
  delete(directory: Directory, state: "staged" | "any", signal: AbortSignal): Promise<void>;
}
