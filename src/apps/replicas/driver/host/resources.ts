/** What a replica holds on its host: its records, its unit in the service manager, its mounts and its addresses. */

import { hostname } from "node:os";
import { isDeepStrictEqual } from "node:util";
import { messageOf } from "../../../../base/errors.ts";
import { SerialQueue } from "../../../../base/serial-queue.ts";
import { unavailable } from "../../../../cluster/records/core/service-error.ts";
import type { FoundUnit } from "../../../../units/core/driver.ts";
import { type PrivateValues, withPrivateValues } from "../../../spec/model/private-values.ts";
import type { HealthCheck } from "../../../spec/model/spec.ts";
import { isHostPath } from "../../../spec/model/volumes.ts";
import { type ImageData, imageDataOf } from "../core/image-data.ts";
import { containerFiles } from "../core/private-files.ts";
import { renderUnit } from "../core/render.ts";
import { configuresNetwork, containerNameOf, type ReplicaUnit } from "../core/unit.ts";
import { cgroupControllers, findInit } from "./host-facts.ts";
import type { ImageFacts } from "./image-facts.ts";
import { saveImageData } from "./image-volumes.ts";
import { absentPathsOf, type Mounts, prepareMounts } from "./mounts.ts";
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
import { readPrivateValues, removePodmanSecrets, writePrivateFiles } from "./private-files.ts";
import { podman, podmanDisablesCgroups } from "./programs.ts";
import type { JobRecord, ReplicaRecord } from "./records.ts";
import type { Failure, ReplicaHost } from "./replica-host.ts";
import type { ReplicaLease } from "./replica-lease.ts";
import { failureOf } from "./replica-log.ts";
import { removeRunFiles } from "./run-files.ts";

const removalTimeoutMs = 60_000;

/** Call the methods that change the unit or its files inside `step`. */
export class ReplicaResources {
  readonly #unit: ReplicaUnit;
  readonly #host: ReplicaHost;
  readonly lease: ReplicaLease | null;
  readonly #steps = new SerialQueue();
  /** The text that the service manager has. */
  #rendered = "";
  record: ReplicaRecord = { text: "", earlierRestarts: 0, verifiesRedirects: true };
  /** The marker or the result of the current order. */
  job: JobRecord | null = null;
  addresses: readonly string[] = [];
  fenced = false;
  /** The service manager was asked to start the unit, and has not confirmed a stop since. Its reports of the state may lag. */
  isStarted = false;
  isClosed = false;

  constructor(unit: ReplicaUnit, host: ReplicaHost, lease: ReplicaLease | null = null) {
    this.lease = lease;
    this.#unit = unit;
    this.#host = host;
  }

  get imageData(): ImageData | null {
    return imageDataOf(this.#unit, this.record.imageVolumes ?? []);
  }

  get healthCheck(): HealthCheck | null {
    return this.#unit.settings.health ?? this.record.imageCheck ?? null;
  }

  step<Result>(work: () => Promise<Result>): Promise<Result> {
    return this.#steps.run(() => {
      if (this.isClosed) throw new Error("the unit driver is closed");
      return work();
    });
  }

  close(): void {
    this.isClosed = true;
    this.lease?.close();
  }

  readonly warn = (error: unknown): void => {
    if (this.isClosed) return;
    this.#host.logger.warn({ unit: this.#unit.name, problem: messageOf(error) }, "replica task failed");
  };

  async recall(record: ReplicaRecord): Promise<void> {
    this.record = record;
    const values = this.#unit.settings.valuesOf === undefined ? null : readPrivateValues(this.#unit);
    if (values) this.useValues(values);
    this.addresses = await readAddresses(this.#unit);
    if (record.jobOrder !== undefined) await this.#readJob(record.jobOrder);
  }

  /** Puts the private values in place of their placeholders, for all that share the unit. */
  useValues(values: PrivateValues): void {
    Object.assign(this.#unit, withPrivateValues(this.#unit, values));
  }

  /** Call it when the image is known, and the unit has its private values. */
  async writePrivateFiles(): Promise<void> {
    const { container } = this.#unit.settings;
    const files = container && containerFiles(this.#unit, container, this.record.image ?? container.image);
    if (files?.podmanSecrets.size) await this.save({ podmanSecrets: [...files.podmanSecrets.keys()] });
    await writePrivateFiles(this.#unit, files, this.#host);
  }

  adopt({ text, fenced, launched }: FoundUnit): void {
    this.#rendered = text;
    this.fenced = fenced;
    this.isStarted = launched;
  }

  async load(text: string, fenced: boolean): Promise<void> {
    // The unit needs these files, which a replica that an earlier release has launched lacks.
    await writeEtcFiles(this.#unit, this.record.instance, this.#host);
    if (this.isStarted && this.#unit.settings.valuesOf === undefined) await this.writePrivateFiles();
    const rendered = await this.#render();
    await this.save({ text });
    this.fenced = fenced;
    await this.#loadUnit(rendered);
  }

  async save(changes: Partial<ReplicaRecord>): Promise<void> {
    const record = { ...this.record, ...changes };
    await this.#host.records.write(this.#unit.name, record);
    this.record = record;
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
      throw unavailable(`waiting for ${pod}, whose network it shares`);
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
    if (this.#unit.settings.network === "overlay") this.addresses = await attach(this.#unit, this.#host);
    if (this.addresses.length > 0 && this.#unit.settings.container?.dockerResolver)
      await redirectDockerResolver(this.#unit, this.#host);
    await writeResolver(this.#unit, this.#host);
    await writeEtcFiles(this.#unit, this.record.instance, this.#host);
  }

  /** Returns a problem that the operator has to fix, or null. Loads the unit again if the image or the volumes change it. */
  async mount(mounts: Mounts & ImageFacts): Promise<string | null> {
    const { volumes, imageVolumes, imageCheck, image } = mounts;
    const absentPaths = absentPathsOf(this.#unit);
    if (absentPaths.length > 0)
      this.#host.logger.info(
        { unit: this.#unit.name, paths: absentPaths },
        "not mounting missing host paths",
      );
    const problem =
      volumes.length + imageVolumes.length > 0
        ? await prepareMounts(this.#unit, { ...mounts, absentPaths }, this.#host)
        : null;
    if (problem !== null || !this.#unit.settings.container) return problem;
    const instance = volumes.find((volume) => volume && !isHostPath(volume))?.instance ?? 1;
    const saved = {
      instance: 1,
      imageVolumes: [],
      imageCheck: null,
      image: null,
      absentPaths: [],
      ...this.record,
    };
    const record = { ...saved, instance, imageVolumes, imageCheck, image, absentPaths };
    if (!isDeepStrictEqual(record, saved)) await this.save(record);
    const rendered = await this.#render();
    if (rendered !== this.#rendered) await this.#loadUnit(rendered);
    return null;
  }

  async #render(): Promise<string> {
    const { imageVolumes = [], instance = 1, absentPaths = [] } = this.record;
    const { container, oneOff } = this.#unit.settings;
    return renderUnit(this.#unit, {
      imageVolumes,
      absentPaths,
      instance,
      node: { name: hostname(), id: this.#host.cluster.machine },
      driver: this.#host.driver,
      lease: this.lease?.place,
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
    this.lease?.install();
    await this.#host.inner.load(this.#unit.name, rendered, this.fenced);
    this.#rendered = rendered;
  }

  async orderJob(order: number): Promise<void> {
    await this.save({ jobOrder: order });
    await this.#readJob(order);
  }

  async #readJob(order: number): Promise<void> {
    const job = await this.#host.jobs.read(this.#unit.name);
    this.job = job?.order === order ? job : null;
  }

  /** A launch that is cancelled meanwhile leaves no marker, or the run would count as started. */
  async markJob(order: number, signal: AbortSignal): Promise<void> {
    await this.#host.jobs.write(this.#unit.name, { order, result: null });
    if (signal.aborted) await this.#host.jobs.remove(this.#unit.name);
    else this.job = { order, result: null };
  }

  /** Queues its own step. The unit is stopped only after the result is saved, because stopping it discards the result. */
  finishJob(job: JobRecord): Promise<void> {
    this.job = job;
    return this.step(() => this.#host.jobs.write(this.#unit.name, job).then(() => this.stop()));
  }

  startUnit(order: number): Promise<Failure | null> {
    this.isStarted = true;
    return this.#host.inner.start(this.#unit.name, order).then(
      () => null,
      (error) => failureOf("the service manager refused to start the unit", error),
    );
  }

  async stopUnit(): Promise<void> {
    const wasFrozen = await this.#endUnit(() => this.#host.inner.stop(this.#unit.name));
    this.isStarted = false;
    this.#host.local.changed();
    if (wasFrozen) await this.#removeContainer();
  }

  /** True if a freeze may have kept the unit from removing its container. */
  async #endUnit(end: () => Promise<void>): Promise<boolean> {
    if (this.lease) return this.lease.stop(end);
    await end();
    return false;
  }

  async #removeContainer(): Promise<void> {
    if (!this.#unit.settings.container) return;
    const removal = ["rm", "--force", "--ignore", "--volumes", containerNameOf(this.#unit.name)];
    const remove = () => podman(this.#host.commands, removal, removalTimeoutMs).catch(this.warn);
    // If conmon was killed, the first attempt only records that the container has ended.
    if ((await remove())?.status === 125) await remove();
  }

  fenceFired(): void {
    this.isStarted = false;
  }

  async stop(): Promise<void> {
    await this.stopUnit();
    await this.#release();
  }

  async unload(mayHaveContainer: boolean): Promise<void> {
    const wasFrozen = await this.#endUnit(() => this.#host.inner.unload(this.#unit.name));
    if (mayHaveContainer || wasFrozen) await this.#removeContainer();
    await this.#release();
    await removePodmanSecrets(this.record.podmanSecrets ?? [], this.#host).catch(this.warn);
    // An earlier release has not done this at the launch.
    if (this.imageData) await saveImageData(this.imageData, this.#host).catch(this.warn);
    this.lease?.uninstall();
    await this.#host.records.remove(this.#unit.name);
  }

  /** Gives up the addresses and the secrets. */
  async #release(): Promise<void> {
    if (this.#unit.settings.network === "overlay" && (await detach(this.#unit, this.#host)))
      this.#relaunchPod();
    this.addresses = [];
    await removeRunFiles(this.#unit, this.#host);
  }
}
