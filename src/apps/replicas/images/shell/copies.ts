/** Keeps the copies of images on the servers, and puts pushed images into backups. */
import { link, mkdir, rm } from "node:fs/promises";
import { basename, join } from "node:path";
import { AgentError } from "../../../../base/errors.ts";
import { spaceOf } from "../../../../host/disk-reserve.ts";
import { familiarName } from "../../../spec/model/image.ts";
import { fromDisk, hasCode } from "../core/errors.ts";
import { isCopiedToServers, isShort, type KnownImage, knownImages } from "../core/records.ts";
import { toolVersion } from "../core/tools.ts";
import { type ImageCache, originOf } from "./cache.ts";
import type { ImageHost } from "./ports.ts";
import type { Pushes } from "./pushes.ts";
import { clusterArchitectures } from "./resolver.ts";
import type { Restores } from "./restores.ts";

interface CopiesModules {
  readonly cache: ImageCache;
  readonly pushes: Pushes;
  readonly restores: Restores;
}

/** A pushed image exists nowhere else, so damage must be found while another host still has a good copy. */
const verifyMs = 24 * 3_600_000;

export class Copies {
  readonly #host: ImageHost;
  readonly #modules: CopiesModules;
  /** By digest, so that a lasting problem is logged once. */
  #problems = new Map<string, string>();
  /** By digest. */
  readonly #verifyAt = new Map<string, number>();

  constructor(host: ImageHost, modules: CopiesModules) {
    this.#host = host;
    this.#modules = modules;
  }

  /** For `agent status`: the pushed images of running versions that the last repair could not copy. */
  problems(): string[] {
    if (this.#problems.size === 0) return [];
    return [...knownImages(this.#host.records.catalog)].flatMap(([digest, { pin, names, running }]) =>
      this.#problems.has(digest) && pin.source === "pushed" && running.length > 0
        ? `the pushed image ${familiarName(names[0]!)} lacks a copy: ${this.#problems.get(digest)}`
        : [],
    );
  }

  /** Fetches what this server lacks. False if something is still missing. */
  async repair(): Promise<boolean> {
    const { records, store, logger } = this.#host;
    const isDiskShort = await spaceOf(store.directory).then(isShort, () => false);
    const problems = new Map<string, string>();
    const known = knownImages(records.catalog);
    for (const digest of this.#verifyAt.keys()) if (!known.has(digest)) this.#verifyAt.delete(digest);
    for (const [digest, image] of known) {
      try {
        if (isCopiedToServers(image, isDiskShort)) await this.#repair(image);
      } catch (error) {
        if (!(error instanceof AgentError)) throw error;
        problems.set(digest, error.message);
        if (this.#problems.get(digest) !== error.message)
          logger.warn(
            { image: image.tags[0] ?? image.names[0], digest, problem: error.message },
            "failed to copy an image; will retry",
          );
      }
    }
    this.#problems = problems;
    return problems.size === 0;
  }

  /** Calls `save` with a directory whose subdirectory `images` has these pushed images. */
  async backUp(
    wanted: readonly string[],
    save: (directory: string, digests: readonly string[], bytes: number) => Promise<void>,
  ): Promise<void> {
    const { store } = this.#host;
    using holds = new DisposableStack();
    for (const digest of wanted) holds.use(store.hold(digest));
    const directory = await store.temporaryPath();
    const [digests, parts, failures] = [[] as string[], new Set<string>(), [] as unknown[]];
    try {
      for (const digest of wanted) {
        try {
          await this.#verify(digest);
          for (const part of (await store.survey(digest)).digests) parts.add(part);
          digests.push(digest);
        } catch (error) {
          // One lost image must not keep the others out of the backup.
          failures.push(error);
        }
      }
      await mkdir(join(directory, "images"), { recursive: true });
      let bytes = 0;
      for (const part of parts) {
        await link(store.pathOf(part), join(directory, "images", basename(store.pathOf(part))));
        bytes += (await store.sizeOf(part)) ?? 0;
      }
      if (digests.length > 0) await save(directory, digests, bytes);
      if (failures.length > 0) throw failures[0];
    } catch (error) {
      throw fromDisk(store.host, error);
    } finally {
      await rm(directory, { recursive: true, force: true });
    }
  }

  /** Completes a pushed image, and replaces the files that are damaged. */
  async #verify(digest: string): Promise<void> {
    const { store, clock } = this.#host;
    for (const part of (await store.survey(digest)).digests) await store.verify(part);
    await this.#modules.cache.complete(digest, { name: null }, []);
    this.#verifyAt.set(digest, clock.now() + verifyMs);
  }

  async #repair({ pin, names, services, running, tool }: KnownImage): Promise<void> {
    const { cache, pushes, restores } = this.#modules;
    const { records, machineId, clock } = this.#host;
    const hosts = await this.#host.hosts();
    if (pin.source === "registry") {
      const stable = services.map((service) => ({
        service,
        version: records.catalog.state(service)?.stable?.version ?? 0,
      }));
      const version = stable.find(
        ({ service, version }) => records.catalog.version(service, version)?.image?.digest === pin.digest,
      );
      return cache.complete(
        pin.digest,
        originOf(pin, names[0]!, tool ? { service: tool, version: toolVersion } : version),
        [this.#host.architecture, ...clusterArchitectures(hosts)],
      );
    }
    if (!this.#verifyAt.has(pin.digest)) this.#verifyAt.set(pin.digest, clock.now() + verifyMs);
    const isDue = clock.now() >= this.#verifyAt.get(pin.digest)!;
    const isRestored = await (isDue
      ? this.#verify(pin.digest)
      : cache.complete(pin.digest, { name: null }, [])
    ).then(
      () => false,
      async (error: unknown) => {
        if (hasCode(error, "images.missing") && running.length > 0 && (await restores.restore(pin.digest)))
          return true;
        throw error;
      },
    );
    // The other servers would find a restored image only at their next attempt.
    if (isRestored || !hosts.some(({ id, isServer, isLive }) => isServer && isLive && id !== machineId))
      await pushes.copyElsewhere(pin.digest, hosts);
  }
}
