/** Runs the drills of core/drill.ts, on request and on a schedule. */
import { messageOf, unlessAgentError } from "../../../../base/errors.ts";
import { conflict, ServiceError } from "../../../../cluster/records/core/service-error.ts";
import { hostName } from "../../../rollout/controller/core/observe.ts";
import {
  emptyProject,
  projectKey,
  putProject,
  storedProject,
} from "../../../rollout/controller/core/projects/project-record.ts";
import type { Version } from "../../../rollout/controller/core/records.ts";
import type { Controller } from "../../../rollout/controller/shell/controller.ts";
import { isActive } from "../../../rollout/operations/core/records.ts";
import type { RunningOperation } from "../../../rollout/operations/shell/runner.ts";
import { drillProjectOf, filesSecret, projectOf } from "../../../spec/model/names.ts";
import { servicesOf } from "../../services/core/project-commands.ts";
import { failuresOf, stillRolling } from "../../services/core/project-operations.ts";
import { planRollout } from "../../services/core/project-plan.ts";
import type { OperationPorts } from "../../services/shell/deploys.ts";
import { operationsOn } from "../../services/shell/project-intents.ts";
import { writeOutcome } from "../../services/shell/write-outcome.ts";
import { drilledVersions, drillVersion } from "../core/drill.ts";
import { Projects } from "./projects.ts";

type Operation = RunningOperation<{ readonly machine: string }, Record<string, never>>;

const everyMsMin = 3_600_000;
const scheduleMs = 60_000;
/** If no leader finishes a drill, its project expires. */
const lifetimeMs = 6 * 3_600_000;

export class Drills {
  readonly #controller: Controller;
  readonly #ports: OperationPorts;

  constructor(controller: Controller, ports: OperationPorts) {
    this.#controller = controller;
    this.#ports = ports;
  }

  /** Runs until this agent stops leading. */
  start(): void {
    this.#controller.operations.handle("drill", (operation: Operation) => this.#run(operation));
    const step = (): Promise<number> => this.#beginDue();
    this.#controller.runTask({ action: "start scheduled drills", step }, (key) =>
      key.startsWith(projectKey("")),
    );
  }

  /** Returns the operation, which may have been running already. An interval of 0 starts none. */
  begin(project: string, everyMs: number | null, user: string | undefined): Promise<number | null> {
    if (everyMs && everyMs < everyMsMin)
      throw new ServiceError("services.invalid", "drills must be at least 1h apart");
    return this.#controller.change((cluster, write) => {
      const { catalog } = cluster;
      servicesOf(project, catalog);
      if (everyMs !== null)
        putProject(
          write,
          project,
          { ...storedProject(project, catalog), drillEveryMs: everyMs || undefined },
          catalog,
        );
      if (everyMs === 0) return null;
      const { standby: machine, state } = catalog.standby(project) ?? {};
      if (!machine || (state !== "current" && state !== "stale"))
        throw conflict(`${project} has no complete standby; see agent project status ${project}`);
      drilledVersions(project, cluster);
      const intent = {
        kind: "drill",
        subject: project,
        project,
        user,
        request: { machine },
        result: {},
      } as const;
      return (
        operationsOn(project, this.#controller, "drill")[0]?.id ??
        this.#controller.operations.begin(write, intent)
      );
    });
  }

  /** One at a time, because several projects may have their standbys on one host. */
  async #beginDue(): Promise<number> {
    await this.#controller.ready;
    const { catalog, wallMs } = this.#controller.cluster;
    const scheduled = catalog
      .namesUnder(projectKey(""))
      .filter((name) => storedProject(name, catalog).drillEveryMs);
    for (const project of scheduled) {
      const { lastDrill, drillEveryMs } = storedProject(project, catalog);
      const isDue = Math.abs(wallMs - (lastDrill?.time ?? 0)) >= drillEveryMs!;
      if (!isDue || this.#controller.operations.active("drill").length > 0) continue;
      // A project that is stopped, or whose standby has a problem, gets its drill later.
      await this.begin(project, null, undefined).catch(
        (error: unknown) => error instanceof ServiceError || Promise.reject(error),
      );
    }
    return scheduled.length > 0 ? scheduleMs : Number.POSITIVE_INFINITY;
  }

  async #run(operation: Operation): Promise<void> {
    const { subject: project } = operation.record;
    const { clock } = this.#ports;
    await this.#removeServices(operation);
    const startedAt = clock.now();
    const problem = await this.#startServices(operation).catch((error: unknown) =>
      error instanceof ServiceError ? messageOf(error) : Promise.reject(error),
    );
    const durationMs = Math.round(clock.now() - startedAt);
    await this.#removeServices(operation);
    // If the host is down, its next drill deletes the copy.
    await unlessAgentError(this.#ports.drillCopy!(project, operation.record.request.machine, false));
    await this.#controller.change(({ catalog, wallMs }, write) => {
      if (catalog.inProject(project).length === 0) return;
      if (problem !== null && catalog.standby(project)?.standby !== operation.record.request.machine) return;
      const record = storedProject(project, catalog);
      // A cancelled drill proves nothing, but the schedule must not start it again at once.
      if (operation.signal.aborted && !record.drillEveryMs) return;
      putProject(
        write,
        project,
        { ...record, lastDrill: { time: wallMs, durationMs, problem: problem?.slice(0, 400) ?? null } },
        catalog,
      );
      write.projectEvent(project, problem === null ? "the drill has passed" : `the drill failed: ${problem}`);
    });
    operation.signal.throwIfAborted();
    if (problem !== null) throw conflict(problem);
  }

  /** Resolves when the services are healthy, or with the reason why one is not. */
  async #startServices(operation: Operation): Promise<string | null> {
    const {
      id,
      subject: project,
      request: { machine },
    } = operation.record;
    const [controller, ports] = [this.#controller, this.#ports];
    const { catalog, wallMs } = controller.cluster;
    const place = {
      project: drillProjectOf(id),
      machine,
      directories: await ports.drillCopy!(project, machine, true),
    };
    const { versions, notes } = drilledVersions(project, controller.cluster);
    const copies: Version[] = [];
    for (const version of versions)
      copies.push(await this.#withFiles(drillVersion(version, versions, place, wallMs), version.spec.name));
    await writeOutcome(controller, undefined, (cluster, write) => {
      const drafts = copies.map(
        (version) =>
          ({ before: undefined, version, action: "create", diff: [], warnings: [], replicas: 1 }) as const,
      );
      const lifetime = { ms: lifetimeMs, endsAt: cluster.wallMs + lifetimeMs, storeId: ports.storeId ?? "" };
      putProject(write, place.project, { ...emptyProject, lifetime }, catalog);
      operation.save(write, {}, ...notes);
      return planRollout(drafts, { cause: "drill", agentPorts: ports.agentPorts }, cluster);
    });
    const targets = copies.map(({ spec: { name } }) => ({ name, version: 1, replicas: 1 }));
    const host = hostName(machine, controller.cluster);
    operation.show(
      `starting ${versions.map(({ spec }) => spec.name).join(", ")} with the snapshot on ${host}`,
    );
    // A failover needs the host's memory.
    const isNeeded = (): boolean => catalog.standby(project)?.standby !== machine;
    await operation.until(() => isNeeded() || stillRolling(targets, catalog).length === 0);
    if (isNeeded()) return `${host} stopped being the standby during the drill`;
    const [failure] = failuresOf(targets, catalog);
    if (failure) {
      const { name } = targets.find((each) => failure.includes(each.name)) ?? targets[0]!;
      return `${failure.slice(0, 280)}; see agent logs ${name}`;
    }
    await operation.update(
      {},
      ...versions.map(({ spec }) => `${spec.name} is healthy${spec.standby ? ` on ${host}` : ""}`),
    );
    return null;
  }

  /** Stored files belong to the name of their service. */
  async #withFiles(copy: Version, original: string): Promise<Version> {
    const { secrets } = this.#ports;
    const files = [];
    for (const file of copy.spec.files ?? []) {
      const archive = await secrets.readInternal(filesSecret(original), file.content);
      files.push({ ...file, content: await secrets.writeInternal(filesSecret(copy.spec.name), archive) });
    }
    return files.length > 0 ? { ...copy, spec: { ...copy.spec, files } } : copy;
  }

  async #removeServices(operation: Operation): Promise<void> {
    const { operations, cluster } = this.#controller;
    const project = drillProjectOf(operation.record.id);
    const names = [...cluster.catalog.names].filter((name) => projectOf(name) === project);
    if (names.length === 0) return;
    if (names.some((name) => cluster.catalog.version(name, 1)?.cause !== "drill"))
      throw conflict(`a project called ${project} exists; run the drill again`);
    operation.show("removing the services of the drill");
    const options = { volumes: true, confirm: project, forget: true };
    const removal = await new Projects(this.#controller, this.#ports, undefined).remove(
      project,
      options,
      undefined,
    );
    await operation.untilDone(() => !isActive(operations.find(removal.operation!) ?? { state: "succeeded" }));
  }
}
