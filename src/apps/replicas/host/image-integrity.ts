/**
 * Checks, repairs and syncs an image before it is used, however it came to this host.
 *
 * A pull reuses the layers that podman has, damaged or not, and podman deletes a layer only with all images and containers that use it.
 * A repair therefore pulls into an empty store, and replaces the damaged layers' directories. It deletes no image and stops no container.
 */
import { existsSync } from "node:fs";
import { mkdtemp, rename, rm, writeFile } from "node:fs/promises";
import { dirname, join } from "node:path";
import { isDeepStrictEqual } from "node:util";
import { messageOf, unlessMissing } from "../../../base/errors.ts";
import { lazy } from "../../../base/lazy.ts";
import type { Clock, Logger } from "../../../base/ports.ts";
import { SerialQueue } from "../../../base/serial-queue.ts";
import { Commands } from "../../../host/command/commands.ts";
import { guardSpace } from "../../../host/disk-reserve.ts";
import { syncDirectory } from "../../../host/sync-directory.ts";
import { type CheckDepth, nextCheck } from "../core/image-layers.ts";
import {
  damagedLayers,
  findStorage,
  type PodmanStorage,
  readImage,
  repairLinks,
  type StoredImage,
} from "./podman-storage.ts";
import { runToEnd } from "./programs.ts";
import type { Failure, ImageChecker, ImageUse } from "./replica-host.ts";

/** In the image's directory, once its files are on disk. It spares later starts a syncfs(2), which is slow on a busy disk. */
const syncedMarker = "argosy-synced";
/** After a download that did not help. */
const repairPauseMs = 600_000;
const rememberedMax = 1024;

interface Modules {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly commands?: Commands;
}

interface History {
  passed?: CheckDepth;
  repairAt?: number;
  /** A fresh copy fails the check too. */
  isUncheckable?: boolean;
}

export class ImageIntegrity implements ImageChecker {
  readonly storage: () => Promise<PodmanStorage> = lazy(() => findStorage(this.#commands));
  readonly #modules: Modules;
  readonly #commands: Commands;
  /** One use per image, and on the whole host one repair and one check of each depth at a time. */
  readonly #queue = new SerialQueue();
  /** By image ID. */
  readonly #histories = new Map<string, History>();

  constructor(modules: Modules) {
    this.#modules = modules;
    this.#commands = modules.commands ?? new Commands();
  }

  /** Returns a failure only if the image is damaged and stays so. An image that is missing or cannot be checked is left to podman. */
  async prepare(use: ImageUse): Promise<Failure | null> {
    try {
      const storage = await this.storage();
      const image = await readImage(storage, use.name);
      return image && (await this.#queue.run(() => this.#prepare(storage, image, use), image.id));
    } catch (error) {
      this.#modules.logger.warn(
        { image: use.name, problem: messageOf(error) },
        "failed to check or sync an image",
      );
      return null;
    }
  }

  async #prepare(storage: PodmanStorage, image: StoredImage, use: ImageUse): Promise<Failure | null> {
    const { logger } = this.#modules;
    const marker = join(image.directory, syncedMarker);
    if (!existsSync(marker)) {
      await this.#sync(storage);
      await writeFile(marker, "");
      this.#histories.delete(image.id);
    }
    // The image may have got its name later, and podman does not sync the rename of its list.
    await syncDirectory(dirname(image.directory));
    const history = this.#historyOf(image);
    const depth = nextCheck(history.passed, use.hasFailed);
    if (depth === null || history.isUncheckable) return null;
    const damaged = await this.#check(storage, image, depth);
    if (damaged.length > 0) {
      delete history.passed;
      logger.warn({ image: use.name, layers: damaged.length }, "an image is damaged");
      const failure = await this.#queue
        .run(() => this.#repair(storage, image, use), "repair")
        .catch((error: unknown) => ({ problem: "failed to replace its layers", output: messageOf(error) }));
      if (failure) return { ...failure, problem: `the image is damaged on this host; ${failure.problem}` };
      logger.info({ image: use.name }, "repaired a damaged image");
    }
    if (history.passed !== "checksums") history.passed = depth;
    return null;
  }

  #historyOf({ id }: StoredImage): History {
    if (this.#histories.size >= rememberedMax) this.#histories.clear();
    if (!this.#histories.has(id)) this.#histories.set(id, {});
    return this.#histories.get(id)!;
  }

  #check(storage: PodmanStorage, { layers }: StoredImage, depth: CheckDepth): Promise<number[]> {
    return this.#queue.run(async () => {
      if (storage.driver === "overlay") await repairLinks(storage, layers);
      return damagedLayers({ driver: storage.driver, layers, depth });
    }, depth);
  }

  async #repair(storage: PodmanStorage, image: StoredImage, { fetch }: ImageUse): Promise<Failure | null> {
    const { clock } = this.#modules;
    const history = this.#historyOf(image);
    if (clock.now() < (history.repairAt ?? 0))
      return {
        problem: "fetching it again did not help, so check the disk and remove the image with podman rmi",
      };
    return this.#withEmptyStorage(storage, async (empty, storageFlags) => {
      const failure = await fetch({ storageFlags, digest: image.digest });
      if (failure) return failure;
      history.repairAt = clock.now() + repairPauseMs;
      const fresh = await readImage(empty);
      const digests = ({ layers }: StoredImage): string[] => layers.map(({ digest }) => digest);
      if (!fresh || !isDeepStrictEqual(digests(fresh), digests(image)))
        return { problem: "its source now has other layers, so remove it with podman rmi" };
      await this.#replaceLayers(storage, image, fresh);
      history.isUncheckable = (await this.#check(storage, image, "checksums")).length > 0;
      delete history.repairAt;
      return null;
    });
  }

  /** After an interruption, each layer is as it was, complete or missing, so the next check continues the repair. */
  async #replaceLayers(storage: PodmanStorage, image: StoredImage, fresh: StoredImage): Promise<void> {
    for (const index of await this.#check(storage, image, "checksums")) {
      const [source, { directory, fileList }] = [fresh.layers[index]!, image.layers[index]!];
      const [copy, old] = [`${directory}.fetched`, `${directory}.damaged-${Date.now()}`];
      await this.#remove(copy);
      // A rename cannot enter the overlay driver's directory, which is a mount point. The copy also gets its SELinux label there.
      const flags = ["--archive", "--no-preserve=context", "--reflink=auto"];
      await guardSpace({ directory: storage.root }, (signal) =>
        runToEnd(this.#commands, ["cp", ...flags, "--", source.directory, copy], signal),
      ).catch((error: unknown) => this.#remove(copy).then(() => Promise.reject(error)));
      await this.#sync(storage);
      await unlessMissing(rename(directory, old));
      await rename(copy, directory);
      await rename(source.fileList, fileList);
      for (const path of [directory, fileList]) await syncDirectory(dirname(path));
      // With overlay, running containers still use the old directory, and podman deletes it with the layer.
      if (storage.driver === "vfs") await this.#remove(old);
    }
  }

  async #withEmptyStorage<Result>(
    { root: parent, driver, mountProgram }: PodmanStorage,
    work: (storage: PodmanStorage, flags: readonly string[]) => Promise<Result>,
  ): Promise<Result> {
    const root = join(parent, "argosy-repair");
    await this.#remove(root);
    // podman limits this path to 50 characters.
    const run = await mkdtemp("/tmp/argosy-repair-");
    const flags = [
      `--root=${root}`,
      `--runroot=${run}/storage`,
      `--tmpdir=${run}/libpod`,
      `--storage-driver=${driver}`,
    ];
    if (driver === "overlay") flags.push("--storage-opt=overlay.skip_mount_home=true");
    if (mountProgram) flags.push(`--storage-opt=overlay.mount_program=${mountProgram}`);
    try {
      return await work({ root, driver }, flags);
    } finally {
      await this.#remove(root);
      await rm(run, { recursive: true, force: true });
    }
  }

  #sync({ root }: PodmanStorage): Promise<void> {
    return runToEnd(this.#commands, ["sync", "--file-system", root]);
  }

  #remove(path: string): Promise<void> {
    return runToEnd(this.#commands, ["rm", "-rf", "--one-file-system", "--", path]);
  }
}
