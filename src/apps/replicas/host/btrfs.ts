/** The btrfs operations of a round, as the ioctls of linux/btrfs.h, because starting a program takes longer than most of them. Linux 4.18 has all. */
import { constants } from "node:fs";
import { open } from "node:fs/promises";
import { basename, dirname } from "node:path";
import { getSystemErrorMessage } from "node:util";
import { ConcurrencyLimit } from "../../../base/concurrency-limit.ts";
import { lazy } from "../../../base/lazy.ts";
import { unavailable } from "../../spec/errors.ts";

export interface SubvolumeInfo {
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
  sync: 0x9408,
} as const;
const argumentBytes = 4096;
const subvolReadOnly = 2n;
const rootReadOnly = 1n;

/** Each call holds a thread of libuv's pool until the disk responds, and the store needs those threads too. */
const threads = new ConcurrencyLimit(4);

const library = lazy(async () => {
  const { libc, errno } = await import("../../../host/libc.ts");
  return {
    errno,
    ioctl: libc.func("int ioctl(int, unsigned long, void *)"),
    syncfs: libc.func("int syncfs(int)"),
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

/** Writes nothing if the file system is clean. */
export function syncFileSystem(path: string): Promise<void> {
  return call("sync", path, "syncfs");
}

/** Commits, and wakes the kernel's cleaner, which frees the space of deleted subvolumes. */
export function reclaimSpace(path: string): Promise<void> {
  return call("sync", path, "ioctl", requests.sync, null);
}
