/** Gets the image of HAProxy or restic into this host's podman. It keeps its own name there, so later starts need no server. */
import { AgentError } from "../../../base/errors.ts";
import type { PinnedImages } from "../../replicas/host/replica-host.ts";
import { imageText, isDigest, parseImage } from "../../spec/image.ts";
import { ImageError } from "../core/errors.ts";
import { type Tool, toolImage, toolVersion } from "../core/tools.ts";
import type { ImageHost } from "../shell/ports.ts";
import { type LocalImages, localName } from "./local-images.ts";

interface Modules {
  readonly images: LocalImages;
  readonly puller: PinnedImages;
}

export class ToolImages {
  readonly #host: ImageHost;
  readonly #modules: Modules;

  constructor(host: ImageHost, modules: Modules) {
    this.#host = host;
    this.#modules = modules;
  }

  /** Returns its name in podman. Rejects with AgentError, or with the signal's reason. */
  async fetch(tool: Tool, image: string, signal: AbortSignal): Promise<string> {
    const { images } = this.#modules;
    const name = parseImage(image);
    if (!name) return images.require(image, signal);
    // podman cannot give an image a name with a digest.
    const local = isDigest(name.reference) ? localName(name, name.reference) : imageText(name);
    for (const each of new Set([image, local])) if (await images.has(each)) return each;
    try {
      if (await images.tag(await this.#fromCluster(tool, image, signal), local)) return local;
      throw new ImageError("images.missing", `podman did not keep ${image}; check its disk`);
    } catch (error) {
      signal.throwIfAborted();
      if (!(error instanceof AgentError)) throw error;
      // The servers may run an earlier release, or lack this host's login or mirror.
      return images.require(image, signal).catch(() => Promise.reject(signal.reason ?? error));
    }
  }

  async #fromCluster(tool: Tool, image: string, signal: AbortSignal): Promise<string> {
    const { puller } = this.#modules;
    const problem = await this.#askLeader(tool, image, signal).then(
      () => "its setting has changed meanwhile",
      (error: unknown) => (error instanceof AgentError ? error.message : Promise.reject(error)),
    );
    const { name, pin } = toolImage(this.#host.records.registry, tool) ?? {};
    if (!pin || name !== image)
      throw new ImageError(
        "images.missing",
        problem.includes(image) ? problem : `failed to pull ${image}: ${problem}`,
      );
    const failure = await puller.fetch({
      service: tool,
      version: toolVersion,
      image,
      pin,
      signal,
      progress: () => {},
    });
    if (failure) throw new ImageError("images.missing", failure.problem);
    return puller.nameOf(image, pin);
  }

  async #askLeader(tool: Tool, image: string, signal: AbortSignal): Promise<void> {
    const { peers, records } = this.#host;
    const [hosts, located] = await Promise.all([this.#host.hosts(), this.#host.leader()]);
    const leader = hosts.find(({ id, url }) =>
      located?.self ? id === this.#host.machineId : url === located?.url,
    );
    if (!leader) throw new ImageError("images.unreachable", "the cluster has no leader; check agent status");
    await records.reached(await peers.pinTool(leader, { tool, name: image }, signal));
  }
}
