/** One replica on this host: performs the actions of its monitor, and reports its state. */

import { Instant } from "../../../../base/ids.ts";
import type { Timer } from "../../../../base/ports.ts";
import type { FoundUnit } from "../../../../units/core/driver.ts";
import { type SystemdState, sameState, unknownState } from "../../../../units/core/state.ts";
import { defaultRollout } from "../../../spec/model/spec.ts";
import { isSameName, nameOfMount, type Volume } from "../../../spec/model/volumes.ts";
import type { RunState } from "../core/causes.ts";
import type { ImageData } from "../core/image-data.ts";
import { interrupted } from "../core/job-result.ts";
import { ReplicaMonitor } from "../core/monitor.ts";
import { PrimaryCheck } from "../core/primary-check.ts";
import { withoutProgramOutput } from "../core/program-output.ts";
import { configuresNetwork, type ImageVolume, type ReplicaUnit, serviceOption } from "../core/unit.ts";
import { recordsOf } from "../core/volume-gate.ts";
import { type CheckState, checkHealth, checkPrimary, checkRoutePorts } from "./checks.ts";
import { checkImageDevices, hasUntrustedImage } from "./image-devices.ts";
import { checkImageMetadata } from "./image-facts.ts";
import { Launch } from "./launch.ts";
import { ListenerWatch } from "./listener-watch.ts";
import type { LocalReplica } from "./local-replicas.ts";
import { rememberDisks } from "./mounts.ts";
import { hasLink } from "./network.ts";
import { kill } from "./programs.ts";
import type { ReplicaRecord } from "./records.ts";
import type { Failure, ReplicaHost } from "./replica-host.ts";
import { leaseOf } from "./replica-lease.ts";
import { FailureLog, failureOf, oneLine } from "./replica-log.ts";
import { ReplicaResources } from "./resources.ts";
import { RouteProbe } from "./route-probe.ts";
import { containerPidOf, createdContainer, ranOutOfMemory } from "./run-files.ts";
import { openFileProblem, WriteWindow } from "./write-window.ts";

const problemLengthMax = 500;

export class Replica implements LocalReplica {
  readonly unit: ReplicaUnit;
  readonly #host: ReplicaHost;
  readonly #monitor: ReplicaMonitor;
  readonly #primary: PrimaryCheck | undefined;
  readonly #resources: Readonly<ReplicaResources>;
  readonly #routeProbe: RouteProbe;
  readonly #listeners: ListenerWatch;
  readonly #writeWindow: WriteWindow;
  #order = 0;
  #reported: SystemdState = unknownState;
  #timer: Timer | null = null;
  /** A cancelled launch stays here until its phase ends, and the next one may begin before that. */
  readonly #launches = new Set<Launch>();
  readonly #suspensions = new Set<() => void>();
  /** The latest health check may have met a frozen process. */
  #wasCheckSuspended = false;
  readonly #log: FailureLog;
  /** A repeated pull counts as progress only once it gets further than the earlier ones. */
  #pulledBytes = 0;
  /** Set while `load` or `start` keeps failing. The machine reconciler repeats them. */
  #setupFailure: Pick<SystemdState, "health" | "problem" | "restarts" | "cannotStart"> | null = null;

  constructor(unit: ReplicaUnit, host: ReplicaHost) {
    this.unit = unit;
    this.#host = host;
    this.#resources = new ReplicaResources(
      unit,
      host,
      leaseOf(unit, host, () => this.#leaseChanged()),
    );
    this.#primary = unit.settings.primary && new PrimaryCheck(unit.settings.primary);
    this.#routeProbe = new RouteProbe(unit, host, () => this.#report());
    this.#listeners = new ListenerWatch(unit, host, () => this.#report());
    this.#writeWindow = new WriteWindow(unit, host, (isClosed) =>
      isClosed ? this.#report() : this.kill(openFileProblem),
    );
    this.#log = new FailureLog(unit.name, host);
    const { mode, health, healthyForMs, container, memoryBytes } = unit.settings;
    const restartsEnded = (serviceOption(unit, "Restart") ?? "always") === "always";
    this.#monitor = new ReplicaMonitor({
      unit: unit.name,
      isJob: mode === "job",
      health,
      healthyForMs,
      deadlineMs: unit.settings.deadlineMs ?? defaultRollout.deadlineMs,
      restartsEnded,
      mayComplete: () =>
        unit.settings.mayComplete === true && !(restartsEnded && this.#resources.record.wasStable),
      isContainer: container !== null,
      memoryBytes,
    });
  }

  get imageData(): ImageData | null {
    return this.#resources.imageData;
  }

  get imageVolumes(): readonly ImageVolume[] {
    return this.#resources.record.imageVolumes ?? [];
  }

  get mayRun(): boolean {
    const isLaunching = [...this.#launches].some(({ holdsVolumes }) => holdsVolumes);
    return isLaunching || this.#resources.isStarted || this.#monitor.isUnitActive;
  }

  get slice(): string | undefined {
    return this.#resources.lease?.place.slice ?? serviceOption(this.unit, "Slice");
  }

  get #isFrozen(): boolean {
    return this.#resources.isStarted && this.#resources.lease?.isFrozen === true;
  }

  get #isSuspended(): boolean {
    return this.#suspensions.size > 0 || this.#isFrozen;
  }

  #leaseChanged(): void {
    if (this.#isFrozen) {
      this.#wasCheckSuspended = true;
      this.#host.logger.warn({ unit: this.unit.name }, "replica is frozen, because its lease has ended");
    }
    this.#advance();
  }

  /** Without a check, only time shows that a tunnel is up. */
  get isReady(): boolean {
    const { health } = this.#monitor.state;
    const needsTime = this.#resources.healthCheck === null && configuresNetwork(this.unit.settings);
    return health === "stable" || (health === "healthy" && !needsTime);
  }

  relaunch(): void {
    if (this.#monitor.isStopped || this.#monitor.result || this.#resources.job) return;
    this.#monitor.start(this.#host.clock.now());
    this.#advance();
  }

  end(): void {
    if (this.#monitor.isStopped || this.#monitor.result) return;
    this.#monitor.finish({ health: "succeeded" });
    this.#advance();
  }

  /** Ends the container without a grace period, in which it could go on writing. It counts as a failed run. */
  kill(problem: string): void {
    if (!this.#monitor.abort({ problem }, this.#host.clock.now())) return;
    this.#killContainer();
    this.#advance();
  }

  #killContainer(): void {
    const pid = containerPidOf(this.unit);
    if (pid) kill(pid);
  }

  /** True if a failover has given its volumes to another host, so that whatever it still acknowledges is lost. */
  get #isReplaced(): boolean {
    const { registry, machine } = this.#host.cluster;
    const { service, volumes } = this.unit.settings;
    const isLeftHere = ({ copies, machine: home }: Volume): boolean =>
      home !== machine && copies.some((copy) => copy.machine === machine && copy.cause === "failover");
    return volumes.some((mount) => {
      const name = nameOfMount(service, mount);
      const records = recordsOf(registry, name.owner);
      return (
        typeof records !== "string" && records.some((each) => isSameName(each, name) && isLeftHere(each))
      );
    });
  }

  async checkImage(): Promise<Failure | null> {
    const { image, imageVolumes = [] } = this.#resources.record;
    const id = image ?? this.unit.settings.container?.image;
    if (!id) return null;
    const refusal = hasUntrustedImage(this.unit) && (await checkImageMetadata(id, this.#host));
    if (refusal) return refusal;
    return checkImageDevices(
      this.unit,
      { id, volumes: imageVolumes.map(({ target }) => target) },
      this.#host,
    );
  }

  get hasExecCheck(): boolean {
    return this.#resources.healthCheck?.probe.type === "exec" || this.unit.settings.primary?.type === "exec";
  }

  get isAttached(): boolean {
    return this.#resources.addresses.length > 0 && !this.#monitor.isStopped;
  }

  get found(): FoundUnit {
    const { name } = this.unit;
    const launched = !this.#monitor.isStopped;
    const { record, fenced } = this.#resources;
    return { name, text: record.text, fenced, launched, order: this.#order, state: this.#state() };
  }

  /** Reads what an earlier agent has saved. */
  async recall(record: ReplicaRecord): Promise<void> {
    await this.#resources.recall(record);
    this.#monitor.useCheck(this.#resources.healthCheck);
  }

  /** `found` is what the service manager knows of the unit. */
  adopt(found: FoundUnit | undefined): void {
    if (!found || !this.#monitor.isStopped) return;
    const now = this.#host.clock.now();
    this.#resources.adopt(found);
    this.#primary?.adopt();
    if (found.launched) rememberDisks(this.unit, this.#host).catch(this.#resources.warn);
    const { job, record } = this.#resources;
    this.#order = job?.order ?? found.order;
    const state = this.#withRunFacts(found.state);
    this.#monitor.observe(state, now);
    if (job?.result) this.#monitor.finish(job.result);
    else if (found.launched || job) this.#monitor.adopt(state, record.earlierRestarts, now);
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
    if (this.unit.settings.mode === "job" || this.unit.settings.mayComplete)
      await this.#setUp(() => this.#resources.orderJob(order));
    this.#order = order;
    if (this.#resources.job) this.#monitor.finish(this.#resources.job.result ?? interrupted);
    else this.#monitor.start(this.#host.clock.now());
    this.#advance();
  }

  async stop(): Promise<void> {
    if ((this.#resources.fenced || this.#resources.lease) && this.#isReplaced) this.#killContainer();
    this.#monitor.stop();
    this.#advance();
    await this.#resources.step(() => this.#resources.stop());
    this.#advance();
  }

  async unload(): Promise<void> {
    // After a power loss, the unit that would have removed the container is gone. A stop during a restart can miss a half-created one.
    const wasInterrupted = this.#reported.load === "not-found" || Boolean(this.found.state.restarts);
    const mayHaveContainer = wasInterrupted && this.unit.settings.container !== null;
    this.#monitor.stop();
    this.#advance();
    await this.#resources.step(() => this.#resources.unload(mayHaveContainer));
  }

  observe(state: SystemdState): void {
    this.#monitor.observe(this.#withRunFacts(state), this.#host.clock.now());
    this.#advance();
  }

  /** Gives the replica a new link to the overlay if its own was deleted. False if that failed. */
  async repairLink(): Promise<boolean> {
    try {
      if (await hasLink(this.unit, this.#host)) return true;
      await this.#resources.step(async () => this.isAttached && this.#resources.connect());
      this.#advance();
      return true;
    } catch (error) {
      if (this.isAttached) this.#resources.warn(error);
      return false;
    }
  }

  /** `isLate`: the host was paused, and a successor may be running already. */
  fenceFired(isLate: boolean): void {
    if (!this.#resources.fenced) return;
    if (isLate) this.#killContainer();
    this.#resources.fenceFired();
    this.#monitor.stop();
    this.#advance();
  }

  suspend(): () => void {
    const resume = (): void => {
      this.#suspensions.delete(resume);
      this.#advance();
    };
    this.#suspensions.add(resume);
    this.#wasCheckSuspended = true;
    return resume;
  }

  probeRoutes(): void {
    if (!this.#resources.isClosed)
      this.#routeProbe.update(this.#monitor.isRunning && !this.#isFrozen, this.#resources.addresses[0]);
  }

  close(): void {
    this.#routeProbe.close();
    this.#listeners.close();
    this.#writeWindow.update(false);
    this.#resources.close();
    this.#timer?.cancel();
    this.#monitor.cancelAction();
  }

  #withRunFacts(state: SystemdState): RunState {
    if (state.exitStatus === 125) return { ...state, wasCreated: createdContainer(this.unit) };
    return state.exitStatus && ranOutOfMemory(this.unit) ? { ...state, result: "oom-kill" } : state;
  }

  /** A step before the launch. Its failure is reported too, or the replica would seem to be starting for ever. */
  async #setUp(work: () => Promise<void>): Promise<void> {
    try {
      await this.#resources.step(work);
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
    const primary = this.#primary?.result;
    const primaryFailure = this.#primary?.failure;
    const { listens } = this.#listeners;
    const [address, address6] = this.#resources.addresses;
    const imageVolumes = this.#resources.record.imageVolumes
      ?.filter(({ isCache }) => !isCache)
      .map(({ target }) => target)
      .join(", ")
      .slice(0, problemLengthMax);
    return {
      ...state,
      ...(this.#writeWindow.isClosing && { health: "healthy" }),
      ...(problem && { problem }),
      ...(this.#isFrozen && { problem: `frozen; ${this.#resources.lease!.problem}` }),
      ...(primary !== undefined && { primary }),
      ...(primaryFailure && { primaryFailure }),
      ...this.#routeProbe.state,
      ...(listens !== undefined && { listens }),
      ...(address && { address }),
      ...(address6 && { address6 }),
      ...(imageVolumes && { imageVolumes }),
      ...(this.#pulledBytes > 0 && { pulledBytes: this.#pulledBytes }),
    };
  }

  /** Called after every change: begins the action that is due, and reports the state. */
  #advance(): void {
    if (this.#resources.isClosed) return;
    const { clock } = this.#host;
    const isSuspended = this.#isSuspended;
    const action = isSuspended ? null : this.#monitor.next(clock.now());
    this.#timer?.cancel();
    const { signal, result } = this.#monitor;
    this.#primary?.observe(this.#monitor.isRunning, clock.now());
    const primaryCheck = isSuspended ? null : this.#primary?.next(clock.now());
    if (primaryCheck) void this.#checkPrimary(primaryCheck);
    const wakeAt = Math.min(this.#monitor.wakeAt, this.#primary?.wakeAt ?? Number.POSITIVE_INFINITY);
    this.#timer =
      !isSuspended && Number.isFinite(wakeAt) ? clock.at(Instant(wakeAt), () => this.#advance()) : null;
    const { job, record, warn } = this.#resources;
    // A server that exits cleanly as its host shuts down must start again at boot, so its result is not saved.
    if (result && !job?.result && !record.wasStable)
      this.#resources.finishJob({ order: this.#order, result }).then(() => this.#advance(), warn);
    this.probeRoutes();
    this.#listeners.update(this.#monitor.isRunning);
    this.#writeWindow.update(this.#monitor.state.health === "stable");
    this.#report();
    if (this.unit.settings.volumes.length > 0) this.#host.local.changed();
    if (action === "launch") void this.#launch(signal);
    else if (action === "check") void this.#check(signal);
    else if (action === "stop") void this.#stopForRestart(signal);
  }

  #report(pulledBytes = 0): void {
    this.#pulledBytes = Math.max(this.#pulledBytes, pulledBytes);
    const state = this.#state();
    if (sameState(state, this.#reported)) return;
    const { name: unit } = this.unit;
    if (state.health === "unhealthy" && this.#reported.health !== "unhealthy")
      this.#host.logger.warn({ unit, problem: state.problem }, "replica is unhealthy");
    if (state.health === "stable" && this.#reported.health !== "stable" && this.unit.settings.mayComplete)
      this.#resources.step(() => this.#resources.save({ wasStable: true })).catch(this.#resources.warn);
    this.#reported = state;
    this.#host.stateChanged(unit, state);
  }

  async #launch(signal: AbortSignal): Promise<void> {
    const [unit, host, monitor, resources] = [this.unit, this.#host, this.#monitor, this.#resources];
    const launch = new Launch(signal, { unit, host, monitor, resources, report: this.#report.bind(this) });
    let isTransient = false;
    this.#launches.add(launch);
    const failure = await launch.run(this.#order).catch((error) => {
      isTransient = true;
      return error === signal.reason ? null : failureOf("failed to prepare the replica", error);
    });
    this.#launches.delete(launch);
    if (launch.holdsVolumes && unit.settings.volumes.length > 0) host.local.changed();
    const problem = await this.#problemOf(failure);
    if (signal.aborted) return;
    if (problem !== null) monitor.launchFailed(problem, isTransient, host.clock.now());
    else if (unit.settings.pullOnly) monitor.finish({ health: "succeeded" });
    else monitor.launched(host.clock.now());
    this.#advance();
  }

  async #check(signal: AbortSignal): Promise<void> {
    const { healthCheck, addresses } = this.#resources;
    this.#wasCheckSuspended = false;
    const [address = null] = addresses;
    const needed = this.#monitor.portsNeeded(this.#host.clock.now());
    const failure = await checkHealth(
      this.unit,
      healthCheck,
      address,
      this.#host,
      this.#checkState("checkHost"),
    )
      .then((failed) => failed ?? checkRoutePorts(this.unit, address, needed))
      .catch((error) => failureOf("failed to run the health check", error));
    if (failure !== null && (this.#wasCheckSuspended || this.#isFrozen)) {
      if (!signal.aborted) this.#monitor.repeatCheck(this.#host.clock.now());
      return this.#advance();
    }
    const problem = await this.#problemOf(failure);
    if (signal.aborted) return;
    if (this.#host.checks) this.#host.checks[problem === null ? "passed" : "failed"]++;
    this.#monitor.checked(problem, this.#host.clock.now(), failure?.status);
    this.#advance();
  }

  async #checkPrimary(signal: AbortSignal): Promise<void> {
    const [address = null] = this.#resources.addresses;
    // A check that could not run, or met a frozen container, says as little as one without a response.
    const unknown: Failure = { problem: "the check could not run", isTimeout: true };
    const failure = await checkPrimary(this.unit, address, this.#host, this.#checkState("primaryHost")).catch(
      () => unknown,
    );
    if (signal.aborted) return;
    this.#primary!.checked(this.#isSuspended ? unknown : failure, this.#host.clock.now());
    this.#advance();
  }

  #checkState(field: "checkHost" | "primaryHost"): CheckState {
    const resources = this.#resources;
    const { [field]: knownHost, verifiesRedirects = false } = resources.record;
    const remember = (host: string): void => {
      // A check may end after the record has been removed.
      resources
        .step(async () => this.#monitor.isStopped || resources.save({ [field]: host }))
        .catch(resources.warn);
    };
    return { knownHost, verifiesRedirects, remember };
  }

  async #problemOf(failure: Failure | null): Promise<string | null> {
    return this.#resources.isClosed ? null : this.#log.record(failure);
  }

  async #stopForRestart(signal: AbortSignal): Promise<void> {
    await this.#resources.step(() => this.#resources.stopUnit()).catch(this.#resources.warn);
    if (signal.aborted) return;
    this.#monitor.stopped(this.#host.clock.now());
    this.#advance();
  }
}
