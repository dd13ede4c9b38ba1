/** Gets the image of HAProxy or restic into this host's podman. It keeps its own name there, so later starts need no server. */
import { AgentError } from "../../../../base/errors.ts";
import { type ImagePin, imageText, isDigest, localNamesOf, parseImage } from "../../../spec/model/image.ts";
import { pullAgain } from "../../driver/host/images.ts";
import type { Failure, ImageFetch, PinnedImages, Refetch } from "../../driver/host/replica-host.ts";
import { hasCode, ImageError } from "../core/errors.ts";
import { refreshedImage, type Tool, type TryOut, toolImage, toolVersion } from "../core/tools.ts";
import type { ImageHost } from "../shell/ports.ts";
import { RegistryClient } from "../shell/registry-client.ts";
import { type LocalImages, localName } from "./local-images.ts";

const lookupMs = 8000;

interface Modules {
  readonly images: LocalImages;
  readonly puller: PinnedImages;
}

function toolFetch(tool: Tool, image: string, pin: ImagePin, signal: AbortSignal): ImageFetch {
  return { service: tool, version: toolVersion, image, pin, signal, progress: () => {} };
}

export class ToolImages {
  readonly #host: ImageHost;
  readonly #modules: Modules;

  constructor(host: ImageHost, modules: Modules) {
    this.#host = host;
    this.#modules = modules;
  }

  /** Returns its name in podman. Rejects with AgentError, or with the signal's reason. */
  async fetch(tool: Tool, image: string, signal: AbortSignal, tryOut?: TryOut): Promise<string> {
    const { images, puller } = this.#modules;
    const local = await this.#anyCopy(tool, image, signal);
    await this.#prepare(tool, image, local, signal);
    const pin = refreshedImage(this.#host.records.registry, tool, image)?.pin;
    if (!tryOut || !pin) return local;
    const pinned = puller.nameOf(image, pin);
    const id = await images.idOf(pinned);
    if (id === null) await this.#pull(tool, image, pin, signal);
    else if (id === (await images.idOf(local))) return local;
    await this.#prepare(tool, image, pinned, signal);
    await tryOut(pinned);
    // A name with a digest cannot be given, and never means another image.
    if (!local.includes("@")) await this.#prepare(tool, image, await this.#tag(pinned, local), signal);
    return local;
  }

  /** An image that cannot be repaired is still tried, because it may be the only copy. */
  async #prepare(tool: Tool, image: string, name: string, signal: AbortSignal): Promise<void> {
    const { records, commands, logger, imageChecker } = this.#host;
    const { images, puller } = this.#modules;
    const fetch = async (refetch: Refetch): Promise<Failure | null> => {
      await records.sync();
      const recorded = toolImage(records.registry, tool);
      const pin = recorded?.name === image && recorded.pin;
      if (!pin || (await images.idOf(puller.nameOf(image, pin))) !== (await images.idOf(name)))
        return pullAgain({ image, mayPull: true }, refetch, commands);
      return puller.fetch({ ...toolFetch(tool, image, pin, signal), storageFlags: refetch.storageFlags });
    };
    const damage = await (await imageChecker()).prepare({ name, hasFailed: false, fetch });
    if (damage) logger.warn({ image, problem: damage.problem }, "using a damaged image");
  }

  async #anyCopy(tool: Tool, image: string, signal: AbortSignal): Promise<string> {
    const { images, puller } = this.#modules;
    const name = parseImage(image);
    if (!name) return images.require(image, signal);
    // podman cannot give an image a name with a digest.
    const local = isDigest(name.reference) ? localName(name, name.reference) : imageText(name);
    for (const each of new Set([...localNamesOf(image), local])) if (await images.has(each)) return each;
    const obstacle = await this.#askLeader(tool, image, signal).then(
      () => new ImageError("images.missing", `${image} is no longer the cluster's image of ${tool}`),
      (error: unknown) => (error instanceof AgentError ? error : Promise.reject(error)),
    );
    signal.throwIfAborted();
    const recorded = toolImage(this.#host.records.registry, tool);
    if (recorded?.name !== image) return this.#pullDirectly(image, obstacle, signal);
    await this.#pull(tool, image, recorded.pin, signal);
    return this.#tag(puller.nameOf(image, recorded.pin), local);
  }

  async #pull(tool: Tool, image: string, pin: ImagePin, signal: AbortSignal): Promise<void> {
    const failure = await this.#modules.puller.fetch(toolFetch(tool, image, pin, signal));
    if (failure) throw new ImageError("images.missing", failure.problem);
  }

  async #tag(pinned: string, local: string): Promise<string> {
    if (await this.#modules.images.tag(pinned, local)) return local;
    throw new ImageError("images.missing", `podman did not keep ${local}`);
  }

  /** The servers may lack this host's login or mirror. */
  async #pullDirectly(image: string, obstacle: Error, signal: AbortSignal): Promise<string> {
    if (hasCode(obstacle, "images.missing") && !(await this.#findsItself(image, signal))) throw obstacle;
    this.#host.logger.warn(
      { image, problem: obstacle.message },
      "the servers cannot supply an image; pulling it directly",
    );
    return this.#modules.images.require(image, signal).catch((error: Error) => {
      throw new ImageError("images.missing", `${error.message}; from the servers: ${obstacle.message}`);
    });
  }

  /** Without a way to the registry, podman would take minutes to fail, and hide the cause meanwhile. */
  #findsItself(image: string, signal: AbortSignal): Promise<boolean> {
    const registry = new RegistryClient({ settings: this.#host.settings, loginFor: async () => null });
    const limit = AbortSignal.any([signal, AbortSignal.timeout(lookupMs)]);
    return registry
      .resolve(parseImage(image)!, async () => true, limit)
      .then(
        () => true,
        () => false,
      );
  }

  async #askLeader(tool: Tool, image: string, signal: AbortSignal): Promise<void> {
    const { peers, records } = this.#host;
    const [hosts, located] = await Promise.all([this.#host.hosts(), this.#host.leader()]);
    const leader = hosts.find(({ id, url }) =>
      located?.self ? id === this.#host.machineId : url === located?.url,
    );
    if (!leader)
      throw new ImageError("images.missing", `cannot get ${image} without a leader; check agent status`);
    await records.reached(await peers.pinTool(leader, { tool, name: image }, signal));
  }
}
