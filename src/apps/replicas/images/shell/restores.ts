/** Restores pushed images from backups. Only the leader does, and the other servers then copy from it. */
import { createReadStream } from "node:fs";
import { mkdir, readdir, rm } from "node:fs/promises";
import { join } from "node:path";
import { AgentError } from "../../../../base/errors.ts";
import { SerialQueue } from "../../../../base/serial-queue.ts";
import { isDigest } from "../../../spec/model/image.ts";
import { fromDisk, hasCode } from "../core/errors.ts";
import { chunkBytes } from "./content-store.ts";
import type { ImageHost } from "./ports.ts";

export interface ImageBackup {
  /** Of all its images. */
  readonly bytes: number;
  /** Writes its files as `images/HEX`. */
  restore(directory: string): Promise<void>;
}

export type FindBackup = (digest: string) => Promise<ImageBackup | undefined>;

const retryMs = 60_000;

export class Restores {
  readonly #host: ImageHost;
  readonly #findBackup: FindBackup;
  /** By digest. A failed attempt stays until it may be repeated. */
  readonly #attempts = new Map<string, Promise<boolean>>();
  /** One runs at a time, because a backup usually has the next image too. */
  readonly #queue = new SerialQueue();

  constructor(host: ImageHost, findBackup: FindBackup) {
    this.#host = host;
    this.#findBackup = findBackup;
  }

  /** False if the image is still missing. */
  async restore(digest: string): Promise<boolean> {
    if (!(await this.#host.leader())?.self) return false;
    if (!this.#attempts.has(digest)) {
      const attempt = this.#queue.run(() => this.#attempt(digest));
      this.#attempts.set(digest, attempt);
      void attempt
        .catch(() => false)
        .then((isRestored) =>
          setTimeout(() => this.#attempts.delete(digest), isRestored ? 0 : retryMs).unref(),
        );
    }
    return this.#attempts.get(digest)!;
  }

  async #attempt(digest: string): Promise<boolean> {
    const { store, logger } = this.#host;
    const pin = { digest, source: "pushed" } as const;
    if (await store.hasImage(pin)) return true;
    try {
      const backup = await this.#findBackup(digest);
      if (backup) await this.#unpack(backup);
    } catch (error) {
      if (!(error instanceof AgentError)) throw error;
      logger.warn({ digest, problem: error.message }, "failed to restore an image from a backup");
    }
    const isRestored = await store.hasImage(pin);
    if (isRestored) logger.info({ digest }, "restored an image from a backup");
    return isRestored;
  }

  async #unpack(backup: ImageBackup): Promise<void> {
    const { store } = this.#host;
    const directory = await store.temporaryPath();
    try {
      await store.assertSpace(backup.bytes);
      await mkdir(directory);
      await backup.restore(directory);
      for (const name of await readdir(join(directory, "images"))) {
        const [part, path] = [`sha256:${name}`, join(directory, "images", name)];
        // A damaged file may belong to another image of this backup.
        if (isDigest(part) && (await store.sizeOf(part)) === null)
          await store
            .add(part, createReadStream(path, { highWaterMark: chunkBytes }))
            .catch((error) => hasCode(error, "images.corrupt") || Promise.reject(error));
        await rm(path, { recursive: true });
      }
    } catch (error) {
      throw fromDisk(store.host, error);
    } finally {
      await rm(directory, { recursive: true, force: true });
    }
  }
}
