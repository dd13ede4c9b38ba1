/** The leader's periodic work on versions: it pins those that run an image by name, and rolls out moved tags for AutoUpdate=. */
import { AgentError } from "../../../base/errors.ts";
import { type Cluster, replicasOf } from "../../services/core/observe.ts";
import { isInProgress, type ServiceState, type Version } from "../../services/core/records.ts";
import type { LeaderAccess } from "../../services/shell/leader-access.ts";
import { type ImagePin, imagesFeature, isDigest, parseImage } from "../../spec/image.ts";
import { defaultAutoUpdateMs } from "../../spec/spec.ts";
import { wasTried } from "../core/records.ts";
import type { ImageHost } from "./ports.ts";
import { clusterArchitectures, outdatedServer, type Resolver } from "./resolver.ts";

const pinRetryMs = { first: 15_000, max: 3_600_000 } as const;

export class Updates {
  readonly #host: ImageHost;
  readonly #resolver: Resolver;
  readonly #services: Pick<LeaderAccess, "cluster" | "call">;
  /** By service. A new leader checks each service at once. */
  #checks = new Map<
    string,
    { readonly version: number; readonly dueAt: number; readonly attempts: number }
  >();

  constructor(
    host: ImageHost,
    modules: { readonly resolver: Resolver; readonly services: Pick<LeaderAccess, "cluster" | "call"> },
  ) {
    this.#host = host;
    this.#resolver = modules.resolver;
    this.#services = modules.services;
  }

  /** Does what is due. */
  async run(): Promise<void> {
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
        : Math.min(pinRetryMs.max, pinRetryMs.first * 1.5 ** (attempts - 1));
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
  }

  async #update(state: ServiceState, { spec, version }: Version, { catalog }: Cluster): Promise<void> {
    const lookup = await this.#resolver.lookUp(spec.container!.image);
    if (lookup.type !== "found")
      this.#host.logger.warn({ service: spec.name, problem: lookup.problem }, "failed to look up an image");
    else if (!wasTried(lookup.pin.digest, state, catalog))
      await this.#services.call("updateImage", spec.name, version, lookup.pin);
  }

  /** A host's report counts only if the registry has that digest in the same repository, and a server is asked before a worker. */
  async #pin({ spec, version }: Version, cluster: Cluster): Promise<void> {
    const hosts = await this.#host.hosts();
    if (outdatedServer(hosts)) return;
    const { image } = spec.container!;
    const running = replicasOf(spec.name, cluster).flatMap(
      ({ name: unit, machine, health, version: own }) => {
        const peer = hosts.find(({ id, features }) => id === machine && features?.includes(imagesFeature));
        return peer && own === version && health === "stable" ? [{ unit, peer }] : [];
      },
    );
    const [first] = running.sort((a, b) => Number(b.peer.isServer) - Number(a.peer.isServer));
    const reported =
      first && (await this.#host.peers.call(first.peer, "running", { unit: first.unit, image }));
    let pin: ImagePin | null = null;
    for (const reference of Array.isArray(reported) ? reported.filter(isDigest).slice(0, 4) : []) {
      const found = await this.#resolver
        .fromRegistry({ ...parseImage(image)!, reference }, clusterArchitectures(hosts))
        .catch(ignored);
      // podman knows both the index and its own entry, and other architectures need the index.
      if (found && (!pin || (await this.#host.store.document(reference))?.type === "index")) pin = found;
    }
    if (pin) await this.#services.call("pinImage", spec.name, version, pin);
  }
}

function ignored(error: unknown): null {
  if (error instanceof AgentError) return null;
  throw error;
}
