/**
 * DATA/member/snap: the newest proven snapshot file of this member, at most one that is being made and one that is being received.
 * A file gets its name when it is durable and was read back; the former one goes only then. Place in the map: host/, driven
 * by server/snapshot and agent/snapshot-transfer.
 *
 *     make:    TERM-INDEX.part  -> sync -> read back -> rename -> sync of the directory -> former removed
 *     receive: TERM-INDEX-BYTES-CHECKSUM.part, over many connections -> sync -> read back -> installed -> the same
 */
import { join } from "node:path";
import { unlessMissing } from "../../../base/errors.ts";
import type { ClusterId, MemberId } from "../../../base/ids.ts";
import type { Clock, Logger } from "../../../base/ports.ts";
import { GarbageMeter } from "../../../host/garbage-meter.ts";
import type { SnapshotMeta } from "../../raft/entry.ts";
import type { SnapshotDisk } from "./disk.ts";
import { diskRefused, SnapshotFileError } from "./errors.ts";
import {
  type FileIdentity,
  finishedName,
  incomingName,
  isIncomingName,
  makingName,
  parseFinishedName,
} from "./file-name.ts";
import { encodeHead, encodeTrailer, trailerBytes } from "./format.ts";
import { IncomingFile } from "./incoming-file.ts";
import { halfTime } from "./pace.ts";
import { SnapshotFile } from "./snapshot-file.ts";
import { FileWriter, type SyncPace, syncPaces } from "./writer.ts";

export interface SnapshotFilesOptions {
  /** Made if it does not exist. */
  readonly directory: string;
  readonly clusterId: ClusterId;
  readonly self: MemberId;
}

export interface SnapshotFilesModules {
  readonly disk: SnapshotDisk;
  readonly clock: Clock;
  readonly logger: Logger;
}

/** Room that making or receiving a file leaves to the log and the database. */
const reserveBytes = 64 * 1024 * 1024;

export class SnapshotFiles {
  readonly #options: SnapshotFilesOptions;
  readonly #modules: SnapshotFilesModules;
  #newest: SnapshotFile | null = null;
  /** Files that are being read, and how often. */
  readonly #inUse = new Map<string, number>();

  /** Looks for the newest file and removes what a crash left; beginnings of a received file stay. Throws SnapshotFileError. */
  static async open(options: SnapshotFilesOptions, modules: SnapshotFilesModules): Promise<SnapshotFiles> {
    const files = new SnapshotFiles(options, modules);
    try {
      await modules.disk.makeDirectory(options.directory);
      await files.#look();
    } catch (error) {
      throw diskRefused(options.directory, error);
    }
    return files;
  }

  private constructor(options: SnapshotFilesOptions, modules: SnapshotFilesModules) {
    this.#options = options;
    this.#modules = modules;
  }

  /** The newest file. It was proven when it got its name; `prove` it again before relying on it after a start. */
  get newest(): SnapshotFile | null {
    return this.#newest;
  }

  /**
   * Makes a file of a stream that stands at `meta`, and proves it; with pauses while the member is busy (pace.ts). `bytes` is about what
   * it will take. Throws SnapshotFileError, or what `chunks` throws; the former file then stands.
   */
  async make(
    meta: SnapshotMeta,
    chunks: AsyncIterable<Uint8Array>,
    bytes: number,
    isBusy: () => boolean = () => true,
  ): Promise<SnapshotFile> {
    const { disk, clock } = this.#modules;
    const path = this.#path(makingName(meta));
    let pace: SyncPace = syncPaces.serving;
    const paced = <Chunk extends Uint8Array>(items: AsyncIterable<Chunk>): AsyncIterable<Chunk> => {
      const asked = (): boolean => {
        const busy = isBusy();
        pace = busy ? syncPaces.serving : syncPaces.idle;
        return busy;
      };
      return halfTime(metered(items), asked, clock);
    };
    try {
      await this.#assertRoom(bytes);
      await unlessMissing(disk.unlink(path));
      await this.#write({ path, meta, pace: () => pace }, paced(chunks));
      const file = await SnapshotFile.open(path, disk);
      await file.compare(paced);
      return await this.adopt(file);
    } catch (error) {
      await disk.unlink(path).catch(() => {});
      throw diskRefused(path, error);
    }
  }

  /** The place of a file that another member sends; beginnings of others are removed. Throws SnapshotFileError. */
  async incoming(of: FileIdentity): Promise<IncomingFile> {
    const { disk } = this.#modules;
    const { clusterId } = this.#options;
    const name = incomingName(of);
    const path = this.#path(name);
    try {
      await this.#removeIncoming(name);
      const file = await IncomingFile.open({ path, of, clusterId }, disk);
      try {
        // What is to come, and the rows again in the database.
        await this.#assertRoom(of.bytes - file.offset + of.bytes);
      } catch (error) {
        await file.suspend();
        throw error;
      }
      return file;
    } catch (error) {
      throw diskRefused(path, error);
    }
  }

  /** Before a stream of about `bytes`, which goes only into the database: removes partial files. Throws SnapshotFileError. */
  async makeRoom(bytes: number): Promise<void> {
    try {
      await this.#removeIncoming(null);
      await this.#assertRoom(bytes);
    } catch (error) {
      throw diskRefused(this.#options.directory, error);
    }
  }

  async #removeIncoming(except: string | null): Promise<void> {
    const { disk } = this.#modules;
    for (const name of await disk.list(this.#options.directory)) {
      if (isIncomingName(name) && name !== except) await unlessMissing(disk.unlink(this.#path(name)));
    }
  }

  /** Gives a proven file its name, durably, and removes what it replaces. Returns it under its new name. */
  async adopt(file: SnapshotFile): Promise<SnapshotFile> {
    const { disk } = this.#modules;
    const path = this.#path(finishedName(file.meta));
    try {
      await disk.rename(file.path, path);
      await disk.syncDirectory(this.#options.directory);
      const former = this.#newest;
      this.#newest = await SnapshotFile.open(path, disk);
      if (former !== null && former.path !== path && !this.#inUse.has(former.path))
        await unlessMissing(disk.unlink(former.path));
      return this.#newest;
    } catch (error) {
      throw diskRefused(path, error);
    }
  }

  /** Keeps `file` on the disk although a newer one comes. Returns how to let it go. */
  use(file: SnapshotFile): () => Promise<void> {
    const { path } = file;
    this.#inUse.set(path, (this.#inUse.get(path) ?? 0) + 1);
    return async () => {
      const left = this.#inUse.get(path)! - 1;
      if (left > 0) {
        this.#inUse.set(path, left);
        return;
      }
      this.#inUse.delete(path);
      if (this.#newest?.path !== path) await unlessMissing(this.#modules.disk.unlink(path));
    };
  }

  /** The file turned out to be no good, or stands for nothing any more. */
  async discard(file: SnapshotFile): Promise<void> {
    if (this.#newest === file) this.#newest = null;
    await unlessMissing(this.#modules.disk.unlink(file.path));
  }

  async #write(
    { path, meta, pace }: { path: string; meta: SnapshotMeta; pace: () => SyncPace },
    chunks: AsyncIterable<Uint8Array>,
  ): Promise<void> {
    const { disk } = this.#modules;
    const { clusterId, self: maker } = this.#options;
    const writer = await FileWriter.open({ path, pace }, disk);
    try {
      await writer.append(encodeHead({ clusterId, maker, meta }));
      for await (const chunk of chunks) await writer.append(chunk);
      const { bytes, checksum } = writer;
      await writer.append(encodeTrailer({ bytes: bytes + trailerBytes, checksum }));
      await writer.sync();
    } finally {
      await writer.close();
    }
  }

  async #look(): Promise<void> {
    const { disk, logger } = this.#modules;
    const names = await disk.list(this.#options.directory);
    const byIndex = names
      .flatMap((name) => {
        const id = parseFinishedName(name);
        return id === null ? [] : [{ name, id }];
      })
      .sort((left, right) => right.id.index - left.id.index || right.id.term - left.id.term);
    for (const { name } of byIndex) {
      const path = this.#path(name);
      if (this.#newest === null) this.#newest = await this.#openOwn(path);
      if (this.#newest?.path === path) continue;
      logger.warn({ path }, "snapshot file removed");
      await unlessMissing(disk.unlink(path));
    }
    for (const name of names) {
      if (name.endsWith(".part") && !isIncomingName(name)) await unlessMissing(disk.unlink(this.#path(name)));
    }
  }

  /** Null for a file that is damaged or of another cluster: it is no use to anybody. */
  async #openOwn(path: string): Promise<SnapshotFile | null> {
    const { disk, logger } = this.#modules;
    try {
      const file = await SnapshotFile.open(path, disk);
      if (file.head.clusterId === this.#options.clusterId) return file;
      logger.warn({ path }, "snapshot file belongs to another cluster");
    } catch (error) {
      if (!(error instanceof SnapshotFileError) || error.code !== "snapshot-file.damaged") throw error;
      logger.warn({ path, error: error.message }, "snapshot file damaged");
    }
    return null;
  }

  async #assertRoom(bytes: number): Promise<void> {
    const { directory } = this.#options;
    const bytesFree = await this.#modules.disk.bytesFree(directory);
    if (bytesFree >= bytes + reserveBytes) return;
    throw new SnapshotFileError(
      `${directory} has ${bytesFree} bytes free, but a snapshot needs ${bytes}; free some disk space`,
      { code: "snapshot-file.no-room", path: directory, bytesFree },
    );
  }

  #path(name: string): string {
    return join(this.#options.directory, name);
  }
}

/** Without this, the buffers of a large file would add over 100 MB before V8 frees them. */
async function* metered<Chunk extends Uint8Array>(chunks: AsyncIterable<Chunk>): AsyncGenerator<Chunk> {
  const garbage = new GarbageMeter();
  for await (const chunk of chunks) {
    yield chunk;
    garbage.add(chunk.length);
  }
}
