/** Finds the exact image that a name means, on the leader. */
import { ConcurrencyLimit } from "../../../../base/concurrency-limit.ts";
import { AgentError } from "../../../../base/errors.ts";
import type { ImageLookup, RegistryAccess } from "../../../deploy/services/core/image-choice.ts";
import { pushedTag } from "../../../rollout/controller/core/projects/pushed-tags.ts";
import {
  architectureIn,
  type ImageName,
  type ImagePin,
  isDigest,
  type PullPolicy,
  parseImage,
  pushedName,
} from "../../../spec/model/image.ts";
import { hasCode, ImageError } from "../core/errors.ts";
import {
  architecturesOf,
  configuredArchitectures,
  configuredVolumes,
  entryFor,
  hasSameEntries,
  nestedIndex,
  partsOf,
  runsOn,
  sizeOf,
  wrongArchitecture,
} from "../core/manifest.ts";
import { imagesFromElsewhere, knownImages, knownUnder, pinOfTag } from "../core/records.ts";
import { type ImageCache, type Origin, originOf } from "./cache.ts";
import { mismatch } from "./content-store.ts";
import type { Peer } from "./peers.ts";
import { type ImageHost, imageQueriesMax } from "./ports.ts";
import type { RegistryClient } from "./registry-client.ts";

const outagesMax = 256;
const resolveMs = 12_000;
const configMs = 5000;
/** The host runs podman to answer, and a late answer fails the deploy. */
const probeMs = 10_000;
/** From a lookup until its version is written. The tag may move meanwhile. */
const deployMs = 30_000;

export function clusterArchitectures(hosts: readonly Peer[]): string[] {
  const running = hosts.filter(({ features }) => features?.includes("podman"));
  return [...new Set(running.flatMap(({ features }) => architectureIn(features!) ?? []))].sort();
}

export class Resolver {
  readonly #host: ImageHost;
  readonly #cache: ImageCache;
  readonly #registry: RegistryClient;
  readonly #probes = new ConcurrencyLimit(imageQueriesMax);
  #anonymous: RegistryClient | undefined;
  /** The registries whose last lookup could not reach them. */
  readonly #outages = new Map<string, { readonly error: unknown; isRetrying: boolean }>();

  constructor(host: ImageHost, modules: { readonly cache: ImageCache; readonly registry: RegistryClient }) {
    this.#host = host;
    this.#cache = modules.cache;
    this.#registry = modules.registry;
  }

  async lookUp(
    image: string,
    pull?: PullPolicy,
    isDryRun = false,
    access?: RegistryAccess,
  ): Promise<ImageLookup> {
    const name = parseImage(image);
    const [hosts] = await Promise.all([this.#host.hosts(), this.#host.records.sync()]);
    const architectures = clusterArchitectures(hosts);
    const failed = (problem: string): ImageLookup => ({
      type: "failed",
      problem: `cannot use ${image}: ${problem}`,
    });
    const placed = ({ onlyOn: _onlyOn, ...pin }: ImagePin): ImagePin => {
      const able = architectures.filter((each) => runsOn(pin.architectures, each));
      return able.length === 1 && architectures.length > 1 ? { ...pin, onlyOn: able[0]! } : pin;
    };
    // Image IDs, and names that only podman can make sense of, are left to the hosts.
    if (!name) return { type: "hosts", problem: null };
    let pin = access ? undefined : this.#pushed(name);
    if (pin) this.#host.store.hold(pin.digest, deployMs);
    else if (architectures.length === 0 || name.registry === "localhost" || pull === "never")
      return { type: "hosts", problem: null };
    try {
      if (access === "anonymous") await this.#assertPublic(name);
      pin ??= await this.#orEquivalent(
        await this.#unlessDown(name, architectures, isDryRun),
        name,
        architectures,
      );
    } catch (error) {
      if (!(error instanceof AgentError)) throw error;
      if (access) return failed(error.message);
      const problem = `cannot look up ${image}: ${error.message}`;
      const isDown = hasCode(error, "images.unreachable", "images.stalled");
      const known = knownUnder(name, this.#host.records.catalog).findLast(({ isDeployed }) => isDeployed);
      if (known && (isDown || hasCode(error, "images.busy")))
        return { type: "known", problem, pin: placed(known.pin) };
      if (isDown || (await this.#hostsCan(image, error, hosts))) return { type: "hosts", problem };
      return failed(error.message);
    }
    if (architectures.length > 0 && !architectures.some((each) => runsOn(pin.architectures, each)))
      return failed(wrongArchitecture(pin.architectures, architectures).message);
    const isBuild =
      pin.source === "pushed" && pushedTag(this.#host.records.registry, pushedName(name))?.isBuild;
    const volumes = await this.#volumesOf(pin, image, architectures);
    return {
      type: "found",
      pin: placed(pin),
      ...(isBuild && { isBuild }),
      ...(volumes.length > 0 && { volumes }),
    };
  }

  /** None if the configuration cannot be read now. The replica then reports its paths, and keeps the data on its host. */
  async #volumesOf(pin: ImagePin, image: string, architectures: readonly string[]): Promise<string[]> {
    const origin = originOf(pin, image);
    const signal = AbortSignal.any([this.#host.signal, AbortSignal.timeout(configMs)]);
    try {
      const root = await this.#host.store.document(pin.digest);
      const entry =
        root?.type === "index" ? architectures.map((each) => entryFor(root, each)).find(Boolean) : undefined;
      const manifest = entry ? await this.#cache.document(entry, origin, signal) : root;
      if (manifest?.type !== "manifest") return [];
      return configuredVolumes(
        await this.#cache.bytes(manifest.config, origin, entry?.digest ?? pin.digest, signal),
      );
    } catch (error) {
      if (error instanceof AgentError || signal.aborted) return [];
      throw error;
    }
  }

  async #assertPublic(name: ImageName): Promise<void> {
    const signal = AbortSignal.any([this.#host.signal, AbortSignal.timeout(resolveMs)]);
    try {
      this.#anonymous ??= this.#registry.anonymous();
      await this.#anonymous.resolve(name, async () => true, signal);
    } catch (error) {
      if (signal.aborted) throw new ImageError("images.stalled", `${name.registry} did not respond`);
      if (!hasCode(error, "images.unauthorized")) throw error;
      throw new ImageError(
        "images.unauthorized",
        "it does not exist or is private; an operator must deploy a private repository to the project first",
      );
    }
  }

  /** A dry run does not wait for a registry that was down the last time. It tries again in the background. */
  async #unlessDown(name: ImageName, architectures: readonly string[], isDryRun: boolean): Promise<ImagePin> {
    const outage = this.#outages.get(name.registry);
    if (outage && isDryRun) {
      if (!outage.isRetrying) this.#unlessDown(name, architectures, false).catch(() => {});
      outage.isRetrying = true;
      throw outage.error;
    }
    try {
      return await this.fromRegistry(name, architectures).finally(() => this.#outages.delete(name.registry));
    } catch (error) {
      if (hasCode(error, "images.unreachable", "images.stalled") && this.#outages.size < outagesMax)
        this.#outages.set(name.registry, { error, isRetrying: false });
      throw error;
    }
  }

  /** A tag has not moved if its new index gives every host the image that a kept version already has. */
  async #orEquivalent(pin: ImagePin, name: ImageName, architectures: readonly string[]): Promise<ImagePin> {
    const { store, records } = this.#host;
    const known = knownUnder(name, records.catalog).map((image) => image.pin);
    const index = known.some(({ digest }) => digest === pin.digest) ? null : await store.document(pin.digest);
    if (index?.type !== "index") return pin;
    for (const earlier of known) {
      const other = await store.document(earlier.digest);
      if (other?.type === "index" && hasSameEntries(index, other, architectures)) return earlier;
    }
    return pin;
  }

  /** Stores the manifest, so that the tag may move or the registry go down. Rejects with AgentError. */
  async fromRegistry(name: ImageName, architectures: readonly string[]): Promise<ImagePin> {
    const { store, records } = this.#host;
    // Digests are no secret. A registry that names another repository's image must send its manifest, or it could have that image run.
    const foreign = imagesFromElsewhere(name, records.catalog);
    const signal = AbortSignal.any([this.#host.signal, AbortSignal.timeout(resolveMs)]);
    const isStored = async (digest: string): Promise<boolean> => {
      store.lease(digest);
      return !foreign.has(digest) && (await store.sizeOf(digest)) !== null;
    };
    try {
      const { digest, bytes } = await this.#registry.resolve(name, isStored, signal);
      if (bytes) await store.add(digest, [bytes]);
      for (const { digest: reference } of partsOf(await this.#cache.root(digest, { name }))) {
        if (!foreign.has(reference)) continue;
        const sent = await this.#registry.resolve({ ...name, reference }, isStored, signal);
        if (sent.digest !== reference) throw mismatch(reference);
      }
      return {
        digest,
        source: "registry",
        ...(await this.describe(digest, { name }, architectures, signal)),
      };
    } catch (error) {
      if (!signal.aborted) throw error;
      throw new ImageError("images.stalled", `${name.registry} did not respond within ${resolveMs / 1000} s`);
    }
  }

  /** The size is that of the first of `preferred` that the image has. */
  async describe(
    digest: string,
    origin: Origin,
    preferred: readonly string[],
    signal?: AbortSignal,
  ): Promise<Pick<ImagePin, "size" | "architectures">> {
    const root = await this.#cache.root(digest, origin);
    if (root.type === "manifest") {
      if (root.isArtifact)
        throw new ImageError(
          "images.invalid",
          "it is not a container image, but an artifact such as a Helm chart",
        );
      const config = await this.#cache.bytes(root.config, origin, digest, signal);
      return { size: sizeOf(root), architectures: configuredArchitectures(config) };
    }
    const entry = [...preferred, this.#host.architecture].map((each) => entryFor(root, each)).find(Boolean);
    const manifest = entry && (await this.#cache.document(entry, origin, signal));
    if (manifest?.type === "index") throw nestedIndex();
    return { size: manifest ? sizeOf(manifest) : 0, architectures: architecturesOf(root) };
  }

  /** A pushed tag, or any image of the cluster if the name has a digest. */
  #pushed(name: ImageName): ImagePin | undefined {
    const { registry, catalog } = this.#host.records;
    if (!isDigest(name.reference)) {
      const tag = pushedTag(registry, pushedName(name));
      return tag && pinOfTag(tag);
    }
    return knownImages(catalog).get(name.reference)?.pin;
  }

  /** Whether some host has an image of this name, or a login that the leader lacks. */
  async #hostsCan(image: string, error: unknown, hosts: readonly Peer[]): Promise<boolean> {
    const can = async (peer: Peer): Promise<boolean> => {
      const found = await this.#host.peers.call(peer, "probe", image, probeMs).catch(() => null);
      const { hasImage, login } = (found ?? {}) as Record<string, unknown>;
      const isUntried = login === "podman" || (login === "file" && peer.id !== this.#host.machineId);
      return hasImage === true || (isUntried && hasCode(error, "images.unauthorized"));
    };
    const asked = hosts.filter(({ isLive, features }) => isLive && features?.includes("podman"));
    return (await this.#probes.run(() => Promise.all(asked.map(can)))).includes(true);
  }
}
