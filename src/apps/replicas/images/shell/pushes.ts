/** Accepts pushed images. A push is acknowledged only when a second host has the image. */
import { AgentError } from "../../../../base/errors.ts";
import { defaultProject } from "../../../../cluster/trust/core/project-patterns.ts";
import {
  type PushedTag,
  pushedTag,
  pushedTags,
} from "../../../rollout/controller/core/projects/pushed-tags.ts";
import { keptMs } from "../../../rollout/controller/core/records.ts";
import { projectOfRepository } from "../../../spec/model/grant.ts";
import { isDigest, shortDigest } from "../../../spec/model/image.ts";
import { ImageError } from "../core/errors.ts";
import { imageLimits, nestedIndex, parseDocument, partsOf } from "../core/manifest.ts";
import { imageKeys, knownImages } from "../core/records.ts";
import type { ImageCache } from "./cache.ts";
import { digestOf, mismatch } from "./content-store.ts";
import type { Destination } from "./distribution.ts";
import { mayHaveImages, type Peer } from "./peers.ts";
import type { ImageHost } from "./ports.ts";
import { clusterArchitectures, type Resolver } from "./resolver.ts";

const pushed = { name: null } as const;

/** Methods reject with AgentError. */
export class Pushes implements Destination {
  readonly #host: ImageHost;
  readonly #cache: ImageCache;
  readonly #resolver: Resolver;

  constructor(host: ImageHost, modules: { readonly cache: ImageCache; readonly resolver: Resolver }) {
    this.#host = host;
    this.#cache = modules.cache;
    this.#resolver = modules.resolver;
  }

  async architectures(): Promise<string[]> {
    return clusterArchitectures(await this.#host.hosts());
  }

  sizeOf(digest: string): Promise<number | null> {
    this.#host.store.lease(digest);
    return this.#host.store.sizeOf(digest);
  }

  async blobAdded(): Promise<void> {}

  async findManifest(repository: string, reference: string): Promise<string | null> {
    const { records, store } = this.#host;
    await records.sync();
    const digest = isDigest(reference)
      ? reference
      : pushedTag(records.registry, `${repository}:${reference}`)?.digest;
    if (digest === undefined) return null;
    // This server may not have its copy yet.
    if (knownImages(records.catalog).get(digest)?.pin.source === "pushed")
      await this.#cache.complete(digest, pushed, []);
    return (await store.sizeOf(digest)) === null ? null : digest;
  }

  async tagsOf(repository: string): Promise<string[]> {
    const { records } = this.#host;
    await records.sync();
    const names = [...pushedTags(records.registry).keys()].filter((name) =>
      name.startsWith(`${repository}:`),
    );
    return names.map((name) => name.slice(repository.length + 1)).sort();
  }

  async putManifest(repository: string, reference: string, bytes: Buffer, isBuild = false): Promise<void> {
    const { store, records, clock } = this.#host;
    const digest = digestOf(bytes);
    if (isDigest(reference) && reference !== digest) throw mismatch(reference);
    const document = parseDocument(bytes);
    // The leases of layers that another image shares may end at any cleanup.
    using _hold = store.hold(digest);
    for (const part of partsOf(document)) {
      store.lease(part.digest);
      if (!(await store.has(part)))
        throw new ImageError(
          "images.invalid",
          `the manifest refers to ${shortDigest(part.digest)}, which is missing or was damaged; push again`,
        );
      if (document.type === "index" && (await store.document(part.digest))?.type === "index")
        throw nestedIndex();
    }
    await store.add(digest, [bytes]);
    // The entries of an index arrive like this, before the index gets its tag.
    if (isDigest(reference)) return;

    const hosts = await this.#host.hosts();
    const name = `${repository}:${reference}`;
    const tags = pushedTags(records.registry);
    if (tags.size >= imageLimits.pushedTags && !tags.has(name))
      throw new ImageError(
        "images.invalid",
        `the cluster has ${tags.size} pushed tags; remove some with agent image prune --all`,
      );
    await this.#cache.complete(digest, pushed, []);
    const facts = await this.#resolver.describe(digest, pushed, clusterArchitectures(hosts));
    await this.copyElsewhere(digest, hosts);
    const pushedAt = Math.floor(clock.wallMs());
    const expiry = projectOfRepository(repository) !== defaultProject && {
      keptUntil: pushedAt + keptMs.removed,
    };
    const tag: PushedTag = { format: 1, digest, ...facts, pushedAt, ...expiry, ...(isBuild && { isBuild }) };
    await records.update(imageKeys.tag(name), () => tag);
  }

  /** Makes sure that one other host has the image: a server if possible, since all of them fetch it anyway. */
  async copyElsewhere(digest: string, hosts: readonly Peer[]): Promise<void> {
    const { store, peers, machineId, signal } = this.#host;
    const others = hosts.filter((peer) => peer.id !== machineId && mayHaveImages(peer));
    const candidates = others
      .filter(({ isLive }) => isLive)
      .sort((a, b) => Number(b.isServer) - Number(a.isServer) || a.id.localeCompare(b.id));
    const digests = [...new Set((await store.survey(digest)).digests)].reverse();
    let problem = "no other host is up";
    for (const peer of candidates.slice(0, 3)) {
      try {
        return await peers.copy(peer, digests, store, signal);
      } catch (error) {
        if (!(error instanceof AgentError)) throw error;
        problem = error.message;
      }
    }
    if (others.length > 0 || hosts.length === 0 || (await this.#host.joinedCount()) > 1)
      throw new ImageError(
        "images.unreachable",
        `cannot store a second copy of the image: ${problem}; check agent status`,
      );
  }
}
