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
import { messageOf, unlessMissing } from "../../../../base/errors.ts";
import { lazy } from "../../../../base/lazy.ts";
import type { Clock, Logger } from "../../../../base/ports.ts";
import { SerialQueue } from "../../../../base/serial-queue.ts";
import { sleep } from "../../../../base/sleep.ts";
import { within } from "../../../../base/within.ts";
import { Commands } from "../../../../host/command/commands.ts";
import { guardSpace } from "../../../../host/disk-reserve.ts";
import { syncDirectory } from "../../../../host/sync-directory.ts";
import { type CheckDepth, nextCheck } from "../core/image-layers.ts";
import {
  damagedLayers,
  findStorage,
  type PodmanStorage,
  readImage,
  repairLinks,
  type StoredImage,
  type StoredLayer,
} from "./podman-storage.ts";
import { runToEnd } from "./programs.ts";
import type { Failure, ImageChecker, ImageUse } from "./replica-host.ts";

/** In the image's directory, once its files are on disk. It spares later starts a syncfs(2), which is slow on a busy disk. */
const syncedMarker = "argosy-synced";
/** Beside it, if a fresh copy fails the check too, as when a layer overwrites a file through a symbolic link. */
const uncheckableMarker = "argosy-uncheckable";
/** A start waits so long at most. The work then goes on, and its result applies to the next start. */
const waitMs = { sync: 30_000, check: 10_000 } as const;
/** An image can be made so that its check would take hours. */
const checkLimitMs: Readonly<Record<CheckDepth, number>> = { sizes: 60_000, checksums: 300_000 };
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
  isDamaged?: boolean;
  repairAt?: number;
  /** Work that a start has stopped waiting for is not begun again. */
  readonly running: Set<keyof typeof waitMs>;
}

export class ImageIntegrity implements ImageChecker {
  readonly storage: () => Promise<PodmanStorage> = lazy(() => findStorage(this.#commands));
  readonly #modules: Modules;
  readonly #commands: Commands;
  /** One use per image, one replacement per layer, and on the whole host one check of each depth at a time. */
  readonly #queue = new SerialQueue();
  /** By image ID. */
  readonly #histories = new Map<string, History>();
  /** Emptied at its first use, because an earlier agent may have been interrupted. */
  readonly #repairDirectory: () => Promise<string> = lazy(async () => {
    const path = join((await this.storage()).root, "argosy-repair");
    await this.#remove(path);
    return path;
  });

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
      this.#warn(use.name, error);
      return null;
    }
  }

  async #prepare(storage: PodmanStorage, image: StoredImage, use: ImageUse): Promise<Failure | null> {
    const { logger } = this.#modules;
    const history = this.#historyOf(image);
    await this.#waitFor("sync", image, () => this.#syncImage(storage, image));
    if (existsSync(join(image.directory, uncheckableMarker))) return null;
    const depth = nextCheck(history.passed, use.hasFailed);
    if (depth !== null)
      await this.#waitFor("check", image, async () => {
        // A check that fails or takes too long is not repeated at each start.
        if (history.passed !== "checksums") history.passed = depth;
        history.isDamaged =
          (await this.#queue.run(() => this.#check(storage, image, depth), depth)).length > 0;
        // The next start checks again, because the user or the repair of another image may have replaced the layer.
        if (history.isDamaged) delete history.passed;
      });
    if (!history.isDamaged) return null;
    logger.warn({ image: use.name }, "an image is damaged");
    const failure = await this.#repair(storage, image, use).catch((error: unknown) => ({
      problem: "failed to replace its layers",
      output: messageOf(error),
    }));
    if (failure) return { ...failure, problem: `the image is damaged on this host; ${failure.problem}` };
    this.#histories.delete(image.id);
    logger.info({ image: use.name }, "repaired a damaged image");
    return null;
  }

  async #waitFor(kind: keyof typeof waitMs, image: StoredImage, work: () => Promise<void>): Promise<void> {
    const { running } = this.#historyOf(image);
    if (running.has(kind)) return;
    running.add(kind);
    const done = new AbortController();
    void work()
      .catch((error: unknown) => this.#warn(image.id, error))
      .finally(() => {
        running.delete(kind);
        done.abort();
      });
    await sleep(this.#modules.clock, waitMs[kind], done.signal);
  }

  async #syncImage(storage: PodmanStorage, image: StoredImage): Promise<void> {
    const marker = join(image.directory, syncedMarker);
    if (!existsSync(marker)) {
      // It may have been removed and pulled again since its last check.
      delete this.#historyOf(image).passed;
      await this.#sync(storage);
      await writeFile(marker, "");
    }
    // The image may have got its name later, and podman does not sync the rename of its list.
    await syncDirectory(dirname(image.directory));
  }

  #warn(image: string, error: unknown): void {
    this.#modules.logger.warn({ image, problem: messageOf(error) }, "failed to check or sync an image");
  }

  #historyOf({ id }: StoredImage): History {
    if (this.#histories.size >= rememberedMax) this.#histories.clear();
    if (!this.#histories.has(id)) this.#histories.set(id, { running: new Set() });
    return this.#histories.get(id)!;
  }

  async #check(storage: PodmanStorage, { layers }: StoredImage, depth: CheckDepth): Promise<number[]> {
    if (storage.driver === "overlay") await this.#queue.run(() => repairLinks(storage, layers), "links");
    return within(this.#modules.clock, checkLimitMs[depth], (signal) =>
      damagedLayers({ driver: storage.driver, layers, depth }, signal),
    );
  }

  async #repair(storage: PodmanStorage, image: StoredImage, { fetch }: ImageUse): Promise<Failure | null> {
    const { clock } = this.#modules;
    const history = this.#historyOf(image);
    if (clock.now() < (history.repairAt ?? 0))
      return {
        problem: "fetching it again did not help, so check the disk and remove the image with podman rmi",
      };
    return this.#withEmptyStorage(storage, image, async (empty, storageFlags) => {
      const failure = await fetch({ storageFlags, digest: image.digest });
      if (failure) return failure;
      history.repairAt = clock.now() + repairPauseMs;
      const fresh = await readImage(empty);
      const digests = ({ layers }: StoredImage): string[] => layers.map(({ digest }) => digest);
      if (!fresh || !isDeepStrictEqual(digests(fresh), digests(image)))
        return { problem: "its source now has other layers, so remove it with podman rmi" };
      const damaged = await this.#check(storage, image, "checksums");
      const layers = damaged.map((index) => ({ source: fresh.layers[index]!, target: image.layers[index]! }));
      for (const layer of layers)
        await this.#queue.run(() => this.#replaceLayer(storage, layer), `layer ${layer.target.id}`);
      if ((await this.#check(storage, image, "checksums")).length > 0)
        await writeFile(join(image.directory, uncheckableMarker), "");
      return null;
    });
  }

  /** After an interruption, the layer is as it was, complete or missing, so the next check continues the repair. */
  async #replaceLayer(
    storage: PodmanStorage,
    { source, target }: Record<"source" | "target", StoredLayer>,
  ): Promise<void> {
    const { directory, fileList } = target;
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

  async #withEmptyStorage<Result>(
    { driver, mountProgram }: PodmanStorage,
    { id }: StoredImage,
    work: (storage: PodmanStorage, flags: readonly string[]) => Promise<Result>,
  ): Promise<Result> {
    const root = join(await this.#repairDirectory(), id);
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
