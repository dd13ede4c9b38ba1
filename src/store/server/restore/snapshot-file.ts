/**
 * A snapshot in a file, as `snapshot save` writes it (etcd.md 8.6): an etcd database, with the SHA-256 of it behind the last page. Read
 * in place, so that a large one needs no memory.
 */
import { createHash } from "node:crypto";
import { closeSync, fstatSync, openSync, readSync } from "node:fs";
import { errnoOf } from "../../../base/errors.ts";
import { crc32c } from "../../../host/crc32c.ts";
import { RowError } from "../../state/errors.ts";
import { revisionIn } from "../../state/etcd-file/restored-rows.ts";
import { WireError } from "../../state/wire/protobuf-reader.ts";
import { BboltError } from "../../storage/bbolt/errors.ts";
import { BboltFile } from "../../storage/bbolt/read.ts";
import { RestoreError } from "./errors.ts";

const sumBytes = 32;
/** Pages are of this or a multiple of it, so what is left over is the sum. */
const sectorBytes = 512;
/** Read at a time; blocks that are kept. */
const blockBytes = 256 * 1024;
const blocksMax = 64;
/** Read at a time for the checksum. */
const hashedBytes = 1024 * 1024;

/** What `snapshot status` tells, counted as etcdctl does. */
export interface SnapshotSummary {
  /** CRC-32C of names, keys and values of all buckets. */
  readonly hash: number;
  readonly revision: number;
  readonly totalKey: number;
  /** Bytes of the database without its checksum. */
  readonly totalSize: number;
}

export class SnapshotFile {
  readonly path: string;
  readonly #descriptor: number;
  readonly #size: number;
  readonly #blocks = new Map<number, Buffer>();
  readonly #database: BboltFile;
  #digest: Buffer | null = null;

  /** Throws RestoreError. */
  static open(path: string): SnapshotFile {
    let descriptor: number;
    try {
      descriptor = openSync(path, "r");
    } catch (cause) {
      throw new RestoreError(
        `cannot read ${path} (${errnoOf(cause)}); check the path, ownership and permissions`,
        { code: "restore.unreadable", path },
        { cause },
      );
    }
    try {
      return new SnapshotFile(path, descriptor);
    } catch (error) {
      closeSync(descriptor);
      throw meant(path, error);
    }
  }

  private constructor(path: string, descriptor: number) {
    this.path = path;
    this.#descriptor = descriptor;
    const stat = fstatSync(descriptor);
    if (!stat.isFile()) {
      throw new RestoreError(`${path} is not a file; specify a saved snapshot file`, {
        code: "restore.unreadable",
        path,
      });
    }
    this.#size = stat.size;
    this.#database = new BboltFile((offset, length) => this.#bytes(offset, length));
  }

  /** Whether the file ends with a checksum; one that was copied from a data directory does not. */
  get hasChecksum(): boolean {
    return this.#size % sectorBytes === sumBytes;
  }

  /** Throws RestoreError `restore.checksum`. */
  verify(): void {
    const { path } = this;
    const refuse = (problem: string): RestoreError =>
      new RestoreError(`${path} ${problem}`, { code: "restore.checksum", path });
    if (!this.hasChecksum) {
      throw refuse("has no checksum; if it was copied from a data directory, pass --skip-hash-check");
    }
    if (!this.digest().equals(this.#read(this.#size - sumBytes, sumBytes))) {
      throw refuse("is damaged: checksum mismatch; use another snapshot");
    }
  }

  /** The SHA-256 of the database, without the checksum behind it. */
  digest(): Buffer {
    this.#digest ??= this.#sum();
    return this.#digest;
  }

  #sum(): Buffer {
    const sum = createHash("sha256");
    const end = this.#size - (this.hasChecksum ? sumBytes : 0);
    const block = Buffer.allocUnsafe(hashedBytes);
    for (let at = 0; at < end; ) {
      const read = readSync(this.#descriptor, block, 0, Math.min(hashedBytes, end - at), at);
      if (read === 0) break;
      sum.update(block.subarray(0, read));
      at += read;
    }
    return sum.digest();
  }

  /** The entries of a bucket in key order. Throws RestoreError. */
  *entries(bucket: string): Generator<readonly [key: Buffer, value: Buffer], void, undefined> {
    try {
      yield* this.#database.entries(bucket);
    } catch (error) {
      throw meant(this.path, error);
    }
  }

  /** Throws RestoreError for a file without etcd's buckets. */
  assertEtcd(): void {
    for (const bucket of ["key", "meta"]) {
      if (!this.#database.bucketNames.includes(bucket))
        throw meant(this.path, new BboltError(`missing bucket ${bucket}`));
    }
  }

  /** As the bucket `meta` has it; empty if it has not. */
  storageVersion(): string {
    for (const [key, value] of this.entries("meta")) {
      if (key.toString("latin1") === "storageVersion") return value.toString("utf8");
    }
    return "";
  }

  /** Reads all of it. Throws RestoreError. */
  summary(): SnapshotSummary {
    let hash = 0;
    let totalKey = 0;
    let revision = 0;
    try {
      for (const name of this.#database.bucketNames) {
        hash = crc32c(hash, Buffer.from(name));
        for (const [key, value] of this.entries(name)) {
          hash = crc32c(crc32c(hash, key), value);
          totalKey++;
          if (name === "key") revision = revisionIn(key).main;
        }
      }
    } catch (error) {
      throw meant(this.path, error);
    }
    return { hash, revision, totalKey, totalSize: this.#database.bytes };
  }

  close(): void {
    closeSync(this.#descriptor);
  }

  /** Through the blocks that were read last. */
  #bytes(offset: number, length: number): Buffer {
    const block = Math.floor(offset / blockBytes);
    if (offset + length > (block + 1) * blockBytes) return this.#read(offset, length);
    const found = this.#blocks.get(block) ?? this.#read(block * blockBytes, blockBytes);
    this.#blocks.delete(block);
    this.#blocks.set(block, found);
    if (this.#blocks.size > blocksMax) this.#blocks.delete(this.#blocks.keys().next().value!);
    return found.subarray(offset - block * blockBytes, offset - block * blockBytes + length);
  }

  #read(offset: number, length: number): Buffer {
    const bytes = Buffer.allocUnsafe(Math.max(0, Math.min(length, this.#size - offset)));
    let have = 0;
    while (have < bytes.length) {
      const read = readSync(this.#descriptor, bytes, have, bytes.length - have, offset + have);
      if (read === 0) break;
      have += read;
    }
    return bytes.subarray(0, have);
  }
}

/** What damage of any kind means for who gave the file. */
export function meant(path: string, cause: unknown): unknown {
  if (!(cause instanceof BboltError || cause instanceof RowError || cause instanceof WireError)) return cause;
  return new RestoreError(
    `${path} is not a valid snapshot: ${cause.message}`,
    { code: "restore.no-snapshot", path },
    { cause },
  );
}
