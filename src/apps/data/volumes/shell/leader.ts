/**
 * Runs the tasks on volumes while this agent leads. A task is not resumed after a change of leader: the next one records it as failed,
 * and its operation starts another (task-operation.ts). If the replicas must stay stopped, one transaction does both.
 */

import { AgentError, messageOf } from "../../../../base/errors.ts";
import type { Clock, Logger } from "../../../../base/ports.ts";
import { repeat } from "../../../../base/repeat.ts";
import { sleep } from "../../../../base/sleep.ts";
import { within } from "../../../../base/within.ts";
import { conflict, unavailable } from "../../../../cluster/records/core/service-error.ts";
import type { ServerFacts } from "../../../../store/server/core/quorum.ts";
import { hostTimings } from "../../../../units/core/host-timings.ts";
import { type Cluster, hostName } from "../../../rollout/controller/core/observe.ts";
import { followsRecords } from "../../../rollout/controller/core/slots/placement.ts";
import { VolumeRecords } from "../../../rollout/controller/core/volume-records.ts";
import {
  type Controller,
  freesSpace,
  type WriteOptions,
} from "../../../rollout/controller/shell/controller.ts";
import { isActive } from "../../../rollout/operations/core/records.ts";
import { projectOf } from "../../../spec/model/names.ts";
import {
  isHostPath,
  isRunning,
  type TaskKind,
  type Volume,
  volumeId,
  volumesDirectory,
} from "../../../spec/model/volumes.ts";
import type { Choice } from "../core/commands.ts";
import {
  activeUsersOf,
  assertReachable,
  isLive,
  LateHostError,
  siblingWarnings,
  usersOfAll,
} from "../core/groups.ts";
import {
  advance,
  areStopped,
  assertNoTask,
  assertNotPaused,
  begin,
  type Change,
  commit,
  type Failure,
  fail,
  interruption,
  mustStayStopped,
  replacesData,
  volumeLimits,
} from "../core/tasks.ts";
import { progressOn, type TaskStart } from "../core/views.ts";
import { endLease } from "../standby/shell/revocation.ts";
import type { Directory, Transfer, VolumeHosts } from "./ports.ts";

export interface VolumeModules {
  readonly hosts: VolumeHosts;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly servers: () => Promise<readonly ServerFacts[]>;
}

/** What a task's procedure works with. */
export interface RunningTask extends Transfer {
  readonly id: number;
  /** As they were when it began. */
  readonly volumes: readonly Volume[];
  /** The directory that the task fills for a volume. */
  staged(volume: Volume): Directory;
  /** Resolves when no replica uses the volumes. None starts until the task ends. */
  stopReplicas(): Promise<void>;
}

/** Connects a task to its operation. */
export interface TaskRecorder {
  /** The operation's previous attempt, which a change of leader has interrupted. */
  readonly replaces?: TaskStart | null;
  /** Adds to the transaction that records the task. It is not called for a dry run. */
  save(change: Change, task: TaskStart): void;
}

export interface TaskRequest {
  readonly record?: TaskRecorder;
  readonly kind: TaskKind;
  readonly dryRun?: boolean | undefined;
  /** Chooses the volumes, all of one host unless they enter a pool, and their next host. It runs again if the records change meanwhile. */
  choose(change: Change): Choice;
}

interface OwnTask {
  volumes: readonly Volume[];
  bytes: number;
  readonly ended: AbortController;
}

const pollMs = 20;
const watchMs = 500;
/** After a host has missed its reports. */
const silenceMs = hostTimings.down;
/** The host first waits for the records, which never arrive if its watch is stalled. */
const settleMsMax = 30_000;
const retryMs = 1000;
const problemLengthMax = 500;
/** The longest stop timeout of a container, and some more. */
const stopMsMax = 3_700_000;

export class VolumeLeader {
  readonly modules: VolumeModules;
  /** The machines that may still have files of a failed task, and are due for a survey. */
  readonly untidy: Set<string> = new Set();
  readonly controller: Controller;
  readonly #tasks = new Set<OwnTask>();

  constructor(controller: Controller, modules: VolumeModules) {
    this.controller = controller;
    this.modules = modules;
  }

  get cluster(): Cluster {
    return this.controller.cluster;
  }

  /** Aborts when this agent stops leading. */
  get signal(): AbortSignal {
    return this.controller.signal;
  }

  /** The bytes that the volume's task has copied; null unless this leader runs it. */
  bytesOf(volume: Volume): number | null {
    return this.#taskOn(volume)?.bytes ?? null;
  }

  /** Fails the volume's task, unless that is already being committed. */
  abort(volume: Volume, problem: string): void {
    this.#taskOn(volume)?.ended.abort(conflict(problem));
  }

  #taskOn(volume: Volume): OwnTask | undefined {
    const isSame = (other: Volume): boolean =>
      volumeId(other) === volumeId(volume) && other.task?.id === volume.task?.id;
    return [...this.#tasks].find(({ volumes }) => volumes.some(isSame));
  }

  /** Writes what `decide` changes, in one transaction. Errors: ServiceError, KvError. */
  update<Result>(decide: (change: Change) => Result, options?: WriteOptions): Promise<Result> {
    return this.controller.change((cluster, write) => {
      const records = new VolumeRecords(cluster.catalog);
      const result = decide({ cluster, records, write });
      write.volumes(records);
      return result;
    }, options);
  }

  /** `update` for a step of a task, which works on a full disk too: the task may free space, and stopped replicas wait for its end. */
  step<Result>(decide: (change: Change) => Result): Promise<Result> {
    return this.update(decide, freesSpace);
  }

  /** Starts a task that gives the volumes other data. `fill` returns those whose staged directory it has filled; the rest start empty. */
  async replace(
    request: TaskRequest,
    fill: (task: RunningTask) => Promise<readonly Volume[]>,
  ): Promise<TaskStart> {
    const { hosts } = this.modules;
    // The other kinds give up on a host that does not respond.
    if (request.kind !== "move") await this.controller.assertNoLateHost();
    return this.start(request, async (task) => {
      const { volumes, signal } = task;
      const { kind } = request;
      const { to } = volumes[0]!.task!;
      for (const volume of volumes) if (!isHostPath(volume)) await hosts.checkTarget(to, volume, signal);
      if (volumes.some(({ machine }) => machine !== to)) await this.pullImages(to, volumes, signal);
      const pooled = volumes.find((each) => each.task!.subvolume);
      if (pooled) await this.preparePool(projectOf(pooled.owner), to, signal);
      const staged = await fill(task).catch((error: unknown) => {
        // No commit was proposed, so this need not wait until the store has recorded the failure.
        this.#deleteStaged(volumes);
        throw error;
      });
      const filled = new Set(staged.map(volumeId));
      await task.stopReplicas();
      const missing = new Set<string>();
      for (const volume of volumes)
        if (!(kind === "move" && filled.has(volumeId(volume))) && (await this.isMissing(volume, signal)))
          missing.add(volumeId(volume));
      signal.throwIfAborted();
      await this.step((change) => commit(change, volumes, { filled, missing }));
      await this.settle(to, volumes);
      for (const volume of volumes) if (volume.machine !== to) await this.settle(volume.machine, [volume]);
    });
  }

  /** Has the machine fetch the images of the services that mount the volumes. */
  async pullImages(machine: string, volumes: readonly Volume[], signal: AbortSignal): Promise<void> {
    const { catalog } = this.cluster;
    for (const state of usersOfAll(volumes, catalog)) {
      const { version, spec } = catalog.goalVersion(state) ?? {};
      if (!spec?.container) continue;
      const image = { image: spec.container.image, service: state.name, version: version! };
      await this.modules.hosts.pullImage(machine, image, signal);
    }
  }

  /** A host stages a directory in a pool only if it has seen the task. */
  async preparePool(project: string, machine: string, signal: AbortSignal): Promise<void> {
    const { catalog } = this.cluster;
    const request = {
      project,
      sizeBytes: catalog.standby(project)!.sizeBytes,
      revision: catalog.registry.revision,
    };
    await this.modules.hosts.pool(machine, "pool-prepare", request, signal);
  }

  /** Runs a call to a host with a time limit. Rejects with ServiceError. */
  briefly<Result>(
    machine: string,
    ms: number,
    call: (signal: AbortSignal) => Promise<Result>,
  ): Promise<Result> {
    return within(this.modules.clock, ms, (limit) =>
      call(AbortSignal.any([this.signal, limit])).catch((error: unknown) => {
        if (error instanceof AgentError || !(limit.aborted || this.signal.aborted)) throw error;
        throw unavailable(`${hostName(machine, this.cluster)} did not respond in time`);
      }),
    );
  }

  /**
   * Has the host rename its directories to match the records. A task is done before that has happened, so call it before reading a
   * volume. A failure is only logged.
   */
  async settle(
    machine: string,
    volumes: readonly Volume[],
    signal: AbortSignal = this.signal,
  ): Promise<void> {
    const { hosts, clock } = this.modules;
    const { revision } = this.cluster.catalog.registry;
    for (const volume of volumes.filter((each) => !isHostPath(each)))
      await this.#tidy(machine, () =>
        within(clock, settleMsMax, (limit) =>
          hosts.settle(machine, volume, revision, AbortSignal.any([signal, limit])),
        ),
      );
  }

  /** Resolves when the task is recorded. `procedure` then runs, and must end the task unless it throws. */
  async start(request: TaskRequest, procedure: (task: RunningTask) => Promise<void>): Promise<TaskStart> {
    const { kind, dryRun, choose } = request;
    const own: OwnTask = { volumes: [], bytes: 0, ended: new AbortController() };
    let interrupted: Volume[] = [];
    const decide = (change: Change): TaskStart => {
      const { volumes: chosen, to, inTurn, isFromPool } = choose(change);
      interrupted = this.#orphansOf(request.record?.replaces);
      fail(change, interrupted, interruption);
      const volumes = chosen.map((volume) => change.records.current(volume) ?? volume);
      const phase = interrupted.some(mustStayStopped) ? "stopping" : "copying";
      assertNoTask(volumes, kind);
      if (kind !== "remove" && kind !== "failover") assertNotPaused(volumes, change.cluster);
      if (replacesData(kind)) assertReachable(to, hostName(to, change.cluster), change.cluster);
      if (dryRun) change.records.changed.clear();
      own.volumes = dryRun ? volumes : begin(change, volumes, kind, to, { inTurn, isFromPool, phase });
      const start = startOf(request, own.volumes, to, change.cluster);
      if (!dryRun) request.record?.save(change, start);
      return start;
    };
    if (this.#tasks.size >= volumeLimits.runningTasks)
      throw conflict(`${volumeLimits.runningTasks} volume tasks are running; try again later`);
    // Before the write, so that `failOrphans` never sees the task without its entry.
    if (!dryRun) this.#tasks.add(own);
    const start = await this.awaitingHosts(() => this.step(decide)).catch((error: unknown) => {
      this.#tasks.delete(own);
      throw error;
    });
    this.#deleteStaged(interrupted);
    if (!dryRun) void this.#run(own, procedure).finally(() => this.#tasks.delete(own));
    return start;
  }

  /** Gives a late host as long to report before a task as it gets during one. */
  async awaitingHosts<Result>(decide: () => Result | Promise<Result>): Promise<Result> {
    const { clock } = this.modules;
    for (const end = clock.now() + silenceMs; ; await sleep(clock, watchMs)) {
      try {
        return await decide();
      } catch (error) {
        if (!(error instanceof LateHostError) || clock.now() >= end) throw error;
      }
    }
  }

  /** True only if the volume's host says that it has no directory with that data. */
  async isMissing(volume: Volume, signal: AbortSignal): Promise<boolean> {
    const { hosts } = this.modules;
    const { machine, owner, name, generation } = volume;
    if (isHostPath(volume) || !isLive(machine, this.cluster) || !followsRecords(machine, this.cluster))
      return false;
    // A survey measures every directory, which takes long for a large one.
    const path = `${volumesDirectory}/${owner}/${name}`;
    if (await hosts.hasFiles(machine, path, signal).catch(() => false)) return false;
    const found = await hosts.survey(machine, owner, signal);
    return !found.some(
      (each) => each.name === name && (each.state === "active" || each.generation === generation),
    );
  }

  /** True for the task of an earlier leader, and for one whose first write succeeded without a response. */
  isOrphan(volume: Volume): boolean {
    return isRunning(volume.task) && !this.#taskOn(volume);
  }

  #orphansOf(attempt: TaskStart | null | undefined): Volume[] {
    const isPart = (volume: Volume): boolean =>
      volume.task?.id === attempt?.task && attempt!.volumes.includes(volumeId(volume));
    return attempt
      ? this.cluster.catalog.allVolumes().filter((each) => isPart(each) && this.isOrphan(each))
      : [];
  }

  /** Ends an interrupted attempt that its operation does not repeat, which restarts the replicas. */
  async abandon(attempt: TaskStart): Promise<void> {
    const volumes = this.#orphansOf(attempt);
    if (volumes.length > 0) await this.#fail(volumes, interruption);
  }

  /** Leaves a task to its operation if the replicas must stay stopped until the next attempt. */
  async failOrphans(): Promise<void> {
    const operations = this.controller.operations.all().filter(isActive);
    const awaitsAttempt = (volume: Volume): boolean =>
      mustStayStopped(volume) &&
      operations.some(({ result }) => progressOn({ id: volumeId(volume), task: volume.task }, result));
    const orphans = this.cluster.catalog
      .allVolumes()
      .filter((volume) => this.isOrphan(volume) && !awaitsAttempt(volume));
    for (const volumes of Map.groupBy(orphans, ({ task, machine }) => `${task!.id} ${machine}`).values())
      await this.#fail(volumes, interruption);
  }

  async #run(own: OwnTask, procedure: (task: RunningTask) => Promise<void>): Promise<void> {
    const { volumes, ended } = own;
    const { id, kind, to } = volumes[0]!.task!;
    const signal = AbortSignal.any([this.signal, ended.signal]);
    const sources =
      kind === "move" && !volumes.every(isHostPath) ? volumes.map(({ machine }) => machine) : [];
    const stopWatching = this.#watchHosts(kind === "remove" ? [] : [to, ...sources], ended);
    let stopped: Promise<void> | undefined;
    try {
      await procedure({
        ...{ id, volumes, signal },
        progress: (bytes) => {
          own.bytes += bytes;
        },
        staged: ({ owner, name }) => ({ owner, name, machine: to, generation: id }),
        stopReplicas: () => (stopped ??= this.#stopReplicas(volumes, signal)),
      });
    } catch (error) {
      const cause: unknown = ended.signal.reason ?? error;
      ended.abort();
      if (this.signal.aborted) return;
      // A bug here must not leave a database stopped.
      if (!(cause instanceof AgentError))
        this.modules.logger.error({ error }, "volume task failed unexpectedly");
      await this.#fail(volumes, { problem: messageOf(cause).slice(0, problemLengthMax) });
    } finally {
      stopWatching();
    }
  }

  /** A call to a host that has lost power would wait for its own, longer timeout, perhaps with the replica stopped. */
  #watchHosts(machines: readonly string[], ended: AbortController): () => void {
    const { clock } = this.modules;
    let seenAt = clock.now();
    return repeat(clock, watchMs, () => {
      const lost = machines.find((id) => !isLive(id, this.cluster));
      if (lost === undefined) seenAt = clock.now();
      else if (clock.now() - seenAt >= silenceMs)
        ended.abort(conflict(`${hostName(lost, this.cluster)} stopped responding; the data is as it was`));
    });
  }

  async #stopReplicas(volumes: readonly Volume[], signal: AbortSignal): Promise<void> {
    const { clock, hosts } = this.modules;
    const { host, task } = volumes[0]!;
    const end = clock.now() + stopMsMax;
    const held = await this.step((change) => advance(change, volumes, "stopping"));
    while (!areStopped(held, this.cluster)) {
      signal.throwIfAborted();
      if (clock.now() > end)
        throw conflict(`its replicas on ${host} did not stop; see agent service status ${volumes[0]!.owner}`);
      await sleep(clock, pollMs);
    }
    await endLease(held, this, signal);
    // A failover leaves the old directories alone, and their host may hang.
    for (const volume of task!.kind === "failover" ? [] : volumes)
      if (isLive(volume.machine, this.cluster) && followsRecords(volume.machine, this.cluster))
        await hosts.awaitUnused(volume.machine, volume, signal);
    await this.step((change) => advance(change, volumes, "finishing"));
  }

  /** Repeats until it is recorded, because the replicas wait for that. */
  async #fail(volumes: readonly Volume[], failure: Failure): Promise<void> {
    const { clock } = this.modules;
    const { id, kind } = volumes[0]!.task!;
    for (;;) {
      const isRecorded = await this.step((change) => fail(change, volumes, failure)).then(
        () => true,
        (error: unknown) => {
          if (!(error instanceof AgentError || this.signal.aborted)) throw error;
          return false;
        },
      );
      if (this.signal.aborted) return;
      if (isRecorded) break;
      await sleep(clock, retryMs);
    }
    // The commit may have succeeded although its response was lost.
    const records = new VolumeRecords(this.cluster.catalog);
    const failed = volumes.filter((volume) => {
      const task = records.current(volume)?.task;
      return replacesData(kind) && task?.id === id && task.phase === "failed";
    });
    this.#deleteStaged(failed);
  }

  #deleteStaged(volumes: readonly Volume[]): void {
    for (const { owner, name, task } of volumes.filter((volume) => !isHostPath(volume))) {
      const { id: generation, to: machine } = task!;
      void this.#tidy(machine, (limit) =>
        this.modules.hosts.delete({ owner, name, machine, generation }, "staged", limit),
      );
    }
  }

  /** Work that the next launch or survey would otherwise do. */
  async #tidy(machine: string, work: (signal: AbortSignal) => Promise<void>): Promise<void> {
    if (!isLive(machine, this.cluster)) return void this.untidy.add(machine);
    if (!followsRecords(machine, this.cluster)) return;
    await work(this.signal).catch((error: unknown) => {
      this.untidy.add(machine);
      if (!this.signal.aborted)
        this.modules.logger.warn(
          { host: hostName(machine, this.cluster), problem: messageOf(error) },
          "failed to tidy volume directories",
        );
    });
  }
}

function startOf(
  { kind, dryRun }: TaskRequest,
  volumes: readonly Volume[],
  to: string,
  cluster: Cluster,
): TaskStart {
  const users = new Set(volumes.flatMap((volume) => activeUsersOf(volume, cluster.catalog)));
  const warnings = siblingWarnings(volumes, to, cluster);
  for (const path of kind === "restore" ? volumes.filter(isHostPath) : [])
    if (path.machine !== to && path.lastBackupAt === null)
      warnings.push(`its replicas wait until you have copied ${path.name} to ${hostName(to, cluster)}`);
  return {
    task: dryRun ? null : volumes[0]!.task!.id,
    volumes: volumes.map(volumeId),
    services: [...users].map(({ name }) => name),
    host: hostName(to, cluster),
    ...(warnings.length > 0 && { warnings }),
  };
}
