/** Puts the exact image of a version into this host's podman. podman unpacks it, and the agent gets its layers from the servers. */
import type { IncomingMessage, ServerResponse } from "node:http";
import {
  type ImageName,
  type ImagePin,
  imageText,
  parseImage,
  pushedRepository,
} from "../../../spec/model/image.ts";
import type { Failure, ImageFetch, PinnedImages } from "../../driver/host/replica-host.ts";
import { hasCode, ImageError } from "../core/errors.ts";
import {
  entryFor,
  type Manifest,
  parseDocument,
  partsOf,
  runsOn,
  wrongArchitecture,
} from "../core/manifest.ts";
import { toolVersion } from "../core/tools.ts";
import { hasUnsafeFields, minimalManifest } from "../core/untrusted-manifest.ts";
import type { ImageCache } from "../shell/cache.ts";
import { digestOf, mismatch, readDocument } from "../shell/content-store.ts";
import type { PartRequest } from "../shell/peers.ts";
import type { ImageHost } from "../shell/ports.ts";
import { type Source, sendContent, whileOpen } from "../shell/transfer.ts";
import { type LocalImages, localName } from "./local-images.ts";
import { loopbackRegistry, openLoopback } from "./loopback.ts";

/** For podman while it gets no data from the agent: it is unpacking, or pulling by itself. */
const podmanMs = 30 * 60_000;

interface Wanted extends Omit<ImageFetch, "signal" | "progress"> {
  readonly name: ImageName;
  readonly local: string;
  readonly storageFlags: readonly string[];
}

/** Shared by the replicas that wait for one image. It ends when the last of them is stopped. */
interface Pull {
  readonly abort: AbortController;
  readonly waiting: Set<ImageFetch>;
  readonly result: Promise<Failure | null>;
}

interface Transfer {
  readonly signal: AbortSignal;
  received(bytes: number): void;
}

export class Puller implements PinnedImages {
  readonly #host: ImageHost;
  readonly #images: LocalImages;
  readonly #cache: ImageCache | null;
  readonly #pulls = new Map<string, Pull>();

  /** Only a server has a cache. */
  constructor(host: ImageHost, modules: { readonly images: LocalImages; readonly cache: ImageCache | null }) {
    this.#host = host;
    this.#images = modules.images;
    this.#cache = modules.cache;
  }

  nameOf(image: string, pin: ImagePin): string {
    return localName(parseImage(image)!, pin.digest);
  }

  async fetch(fetch: ImageFetch): Promise<Failure | null> {
    const { image, pin, signal, storageFlags = [] } = fetch;
    const local = this.nameOf(image, pin);
    const key = [local, ...storageFlags].join(" ");
    const running = this.#pulls.get(key);
    const pull =
      running?.abort.signal.aborted === false
        ? running
        : this.#start(key, { ...fetch, storageFlags, local, name: parseImage(image)! });
    const leave = (): void => {
      pull.waiting.delete(fetch);
      if (pull.waiting.size === 0) pull.abort.abort();
    };
    pull.waiting.add(fetch);
    if (signal.aborted) leave();
    signal.addEventListener("abort", leave);
    const failure = await pull.result.finally(() => signal.removeEventListener("abort", leave));
    // The leader would take text after a colon for podman's output, and remove it.
    return failure && { ...failure, problem: `failed to pull image ${image} (${failure.problem})` };
  }

  #start(key: string, wanted: Wanted): Pull {
    const [abort, waiting] = [new AbortController(), new Set<ImageFetch>()];
    let total = 0;
    const transfer = {
      signal: AbortSignal.any([abort.signal, this.#host.signal]),
      received: (bytes: number): void => {
        total += bytes;
        for (const fetch of waiting) fetch.progress(total);
      },
    };
    const result = this.#pull(wanted, transfer).finally(
      () => this.#pulls.get(key) === pull && this.#pulls.delete(key),
    );
    const pull: Pull = { abort, waiting, result };
    this.#pulls.set(key, pull);
    return pull;
  }

  async #pull(wanted: Wanted, transfer: Transfer): Promise<Failure | null> {
    const { name, pin, local } = wanted;
    const { architecture, settings, store } = this.#host;
    if (!runsOn(pin.architectures, architecture))
      return { problem: wrongArchitecture(pin.architectures, [architecture]).message };
    const isRepair = wanted.storageFlags.length > 0;
    if (!isRepair && (await this.#images.has(local))) return null;
    // Marks the host as one that has images to clean up.
    await store.temporaryPath().catch(() => {});
    const hasRegistry = pin.source === "registry";
    const exact = imageText({ ...name, reference: pin.digest });
    if (!isRepair && hasRegistry && (await this.#images.tag(exact, local))) return null;
    // podman applies its policy to the name that it pulls, and a policy may list the registries that it accepts.
    const relayed = { ...name, registry: loopbackRegistry, repository: pushedRepository(name) };
    const accepted = await Promise.all([name, relayed].map((each) => settings.acceptsUnsigned(each)));
    if (hasRegistry && accepted.includes(false)) return this.#pullDirectly(wanted, transfer.signal);
    try {
      return await this.#pullFromCluster(wanted, transfer);
    } catch (error) {
      if (transfer.signal.aborted) return { problem: "it was cancelled" };
      if (!(error instanceof ImageError)) throw error;
      // This host may have a login, a mirror, a route or disk space that the servers lack. A tool's image can always be pulled directly.
      const mayHelp =
        hasRegistry &&
        (wanted.version === toolVersion ||
          hasCode(error, "images.unauthorized", "images.unreachable", "images.disk"));
      const direct = mayHelp ? await this.#pullDirectly(wanted, transfer.signal) : {};
      return direct && { ...direct, problem: error.message };
    }
  }

  async #pullFromCluster(wanted: Wanted, transfer: Transfer): Promise<Failure | null> {
    const { service, version, pin, local } = wanted;
    const { digest, bytes, manifest } = await this.#manifest(wanted, transfer.signal);
    const served = wanted.isUntrusted ? minimalManifest(bytes) : bytes;
    const parts = new Map(partsOf(manifest).map((part) => [part.digest, part.size]));
    const failed = new AbortController();
    const idle = setTimeout(
      () => failed.abort(new ImageError("images.stalled", "podman did not finish in time")),
      podmanMs,
    );
    const serve = async (request: IncomingMessage, response: ServerResponse): Promise<void> => {
      const [, kind, reference = ""] = /\/(manifests|blobs)\/([^/]+)$/.exec(request.url ?? "") ?? [];
      const size = parts.get(reference);
      if (kind === "manifests")
        return void response.writeHead(200, { "content-type": manifest.mediaType }).end(served);
      if (size === undefined) return void response.writeHead(request.url?.endsWith("/v2/") ? 200 : 404).end();
      const part = {
        service,
        version,
        digest: reference,
        manifest: digest === pin.digest ? undefined : digest,
      };
      const [chunks, { garbage }] = [this.#read(part, whileOpen(response)), this.#host.store];
      async function* counted(): AsyncGenerator<Buffer> {
        try {
          for await (const chunk of chunks) {
            idle.refresh();
            garbage.add(chunk.length);
            transfer.received(chunk.length);
            yield chunk;
          }
        } catch (error) {
          if (!response.destroyed) failed.abort(error);
          throw error;
        }
      }
      await sendContent(response, { size, offset: 0 }, counted()).catch(() => response.destroy());
    };
    try {
      using loopback = await openLoopback(serve);
      const signal = AbortSignal.any([transfer.signal, failed.signal]);
      const failure = await this.#images.pull(
        [...wanted.storageFlags, "--tls-verify=false", "--", local],
        loopback.environment,
        signal,
      );
      if (failure) failed.signal.throwIfAborted();
      return failure;
    } finally {
      clearTimeout(idle);
    }
  }

  /** This host's entry of the image. podman verifies everything else against it. */
  async #manifest(
    { service, version, pin }: Wanted,
    signal: AbortSignal,
  ): Promise<{ digest: string; bytes: Buffer; manifest: Manifest }> {
    const { architecture } = this.#host;
    for (let digest = pin.digest; ; ) {
      const bytes = await readDocument(this.#read({ service, version, digest }, signal));
      if (digestOf(bytes) !== digest) throw mismatch(digest);
      const document = parseDocument(bytes);
      if (document.type === "manifest") return { digest, bytes, manifest: document };
      const entry = digest === pin.digest && entryFor(document, architecture);
      if (!entry) throw wrongArchitecture(pin.architectures, [architecture]);
      digest = entry.digest;
    }
  }

  /** If a server fails, the next one continues at the same byte. */
  async *#read(part: PartRequest, signal: AbortSignal): AsyncGenerator<Buffer> {
    let offset = 0;
    let failure: unknown = new ImageError("images.unreachable", "no server is reachable; check agent status");
    for await (const source of this.#sources(part))
      for (let start = -1; start < offset; ) {
        start = offset;
        try {
          for await (const chunk of (await source(offset, signal)).chunks) {
            offset += chunk.length;
            yield chunk;
          }
          return;
        } catch (error) {
          signal.throwIfAborted();
          // Another server would get the same response from the registry.
          if (!hasCode(error, "images.unreachable", "images.disk", "images.denied", "images.unauthorized"))
            throw error;
          failure = error;
        }
      }
    throw failure;
  }

  /** This host first if it is a server. Workers spread over the servers. */
  async *#sources(part: PartRequest): AsyncGenerator<Source> {
    const { peers, records, machineId } = this.#host;
    const cache = this.#cache;
    if (cache)
      yield async (offset, signal) => {
        const content = await cache.part(part, { machine: null, isRelayed: false });
        return { offset, chunks: content.read(offset, signal) };
      };
    const rank = (id: string): string => digestOf(Buffer.from(machineId + id));
    const servers = (await this.#host.hosts())
      .filter(({ id, isServer, isLive }) => isServer && isLive && id !== machineId)
      .sort((a, b) => rank(a.id).localeCompare(rank(b.id)));
    for (const server of servers) yield peers.part(server, part, records.registry.changeRevision);
  }

  /** The digest of this host's manifest, if it is safe. Given an index, podman could choose an entry that was not checked. */
  async #checkedDigest(wanted: Wanted, signal: AbortSignal): Promise<string | Failure> {
    try {
      const { digest, bytes } = await this.#manifest(wanted, signal);
      if (!hasUnsafeFields(bytes)) return digest;
      return { problem: "its manifest has layer URLs or annotations for the runtime; build it without them" };
    } catch (error) {
      if (signal.aborted) return { problem: "it was cancelled" };
      if (!(error instanceof ImageError)) throw error;
      return { problem: error.message };
    }
  }

  /** With this host's own settings, and still by digest. */
  async #pullDirectly(wanted: Wanted, signal: AbortSignal): Promise<Failure | null> {
    const { name, pin, local, isUntrusted } = wanted;
    const reference = isUntrusted ? await this.#checkedDigest(wanted, signal) : pin.digest;
    if (typeof reference !== "string") return reference;
    const exact = imageText({ ...name, reference });
    const authFile = (await this.#host.settings.login({ ...name, isInsecure: false }))?.path;
    const environment = authFile ? { REGISTRY_AUTH_FILE: authFile } : {};
    const failure = await this.#images.pull(
      [...wanted.storageFlags, "--", exact],
      environment,
      AbortSignal.any([signal, AbortSignal.timeout(podmanMs)]),
    );
    if (failure || wanted.storageFlags.length > 0) return failure;
    if (!(await this.#images.tag(exact, local))) return { problem: "podman did not keep it" };
    // The cleanup removes an image only with its last name.
    await this.#images.remove(exact);
    return null;
  }
}
