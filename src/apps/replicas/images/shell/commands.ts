/** The image and registry commands, which any server performs. Methods reject with AgentError. */
import { AgentError } from "../../../../base/errors.ts";
import { SharedRun } from "../../../../base/shared-run.ts";
import { ServiceError } from "../../../../cluster/records/core/service-error.ts";
import { pushedTag } from "../../../rollout/controller/core/projects/pushed-tags.ts";
import {
  familiarName,
  loginScope,
  parseImage,
  pushedName,
  registryName,
  shortDigest,
} from "../../../spec/model/image.ts";
import { hasCode, ImageError } from "../core/errors.ts";
import { imageKeys, type KnownImage, knownImages } from "../core/records.ts";
import type { Login } from "../core/registry-settings.ts";
import type { ImageList, LoginView, PruneResult } from "../core/views.ts";
import type { Logins } from "./logins.ts";
import { mayHaveImages, queryMs } from "./peers.ts";
import type { ImageHost } from "./ports.ts";
import type { RegistryClient } from "./registry-client.ts";

const loginCheckMs = 8000;
const timeoutMs = { inventory: 20_000, prune: 120_000 } as const;

interface HostResult {
  readonly host: string;
  readonly result: Record<string, unknown>;
}

function hostsWith(
  inventories: readonly HostResult[],
  field: "unpacked" | "complete",
  digest: string,
): string[] {
  return inventories.flatMap(({ host, result: { [field]: list } }) =>
    Array.isArray(list) && list.includes(digest) ? host : [],
  );
}

function checkedRegistry(text: string): string {
  const registry = loginScope(text);
  if (/^[a-z0-9][a-z0-9.-]{0,252}(:\d{1,5})?(\/[a-z0-9._/-]{1,200})?$/.test(registry)) return registry;
  throw new ServiceError(
    "services.invalid",
    "the registry must be a host name with an optional port and path, such as ghcr.io or ghcr.io/team",
  );
}

export class ImageCommands {
  readonly #host: ImageHost;
  readonly #listing = new SharedRun(() => this.#list());
  readonly #inventory = new SharedRun(() => this.#askHosts("inventory", queryMs));
  readonly #logins: Logins;
  readonly #registry: RegistryClient;

  constructor(host: ImageHost, modules: { readonly logins: Logins; readonly registry: RegistryClient }) {
    this.#host = host;
    this.#logins = modules.logins;
    this.#registry = modules.registry;
  }

  /** It runs podman on every host, so concurrent callers share one run. */
  list(): Promise<ImageList> {
    return this.#listing.run();
  }

  async #list(): Promise<ImageList> {
    const { records } = this.#host;
    await records.sync();
    const { results, problems } = await this.#askHosts("inventory");
    const images = [...knownImages(records.catalog)].map(
      ([digest, { pin, names, tags, services, running, tool }]) => ({
        ...{ digest, source: pin.source, size: pin.size, services, running },
        names: (tags.length > 0 ? tags : names).map(familiarName),
        tools: tool ? [tool] : [],
        hosts: hostsWith(results, "unpacked", digest),
        copies: hostsWith(results, "complete", digest),
      }),
    );
    const hostCount = Math.max(results.length, await this.#host.joinedCount());
    for (const { digest, source, names, copies } of images) {
      const subject = `${names[0]} (${shortDigest(digest)})`;
      if (source !== "pushed") continue;
      if (copies.length === 0)
        problems.push(
          `no reachable host stores ${subject}, so a deploy or rollback needs a backup of it; start the hosts that are down, or push it again`,
        );
      else if (copies.length < Math.min(2, hostCount)) problems.push(`only ${copies[0]} stores ${subject}`);
    }
    return { images: images.sort((a, b) => a.names[0]!.localeCompare(b.names[0]!)), problems };
  }

  /** Why the removal of this other host could lose a pushed image, or null. No host is asked unless this server lacks one. */
  async removalProblem(host: string): Promise<string | null> {
    const { records, store } = this.#host;
    await records.sync();
    const lacking: KnownImage[] = [];
    for (const image of knownImages(records.catalog).values())
      if (image.pin.source === "pushed" && !(await store.hasImage(image.pin))) lacking.push(image);
    if (lacking.length === 0) return null;
    if (!(await this.#host.hosts()).some(({ name, isLive }) => name === host && isLive)) return null;
    const { results } = await this.#inventory.run();
    const hasResponded = results.some((each) => each.host === host);
    const names = lacking
      .filter(({ pin }) => hostsWith(results, "complete", pin.digest).join() === (hasResponded ? host : ""))
      .map(({ tags, names }) => familiarName(tags[0] ?? names[0]!));
    if (names.length === 0) return null;
    return `${host} ${hasResponded ? "has" : "may have"} the only copy of the pushed image ${names.join(", ")}; wait until agent image list shows a copy on another host, or pass --force`;
  }

  /** The versions that use the image keep it. */
  async remove(image: string): Promise<{ name: string }> {
    const { records } = this.#host;
    const parsed = parseImage(image);
    const name = parsed ? pushedName(parsed) : "";
    await records.update(imageKeys.tag(name), () => {
      if (pushedTag(records.registry, name)) return null;
      throw new ServiceError(
        "services.not-found",
        `there is no pushed tag ${JSON.stringify(image)}; see agent image list`,
      );
    });
    return { name: familiarName(name) };
  }

  /** With `all`, also the pushed tags that no kept version uses. */
  async prune(all: boolean): Promise<PruneResult> {
    const { records } = this.#host;
    await records.sync();
    const unused = [...knownImages(records.catalog).values()].filter(
      ({ services, tool }) => all && services.length === 0 && !tool,
    );
    for (const { pin, tags } of unused)
      for (const name of tags)
        await records.update(imageKeys.tag(name), () => {
          const tag = pushedTag(records.registry, name);
          return tag && tag.digest !== pin.digest ? tag : null;
        });
    const { results, problems } = await this.#askHosts("prune");
    const count = (value: unknown): number => (Number.isSafeInteger(value) ? (value as number) : 0);
    const hosts = results.map(({ host, result }) => ({
      host,
      images: count(result.images),
      bytes: count(result.bytes),
    }));
    return { tags: unused.flatMap(({ tags }) => tags.map(familiarName)), hosts, problems };
  }

  logins(): Promise<LoginView[]> {
    return this.#logins.list();
  }

  /** Stores the login only if the registry accepts it. */
  async login(text: string, { username, password }: Login): Promise<LoginView & { checked: boolean }> {
    const registry = checkedRegistry(text);
    const signal = AbortSignal.timeout(loginCheckMs);
    const checked = await this.#registry
      .checkLogin(registryName(registry), { username, password }, signal)
      .catch((error: unknown) => {
        if (!signal.aborted && !(error instanceof ImageError)) throw error;
        const problem = signal.aborted
          ? `${registry} did not respond`
          : hasCode(error, "images.unauthorized")
            ? `${registry} rejected the user name or the password`
            : (error as Error).message;
        throw new ServiceError("services.invalid", `${problem}; nothing was stored`);
      });
    const view = { registry, username, updatedAt: Math.floor(this.#host.clock.wallMs()) };
    await this.#logins.set({ ...view, password });
    return { ...view, checked };
  }

  async logout(text: string): Promise<{ registry: string }> {
    const registry = checkedRegistry(text);
    await this.#logins.remove(registry);
    return { registry };
  }

  async #askHosts(
    operation: keyof typeof timeoutMs,
    withinMs: number = timeoutMs[operation],
  ): Promise<{ results: HostResult[]; problems: string[] }> {
    const hosts = (await this.#host.hosts()).filter(mayHaveImages);
    const problems: string[] = [];
    const results = await Promise.all(
      hosts
        .toSorted((a, b) => a.name.localeCompare(b.name))
        .map(async (peer) => {
          try {
            if (!peer.isLive) throw new ImageError("images.unreachable", "it is down");
            const result = await this.#host.peers.call(peer, operation, null, withinMs);
            return [{ host: peer.name, result: (result ?? {}) as Record<string, unknown> }];
          } catch (error) {
            if (!(error instanceof AgentError)) throw error;
            problems.push(`${peer.name} is left out: ${error.message}`);
            return [];
          }
        }),
    );
    return { results: results.flat(), problems };
  }
}
