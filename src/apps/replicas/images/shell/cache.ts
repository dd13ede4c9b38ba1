/**
 * A server's source of image content. It reads from its own store, or else from another host that has the content, or else through
 * the leader. Only the leader downloads from a registry, and requests for one digest share one download.
 */
import { AgentError } from "../../../../base/errors.ts";
import { type ImageName, type ImagePin, parseImage } from "../../../spec/model/image.ts";
import { hasCode, ImageError } from "../core/errors.ts";
import {
  type Descriptor,
  entryFor,
  type ImageDocument,
  imageLimits,
  parseDocument,
  partsOf,
  tooLarge,
} from "../core/manifest.ts";
import { requestedImage } from "../core/records.ts";
import { toolVersion } from "../core/tools.ts";
import { readDocument } from "./content-store.ts";
import { Download } from "./download.ts";
import type { PartRequest, Peer } from "./peers.ts";
import type { ImageHost } from "./ports.ts";
import type { RegistryClient } from "./registry-client.ts";
import type { Restores } from "./restores.ts";
import type { Source } from "./transfer.ts";

/** Where content comes from if no server has it. */
export interface Origin {
  /** Null for a pushed image. */
  readonly name: ImageName | null;
  /** Lets the leader fetch the content. Without it, this server asks the registry itself. */
  readonly version?: Pick<PartRequest, "service" | "version"> | undefined;
  /** The digest of the pushed image to restore from a backup. */
  readonly restorable?: string;
}

export interface Content {
  readonly size: number;
  read(offset: number, signal: AbortSignal): AsyncIterable<Buffer>;
}

export function originOf(pin: ImagePin, image: string, version?: Origin["version"]): Origin {
  return { name: pin.source === "registry" ? parseImage(image) : null, version };
}

/** The last byte arrives only after the content was verified and stored. */
async function awaitStored(content: Content, signal: AbortSignal): Promise<void> {
  for await (const _ of content.read(Math.max(0, content.size - 1), signal));
}

/** Methods reject with ImageError. */
export class ImageCache {
  readonly #host: ImageHost;
  readonly #registry: RegistryClient;
  readonly #restores: Restores;
  readonly #downloads = new Map<string, Download>();
  readonly #roots = new Map<string, Promise<ImageDocument>>();

  constructor(host: ImageHost, registry: RegistryClient, restores: Restores) {
    this.#host = host;
    this.#registry = registry;
    this.#restores = restores;
  }

  /** A part of a version's image, for a host. `machine` restricts the caller to its own replicas. */
  async part(
    request: PartRequest,
    { machine, isRelayed }: { machine: string | null; isRelayed: boolean },
  ): Promise<Content> {
    const { service, version, manifest, digest } = request;
    const requested = requestedImage(machine, request, this.#host.records.catalog);
    const denied = new ImageError("images.denied", "it is not the image of a replica on the calling host");
    if (!requested) throw denied;
    const { name, pin: image } = requested;
    const origin = {
      ...originOf(image, name, isRelayed ? undefined : { service, version }),
      // A restore would wait for the image of restic.
      ...(image.source === "pushed" &&
        (version !== toolVersion || service !== "restic") && { restorable: image.digest }),
    };
    let parent = await this.root(image.digest, origin);
    if (digest === image.digest)
      return this.content({ digest, size: (await this.#host.store.sizeOf(digest)) ?? 0 }, origin);
    if (parent.type === "index" && manifest !== undefined) {
      const entry = parent.entries.find((each) => each.digest === manifest);
      if (!entry) throw denied;
      parent = await this.document(entry, origin);
    }
    const part = partsOf(parent).find((each) => each.digest === digest);
    if (!part) throw denied;
    return this.content(part, origin, parent.type === "index" ? undefined : (manifest ?? image.digest));
  }

  /** `manifest` lists the content; without it, the content is itself a manifest. */
  content(wanted: Descriptor, origin: Origin, manifest?: string): Content {
    const { store } = this.#host;
    const download = (): Download => this.#download(wanted, this.#sources(wanted.digest, origin, manifest));
    async function* read(offset: number, signal: AbortSignal): AsyncGenerator<Buffer> {
      yield* (await store.has(wanted)) ? store.read(wanted.digest, offset) : download().read(offset, signal);
    }
    return { size: wanted.size, read };
  }

  /** The index or manifest that a pin names. Its size is not known in advance. */
  root(digest: string, origin: Origin): Promise<ImageDocument> {
    const key = `${digest} ${origin.version !== undefined} ${origin.restorable}`;
    const loading =
      this.#roots.get(key) ?? this.#loadRoot(digest, origin).finally(() => this.#roots.delete(key));
    this.#roots.set(key, loading);
    return loading;
  }

  async bytes(
    wanted: Descriptor,
    origin: Origin,
    manifest?: string,
    signal = this.#host.signal,
  ): Promise<Buffer> {
    if (wanted.size > imageLimits.documentBytes) throw tooLarge();
    this.#host.store.lease(wanted.digest);
    const content = this.content(wanted, origin, manifest);
    await awaitStored(content, signal);
    return readDocument(content.read(0, signal));
  }

  async document(wanted: Descriptor, origin: Origin, signal?: AbortSignal): Promise<ImageDocument> {
    return parseDocument(await this.bytes(wanted, origin, undefined, signal));
  }

  /** Stores a whole image: the entries for these architectures, or all entries if there are none. */
  async complete(digest: string, origin: Origin, architectures: readonly string[]): Promise<void> {
    const root = await this.root(digest, origin);
    const entries =
      root.type === "manifest"
        ? [null]
        : architectures.length === 0
          ? root.entries
          : architectures.flatMap((each) => entryFor(root, each) ?? []);
    for (const entry of entries) {
      const manifest = entry ? await this.document(entry, origin) : root;
      for (const part of manifest.type === "manifest" ? partsOf(manifest) : []) {
        if (await this.#host.store.has(part)) continue;
        await awaitStored(this.content(part, origin, entry?.digest ?? digest), this.#host.signal);
      }
    }
  }

  async #loadRoot(digest: string, origin: Origin): Promise<ImageDocument> {
    const { store, signal } = this.#host;
    const stored = await store.document(digest);
    if (stored) return stored;
    let failure = new ImageError(
      "images.missing",
      "no reachable host has it; start the hosts that are down, or push it again",
    );
    for await (const source of this.#sources(digest, origin, undefined)) {
      try {
        const bytes = await readDocument((await source(0, signal)).chunks);
        await store.add(digest, [bytes]);
        return parseDocument(bytes);
      } catch (error) {
        if (!(error instanceof ImageError) || hasCode(error, "images.disk")) throw error;
        failure = error;
      }
    }
    throw failure;
  }

  #download(wanted: Descriptor, sources: AsyncIterable<Source>): Download {
    const running = this.#downloads.get(wanted.digest);
    if (running && !running.isAbandoned) return running;
    const download = new Download(wanted, sources, this.#host.store);
    this.#downloads.set(wanted.digest, download);
    void download.ended.then(
      () => this.#downloads.get(wanted.digest) === download && this.#downloads.delete(wanted.digest),
    );
    return download;
  }

  async *#sources(
    digest: string,
    { name, version, restorable }: Origin,
    manifest: string | undefined,
  ): AsyncGenerator<Source> {
    const { peers, machineId, records, store } = this.#host;
    const others = (await this.#host.hosts()).filter(({ id, isLive }) => id !== machineId && isLive);
    const servers = others.filter(({ isServer }) => isServer);
    // Workers hold copies only of pushed images.
    for (const group of name ? [servers] : [servers, others.filter(({ isServer }) => !isServer)])
      for (const peer of await this.#holders(group, digest)) yield peers.storedContent(peer, digest);
    if (restorable) await this.#restores.restore(restorable);
    // Another download may have ended since this one was requested.
    if ((await store.sizeOf(digest)) !== null)
      yield async (offset) => ({ offset, chunks: store.read(digest, offset) });
    if (!name && !version) return;
    const located = await this.#host.leader();
    const leader = version && servers.find(({ url }) => url === located?.url);
    const outcome = { isFinal: false };
    if (leader)
      yield (offset, signal) =>
        peers
          .part(
            leader,
            { ...version, manifest, digest },
            records.registry.changeRevision,
            true,
          )(offset, signal)
          .catch((error: unknown) => {
            // This server may have a login, a CA or disk space that the leader lacks. Any other failure would only be repeated.
            outcome.isFinal = hasCode(
              error,
              "images.missing",
              "images.busy",
              "images.corrupt",
              "images.stalled",
            );
            throw error;
          });
    if (name && !outcome.isFinal)
      yield* this.#registry.sources({ ...name, reference: digest }, manifest ? "blobs" : "manifests");
  }

  async #holders(group: readonly Peer[], digest: string): Promise<Peer[]> {
    const has = (peer: Peer): Promise<Peer[]> =>
      this.#host.peers.stored(peer, [digest]).then(
        (found) => (found.length > 0 ? [peer] : []),
        (error: unknown) => (error instanceof AgentError ? [] : Promise.reject(error)),
      );
    return (await Promise.all(group.map(has))).flat();
  }
}
