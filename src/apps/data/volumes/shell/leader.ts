/** What the work on volumes shares while this agent leads: its transactions, its tasks, and the calls that prepare and tidy hosts. */

import { AgentError, messageOf } from "../../../../base/errors.ts";
import type { Clock, Logger } from "../../../../base/ports.ts";
import { sleep } from "../../../../base/sleep.ts";
import { within } from "../../../../base/within.ts";
import { unavailable } from "../../../../cluster/records/core/service-error.ts";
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
import { isHostPath, type Volume, volumeId, volumesDirectory } from "../../../spec/model/volumes.ts";
import { isLive, LateHostError, usersOfAll } from "../core/groups.ts";
import type { Change } from "../core/tasks.ts";
import type { Directory, Transfer, VolumeHosts } from "./ports.ts";

export interface VolumeModules {
  readonly hosts: VolumeHosts;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly servers: () => Promise<readonly ServerFacts[]>;
}

/** What a task's work is given. */
export interface RunningTask extends Transfer {
  readonly id: number;
  /** As they were when it began. */
  readonly volumes: readonly Volume[];
  /** The directory that the task fills for a volume. */
  staged(volume: Volume): Directory;
  /** Resolves when no replica uses the volumes. None starts until the task ends. */
  stopReplicas(): Promise<void>;
}

/** Ends the task's record, or throws. */
export type TaskWork = (task: RunningTask) => Promise<void>;

/** A task that this leader has recorded (tasks.ts). */
export interface OwnTask {
  volumes: readonly Volume[];
  readonly work: TaskWork;
  /** Copied so far. */
  bytes: number;
  /** Its operation has yet to perform it. */
  awaitsOperation: boolean;
}

/** How long a task waits for a host that has missed its reports. */
export const hostSilenceMs: number = hostTimings.down;
const lateHostPollMs = 500;
/** The host first waits for the records, which never arrive if its watch is stalled. */
const settleMsMax = 30_000;

export class VolumeLeader {
  readonly modules: VolumeModules;
  /** The machines that may still have files of a failed task, and are due for a survey. */
  readonly untidy: Set<string> = new Set();
  readonly controller: Controller;
  readonly tasks: Set<OwnTask> = new Set();
  /** Two commands that race for a volume must not get one ID, or the winner's operation could perform the loser's work. */
  lastTaskId = 0;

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

  /** The task with this ID on the volume, if this leader has recorded it and it has not ended. */
  findTask(volume: string, task: number | null | undefined): OwnTask | undefined {
    const isSame = (other: Volume): boolean => volumeId(other) === volume && other.task!.id === task;
    return [...this.tasks].find(({ volumes }) => volumes.some(isSame));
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

  /** Settles the new host of the volumes, and then their old ones. No operation waits for this, because an old host may hang. */
  async settleAfterCommit(to: string, volumes: readonly Volume[]): Promise<void> {
    await this.settle(to, volumes);
    for (const volume of volumes) if (volume.machine !== to) await this.settle(volume.machine, [volume]);
  }

  /** Gives a late host as long to report before a task as it gets during one. */
  async awaitingHosts<Result>(decide: () => Result | Promise<Result>): Promise<Result> {
    const { clock } = this.modules;
    for (const end = clock.now() + hostSilenceMs; ; await sleep(clock, lateHostPollMs)) {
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

  /** Begins to delete the directories that the volumes' task has staged. */
  deleteStaged(volumes: readonly Volume[]): void {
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
