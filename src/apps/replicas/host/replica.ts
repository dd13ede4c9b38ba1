/** One replica on this host: performs the actions of its monitor, and reports its state. */
import { messageOf } from "../../../base/errors.ts";
import { Instant } from "../../../base/ids.ts";
import type { Timer } from "../../../base/ports.ts";
import type { FoundUnit } from "../../../units/core/driver.ts";
import { withoutProgramOutput } from "../../../units/core/program-output.ts";
import { type SystemdState, sameState, unknownState } from "../../../units/core/state.ts";
import { hasMembership } from "../../spec/membership.ts";
import { type HealthCheck, isNamedVolume } from "../../spec/spec.ts";
import type { RunState } from "../core/causes.ts";
import { type ImageData, imageDataOf, isSameSlot } from "../core/image-data.ts";
import { interrupted } from "../core/job-result.ts";
import { ReplicaMonitor } from "../core/monitor.ts";
import { configuresNetwork, containerNameOf, type ReplicaUnit, serviceOption } from "../core/unit.ts";
import { type GateVerdict, gateVerdict } from "../core/volume-gate.ts";
import { checkHealth } from "./checks.ts";
import { fetchImage, type ImageFacts } from "./image-facts.ts";
import { saveImageData } from "./image-volumes.ts";
import type { LocalReplica } from "./local-replicas.ts";
import { type Mounts, rememberDisks } from "./mounts.ts";
import { hasLink } from "./network.ts";
import { podman } from "./programs.ts";
import type { JobRecord, ReplicaRecord } from "./records.ts";
import type { Failure, ReplicaHost } from "./replica-host.ts";
import { FailureLog, failureOf, oneLine } from "./replica-log.ts";
import { ReplicaResources } from "./resources.ts";
import { createdContainer, fetchSecrets, prepareFiles, ranOutOfMemory } from "./run-files.ts";

const problemLengthMax = 500;
const pullReportMs = 1000;
const removalTimeoutMs = 60_000;

export class Replica implements LocalReplica {
  readonly #unit: ReplicaUnit;
  readonly #host: ReplicaHost;
  readonly #monitor: ReplicaMonitor;
  readonly #resources: ReplicaResources;
  #job: JobRecord | null = null;
  #order = 0;
  #reported: SystemdState = unknownState;
  /** Steps that change the unit or its files run one at a time. */
  #steps: Promise<unknown> = Promise.resolve();
  #timer: Timer | null = null;
  #closed = false;
  /** The service manager was asked to start the unit, and has not confirmed a stop since. Its reports of the state may lag. */
  #isStarted = false;
  /** Launches that have been allowed to use the volumes, and have not finished. */
  #claims = 0;
  #suspensions = 0;
  /** Counts the suspensions that have begun. */
  #suspensionSerial = 0;
  readonly #log: FailureLog;
  /** Ends the pull of a launch that is no longer current. */
  #pull: { readonly run: number; readonly abort: AbortController } | null = null;
  #pulledBytes = 0;
  /** Set while `load` or `start` keeps failing. The machine reconciler repeats them. */
  #setupFailure: Pick<SystemdState, "health" | "problem" | "restarts" | "cannotStart"> | null = null;

  constructor(unit: ReplicaUnit, host: ReplicaHost) {
    this.#unit = unit;
    this.#host = host;
    this.#resources = new ReplicaResources(unit, host);
    this.#log = new FailureLog(unit.name, host);
    const { mode, health, healthyForMs, container, memoryBytes } = unit.settings;
    const restartsEnded = (serviceOption(unit, "Restart") ?? "always") === "always";
    this.#monitor = new ReplicaMonitor({
      unit: unit.name,
      isJob: mode === "job",
      health,
      healthyForMs,
      restartsEnded,
      mayComplete: () =>
        unit.settings.mayComplete === true && !(restartsEnded && this.#resources.record.wasStable),
      isContainer: container !== null,
      memoryBytes,
    });
  }

  get unit(): ReplicaUnit {
    return this.#unit;
  }

  get imageData(): ImageData | null {
    return imageDataOf(this.#unit, this.#resources.record.imageVolumes ?? []);
  }

  get mayRun(): boolean {
    return this.#claims > 0 || this.#isStarted || this.#monitor.isUnitActive;
  }

  /** Without a check, only time shows that a tunnel is up. */
  get isReady(): boolean {
    const { health } = this.#monitor.state;
    return (
      health === "stable" ||
      (health === "healthy" && (this.#health !== null || !configuresNetwork(this.#unit.settings)))
    );
  }

  relaunch(): void {
    if (this.#monitor.isStopped || this.#monitor.result || this.#job) return;
    this.#monitor.start(this.#host.clock.now());
    this.#advance();
  }

  end(): void {
    if (this.#monitor.isStopped || this.#monitor.result) return;
    this.#monitor.finish({ health: "succeeded" });
    this.#advance();
  }

  get hasExecCheck(): boolean {
    return this.#health?.probe.type === "exec";
  }

  get isAttached(): boolean {
    return this.#resources.addresses.length > 0 && !this.#monitor.isStopped;
  }

  get #health(): HealthCheck | null {
    return this.#unit.settings.health ?? this.#resources.record.imageCheck ?? null;
  }

  get found(): FoundUnit {
    const { name } = this.#unit;
    const launched = !this.#monitor.isStopped;
    return {
      name,
      text: this.#resources.record.text,
      fenced: this.#resources.fenced,
      launched,
      order: this.#order,
      state: this.#state(),
    };
  }

  /** Reads what an earlier agent has saved. */
  async recall(record: ReplicaRecord): Promise<void> {
    await this.#resources.recall(record);
    this.#monitor.useCheck(this.#health);
    if (record.jobOrder !== undefined) this.#job = await this.#readJob(record.jobOrder);
  }

  /** `found` is what the service manager knows of the unit. */
  adopt(found: FoundUnit | undefined): void {
    if (!found || !this.#monitor.isStopped) return;
    const now = this.#host.clock.now();
    this.#resources.adopt(found);
    this.#isStarted = found.launched;
    if (found.launched) rememberDisks(this.#unit, this.#host).catch((error) => this.#warn(error));
    this.#order = this.#job?.order ?? found.order;
    const state = this.#withRunFacts(found.state);
    this.#monitor.observe(state, now);
    if (this.#job?.result) this.#monitor.finish(this.#job.result);
    else if (found.launched || this.#job)
      this.#monitor.adopt(state, this.#resources.record.earlierRestarts, now);
    this.#advance();
  }

  load(text: string, fenced: boolean): Promise<void> {
    // The unit has vanished from the service manager, and the machine will start it again.
    if (this.#reported.load === "not-found") this.#monitor.stop();
    return this.#setUp(() => this.#resources.load(text, fenced));
  }

  /** Resolves before the launch, whose problems appear in the state. */
  async start(order: number): Promise<void> {
    if (!this.#monitor.isStopped && order === this.#order) return;
    if (this.#unit.settings.mode === "job" || this.#unit.settings.mayComplete)
      await this.#setUp(async () => {
        await this.#resources.save({ jobOrder: order });
        this.#job = await this.#readJob(order);
      });
    this.#order = order;
    if (this.#job) this.#monitor.finish(this.#job.result ?? interrupted);
    else this.#monitor.start(this.#host.clock.now());
    this.#advance();
  }

  async stop(): Promise<void> {
    this.#monitor.stop();
    this.#advance();
    await this.#step(async () => {
      await this.#stopUnit();
      await this.#resources.release();
    });
    this.#advance();
  }

  async unload(): Promise<void> {
    // After a power loss, the unit that would have removed the container is gone.
    const mayHaveContainer = this.#reported.load === "not-found" && this.#unit.settings.container !== null;
    this.#monitor.stop();
    this.#advance();
    await this.#step(async () => {
      await this.#host.inner.unload(this.#unit.name);
      const removal = ["rm", "--force", "--ignore", "--volumes", containerNameOf(this.#unit.name)];
      if (mayHaveContainer)
        await podman(this.#host.commands, removal, removalTimeoutMs).catch((error) => this.#warn(error));
      await this.#resources.release();
      // An earlier release has not done this at the launch.
      if (this.imageData) await saveImageData(this.imageData, this.#host).catch((error) => this.#warn(error));
      await this.#host.records.remove(this.#unit.name);
    });
  }

  observe(state: SystemdState): void {
    this.#monitor.observe(this.#withRunFacts(state), this.#host.clock.now());
    this.#advance();
  }

  /** Gives the replica a new link to the overlay if its own was deleted. False if that failed. */
  async repairLink(): Promise<boolean> {
    try {
      if (await hasLink(this.#unit, this.#host)) return true;
      await this.#step(async () => this.isAttached && this.#resources.connect());
      this.#advance();
      return true;
    } catch (error) {
      if (this.isAttached) this.#warn(error);
      return false;
    }
  }

  fenceFired(): void {
    if (!this.#resources.fenced) return;
    this.#isStarted = false;
    this.#monitor.stop();
    this.#advance();
  }

  suspend(): () => void {
    this.#suspensions++;
    this.#suspensionSerial++;
    let isResumed = false;
    return () => {
      if (!isResumed) this.#suspensions--;
      isResumed = true;
      this.#advance();
    };
  }

  close(): void {
    this.#closed = true;
    this.#timer?.cancel();
    this.#pull?.abort.abort();
  }

  #withRunFacts(state: SystemdState): RunState {
    if (state.exitStatus === 125) return { ...state, wasCreated: createdContainer(this.#unit) };
    return state.exitStatus && ranOutOfMemory(this.#unit) ? { ...state, result: "oom-kill" } : state;
  }

  /** A step before the launch. Its failure is reported too, or the replica would seem to be starting for ever. */
  async #setUp(work: () => Promise<void>): Promise<void> {
    try {
      await this.#step(work);
      this.#setupFailure = null;
    } catch (error) {
      const problem = await this.#problemOf(failureOf("failed to install the unit", error));
      const restarts = (this.#setupFailure?.restarts ?? -1) + 1;
      if (problem !== null)
        this.#setupFailure = { health: "unhealthy", problem, restarts, cannotStart: true };
      throw error;
    } finally {
      this.#advance();
    }
  }

  #state(): SystemdState {
    const state = { ...this.#monitor.state, ...(this.#monitor.isStopped && this.#setupFailure) };
    // The result of a job may have been saved by an older agent.
    const problem = withoutProgramOutput(oneLine(state.problem ?? "")).slice(0, problemLengthMax);
    const [address, address6] = this.#resources.addresses;
    const imageVolumes = this.#resources.record.imageVolumes
      ?.map(({ target }) => target)
      .join(", ")
      .slice(0, problemLengthMax);
    return {
      ...state,
      ...(problem && { problem }),
      ...(address && { address }),
      ...(address6 && { address6 }),
      ...(imageVolumes && { imageVolumes }),
      ...(this.#pulledBytes > 0 && { pulledBytes: this.#pulledBytes }),
    };
  }

  /** Called after every change: begins the action that is due, and reports the state. */
  #advance(): void {
    if (this.#closed) return;
    const { clock } = this.#host;
    const isSuspended = this.#suspensions > 0;
    const action = isSuspended ? null : this.#monitor.next(clock.now());
    this.#timer?.cancel();
    const { wakeAt, run, result } = this.#monitor;
    if (this.#pull?.run !== run) this.#pull?.abort.abort();
    this.#timer =
      !isSuspended && Number.isFinite(wakeAt) ? clock.at(Instant(wakeAt), () => this.#advance()) : null;
    const { wasStable } = this.#resources.record;
    // A server that exits cleanly as its host shuts down must start again at boot, so its result is not saved.
    if (result && !this.#job?.result && !wasStable) this.#finishJob({ order: this.#order, result });
    this.#report();
    if (this.#unit.settings.volumes.length > 0) this.#host.local.changed();
    const isCurrent = (): boolean => !this.#closed && this.#monitor.run === run;
    if (action === "launch") void this.#launch(isCurrent);
    else if (action === "check") void this.#check(isCurrent);
    else if (action === "stop") void this.#stopForRestart(isCurrent);
  }

  #report(): void {
    const state = this.#state();
    if (sameState(state, this.#reported)) return;
    const { name: unit } = this.#unit;
    if (state.health === "unhealthy" && this.#reported.health !== "unhealthy")
      this.#host.logger.warn({ unit, problem: state.problem }, "replica is unhealthy");
    if (state.health === "stable" && this.#reported.health !== "stable" && this.#unit.settings.mayComplete)
      this.#step(() => this.#resources.save({ wasStable: true })).catch((error) => this.#warn(error));
    this.#reported = state;
    this.#host.stateChanged(unit, state);
  }

  async #launch(isCurrent: () => boolean): Promise<void> {
    const { clock } = this.#host;
    let failure: Failure | null = null;
    let isTransient = false;
    try {
      const image = await this.#fetchImage(isCurrent);
      if ("problem" in image) failure = image;
      else if (isCurrent() && this.#unit.settings.pullOnly) {
        this.#monitor.finish({ health: "succeeded" });
        this.#advance();
      } else if (isCurrent()) {
        const secrets = await fetchSecrets(this.#unit, this.#host);
        failure = await this.#withVolumes(isCurrent, (volumes) =>
          this.#step(() => this.#prepareAndStart(secrets, { volumes, ...image }, isCurrent)),
        );
      }
    } catch (error) {
      failure = failureOf("failed to prepare the replica", error);
      isTransient = true;
    }
    const problem = await this.#problemOf(failure);
    if (!isCurrent()) return;
    if (problem === null) this.#monitor.launched(clock.now());
    else this.#monitor.launchFailed(problem, isTransient, clock.now());
    this.#advance();
  }

  /** A repeated attempt counts as progress only once it gets further than the earlier ones. */
  #fetchImage(isCurrent: () => boolean): Promise<ImageFacts | Failure> {
    const { clock } = this.#host;
    const abort = new AbortController();
    this.#pull = { run: this.#monitor.run, abort };
    let reportAt = 0;
    const pulling = (bytes: number): void => {
      if (!isCurrent() || clock.now() < reportAt) return;
      reportAt = clock.now() + pullReportMs;
      this.#pulledBytes = Math.max(this.#pulledBytes, bytes);
      this.#monitor.progress(`pulling image ${this.#unit.settings.container?.image}`);
      this.#advance();
    };
    const previous = this.#resources.record.image ?? null;
    return fetchImage(this.#unit, this.#host, { previous, signal: abort.signal, pulling });
  }

  /** Waits until the replica may use its volumes. The claim follows the verdict without an await, so two launches cannot both pass. */
  async #withVolumes(
    isCurrent: () => boolean,
    launch: (volumes: Mounts["volumes"]) => Promise<Failure | null>,
  ): Promise<Failure | null> {
    const { local } = this.#host;
    if (this.#unit.settings.volumes.length === 0 && !this.#predecessor()) return launch([]);
    while (isCurrent()) {
      const verdict = this.#verdict();
      if (verdict.type === "launch") {
        this.#claims++;
        return launch(verdict.volumes).finally(() => {
          this.#claims--;
          local.changed();
        });
      }
      this.#monitor.waiting(verdict.problem);
      this.#report();
      await local.nextChange();
    }
    return null;
  }

  /** A deleted replica that is still loaded, and whose image's VOLUME this one may inherit or seed a volume from. */
  #predecessor(): LocalReplica | undefined {
    const { local, cluster } = this.#host;
    const { service, volumes } = this.#unit.settings;
    const own = this.imageData;
    if (!own || !cluster.registry.units.has(this.#unit.name)) return undefined;
    return local.all().find((other) => {
      if (other.unit.settings.service !== service || cluster.registry.units.has(other.unit.name))
        return false;
      const data = other.imageData;
      if (!data?.targets.length || !isSameSlot(data, own)) return false;
      return data.version === own.version || volumes.some(isNamedVolume);
    });
  }

  #verdict(): GateVerdict {
    const earlier = this.#predecessor()?.unit.name;
    if (earlier)
      return {
        type: "wait",
        problem: `waiting for ${earlier} to stop, because it has the data of the image's VOLUME`,
      };
    const { local, cluster } = this.#host;
    const running = local.all().filter((replica) => replica !== this && replica.mayRun);
    return gateVerdict(
      this.#unit,
      running.map(({ unit }) => unit),
      cluster,
    );
  }

  /** Returns a failure that counts as a failed start, and throws one that may pass. */
  async #prepareAndStart(
    secrets: ReadonlyMap<string, Uint8Array>,
    mounts: Mounts & ImageFacts,
    isCurrent: () => boolean,
  ): Promise<Failure | null> {
    if (!isCurrent()) return null;
    const { inner, jobs } = this.#host;
    const { name, settings } = this.#unit;
    await this.#stopUnit();
    await this.#resources.prepareNamespace();
    const problem =
      (await prepareFiles(this.#unit, secrets, this.#host)) ?? (await this.#resources.mount(mounts));
    if (problem !== null) return { problem };
    this.#monitor.useCheck(this.#health);
    await this.#resources.connect();
    const [address] = this.#resources.addresses;
    if (address && hasMembership(settings)) {
      this.#report();
      await this.#host.admission?.admit({
        service: settings.service,
        unit: name,
        address,
        isIsolated: settings.networks !== undefined,
      });
    }
    if (!isCurrent()) return null;
    if (settings.mode === "job") {
      await jobs.write(name, { order: this.#order, result: null });
      this.#job = { order: this.#order, result: null };
    }
    this.#isStarted = true;
    const refusal = await inner.start(name, this.#order).then(
      () => null,
      (error) => failureOf("the service manager refused to start the unit", error),
    );
    const { earlierRestarts } = this.#monitor;
    if (earlierRestarts !== this.#resources.record.earlierRestarts)
      await this.#resources.save({ earlierRestarts }).catch((error) => this.#warn(error));
    return refusal;
  }

  async #check(isCurrent: () => boolean): Promise<void> {
    const serial = this.#suspensionSerial;
    const failure = await checkHealth(
      this.#unit,
      this.#health,
      this.#resources.addresses[0] ?? null,
      this.#host,
    ).catch((error) => failureOf("failed to run the health check", error));
    if (failure !== null && serial !== this.#suspensionSerial) {
      if (isCurrent()) this.#monitor.repeatCheck(this.#host.clock.now());
      return this.#advance();
    }
    const problem = await this.#problemOf(failure);
    if (!isCurrent()) return;
    if (this.#host.checks) this.#host.checks[problem === null ? "passed" : "failed"]++;
    this.#monitor.checked(problem, this.#host.clock.now());
    this.#advance();
  }

  async #problemOf(failure: Failure | null): Promise<string | null> {
    return this.#closed ? null : this.#log.record(failure);
  }

  async #stopForRestart(isCurrent: () => boolean): Promise<void> {
    await this.#step(() => this.#stopUnit()).catch((error) => this.#warn(error));
    if (!isCurrent()) return;
    this.#monitor.stopped(this.#host.clock.now());
    this.#advance();
  }

  /** The unit is stopped only after the result is saved, because stopping it discards the result. */
  #finishJob(job: JobRecord): void {
    const { jobs } = this.#host;
    this.#job = job;
    this.#step(async () => {
      await jobs.write(this.#unit.name, job);
      await this.#stopUnit();
      await this.#resources.release();
      this.#advance();
    }).catch((error) => this.#warn(error));
  }

  async #stopUnit(): Promise<void> {
    await this.#host.inner.stop(this.#unit.name);
    this.#isStarted = false;
    this.#host.local.changed();
  }

  async #readJob(order: number): Promise<JobRecord | null> {
    const job = await this.#host.jobs.read(this.#unit.name);
    return job?.order === order ? job : null;
  }

  #step<Result>(work: () => Promise<Result>): Promise<Result> {
    const step = this.#steps.then(() => {
      if (this.#closed) throw new Error("the unit driver is closed");
      return work();
    });
    this.#steps = step.catch(() => {});
    return step;
  }

  #warn(error: unknown): void {
    if (this.#closed) return;
    this.#host.logger.warn({ unit: this.#unit.name, problem: messageOf(error) }, "replica task failed");
  }
}
