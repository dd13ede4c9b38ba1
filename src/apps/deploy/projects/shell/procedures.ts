/** Finishes the operations on projects. Each procedure may start again at any step (see rollout/operations/DESIGN.md). */

import { SerialQueue } from "../../../../base/serial-queue.ts";
import { sleep } from "../../../../base/sleep.ts";
import { conflict, ServiceError } from "../../../../cluster/records/core/service-error.ts";
import { defaultProject } from "../../../../cluster/trust/core/project-patterns.ts";
import { isGone } from "../../../../units/core/host-state.ts";
import type { Catalog } from "../../../rollout/controller/core/catalog.ts";
import { startsAfter } from "../../../rollout/controller/core/dependencies.ts";
import {
  type Cluster,
  hostName,
  isExiting,
  replicasOf,
  stoppingProblem,
} from "../../../rollout/controller/core/observe.ts";
import {
  prunedForm,
  prunedIn,
  prunedKey,
  putProject,
  storedProject,
} from "../../../rollout/controller/core/projects/project-record.ts";
import { isInProgress, recordKeys } from "../../../rollout/controller/core/records.ts";
import { healthText, isSettled } from "../../../rollout/controller/core/views/verdict.ts";
import type { ServiceStatus } from "../../../rollout/controller/core/views/views.ts";
import type { Edit, Write } from "../../../rollout/controller/core/writes.ts";
import { awaitService } from "../../../rollout/controller/shell/await-service.ts";
import { type Controller, freesSpace } from "../../../rollout/controller/shell/controller.ts";
import type { RunningOperation } from "../../../rollout/operations/shell/runner.ts";
import {
  findRelease,
  undoneBy,
  withBuildOrigins,
  withFailure,
  withSuccess,
} from "../../../rollout/releases/core/release.ts";
import { releaseTitle } from "../../../rollout/releases/core/views.ts";
import { savedPathOf } from "../../../spec/model/image-data.ts";
import { ingressFlagOfSecret } from "../../../spec/model/ingress.ts";
import { projectOf } from "../../../spec/model/names.ts";
import { secretNamesOf } from "../../../spec/model/spec.ts";
import { volumeId } from "../../../spec/model/volumes.ts";
import { decideRemove } from "../../services/core/commands.ts";
import {
  decideCancelAll,
  decideSwitch,
  leftToSwitch,
  runsOnce,
  statesIn,
} from "../../services/core/project-commands.ts";
import {
  afterFailure,
  afterSuccess,
  failuresOf,
  type RemovalRequest,
  type RemovalResult,
  type RolloutRequest,
  type RolloutResult,
  type SwitchRequest,
  type SwitchResult,
  stillRolling,
  withoutPruning,
} from "../../services/core/project-operations.ts";
import { releasedServices } from "../../services/core/releases.ts";
import { DeployContents } from "../../services/shell/deploy-contents.ts";
import type { OperationPorts } from "../../services/shell/deploys.ts";
import { writeOutcome } from "../../services/shell/write-outcome.ts";

type Rollouts = RunningOperation<RolloutRequest, RolloutResult>;
type Switch = RunningOperation<SwitchRequest, SwitchResult>;
type Removal = RunningOperation<RemovalRequest, RemovalResult>;

/** Stopping many containers at once can keep a small host from responding. */
const removalsMax = 10;
const recordedHostsMax = 8;
const remainsPerWrite = 50;
/** How long a removal waits for processes to exit before it goes on. */
const exitMsMax = 60_000;
const saving = { attempts: 60, retryMs: 2000 } as const;

export class ProjectProcedures {
  readonly #controller: Controller;
  readonly #catalog: Catalog;
  readonly #ports: OperationPorts;

  constructor(controller: Controller, ports: OperationPorts) {
    this.#controller = controller;
    this.#catalog = controller.cluster.catalog;
    this.#ports = ports;
  }

  register(): void {
    const { operations } = this.#controller;
    for (const kind of ["deploy", "rollback"] as const)
      operations.handle(kind, (each: Rollouts) => this.#finishRollouts(each), { runsWhenStale: true });
    for (const kind of ["stop", "start"] as const)
      operations.handle(kind, (each: Switch) => this.#switchAll(each));
    operations.handle("remove", (each: Removal) => this.#remove(each));
  }

  /** Once the rollouts have succeeded, it is too late to cancel. */
  async #finishRollouts(operation: Rollouts): Promise<void> {
    const { project } = operation.record;
    const catalog = this.#catalog;
    const spared = operation.stale === null ? [] : await this.#giveUpPruning(operation);
    if (!operation.record.result.isRecorded) {
      await this.#awaitRollouts(operation);
      const isNamed = project !== null && project !== defaultProject;
      if (!isNamed && operation.record.result.pruning.length + spared.length === 0) return;
      await this.#removing(
        isNamed ? prunedIn(storedProject(project, catalog), catalog) : [],
        operation,
        (cluster, write) => {
          if (isNamed) this.#recordSuccess(project, operation, write);
          const deployed = operation.record.request.targets.map(({ name, version }) => ({
            name,
            version,
            hosts: hostsOf(name, cluster),
          }));
          operation.save(write, { isRecorded: true, deployed });
          return [];
        },
      );
    }
    if (spared.length > 0) throw conflict(`did not remove ${spared.join(", ")}, because ${operation.stale}`);
    while (operation.record.result.pruning.length > 0) await this.#pruneSome(operation);
    const { removed } = operation.record.result;
    if (removed.length === 0) return;
    operation.show(`removing ${removed.join(", ")}`);
    await operation.untilDone(() => !removed.some((name) => catalog.state(name)?.removing));
    await operation.update({}, ...removed.map((name) => `${name}: removed`));
  }

  /** Returns the services that the operation would have removed. */
  async #giveUpPruning(operation: Rollouts): Promise<readonly string[]> {
    const { pruning } = operation.record.result;
    await this.#controller.change((_cluster, write) => {
      const { record } = operation;
      if (record.result.pruning.length === 0) return;
      const request = withoutPruning(record.request, record.result.pruning);
      this.#controller.operations.put(write, {
        ...record,
        request,
        result: { ...record.result, pruning: [] },
      });
    }, freesSpace);
    return pruning;
  }

  /** It reads the operation's present record, because a later deploy may have changed the request. */
  #recordSuccess(project: string, { record: operation }: Rollouts, write: Write): void {
    const { kind, request, result } = operation;
    const before = storedProject(project, this.#catalog);
    for (const undone of kind === "rollback" ? undoneBy(before, request.release) : [])
      write.projectEvent(project, `${releaseTitle(undone)} was rolled back`);
    let record = afterSuccess(before, operation);
    const release = findRelease(record, request.release);
    if (release && kind === "deploy")
      record = withSuccess(record, release.number, {
        services: withBuildOrigins(
          releasedServices(project, { targets: request.targets, pruned: result.pruning }, this.#catalog),
          [release, ...record.releases!],
        ),
        deploy: record.deploys[0]?.id,
      });
    putProject(write, project, record, this.#catalog);
    if (release)
      write.projectEvent(project, `${releaseTitle(release)} is live${kind === "rollback" ? " again" : ""}`);
  }

  #recordFailure(operation: Rollouts, reason: string): Promise<void> {
    return this.#write(operation, ({ catalog }, write) => {
      const { project, kind, request } = operation.record;
      const record = storedProject(project ?? "", catalog);
      const release = kind === "deploy" ? findRelease(record, request.release) : undefined;
      if (release?.result !== "running") return [];
      operation.save(write, {});
      putProject(
        write,
        project!,
        afterFailure(withFailure(record, release.number, reason), request, catalog),
        catalog,
      );
      write.projectEvent(project!, `${releaseTitle(release)} failed: ${reason}`);
      return [];
    });
  }

  async #awaitRollouts(operation: Rollouts): Promise<void> {
    const { targets } = operation.record.request;
    const haveEnded = (): boolean => {
      const rolling = stillRolling(targets, this.#catalog);
      operation.show(rolling.map(({ name, rollout }) => `${name}: ${rollout.phase}`).join("; "));
      return rolling.length === 0;
    };
    await operation.untilDone(() => haveEnded() || operation.signal.aborted);
    if (operation.signal.aborted) {
      await this.#write(operation, ({ catalog }, write) => {
        operation.save(write, {});
        return decideCancelAll(stillRolling(targets, catalog), catalog).edits;
      });
      await operation.untilDone(haveEnded);
    }
    const problems = failuresOf(targets, this.#catalog);
    if (problems.length === 0) return;
    await this.#recordFailure(operation, problems[0]!);
    operation.signal.throwIfAborted();
    throw conflict(problems.join("; "));
  }

  #pruneSome(operation: Rollouts): Promise<void> {
    const batch = operation.record.result.pruning.slice(0, removalsMax);
    return this.#removing(batch, operation, (cluster, write) => {
      const { catalog } = cluster;
      const { result } = operation.record;
      const states = batch
        .filter((name) => result.pruning.includes(name))
        .flatMap((name) => catalog.state(name) ?? []);
      for (const state of states) {
        const kept = prunedForm(state, storedProject(projectOf(state.name), catalog), catalog);
        if (kept.versions.length > 0 && !state.removing && !runsOnce(state, cluster))
          write.record(prunedKey(state.name), kept);
      }
      operation.save(write, {
        pruning: result.pruning.filter((name) => !batch.includes(name)),
        removed: [...result.removed, ...states.map(({ name }) => name)],
      });
      return states.map(({ name }) => decideRemove(name, catalog));
    });
  }

  /** A service starts after its dependencies, and stops before them. One that cannot start holds up only those that need it. */
  async #switchAll(operation: Switch): Promise<void> {
    const { kind, request, result } = operation.record;
    const states = request.services
      .filter((name) => !result.done.includes(name))
      .flatMap((name) => this.#catalog.state(name) ?? []);
    const [writes, outcomes] = [
      new SerialQueue(),
      new Map(states.map((state) => [state, Promise.withResolvers<string | null>()])),
    ];
    const active = new Set<string>();
    const showActive = (): void =>
      operation.show(`${kind === "stop" ? "stopping" : "starting"} ${[...active].join(", ")}`);
    for (const [state, { resolve, reject }] of outcomes) {
      const earlier = states.filter((other) =>
        kind === "stop" ? startsAfter(other, state, this.#catalog) : startsAfter(state, other, this.#catalog),
      );
      const inTurn = async (): Promise<string | null> => {
        const problems = await Promise.all(earlier.map((other) => outcomes.get(other)!.promise));
        if (kind === "start" && problems.some(Boolean)) return `${state.name} stays stopped`;
        active.add(state.name);
        showActive();
        const problem = await this.#switchOne(state.name, operation, writes);
        if (active.delete(state.name) && active.size > 0) showActive();
        return problem;
      };
      inTurn().then(resolve, reject);
    }
    const all = [...outcomes.values()].map(({ promise }) => promise);
    await Promise.allSettled(all);
    const problems = (await Promise.all(all)).filter(Boolean);
    if (problems.length > 0) throw conflict(problems.join("; "));
  }

  /** Returns the problem if the service has missed its deadline. */
  async #switchOne(name: string, operation: Switch, writes: SerialQueue): Promise<string | null> {
    const catalog = this.#catalog;
    const stops = operation.record.kind === "stop";
    // A restart or a part of a file may have begun a rollout meanwhile.
    await operation.until(() => {
      const state = catalog.state(name);
      return !state || !catalog.deployOf(state).some(({ rollout }) => isInProgress(rollout.phase));
    });
    await writes.run(() =>
      this.#write(operation, (cluster, write) => {
        operation.signal.throwIfAborted();
        operation.save(write, {});
        const left = leftToSwitch(projectOf(name), stops, cluster).filter((state) => state.name === name);
        return decideSwitch(left, stops, cluster).edits;
      }),
    );
    const isDone = (status: ServiceStatus): boolean =>
      stops
        ? status.replicas.length === 0 && !catalog.hasStopping(name)
        : status.mode === "job" || isSettled(status);
    const { status, problem } = await awaitService(name, isDone, operation, this.#controller);
    if (problem && stops)
      return `${name} has not stopped: ${stoppingProblem(name, this.#controller.cluster) ?? `see agent service status ${name}`}`;
    if (problem || !status) return problem;
    const line = `${name}: ${stops ? "stopped" : `version ${status.version} is deployed, ${healthText(status)}`}`;
    await writes.run(() => operation.update({ done: [...operation.record.result.done, name] }, line));
    return null;
  }

  async #remove(operation: Removal): Promise<void> {
    const { subject: project, request } = operation.record;
    const catalog = this.#catalog;
    while (statesIn(project, catalog).length > 0) await this.#removeSome(operation);
    await this.#removing(prunedIn(storedProject(project, catalog), catalog), operation, (_cluster, write) => {
      putProject(write, project, null, catalog);
      return [];
    });
    if (!request.deletesData) return;
    for (const machine of request.imageHosts) await this.#awaitSaved(machine, operation);
    await this.#ports.findVolumes?.();
    await this.#deleteVolumes(operation);
    await this.#deleteSecrets(operation);
    await this.#shortenRemains(operation);
  }

  /** The project's names are free at once, and its records and images expire soon (apps/rollout/controller/core/projects/remains.ts). */
  async #shortenRemains(operation: Removal): Promise<void> {
    const catalog = this.#catalog;
    const names = catalog.removedNames().filter((name) => projectOf(name) === operation.record.subject);
    for (let from = 0; from < names.length; from += remainsPerWrite)
      await this.#write(operation, ({ wallMs }, write) => {
        for (const name of names.slice(from, from + remainsPerWrite)) {
          const remains = catalog.remains(name);
          if (remains)
            write.record(recordKeys.removed(name), { ...remains, claims: undefined, deletedAt: wallMs });
        }
        return [];
      });
  }

  async #removeSome(operation: Removal): Promise<void> {
    const catalog = this.#catalog;
    const all = statesIn(operation.record.subject, catalog);
    const names = all
      .filter((state) => !all.some((other) => startsAfter(other, state, catalog)))
      .slice(0, removalsMax)
      .map(({ name }) => name);
    operation.show(`removing ${names.join(", ")}`);
    await this.#removing(names, operation, (_cluster, write) => {
      operation.signal.throwIfAborted();
      operation.save(write, { removed: [...new Set([...operation.record.result.removed, ...names])] });
      return names.flatMap((name) => (catalog.state(name) ? decideRemove(name, catalog) : []));
    });
    const isGoneOrCancelled = (): boolean =>
      operation.signal.aborted || !names.some((name) => catalog.state(name));
    await operation.untilDone(isGoneOrCancelled);
    const end = this.#ports.clock.now() + exitMsMax;
    await operation.untilDone(
      () =>
        operation.signal.aborted ||
        this.#ports.clock.now() >= end ||
        !names.some((name) => isExiting(name, this.#controller.cluster)),
    );
    // A cancellation does not bring these back.
    await operation.update({}, ...names.map((name) => `${name}: removed`));
    operation.signal.throwIfAborted();
  }

  /** The data in an image's VOLUME can be deleted only after its host has saved it as a volume. */
  async #awaitSaved(machine: string, operation: Removal): Promise<void> {
    const { removed } = operation.record.result;
    const isLost = (): boolean => isGone(machine, this.#controller.cluster);
    await operation.until(
      () => isLost() || !removed.some((name) => this.#catalog.hasStopping(name, machine)),
    );
    const { signal } = operation;
    // The host may be restarting, or about to count as lost.
    for (let attempt = 1; !isLost(); attempt++) {
      try {
        return await this.#ports.saveImageData(machine, this.#catalog.registry.revision, signal);
      } catch (error) {
        if (!(error instanceof ServiceError) || attempt === saving.attempts) throw error;
        await sleep(this.#ports.clock, saving.retryMs, signal);
        signal.throwIfAborted();
      }
    }
  }

  /** A volume that has been imported since the user confirmed stays. */
  async #deleteVolumes(operation: Removal): Promise<void> {
    const { subject: project, request } = operation.record;
    const saved = this.#catalog.volumesIn(project).filter(savedPathOf);
    for (const id of new Set([...request.volumes, ...saved.map(volumeId)])) {
      const { removedVolumes } = operation.record.result;
      if (removedVolumes.includes(id)) continue;
      if (this.#catalog.allVolumes().some((volume) => volumeId(volume) === id))
        await this.#ports.removeVolume(operation, id, request.forget);
      await operation.update({ removedVolumes: [...removedVolumes, id] });
    }
  }

  async #deleteSecrets(operation: Removal): Promise<void> {
    const [catalog, { secrets }] = [this.#catalog, this.#ports];
    for (const name of operation.record.request.secrets) {
      const { removedSecrets } = operation.record.result;
      if (removedSecrets.includes(name)) continue;
      operation.signal.throwIfAborted();
      const isUsed = catalog
        .states()
        .flatMap((state) => catalog.specsInUse(state))
        .some((spec) => secretNamesOf(spec).includes(name));
      if (isUsed || ingressFlagOfSecret(name, catalog.registry.records))
        throw conflict(
          `the secret ${name} is used outside the project; agent secret remove ${name} says where`,
        );
      if ((await secrets.currentVersions([name])).has(name)) await secrets.remove(name);
      await operation.update({ removedSecrets: [...removedSecrets, name] });
    }
  }

  /** `#write`, after which the stored files that these services no longer need are deleted. */
  #removing(services: readonly string[], operation: RunningOperation, decide: Decide): Promise<void> {
    const write = (): Promise<void> => this.#write(operation, decide);
    if (services.length === 0) return write();
    return this.#controller.deploys.run(() =>
      new DeployContents(this.#ports.secrets, this.#catalog).pruning(services, write),
    );
  }

  async #write({ record }: RunningOperation, decide: Decide): Promise<void> {
    await writeOutcome(
      this.#controller,
      record.grant,
      (cluster, write) => ({ edits: decide(cluster, write) }),
      freesSpace,
    );
  }
}

/** Every host holds the record, so a long list ends with a count. */
function hostsOf(service: string, cluster: Cluster): string[] {
  const machines = new Set(replicasOf(service, cluster).flatMap(({ machine }) => machine ?? []));
  const names = [...machines].map((machine) => hostName(machine, cluster)).sort();
  if (names.length <= recordedHostsMax) return names;
  return [...names.slice(0, recordedHostsMax), `${names.length - recordedHostsMax} more`];
}

type Decide = (cluster: Cluster, write: Write) => readonly Edit[];
