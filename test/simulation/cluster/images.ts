/**
 * The image of the service `web`: a tag that moves, a registry that is often down, and the real automatic updates. The checks:
 *
 * - All replicas of a version run one digest, including those that started before it was pinned.
 * - Pinning a version changes no unit.
 * - An update never repeats a digest whose rollout failed, and a bad digest is never recorded as deployed.
 */

import type { ImageLookup } from "../../../src/apps/deploy/services/core/image-choice.ts";
import { Updates } from "../../../src/apps/replicas/images/shell/updates.ts";
import { Catalog } from "../../../src/apps/rollout/controller/core/catalog.ts";
import type { ServiceState, Version } from "../../../src/apps/rollout/controller/core/records.ts";
import { replicaText } from "../../../src/apps/rollout/controller/core/template.ts";
import type { HostBuild, ImagePin } from "../../../src/apps/spec/model/image.ts";
import type { ContainerSpec } from "../../../src/apps/spec/model/spec.ts";
import { Instant } from "../../../src/base/ids.ts";
import { silent } from "../../../src/base/ports.ts";
import type { Registry } from "../../../src/units/core/registry.ts";
import { container } from "../../unit/apps/replicas/driver/sample.ts";
import type { DeployerModules } from "./deployer.ts";
import type { Life } from "./host.ts";

const checkMs = 1000;
const digestOf = (build: number): string => `sha256:${`${build}`.padStart(64, "0")}`;
const pinOf = (digest: string): ImagePin => ({ digest, source: "registry", size: 1, architectures: [] });
/** Every fourth build crashes. */
const isBad = (digest = ""): boolean => Number(digest.slice(-4)) % 4 === 2;
/** What podman has under the name on every host. The tag has moved on since. */
const localDigest = digestOf(0);

export class ImageChecker {
  readonly #modules: DeployerModules;
  /** The digest that each version's first replica ran. */
  readonly #started = new Map<number, string>();
  #build = 1;
  #tag = 0;
  readonly counts = { pins: 0, autoUpdates: 0 };

  constructor(modules: DeployerModules) {
    this.#modules = modules;
  }

  /** For a deploy. A new name has no earlier pin to keep while the registry is down. */
  container(): ContainerSpec {
    if (this.#modules.random.chance(0.8)) this.#tag++;
    const image = `registry.test/web:${this.#tag}`;
    return { ...container, image, autoUpdate: "registry", autoUpdateIntervalMs: 5000 };
  }

  act(): void {
    if (this.#modules.random.chance(0.1)) this.#build++;
  }

  readonly lookUp = async (): Promise<ImageLookup> =>
    this.#modules.random.chance(0.6)
      ? { type: "hosts", problem: "the registry is down", builds: this.#hostBuilds() }
      : { type: "found", pin: pinOf(digestOf(this.#build)) };

  #hostBuilds(): HostBuild[] {
    const build = { architecture: "amd64", id: "0".repeat(64), digest: localDigest, createdAt: 0 };
    return this.#modules.hosts.map(({ name }) => ({ ...build, machine: name, host: name }));
  }

  /** Runs the leader's periodic work in this process. */
  follow({ process, services }: Life): void {
    const peers = this.#modules.hosts.map(({ name }) => ({ id: name, features: [] }));
    const host = { clock: process, logger: silent, hosts: async () => peers };
    const updates = new Updates(
      { ...host, peers: { call: async () => [localDigest] } },
      {
        services: services!,
        cache: { complete: async () => {} },
        resolver: { lookUp: this.lookUp, fromRegistry: async ({ reference }) => pinOf(reference) },
      },
    );
    const run = (): void =>
      void updates.run().then(
        () => process.at(Instant(process.now() + checkMs), run),
        (error) => this.#modules.violate(`image updates: ${error.stack}`),
      );
    run();
  }

  /** A host starts a unit, and reads its digest from the version. Returns whether that image crashes. */
  start(unit: string, text: string, registry: Registry | undefined): boolean {
    if (!unit.startsWith("web@") || !registry) return false;
    const number = Number(/^Version=(\d+)/m.exec(text)![1]);
    const version = new Catalog(registry).version("web", number);
    if (!version) return false;
    const digest = version.image?.digest ?? version.builds?.[0]?.digest;
    if (!digest) this.#modules.violate(`version ${number} of web has neither a pin nor a build`);
    const first = this.#started.get(number) ?? digest;
    this.#started.set(number, first);
    if (digest !== first) this.#modules.violate(`version ${number} of web runs both ${first} and ${digest}`);
    return isBad(digest);
  }

  /** Checks a write of these records, as of its decision. */
  problemsOf(
    states: ServiceState[],
    versions: Version[],
    changesUnits: boolean,
    registry: Registry,
  ): string[] {
    const state = states.find(({ name }) => name === "web");
    if (!state) return [];
    const catalog = new Catalog(registry);
    const digestIn = (number?: number) => catalog.version("web", number)?.image?.digest;
    if (isBad(digestIn(state.stable?.version))) return ["web is deployed with a bad image"];
    const written = versions.find(({ spec }) => spec.name === "web");
    if (!written) return [];
    const { version, cause, image } = written;
    const before = catalog.version("web", version);
    if (before) {
      this.counts.pins++;
      const running = before.image?.digest ?? localDigest;
      if (image?.digest !== running)
        return [`version ${version} of web runs ${running}, and gets another pin`];
      const { format } = catalog.registry;
      const restarts = changesUnits || replicaText(before, {}, format) !== replicaText(written, {}, format);
      return restarts ? [`pinning version ${version} of web changes its units`] : [];
    }
    if (cause !== "auto-update") return [];
    this.counts.autoUpdates++;
    const hasFailed = catalog.state("web")!.failed.some((number) => digestIn(number) === image!.digest);
    return hasFailed ? [`an update of web repeats ${image!.digest}, which has failed`] : [];
  }
}
