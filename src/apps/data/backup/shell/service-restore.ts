/** Runs the operation that restores all members of a database together. Its phases are in core/service-restore.ts. */

import { prefixEnd, utf8 } from "../../../../base/bytes.ts";
import { conflict, ServiceError } from "../../../../cluster/records/core/service-error.ts";
import { servicePrefixOf } from "../../../../cluster/trust/core/service-access.ts";
import { decideScale, stateOf } from "../../../deploy/services/core/commands.ts";
import { isExiting } from "../../../rollout/controller/core/observe.ts";
import { goalOf } from "../../../rollout/controller/core/records.ts";
import type { ServiceStatus } from "../../../rollout/controller/core/views/views.ts";
import { awaitService } from "../../../rollout/controller/shell/await-service.ts";
import type { RunningOperation } from "../../../rollout/operations/shell/runner.ts";
import { type Volume, volumeId } from "../../../spec/model/volumes.ts";
import type { Choice } from "../../volumes/core/commands.ts";
import { outcomeLines } from "../../volumes/core/describe.ts";
import { findVolume } from "../../volumes/core/groups.ts";
import { assertNoTask, type Change } from "../../volumes/core/tasks.ts";
import { noTask } from "../../volumes/core/views.ts";
import { fillFromCopies } from "../../volumes/shell/kept-copies.ts";
import type { RunningTask } from "../../volumes/shell/leader.ts";
import { recordReplacement } from "../../volumes/shell/replacement.ts";
import { finishTask } from "../../volumes/shell/task-operation.ts";
import { backupLimits, backupView } from "../core/operations.ts";
import { usingText } from "../core/restore.ts";
import {
  chooseMember,
  chooseServiceBackups,
  copyAt,
  repeatTime,
  type ServiceRestoreIntent,
  type ServiceRestoreResult,
  stoppedFor,
} from "../core/service-restore.ts";
import { backupsOf, fileNames, isoTime } from "../core/snapshots.ts";
import type { LoadResult } from "../host/dump.ts";
import type { BackupLeader } from "./leader.ts";

export type ServiceRestoreOperation = RunningOperation<ServiceRestoreIntent, ServiceRestoreResult>;

export class ServiceRestore {
  readonly #operation: ServiceRestoreOperation;
  readonly #request: ServiceRestoreIntent;
  readonly #leader: BackupLeader;

  constructor(operation: ServiceRestoreOperation, leader: BackupLeader) {
    this.#operation = operation;
    this.#request = operation.record.request;
    this.#leader = leader;
  }

  /** Backups wait meanwhile, because they would save an empty or half-loaded database. */
  async finish(): Promise<void> {
    const leader = this.#leader;
    const { show, signal, stale, isFromSnapshot } = this.#operation;
    // Such a record cannot prove that the data is untouched, so the services stay stopped.
    if (isFromSnapshot) throw conflict(stale!);
    try {
      if (stale) throw conflict(stale);
      await leader.exclusively({ begin: show }, () => this.#runPhases(), signal);
    } catch (error) {
      if (!(error instanceof ServiceError) || leader.volumes.signal.aborted) throw error;
      throw await this.#giveUp(error);
    }
  }

  get #result(): ServiceRestoreResult {
    return this.#operation.record.result;
  }

  async #runPhases(): Promise<void> {
    const { service, replicas, command } = this.#request;
    if (this.#result.phase === "preparing") await this.#prepare();
    if (this.#result.phase === "loading") await this.#discardLoad();
    if (this.#result.phase === "replacing") await this.#replaceMembers();
    if (this.#result.phase === "starting") {
      await this.#awaitHealthy(service);
      if (command) await this.#load(command);
      await this.#operation.update({ phase: "resuming" }, `${service}: restored`, this.#wayBack());
    }
    await this.#startStopped();
    for (const name of Object.keys(replicas)) await this.#awaitHealthy(name);
  }

  /** Checks what it can before anything stops. */
  async #prepare(): Promise<void> {
    const { volumes } = this.#leader;
    const { service, members, command, copies, at, replicas } = this.#request;
    const { signal, show } = this.#operation;
    show("listing the backups");
    const restic = copies ? null : (await this.#leader.open()).restic(signal);
    const listed = restic && backupsOf(await restic.snapshots());
    await this.#leader.awaitHosts(this.#operation);
    const { cluster } = volumes;
    const backups = listed ? chooseServiceBackups(this.#request, listed, cluster).map(backupView) : [];
    const choices = members.map((ids) => chooseMember(ids, this.#request, { backups }, cluster));
    if (choices.every((choice) => choice.volumes.length === 0))
      throw conflict(
        `${service} has no copies that were kept after ${isoTime(at)}; choose an earlier time with --at`,
      );
    const skipped = members.find((_, index) => choices[index]!.volumes.length === 0);
    // After an unfinished restore, the members that it did not reach still have the data of that time.
    if (copies && skipped && this.#request.firstAttemptAt === undefined)
      throw conflict(
        `${skipped[0]} has no copy that a restore has kept after ${isoTime(at)}, so the members would differ; choose an earlier time with --at, or use agent volume restore ID --copy`,
      );
    for (const choice of choices) assertNoTask(choice.volumes, "restore");
    if (command) {
      const progress = this.#progress("verifying the dump");
      await restic!.dump(backups[0]!.snapshot, fileNames.dump, async (output) => {
        for await (const chunk of output) progress(chunk.length);
      });
    }
    await volumes.step((change) => {
      signal.throwIfAborted();
      const names = Object.keys(replicas);
      for (const name of this.#operation.record.holds!) if (name !== service) this.#stop(change, name);
      this.#operation.save(
        change.write,
        { phase: "replacing", backups, stopped: replicas },
        ...backups.map(usingText),
        `stopping ${names.join(", ")} until the restore has succeeded`,
      );
    });
  }

  /** Nothing tells how much of the dump was loaded, so the members start empty again. */
  #discardLoad(): Promise<void> {
    const { service, replicas } = this.#request;
    if (this.#result.loads >= backupLimits.attempts)
      throw conflict("the leader changed during each attempt to load the dump");
    return this.#leader.volumes.step((change) => {
      this.#assertStopped(Object.keys(this.#result.stopped));
      this.#operation.save(
        change.write,
        { phase: "replacing", replaced: 0, stopped: replicas },
        `${service}: the leader changed; starting again`,
      );
    });
  }

  async #replaceMembers(): Promise<void> {
    const { service, members, replicas } = this.#request;
    if (this.#result.replaced === 0 && !this.#result.task) {
      // The clients stop first, so that their last writes reach the kept copy of every member.
      for (const name of Object.keys(replicas)) if (name !== service) await this.#awaitStopped(name);
      await this.#leader.volumes.step((change) => this.#stop(change, service));
      await this.#awaitStopped(service);
    }
    for (const ids of members.slice(this.#result.replaced)) await this.#replace(ids);
    await this.#leader.volumes.step((change) => {
      this.#assertStopped([service]);
      // The keys describe the replaced data. With them, Patroni would wait for a member that has it.
      const key = utf8.encode(servicePrefixOf(service));
      change.write.add([{ request_delete_range: { key, range_end: prefixEnd(key) } }]);
      const { [service]: count, ...stopped } = replicas;
      scale(change, service, count!);
      this.#operation.save(change.write, { phase: "starting", stopped });
    });
  }

  async #replace(ids: readonly string[]): Promise<void> {
    const { volumes } = this.#leader;
    const { service, command } = this.#request;
    const choose = (): Choice => {
      this.#assertStopped([service]);
      return chooseMember(ids, this.#request, this.#result, volumes.cluster);
    };
    await this.#leader.awaitHosts(this.#operation);
    const lines: string[] = [];
    if (this.#result.task || choose().volumes.length > 0) {
      const task = await finishTask(this.#operation, volumes, (recorder) =>
        recordReplacement(volumes, { kind: command ? "reset" : "restore", choose, recorder }, (running) =>
          this.#fill(running),
        ),
      );
      lines.push(...outcomeLines(task, command ? "starts empty on" : "restored on", volumes.cluster));
    }
    await this.#operation.update({ ...noTask, replaced: this.#result.replaced + 1 }, ...lines);
  }

  async #fill(task: RunningTask): Promise<Volume[]> {
    const { command, copies, at } = this.#request;
    if (!copies) return command ? [] : this.#leader.fill(task, this.#result.backups);
    return fillFromCopies(this.#leader.volumes, task, (volume) => copyAt(volume, at));
  }

  async #load(command: readonly string[]): Promise<void> {
    const leader = this.#leader;
    const { service } = this.#request;
    const { signal, record } = this.#operation;
    const repository = await leader.open();
    const volume = this.#volumeToLoad();
    await this.#operation.update({ phase: "loading", loads: this.#result.loads + 1 });
    const { snapshot } = this.#result.backups[0]!;
    const progress = this.#progress(`${service}: loading the dump on ${volume.host}`);
    const response = await repository.onHost(
      volume.machine,
      { type: "load", service, command, volume, snapshot },
      { signal, progress },
    );
    const { problem, errors } = (response ?? {}) as Partial<LoadResult>;
    if (typeof errors !== "string")
      throw conflict(`${volume.host} sent a malformed result of loading the dump`);
    leader.keepLoadErrors(record.id, errors);
    if (problem !== null) throw conflict(`the command that loads the dump ${String(problem).slice(0, 100)}`);
    if (volumeId(this.#volumeToLoad()) !== volumeId(volume))
      throw conflict("the primary changed while the dump was loaded");
  }

  #volumeToLoad(): Volume {
    const { service, members } = this.#request;
    const { catalog } = this.#leader.volumes.cluster;
    const volumes = members.map(([id]) => findVolume(id!, catalog));
    const machine = catalog.endpoints(service)?.replicas[0]?.machine;
    const volume = volumes.length === 1 ? volumes[0] : volumes.find((each) => each.machine === machine);
    if (volume) return volume;
    throw conflict(`${service} has no primary; see agent service status ${service}`);
  }

  /** The clients start again only if the database is untouched or complete. Returns the operation's error. */
  async #giveUp(error: ServiceError): Promise<ServiceError> {
    const { phase, replaced, loads, stopped, task } = this.#result;
    if (phase === "preparing") return error;
    const hasCommitted = this.#leader.volumes.cluster.catalog
      .allVolumes()
      .some((each) => each.generation === task?.task);
    const isUntouched = replaced + loads === 0 && !hasCommitted && !this.#request.followsFailure;
    if (phase === "resuming" || isUntouched) {
      await this.#startStopped();
      return error;
    }
    const names = Object.keys(stopped).join(", ");
    await this.#operation.update({}, ...(names ? [`left stopped: ${names}`] : []), this.#wayBack());
    const cause = error === this.#operation.signal.reason ? "" : `${error.message}; `;
    return conflict(
      `${cause}the data of ${this.#request.service} may be incomplete, so run the command again with --at ${repeatTime(this.#operation.record)}`,
    );
  }

  #wayBack(): string {
    const time = new Date(this.#request.firstAttemptAt ?? this.#operation.record.startedAt).toISOString();
    const { service, stop = [] } = this.#request;
    return `To return to the previous data, run agent backup restore ${[service, ...stop].join(" --stop-client ")} --copies --at ${time}`;
  }

  /** Leaves out a service that the user has scaled or removed meanwhile. */
  #startStopped(): Promise<void> {
    return this.#leader.volumes.step((change) => {
      const stopped = Object.entries(this.#result.stopped).filter(([name]) => this.#isStopped(name));
      for (const [name, count] of stopped) scale(change, name, count);
      for (const { stoppedBy: _stoppedBy, ...state } of stoppedFor(
        this.#request.service,
        change.cluster.catalog,
      ))
        if (!stopped.some(([name]) => name === state.name)) change.write.edit({ state });
      this.#operation.save(change.write, { stopped: {} }, ...stopped.map(([name]) => `starting ${name}`));
    });
  }

  /** Also holds a service that is stopped already, unless the restore of another service does. */
  #stop({ cluster, write }: Change, name: string): void {
    const { service } = this.#request;
    const [edit = { state: stateOf(name, cluster.catalog) }] = decideScale(name, 0, cluster).edits;
    if (edit.state.stoppedBy && edit.state.stoppedBy.service !== service) return;
    const stoppedBy = { service, operation: this.#operation.record.id };
    write.edit({ ...edit, state: { ...edit.state, stoppedBy } });
  }

  #isStopped(name: string): boolean {
    const state = this.#leader.volumes.cluster.catalog.state(name);
    return state !== undefined && goalOf(state)?.replicas === 0 && !state.removing;
  }

  #assertStopped(names: readonly string[]): void {
    const changed = names.find((name) => !this.#isStopped(name));
    if (changed) throw conflict(`${changed} was started or removed during the restore`);
  }

  /** A replica leaves the status before its host has stopped it. */
  #awaitStopped(name: string): Promise<void> {
    return this.#await(
      name,
      "stopping",
      ({ replicas }) => replicas.length === 0 && !isExiting(name, this.#leader.volumes.cluster),
    );
  }

  #awaitHealthy(name: string): Promise<void> {
    const { catalog } = this.#leader.volumes.cluster;
    return this.#await(name, "waiting for its replicas", ({ healthy, wanted }) => {
      const endpoints = catalog.endpoints(name);
      return healthy >= wanted && !(endpoints?.primaryOnly && endpoints.replicas.length === 0);
    });
  }

  async #await(name: string, step: string, isDone: (status: ServiceStatus) => boolean): Promise<void> {
    this.#operation.show(`${name}: ${step}`);
    const { problem } = await awaitService(name, isDone, this.#operation, this.#leader.volumes.controller);
    if (problem) throw conflict(problem);
  }

  #progress(step: string): (bytes: number) => void {
    let total = 0;
    this.#operation.show(step);
    return (bytes) => {
      total += bytes;
      this.#operation.show(step, total);
    };
  }
}

function scale({ cluster, write }: Change, name: string, replicas: number): void {
  for (const edit of decideScale(name, replicas, cluster).edits) write.edit(edit);
}
