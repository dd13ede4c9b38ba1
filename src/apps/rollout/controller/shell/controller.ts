/**
 * The shell of the service controller. It runs beside the unit engine on the leader, plans each service whose records, replicas or
 * hosts have changed, and writes the plans. It keeps nothing that the next leader would need.
 */

import { AgentError, messageOf } from "../../../../base/errors.ts";
import { lowestFormat } from "../../../../base/format.ts";
import { Instant } from "../../../../base/ids.ts";
import type { Clock, Logger, Timer } from "../../../../base/ports.ts";
import { SerialQueue } from "../../../../base/serial-queue.ts";
import { sleep } from "../../../../base/sleep.ts";
import { TaskLoop, type TaskOptions } from "../../../../base/task-loop.ts";
import { conflict, ServiceError } from "../../../../cluster/records/core/service-error.ts";
import { type RecordWriter, updateRecords } from "../../../../cluster/records/update.ts";
import { type CallOptions, type KvClient, KvError } from "../../../../store/state/kv.ts";
import { ChangeQueue } from "../../../../units/core/change-queue.ts";
import { hostStatesKey } from "../../../../units/core/host-record.ts";
import { awaitsReport, mayBeLateForMs } from "../../../../units/core/host-state.ts";
import { hostTimings } from "../../../../units/core/host-timings.ts";
import type { RegistryDelta } from "../../../../units/core/registry.ts";
import type { EngineCompanion, EngineContext } from "../../../../units/shell/engine-companion.ts";
import { projectOf } from "../../../spec/model/names.ts";
import { serviceOfName } from "../../../spec/model/replica-unit.ts";
import { standbyOwner } from "../../../spec/model/standby.ts";
import { OperationRunner } from "../../operations/shell/runner.ts";
import { entryId } from "../../timeline/core/entries.ts";
import type { TimelineStore } from "../../timeline/shell/store.ts";
import { Catalog } from "../core/catalog.ts";
import { type Cluster, hostName, type PrimaryContact } from "../core/observe.ts";
import { namesUnder, recordKeys } from "../core/records.ts";
import { planService } from "../core/rollout.ts";
import type { ValuesCipher } from "../core/sealed-values.ts";
import { Timeline } from "../core/timeline.ts";
import { Write } from "../core/writes.ts";

/** Methods reject with AgentError. */
export interface ValuesKey extends ValuesCipher {
  /** Reads the key, if the store has one. */
  load(): Promise<void>;
  /** Also creates it if the store has none. */
  create(): Promise<void>;
}

export interface MigrationContext extends EngineContext {
  readonly valuesKey?: ValuesKey | undefined;
  /** Aborts when this agent stops leading. */
  readonly signal: AbortSignal;
  /** A migration that the controller waits for has failed, and will be tried again. */
  onFailure(error: AgentError): void;
}

export interface ControllerModules {
  readonly kv: KvClient;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly timeline?: Pick<TimelineStore, "written">;
  /** The raft cluster ID, which a restored snapshot does not keep. */
  readonly storeId?: string | undefined;
  /** Starts the migrations. Resolves when the records are those of `lowestFormat`, or the leadership has ended. */
  readonly migrate?: (context: MigrationContext) => Promise<void>;
  /** Absent in a cluster without a cluster key. */
  readonly valuesKey?: ValuesKey | undefined;
  /** The store has keys of the agent's even without units, as in a secured cluster. */
  readonly hasOwnKeys?: boolean;
}

export type WriteOptions = Pick<CallOptions, "onFullDisk">;

/** For a command that an operator needs to free disk space. */
export const freesSpace: WriteOptions = { onFullDisk: "command" };

const standbyPrefix = recordKeys.volumes(standbyOwner(""));
const latePollMs = 100;
const sliceMs = 4;
const writesMax = 16;
const retryMs = { refused: 50, failed: 1000 } as const;

/** A change that this leader could not write, and that the next leader may be asked for. */
export class NotWrittenError extends ServiceError {
  constructor() {
    super("services.unavailable", "the leader changed and nothing was written; try again");
  }
}

export class Controller implements EngineCompanion {
  readonly #context: EngineContext;
  readonly #modules: ControllerModules;
  readonly #catalog: Catalog;
  readonly #abort = new AbortController();
  readonly #queue = new ChangeQueue();
  readonly #timelines = new Map<string, Timeline>();
  /** What the other services of each one's deploy have last seen of it. */
  readonly #progress = new Map<string, string>();
  readonly #timers = new Map<string, Timer>();
  /** Services whose plan is being written. Each is planned again afterwards. */
  readonly #writing = new Set<string>();
  readonly #listeners: ((keys: ReadonlySet<string>) => void)[] = [];
  #eventKeys = 0;
  #turn: Timer | null = null;
  #isInformed = false;
  #machinesChanged = true;
  #migrated: Promise<void> | undefined;
  #migrationError: AgentError | null = null;
  /** Resolves when the hosts have had time to report to this leader, and the records are migrated. */
  readonly ready: Promise<void>;
  readonly operations: OperationRunner;
  /** Two applications must not both find a name free, and one command must not prune the files of another. */
  readonly deploys = new SerialQueue();
  /** See Cluster.copiedAt. The standbys keep it. */
  readonly copiedAt: Map<string, number> = new Map();
  readonly #contacts = new Map<string, PrimaryContact>();
  /** By project, what starts the next round of its standby early. */
  readonly copiers: Map<string, () => void> = new Map();

  constructor(context: EngineContext, modules: ControllerModules) {
    this.#context = context;
    this.#modules = modules;
    this.#catalog = new Catalog(context.view.registry, modules.valuesKey);
    this.operations = new OperationRunner({
      ...modules,
      signal: this.signal,
      registry: context.view.registry,
      storeId: modules.storeId ?? "",
      change: (decide) => this.change((_cluster, write) => decide(write), freesSpace),
    });
    this.ready = context.informed.then(async () => {
      if (this.#isStoreUsed) await this.migrate();
      if (modules.valuesKey && this.#catalog.registry.records.size > 0)
        await this.#loadKey(modules.valuesKey);
      this.#isInformed = true;
      this.#schedule();
      this.operations.start();
    });
  }

  get isClosed(): boolean {
    return this.#abort.signal.aborted;
  }

  /** Aborts when this agent stops leading. */
  get signal(): AbortSignal {
    return this.#abort.signal;
  }

  /** Calls `listener` with the keys of the changed records, for as long as this agent leads. */
  onRecords(listener: (keys: ReadonlySet<string>) => void): void {
    this.#listeners.push(listener);
  }

  /** Runs a background task for as long as this agent leads. A change of a record that `isWatched` wakes it. */
  runTask(options: TaskOptions, isWatched: (key: string) => boolean): void {
    const loop = new TaskLoop(options, { ...this.#modules, signal: this.signal });
    this.onRecords((keys) => [...keys].some(isWatched) && loop.wake());
  }

  get prober(): EngineContext["prober"] {
    return this.#context.prober;
  }

  get cluster(): Cluster {
    const { clock } = this.#modules;
    const { engine, table } = this.#context;
    const times = { now: clock.now(), wallMs: Math.floor(clock.wallMs()) };
    return {
      catalog: this.#catalog,
      engine,
      table,
      copiedAt: this.copiedAt,
      contacts: this.#contacts,
      ...times,
    };
  }

  /** See Cluster.contacts. */
  noteContact(project: string, contact: PrimaryContact | undefined): void {
    if (JSON.stringify(contact) === JSON.stringify(this.#contacts.get(project))) return;
    if (contact) this.#contacts.set(project, contact);
    else this.#contacts.delete(project);
    for (const service of this.#catalog.inProject(project)) this.#touch(service);
  }

  /** Waits for hosts that have only just fallen silent, or have not found this leader yet. Call it before deciding without their data. */
  async awaitLateHosts(): Promise<void> {
    const { clock } = this.#modules;
    const withVolumes = this.#catalog.allVolumes().map(({ machine }) => machine);
    const end = clock.now() + hostTimings.late;
    while (clock.now() < end && !this.isClosed && awaitsReport(withVolumes, this.cluster))
      await sleep(clock, latePollMs);
  }

  /** Call it before giving up on a host's data. In a large cluster, a host may be late for longer than a command can wait. */
  async assertNoLateHost(): Promise<void> {
    await this.awaitLateHosts();
    const { cluster } = this;
    for (const id of new Set(cluster.catalog.allVolumes().map(({ machine }) => machine))) {
      const waitMs = mayBeLateForMs(id, cluster);
      if (waitMs > 0)
        throw conflict(
          `${hostName(id, cluster)} has volumes and may only be late with its report; try again in ${Math.ceil(waitMs / 1000)} s`,
        );
    }
  }

  registryChanged(delta: RegistryDelta): void {
    for (const service of this.#catalog.update(delta)) {
      this.#touch(service);
      if (delta.records.has(recordKeys.state(service))) this.#touchPeers(service);
    }
    for (const project of namesUnder(standbyPrefix, delta.records))
      for (const service of this.#catalog.inProject(project)) this.#touch(service);
    this.operations.recordsChanged(delta.records);
    if (!this.isClosed) for (const listener of this.#listeners) listener(delta.records);
    if (delta.metadata.size > 0 || delta.everywhere || delta.records.has(hostStatesKey))
      this.machinesChanged();
  }

  unitsReported(names: Iterable<string>): void {
    for (const name of names) this.#touch(serviceOfName(name));
    this.operations.changes.notify();
  }

  machinesChanged(): void {
    this.#machinesChanged = true;
    this.operations.changes.notify();
    this.#schedule();
  }

  close(): void {
    this.#abort.abort();
    this.#turn?.cancel();
    for (const timer of this.#timers.values()) timer.cancel();
  }

  /** Writes what `decide` adds to the write. It decides again whenever something else wrote first. Errors: ServiceError, KvError. */
  change<Result>(
    decide: (cluster: Cluster, write: Write) => Result | Promise<Result>,
    options: WriteOptions = {},
  ): Promise<Result> {
    const { clock } = this.#modules;
    const writer: RecordWriter<Write> = {
      clock,
      signal: this.signal,
      begin: () => new Write(this.#catalog, Math.floor(clock.wallMs())),
      commit: (write) => this.#commit(write, options),
      notWritten: () => new NotWrittenError(),
    };
    const update = (): Promise<Result> => updateRecords(writer, (write) => decide(this.cluster, write));
    const mustWait = this.#isStoreUsed && this.#catalog.registry.format < lowestFormat;
    return mustWait ? this.migrate().then(update) : update();
  }

  /** Resolves when the store has at least `lowestFormat`. The first deploy calls it, because an unused store has no format. */
  migrate(): Promise<void> {
    this.#migrated ??= this.#context.informed.then(async () => {
      const onFailure = (error: AgentError): void => {
        this.#migrationError = error;
      };
      const { valuesKey } = this.#modules;
      await this.#modules.migrate?.({ ...this.#context, valuesKey, signal: this.signal, onFailure });
      this.#migrationError = null;
    });
    return this.#migrated;
  }

  /** Call it before writing a spec that comes from outside the store. Errors: AgentError. */
  async prepareForSpecs(): Promise<void> {
    await this.migrate();
    await this.#modules.valuesKey?.create();
  }

  /** If the key cannot be decrypted, the controller still keeps the replicas running, because their units need no private values. */
  async #loadKey(valuesKey: ValuesKey): Promise<void> {
    const { clock, logger } = this.#modules;
    while (!this.isClosed) {
      try {
        return await valuesKey.load();
      } catch (error) {
        if (!(error instanceof AgentError)) throw error;
        logger.warn({ problem: messageOf(error) }, "failed to read the key of the services' variables");
        if (!(error instanceof KvError)) return;
      }
      await sleep(clock, retryMs.failed, this.signal);
    }
  }

  /** Why the records cannot be migrated now. A command fails with it, instead of waiting for `ready`. */
  get migrationError(): AgentError | null {
    return this.#migrationError;
  }

  /** A store that serves only as etcd gets no key of the agent's. */
  get #isStoreUsed(): boolean {
    return (
      this.#modules.hasOwnKeys === true ||
      this.#context.claim() > 0 ||
      this.#catalog.registry.records.size > 0
    );
  }

  /** False if something that the write was decided on has changed. Resolves when the registry shows it. Errors: KvError. */
  async #commit(write: Write, options: WriteOptions): Promise<boolean> {
    const { kv, logger } = this.#modules;
    const { view, claim } = this.#context;
    const nextId = (): string => entryId(`c${view.registry.revision}`, ++this.#eventKeys);
    // Not aborted with the leadership: the claim fences the write, and only the response shows whether a command may be repeated.
    const response = await kv.txn(write.request(claim(), nextId), options);
    if (!response.succeeded) return false;
    for (const { service, message } of write.events)
      logger.info({ service, event: message }, "service event");
    if (write.events.length > 0) this.#modules.timeline?.written();
    await view.reached(response.header!.revision);
    return true;
  }

  #touch(service: string | null): void {
    if (service === null || !(this.#catalog.names.has(service) || this.#timelines.has(service))) return;
    this.#queue.add(service);
    this.#schedule();
  }

  /** They depend only on its phase, so a deploy of n services costs n plans for each change of phase, not for each write. */
  #touchPeers(service: string): void {
    const state = this.#catalog.state(service);
    if (!state) {
      this.#progress.delete(service);
      return;
    }
    const progress = `${state.rollout.id} ${state.rollout.phase} ${state.rollout.watch?.step} ${state.removing}`;
    if (this.#progress.get(service) === progress) return;
    this.#progress.set(service, progress);
    for (const peer of state.rollout.peers) this.#touch(peer);
  }

  #schedule(): void {
    if (this.#turn || !this.#isInformed || this.isClosed || this.#catalog.names.size + this.#queue.size === 0)
      return;
    const { clock } = this.#modules;
    this.#turn = clock.at(Instant(clock.now() + 1), () => {
      this.#turn = null;
      this.#work();
    });
  }

  #work(): void {
    const { clock } = this.#modules;
    if (this.#machinesChanged) for (const service of this.#catalog.names) this.#queue.add(service);
    this.#machinesChanged = false;
    const end = clock.now() + sliceMs;
    const hasWork = (): boolean => this.#queue.size > 0 && this.#writing.size < writesMax;
    while (hasWork() && clock.now() < end) {
      const service = this.#queue.take()!;
      if (!this.#writing.has(service)) this.#plan(service);
    }
    if (hasWork()) this.#schedule();
  }

  #plan(service: string): void {
    const state = this.#catalog.state(service);
    if (!state) {
      this.#timelines.delete(service);
      this.#wake(service, Number.POSITIVE_INFINITY);
      return;
    }
    const timeline = this.#timelines.get(service) ?? new Timeline();
    this.#timelines.set(service, timeline);
    const { cluster } = this;
    const plan = planService(state, cluster, timeline);
    this.#wake(service, plan.wakeInMs);
    if (plan.needsCopy) this.copiers.get(projectOf(service))?.();
    if (!plan.isEmpty) void this.#write(service, new Write(this.#catalog, cluster.wallMs).plan(plan));
  }

  /** A write with an unknown outcome needs no care: it and the next plan compare the same revision, so only one takes effect. */
  async #write(service: string, write: Write): Promise<void> {
    this.#writing.add(service);
    let delayMs: number;
    try {
      delayMs = (await this.#commit(write, { onFullDisk: "automatic" })) ? 0 : retryMs.refused;
    } catch (error) {
      if (this.isClosed) return;
      if (!(error instanceof AgentError)) throw error;
      this.#modules.logger.warn(
        { service, problem: messageOf(error) },
        "failed to update a service; retrying",
      );
      delayMs = retryMs.failed;
    }
    this.#writing.delete(service);
    if (delayMs === 0) this.#touch(service);
    else this.#wake(service, delayMs);
    this.#schedule();
  }

  #wake(service: string, inMs: number): void {
    const { clock } = this.#modules;
    this.#timers.get(service)?.cancel();
    this.#timers.delete(service);
    if (!Number.isFinite(inMs) || this.isClosed) return;
    this.#timers.set(
      service,
      clock.at(Instant(clock.now() + inMs), () => this.#touch(service)),
    );
  }
}
