/** What a replica holds on its host: its record, its unit in the service manager, its mounts and its addresses. */
import { hostname } from "node:os";
import { isDeepStrictEqual } from "node:util";
import type { FoundUnit } from "../../../units/core/driver.ts";
import { ServiceError } from "../../spec/errors.ts";
import { isHostPath } from "../../spec/volumes.ts";
import { renderUnit } from "../core/render.ts";
import { configuresNetwork, type ReplicaUnit } from "../core/unit.ts";
import { cgroupControllers, findInit } from "./host-facts.ts";
import type { ImageFacts } from "./image-facts.ts";
import { type Mounts, prepareMounts } from "./mounts.ts";
import {
  attach,
  detach,
  dropNamespace,
  readAddresses,
  redirectDockerResolver,
  resolverServices,
  writeEtcFiles,
  writeResolver,
} from "./network.ts";
import { podmanDisablesCgroups } from "./programs.ts";
import type { ReplicaRecord } from "./records.ts";
import type { ReplicaHost } from "./replica-host.ts";
import { removeRunFiles } from "./run-files.ts";

/** The caller runs one method at a time. */
export class ReplicaResources {
  readonly #unit: ReplicaUnit;
  readonly #host: ReplicaHost;
  #record: ReplicaRecord = { text: "", earlierRestarts: 0 };
  #addresses: readonly string[] = [];
  /** The text that the service manager has. */
  #rendered = "";
  #fenced = false;

  constructor(unit: ReplicaUnit, host: ReplicaHost) {
    this.#unit = unit;
    this.#host = host;
  }

  get record(): ReplicaRecord {
    return this.#record;
  }

  get addresses(): readonly string[] {
    return this.#addresses;
  }

  get fenced(): boolean {
    return this.#fenced;
  }

  async recall(record: ReplicaRecord): Promise<void> {
    this.#record = record;
    this.#addresses = await readAddresses(this.#unit);
  }

  adopt({ text, fenced }: FoundUnit): void {
    this.#rendered = text;
    this.#fenced = fenced;
  }

  async load(text: string, fenced: boolean): Promise<void> {
    // The unit mounts these files, which a replica that an earlier release has launched lacks.
    await writeEtcFiles(this.#unit, this.#record.instance, this.#host);
    const rendered = await this.#render();
    await this.save({ text });
    this.#fenced = fenced;
    await this.#loadUnit(rendered);
  }

  async save(changes: Partial<ReplicaRecord>): Promise<void> {
    const record = { ...this.#record, ...changes };
    await this.#host.records.write(this.#unit.name, record);
    this.#record = record;
  }

  /** Call it before a launch. Throws `services.unavailable` until the owner of the replica's pod is ready. */
  async prepareNamespace(): Promise<void> {
    const { service, pod = service } = this.#unit.settings;
    if (
      pod !== service &&
      !this.#host.local
        .podOf(this.#unit)
        .some(({ unit, isReady }) => unit.settings.service === pod && isReady)
    )
      throw new ServiceError("services.unavailable", `waiting for ${pod}, whose network it shares`);
    if (configuresNetwork(this.#unit.settings)) await dropNamespace(this.#unit, this.#host);
    this.#relaunchPod();
  }

  #relaunchPod(): void {
    if (!configuresNetwork(this.#unit.settings)) return;
    for (const other of this.#host.local.podOf(this.#unit))
      if (!configuresNetwork(other.unit.settings)) other.relaunch();
  }

  /** Attaches the namespace, and writes the files that depend on its addresses. */
  async connect(): Promise<void> {
    if (this.#unit.settings.network === "overlay") this.#addresses = await attach(this.#unit, this.#host);
    if (this.#addresses.length > 0 && this.#unit.settings.container?.dockerResolver)
      await redirectDockerResolver(this.#unit, this.#host);
    await writeResolver(this.#unit, this.#host);
    await writeEtcFiles(this.#unit, this.#record.instance, this.#host);
  }

  /** Returns a problem that the operator has to fix, or null. Loads the unit again if the image or the volumes change it. */
  async mount(mounts: Mounts & ImageFacts): Promise<string | null> {
    const { volumes, imageVolumes, imageCheck, image } = mounts;
    const problem =
      volumes.length + imageVolumes.length > 0 ? await prepareMounts(this.#unit, mounts, this.#host) : null;
    if (problem !== null || !this.#unit.settings.container) return problem;
    const instance = volumes.find((volume) => volume && !isHostPath(volume))?.instance ?? 1;
    const saved = { instance: 1, imageVolumes: [], imageCheck: null, image: null, ...this.#record };
    const record = { ...saved, instance, imageVolumes, imageCheck, image };
    if (!isDeepStrictEqual(record, saved)) await this.save(record);
    const rendered = await this.#render();
    if (rendered !== this.#rendered) await this.#loadUnit(rendered);
    return null;
  }

  async #render(): Promise<string> {
    const { imageVolumes = [], instance = 1, image = null } = this.#record;
    const { container, oneOff } = this.#unit.settings;
    return renderUnit(this.#unit, {
      ...{ imageVolumes, instance, image },
      node: { name: hostname(), id: this.#host.cluster.machine },
      driver: this.#host.driver,
      hasDns: this.#host.dns?.isExpected ?? false,
      resolverServices: resolverServices(),
      disablesCgroups: await podmanDisablesCgroups(),
      passesOutput: container !== null && (await this.#host.inspector.passesOutput()),
      runtimePath: container?.securityOptions?.includes("no-new-privileges")
        ? await this.#host.inspector.runtimePath()
        : null,
      controllers: cgroupControllers(),
      initPath: container?.init || oneOff ? findInit(this.#host.commands) : null,
    });
  }

  async #loadUnit(rendered: string): Promise<void> {
    await this.#host.inner.load(this.#unit.name, rendered, this.#fenced);
    this.#rendered = rendered;
  }

  /** Gives up the addresses and the secrets. */
  async release(): Promise<void> {
    if (this.#unit.settings.network === "overlay" && (await detach(this.#unit, this.#host)))
      this.#relaunchPod();
    this.#addresses = [];
    await removeRunFiles(this.#unit, this.#host);
  }
}
