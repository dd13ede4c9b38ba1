/** The btrfs operations of a round, as the ioctls of linux/btrfs.h, because starting a program takes longer than most of them. Linux 4.18 has all. */
import { closeSync, constants, readSync } from "node:fs";
import { open } from "node:fs/promises";
import { basename, dirname } from "node:path";
import { getSystemErrorMessage } from "node:util";
import { ConcurrencyLimit } from "../../../../base/concurrency-limit.ts";
import { lazy } from "../../../../base/lazy.ts";
import { unavailable } from "../../../../cluster/records/core/service-error.ts";

export interface SubvolumeInfo {
  readonly id: bigint;
  /** The last committed transaction that changed it. */
  readonly generation: bigint;
  /** The last transaction, committed or not, that changed an inode. Data in the page cache does not count yet. */
  readonly changedIn: bigint;
  readonly createdIn: bigint;
  readonly isReadOnly: boolean;
}

const requests = {
  snapCreateV2: 0x5000_9417,
  snapDestroy: 0x5000_940f,
  getSubvolInfo: 0x81f8_943c,
  getSubvolRootref: 0xd000_943d,
  send: 0x4048_9426,
  sync: 0x9408,
} as const;
const argumentBytes = 4096;
const subvolReadOnly = 2n;
const rootReadOnly = 1n;
const chunkBytes = 128 * 1024;
const closeOnExec = 0o2000000;
const setPipeSize = 1031;
/** The first needs CAP_SYS_RESOURCE. A pipe takes memory only for what it holds. */
const pipeSizes = [2 ** 22, 2 ** 20];

/** Each call holds a thread of libuv's pool until the disk responds, and the store needs those threads too. */
const threads = new ConcurrencyLimit(4);

const library = lazy(async () => {
  const { libc, errno, addressOf } = await import("../../../../host/libc.ts");
  return {
    errno,
    addressOf,
    ioctl: libc.func("int ioctl(int, unsigned long, void *)"),
    syncfs: libc.func("int syncfs(int)"),
    pipe2: libc.func("int pipe2(void *, int)"),
    fcntl: libc.func("int fcntl(int, int, int)"),
  };
});

/** Calls `name` with a descriptor of the directory. Rejects with ServiceError, or with the error of opening it. */
async function call(
  action: string,
  directory: string,
  name: "ioctl" | "syncfs",
  ...args: unknown[]
): Promise<void> {
  const { errno, [name]: run } = await library();
  await using file = await open(directory, constants.O_RDONLY | constants.O_DIRECTORY);
  const failure = await threads.run(
    () =>
      new Promise<number>((resolve, reject) =>
        run.async(file.fd, ...args, (error: unknown, result: number) =>
          error ? reject(error) : resolve(result < 0 ? errno() || 5 : 0),
        ),
      ),
  );
  if (failure !== 0) throw unavailable(`cannot ${action} ${directory}: ${getSystemErrorMessage(-failure)}`);
}

/** Writes the source's dirty pages, and resolves when the snapshot is on disk. */
export async function createSnapshot(source: string, path: string): Promise<void> {
  await using file = await open(source, constants.O_RDONLY | constants.O_DIRECTORY);
  const args = Buffer.alloc(argumentBytes);
  args.writeBigInt64LE(BigInt(file.fd), 0);
  args.writeBigUInt64LE(subvolReadOnly, 16);
  args.write(basename(path), 56);
  await call("create a snapshot in", dirname(path), "ioctl", requests.snapCreateV2, args);
}

/** The deletion reaches the disk with the next commit. */
export function deleteSubvolume(path: string): Promise<void> {
  const args = Buffer.alloc(argumentBytes);
  args.write(basename(path), 8);
  return call("delete a subvolume in", dirname(path), "ioctl", requests.snapDestroy, args);
}

export async function subvolumeInfo(path: string): Promise<SubvolumeInfo> {
  const info = Buffer.alloc(argumentBytes);
  await call("inspect the subvolume", path, "ioctl", requests.getSubvolInfo, info);
  return {
    id: info.readBigUInt64LE(0),
    generation: info.readBigUInt64LE(280),
    changedIn: info.readBigUInt64LE(344),
    createdIn: info.readBigUInt64LE(352),
    isReadOnly: (info.readBigUInt64LE(288) & rootReadOnly) !== 0n,
  };
}

export async function hasNestedSubvolume(path: string): Promise<boolean> {
  const references = Buffer.alloc(argumentBytes);
  const count = (): number => references[4088]!;
  await call("list the subvolumes in", path, "ioctl", requests.getSubvolRootref, references).catch(
    // With more than 255, the call fails after it has filled the buffer.
    (error: unknown) => count() > 0 || Promise.reject(error),
  );
  return count() > 0;
}

/**
 * What `btrfs send -p` would write. Null if that fails, or is longer than a few MiB. The pipe does not block, so a slow reader cannot hold
 * the thread.
 */
export async function shortDifference(snapshot: string, parent: string): Promise<Buffer[] | null> {
  const { pipe2, fcntl, addressOf } = await library();
  const { id } = await subvolumeInfo(parent);
  const ends = new Int32Array(2);
  if (pipe2(ends, constants.O_NONBLOCK | closeOnExec) !== 0) return null;
  const [reading, writing] = [ends[0]!, ends[1]!];
  try {
    pipeSizes.some((size) => fcntl(writing, setPipeSize, size) > 0);
    // The list of clone sources, which has only the parent, follows the struct.
    const args = Buffer.alloc(argumentBytes);
    const listOffset = 128;
    args.writeBigInt64LE(BigInt(writing), 0);
    args.writeBigUInt64LE(1n, 8);
    args.writeBigUInt64LE(addressOf(args) + BigInt(listOffset), 16);
    args.writeBigUInt64LE(id, 24);
    args.writeBigUInt64LE(id, listOffset);
    await call("send", snapshot, "ioctl", requests.send, args).finally(() => closeSync(writing));
    return readAll(reading);
  } catch {
    return null;
  } finally {
    closeSync(reading);
  }
}

/** A program that is being started may hold the writing end for a moment, so a short read counts as the end. */
function readAll(pipe: number): Buffer[] {
  const chunks: Buffer[] = [];
  for (let length = chunkBytes; length === chunkBytes; ) {
    const chunk = Buffer.allocUnsafe(chunkBytes);
    length = readSync(pipe, chunk);
    if (length > 0) chunks.push(chunk.subarray(0, length));
  }
  return chunks;
}

/** Writes nothing if the file system is clean. */
export function syncFileSystem(path: string): Promise<void> {
  return call("sync", path, "syncfs");
}

/** Commits, and wakes the kernel's cleaner, which frees the space of deleted subvolumes. */
export function reclaimSpace(path: string): Promise<void> {
  return call("sync", path, "ioctl", requests.sync, null);
}
