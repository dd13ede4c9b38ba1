/** What a server can ask of any host. Each public method is an operation of POST /argosy/v1/host-images/:operation. */
import { SharedRun } from "../../../../base/shared-run.ts";
import { spaceOf } from "../../../../host/disk-reserve.ts";
import { imageText, isDigest, parseImage } from "../../../spec/model/image.ts";
import { containerNameOf } from "../../driver/core/unit.ts";
import { oldBuilds } from "../core/old-builds.ts";
import {
  hostBuildIds,
  isKeptStored,
  isKeptUnpacked,
  isShort,
  type KnownImage,
  knownImages,
  knowsAllImages,
} from "../core/records.ts";
import type { HostCleanup } from "../core/views.ts";
import type { HostRequests } from "../shell/peers.ts";
import type { ImageHost } from "../shell/ports.ts";
import type { LocalImages } from "./local-images.ts";

export class HostOperations implements HostRequests {
  readonly #host: ImageHost;
  readonly #images: LocalImages;
  readonly #cleanup = new SharedRun(() => this.#clean());

  constructor(host: ImageHost, images: LocalImages) {
    this.#host = host;
    this.#images = images;
  }

  /** Those of the digests that are in the content store. The caller is about to rely on them, so they are leased. */
  async stored(digests: readonly string[]): Promise<string[]> {
    const { store } = this.#host;
    const found: string[] = [];
    for (const digest of Array.isArray(digests) ? digests.filter(isDigest) : []) {
      if ((await store.sizeOf(digest)) === null) continue;
      store.lease(digest);
      found.push(digest);
    }
    return found;
  }

  /** What this host could do for a name that the cluster cannot resolve. */
  async probe(image: string): Promise<{ hasImage: boolean; login: "file" | "podman" | null }> {
    const name = parseImage(`${image}`);
    const login = name && (await this.#host.settings.login({ ...name, isInsecure: false }))?.login;
    const hasImage = name !== null && (await this.#images.find(image)) !== null;
    return { hasImage, login: login === "podman" ? login : login ? "file" : null };
  }

  /** The digests under which the image of a running replica was pulled by its name. */
  async running({ unit, image }: { unit: string; image: string }): Promise<string[]> {
    const name = parseImage(`${image}`);
    const listed = await this.#images.digestsOfContainer(containerNameOf(`${unit}`));
    const digests = listed.map((each) => each.split("@")[1]).filter(isDigest);
    return digests.filter((reference) => name && listed.includes(imageText({ ...name, reference })));
  }

  /** The digests of the images that podman has, and of those whose layers are all stored. */
  async inventory(_: null): Promise<{ unpacked: string[]; complete: string[] }> {
    const { store, records } = this.#host;
    const complete: string[] = [];
    for (const [digest, { pin }] of knownImages(records.catalog))
      if (await store.hasImage(pin)) complete.push(digest);
    return { unpacked: [...(await this.#images.list()).values()], complete };
  }

  /** Removes what no kept version and no pushed tag uses. Rejects with AgentError, such as without a quorum. */
  prune(request: { isPeriodic?: boolean } | null): Promise<HostCleanup> {
    if (!request?.isPeriodic) this.#host.store.releaseFound();
    return this.#cleanup.run();
  }

  async #clean(): Promise<HostCleanup> {
    const { store, records, logger } = this.#host;
    const unpacked = await this.#images.list();
    await records.sync();
    if (!knowsAllImages(records.catalog)) return { images: 0, bytes: 0 };
    const isShortOf = async (path: string | null): Promise<boolean> =>
      path !== null && spaceOf(path).then(isShort, () => false);
    const kept = (
      rule: (image: KnownImage, isDiskShort: boolean) => boolean,
      isDiskShort: boolean,
    ): string[] =>
      [...knownImages(records.catalog)].flatMap(([digest, image]) =>
        rule(image, isDiskShort) ? digest : [],
      );
    const isStorageShort = unpacked.size > 0 && (await isShortOf(await this.#images.storageDirectory()));
    // An image goes with its last name, and with it the record of which steps were its own.
    const listed = await this.#images.listAll();
    const removed = new Set<string>();
    for (const [name, digest] of unpacked)
      if (!kept(isKeptUnpacked, isStorageShort).includes(digest) && (await this.#images.remove(name)))
        removed.add(name);
    let images = removed.size;
    const rest = listed.map((image) => ({
      ...image,
      names: image.names.filter((name) => !removed.has(name)),
    }));
    for (const id of oldBuilds(rest, hostBuildIds(records.catalog)))
      if (await this.#images.removeUnnamed(id)) images++;
    const bytes = await store.sweep(async () => {
      await records.sync();
      return kept(isKeptStored, await isShortOf(store.directory));
    });
    if (images + bytes > 0) logger.info({ images, bytes }, "removed unused images");
    return { images, bytes };
  }
}
