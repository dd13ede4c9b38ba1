/** `snapshot save`: the stream into a file, which gets its name when it is whole, checked and durable. */

import { createHash } from "node:crypto";
import type { FileHandle } from "node:fs/promises";
import { resolve } from "node:path";
import { errnoOf } from "../../base/errors.ts";
import { sizeText } from "../../base/size-text.ts";
import { replaceFile } from "../../host/replace-file.ts";
import type { SnapshotResponse } from "../../store/state/wire/admin-messages.ts";
import type { Handler } from "../command.ts";
import { failure, unusableFile } from "../errors.ts";
import { show } from "../output.ts";
import { withRemote } from "../remote.ts";
import { withEtcdctlVariables } from "../store-connection.ts";

const sumBytes = 32;
/** So much is made durable while more comes in: at the end the disk would have all of it before it. */
const syncedBytes = 32 * 1024 * 1024;
/** Written to the file at a time. */
const gatheredBytes = 1024 * 1024;

export const handleSave: Handler = async (given, terminal) => {
  const path = given.text("file");
  let bytes = 0;
  async function* counted(chunks: AsyncIterable<SnapshotResponse>): AsyncIterable<SnapshotResponse> {
    terminal.progress?.("Waiting for the snapshot");
    for await (const chunk of chunks) {
      bytes += chunk.blob.length;
      terminal.progress?.(`Saving the snapshot: ${sizeText(bytes)}`);
      yield chunk;
    }
  }
  await withRemote(withEtcdctlVariables(given, terminal), terminal, (remote, options) =>
    saveSnapshot(path, counted(remote.snapshot(options))),
  );
  return show(given, terminal, { file: path, bytes }, () => savedText(path));
};

/** As etcdctl says it. */
export function savedText(path: string): string {
  return `Snapshot saved at ${path}\n`;
}

/**
 * Writes what the Snapshot rpc gives (`RemoteKv.snapshot`) to `path`. Throws CliError, and what the rpc throws; nothing is left
 * behind then, and a file that was at `path` is as it was.
 */
export async function saveSnapshot(path: string, pieces: AsyncIterable<SnapshotResponse>): Promise<void> {
  const file = resolve(path);
  try {
    await replaceFile(file, (handle) => write(handle, pieces), { mode: 0o600, suffix: ".part" });
  } catch (error) {
    const errno = errnoOf(error);
    if (errno === undefined || errno.includes(".")) throw error;
    throw unusableFile(
      file,
      `cannot write ${file} (${errno}); check the directory, its permissions and the free disk space`,
      error,
    );
  }
}

/** The last piece is the SHA-256 of the others, and belongs to the file (etcd.md 8.6). */
async function write(handle: FileHandle, pieces: AsyncIterable<SnapshotResponse>): Promise<void> {
  const early = new EarlySync(handle);
  const sum = createHash("sha256");
  // Pieces are small, and each write is a trip to a thread.
  const gathered = Buffer.allocUnsafe(gatheredBytes);
  let used = 0;
  let last: Buffer | null = null;
  try {
    for await (const { blob } of pieces) {
      if (last !== null) sum.update(last);
      if (used + blob.length > gathered.length) {
        await handle.writeFile(gathered.subarray(0, used));
        early.wrote(used);
        used = 0;
      }
      // One that is larger than all room goes by itself.
      last = blob.length > gathered.length ? Buffer.from(blob) : gathered.subarray(used, used + blob.length);
      if (blob.length > gathered.length) await handle.writeFile(last);
      else {
        gathered.set(blob, used);
        used += blob.length;
      }
    }
    if (last?.length !== sumBytes || !sum.digest().equals(last)) {
      throw failure("the received snapshot is truncated or has a wrong checksum; try again");
    }
    await handle.writeFile(gathered.subarray(0, used));
    await early.done();
  } finally {
    await early.done().catch(() => {});
  }
}

/** Syncs a file that is being written, one sync at a time. */
class EarlySync {
  readonly #file: FileHandle;
  #bytes = 0;
  #running: Promise<void> | null = null;
  /** The kernel tells of an error once. */
  #failure: unknown = null;

  constructor(file: FileHandle) {
    this.#file = file;
  }

  wrote(bytes: number): void {
    this.#bytes += bytes;
    if (this.#bytes < syncedBytes || this.#running !== null) return;
    this.#bytes = 0;
    this.#running = this.#file
      .datasync()
      .catch((error) => {
        this.#failure = error;
      })
      .finally(() => {
        this.#running = null;
      });
  }

  /** Throws what a sync threw. */
  async done(): Promise<void> {
    await this.#running;
    if (this.#failure !== null) throw this.#failure;
  }
}
