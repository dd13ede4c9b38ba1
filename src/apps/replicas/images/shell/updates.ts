/** The leader's periodic work on versions: it pins those that run an image by name, and rolls out moved tags for AutoUpdate=. */

import { backoffMs } from "../../../../base/backoff.ts";
import { AgentError } from "../../../../base/errors.ts";
import { serviceCommands } from "../../../deploy/services/api/commands.ts";
import type { LeaderAccess } from "../../../deploy/services/shell/leader-access.ts";
import { type Cluster, replicasOf } from "../../../rollout/controller/core/observe.ts";
import { isInProgress, type ServiceState, type Version } from "../../../rollout/controller/core/records.ts";
import { defaultAutoUpdateMs } from "../../../spec/model/container.ts";
import { type ImagePin, isDigest, parseImage } from "../../../spec/model/image.ts";
import { keepsData } from "../../../spec/model/mounts.ts";
import { hasCode } from "../core/errors.ts";
import { runsOn } from "../core/manifest.ts";
import { wasTried } from "../core/records.ts";
import { type ImageCache, originOf } from "./cache.ts";
import type { Peer } from "./peers.ts";
import type { ImageHost } from "./ports.ts";
import { clusterArchitectures, type Resolver } from "./resolver.ts";

const pinRetryMs = { first: 15_000, max: 3_600_000 } as const;

export class Updates {
  readonly #host: ImageHost;
  readonly #resolver: Resolver;
  readonly #cache: ImageCache;
  readonly #services: Pick<LeaderAccess, "cluster" | "send">;
  /** By service. A new leader checks each service at once. */
  #checks = new Map<
    string,
    { readonly version: number; readonly dueAt: number; readonly attempts: number }
  >();

  constructor(
    host: ImageHost,
    modules: {
      readonly resolver: Resolver;
      readonly cache: ImageCache;
      readonly services: Pick<LeaderAccess, "cluster" | "send">;
    },
  ) {
    this.#host = host;
    this.#resolver = modules.resolver;
    this.#cache = modules.cache;
    this.#services = modules.services;
  }

  /** Does what is due, and returns the time until more is. */
  async run(): Promise<number> {
    const { clock, logger } = this.#host;
    const names = [...(this.#services.cluster?.catalog.names ?? [])];
    this.#checks = new Map([...this.#checks].filter(([name]) => names.includes(name)));
    for (const name of names) {
      const { cluster } = this.#services;
      const state = cluster?.catalog.state(name);
      const version = cluster?.catalog.version(name, state?.stable?.version);
      const container = version?.spec.container;
      if (
        !cluster ||
        !state ||
        !container ||
        version.pull === "never" ||
        state.removing ||
        isInProgress(state.rollout.phase) ||
        state.rollout.phase === "paused"
      )
        continue;
      if (
        version.image
          ? !container.autoUpdate
          : (parseImage(container.image)?.registry ?? "localhost") === "localhost"
      )
        continue;
      const last = [this.#checks.get(name)].find((check) => check?.version === version.version);
      if (last && clock.now() < last.dueAt) continue;
      const attempts = (last?.attempts ?? 0) + 1;
      const waitMs = version.image
        ? (container.autoUpdateIntervalMs ?? defaultAutoUpdateMs)
        : backoffMs(pinRetryMs, attempts);
      this.#checks.set(name, { version: version.version, dueAt: clock.now() + waitMs, attempts });
      try {
        await (version.image ? this.#update(state, version, cluster) : this.#pin(version, cluster));
      } catch (error) {
        if (!(error instanceof AgentError)) throw error;
        logger[version.image ? "warn" : "debug"](
          { service: name, problem: error.message },
          "failed to look up an image",
        );
      }
    }
    const waits = [...this.#checks.values()].map(({ dueAt }) => dueAt - clock.now());
    return Math.min(...waits.filter((ms) => ms > 0));
  }

  async #update(state: ServiceState, { spec, version, image }: Version, { catalog }: Cluster): Promise<void> {
    const name = spec.container!.image;
    const lookup = await this.#resolver.lookUp(name);
    if (lookup.type !== "found")
      return this.#host.logger.warn(
        { service: spec.name, problem: lookup.problem },
        "failed to look up an image",
      );
    // A build goes live only through a deploy of this project.
    if (lookup.isBuild) return;
    const { pin } = lookup;
    // Once its pushed tag is removed, the name means a registry's image, which may be a stranger's.
    if (wasTried(pin.digest, state, catalog) || (image!.source === "pushed" && pin.source !== "pushed"))
      return;
    // A failed version is never tried again, so a registry's temporary failure must not cause one. Hosts can pull despite a full disk here.
    await this.#cache
      .complete(pin.digest, originOf(pin, name), clusterArchitectures(await this.#host.hosts()))
      .catch((error) => hasCode(error, "images.disk") || Promise.reject(error));
    await this.#services.send(serviceCommands.updateImage, { body: { service: spec.name, version, pin } });
  }

  /** A host's report counts only if the registry has that digest in the same repository. */
  async #pin(version: Version, cluster: Cluster): Promise<void> {
    const hosts = await this.#host.hosts();
    const name = parseImage(version.spec.container!.image)!;
    const architectures = clusterArchitectures(hosts);
    let pin: ImagePin | null = null;
    for (const reference of await this.#runningDigests(version, cluster, hosts)) {
      const found = await this.#resolver
        .fromRegistry({ ...name, reference }, architectures)
        .catch((error) => (hasCode(error, "images.missing") ? null : Promise.reject(error)));
      // A host may run another architecture's image by emulation, which a pin would end.
      if (!found || !architectures.every((each) => runsOn(found.architectures, each))) continue;
      // podman knows both the index and its own entry, and hosts that join later may need the index.
      if (!pin || (await this.#host.store.document(reference))?.type === "index") pin = found;
    }
    if (!pin) return;
    const body = { service: version.spec.name, version: version.version, pin };
    await this.#services.send(serviceCommands.pinImage, { body });
  }

  /**
   * Those of one replica, on a server if possible. With volumes, those that all replicas share: they may run different builds, and a
   * pin would give one of them another program for its data.
   */
  async #runningDigests(
    { spec, version }: Version,
    cluster: Cluster,
    hosts: readonly Peer[],
  ): Promise<string[]> {
    const replicas = replicasOf(spec.name, cluster);
    const running = replicas.flatMap(({ name: unit, machine, health, version: own }) => {
      const peer = hosts.find(({ id }) => id === machine);
      return peer && own === version && health === "stable" ? [{ unit, peer }] : [];
    });
    if (keepsData(spec) && running.length < replicas.length) return [];
    running.sort((a, b) => Number(b.peer.isServer) - Number(a.peer.isServer));
    const [first = [], ...others] = await Promise.all(
      (keepsData(spec) ? running : running.slice(0, 1)).map(async ({ unit, peer }) => {
        const reported = await this.#host.peers.call(peer, "running", { unit, image: spec.container!.image });
        return Array.isArray(reported) ? reported.filter(isDigest).slice(0, 4) : [];
      }),
    );
    return first.filter((digest) => others.every((each) => each.includes(digest)));
  }
}
