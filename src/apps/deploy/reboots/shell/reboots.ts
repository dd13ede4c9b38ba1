/** The leader's side of reboots: the commands, the window, and the operation. */
import { sleep } from "../../../../base/sleep.ts";
import { TaskLoop } from "../../../../base/task-loop.ts";
import { recordIn } from "../../../../cluster/records/core/record.ts";
import { conflict, ServiceError } from "../../../../cluster/records/core/service-error.ts";
import type { HostDrain } from "../../../../cluster/status/core/drain.ts";
import { rebootRequiredFeature } from "../../../../cluster/status/core/drain.ts";
import { isReporting } from "../../../../units/core/host-state.ts";
import { registryKeys } from "../../../../units/core/registry.ts";
import { put } from "../../../../units/core/registry-writes.ts";
import { drainingKey } from "../../../../units/core/report.ts";
import { nextTick } from "../../../rollout/controller/core/jobs/job.ts";
import { isDrainedHost } from "../../../rollout/controller/core/members/member-stops.ts";
import { hostName } from "../../../rollout/controller/core/observe.ts";
import { drainOf, releasedRequestsMs } from "../../../rollout/controller/core/views/maintenance.ts";
import type { Write } from "../../../rollout/controller/core/writes.ts";
import type { Controller } from "../../../rollout/controller/shell/controller.ts";
import type { RunningOperation } from "../../../rollout/operations/shell/runner.ts";
import type { LeaderAccessModules } from "../../services/shell/leader-access.ts";
import {
  drainObstacle,
  emptiedOn,
  hostObstacle,
  localObstacle,
  offers,
  outagesOf,
  type RebootRequest,
  type RebootResult,
  standbyObstacle,
  stepMs,
  unhealthyServices,
  windowKey,
} from "../core/reboot.ts";

type Reboot = RunningOperation<RebootRequest, RebootResult>;
type Modules = Pick<LeaderAccessModules, "clock" | "logger" | "servers">;

const checkMs = 500;
const windowMs = 2 * 3_600_000;
const windowCheckMs = 30_000;

export class Reboots {
  readonly #controller: Controller;
  readonly #modules: Modules;

  constructor(controller: Controller, modules: Modules) {
    this.#controller = controller;
    this.#modules = modules;
    controller.operations.handle("reboot", (operation: Reboot) => this.#run(operation));
    const step = (): Promise<number> => this.#useWindow().then(() => windowCheckMs);
    new TaskLoop({ action: "start scheduled reboots", step }, { ...modules, signal: controller.signal });
  }

  async reboot(
    machines: readonly string[],
    dryRun: boolean,
    user?: string,
  ): Promise<{ operation: number | null; outages: string[]; emptied: string[] }> {
    await this.#controller.ready;
    const servers = await this.#modules.servers();
    return this.#controller.change((cluster, write) => {
      const problem = machines.map((id) => hostObstacle(id, servers, cluster)).find(Boolean);
      if (problem) throw conflict(`cannot reboot: ${problem}; see agent status`);
      const outages = [...new Set(machines.flatMap((id) => outagesOf(id, cluster)))];
      const emptied = machines.flatMap((id) => emptiedOn(id, cluster));
      return { operation: dryRun ? null : this.#begin(write, { machines }, user), outages, emptied };
    });
  }

  /** By machine ID. */
  async drains(): Promise<Record<string, HostDrain>> {
    const servers = await this.#modules.servers();
    const { cluster } = this.#controller;
    const machines = [...cluster.catalog.registry.drains.keys()];
    return Object.fromEntries(machines.map((id) => [id, drainOf(id, servers, cluster)]));
  }

  /** An empty schedule removes the window, and null only reads it. */
  window(change: string | null): Promise<{ schedule: string | null; next: number | null }> {
    return this.#controller.change(({ catalog, wallMs }, write) => {
      const stored = recordIn(catalog.registry.records, windowKey);
      const schedule = (change ?? stored.value?.schedule) || null;
      const next = schedule === null ? null : nextTick(schedule, wallMs);
      if (change && next === null)
        throw new ServiceError("services.invalid", 'expected a calendar expression such as "Sun 03:00"');
      if (change !== null) write.set(stored, change ? { schedule: change, setAt: wallMs } : null);
      return { schedule, next };
    });
  }

  /** `further` is checked last, so that it is current when the servers have responded. */
  async #obstacle(machine: string, further: typeof drainObstacle): Promise<string | undefined> {
    const servers = await this.#modules.servers();
    const { cluster } = this.#controller;
    return (
      hostObstacle(machine, servers, cluster) ?? further(machine, cluster) ?? localObstacle(machine, cluster)
    );
  }

  #begin(write: Write, request: RebootRequest, user?: string): number {
    const { operations, cluster } = this.#controller;
    const [running] = operations.active("reboot");
    if (running) throw conflict(`a reboot is running; see agent operation follow ${running.id}`);
    const subject = request.machines.map((id) => hostName(id, cluster)).join(", ");
    const result: RebootResult = { done: [], current: null, ends: null };
    return operations.begin(write, { kind: "reboot", subject, project: null, user, request, result });
  }

  /** Once per window, and not while a host is down, because the same update may have broken it. */
  async #useWindow(): Promise<void> {
    await this.#controller.ready;
    await this.#controller.change(async (cluster, write) => {
      const { catalog, table, now, wallMs } = cluster;
      const { schedule, setAt = 0 } = recordIn(catalog.registry.records, windowKey).value ?? {};
      const opened =
        typeof schedule === "string" ? nextTick(schedule, Math.max(setAt, wallMs - windowMs)) : null;
      if (opened === null || opened > wallMs || table.lost(now).length > 0) return;
      const last = this.#controller.operations.all().findLast(({ kind }) => kind === "reboot");
      const outdated = [...table.machines.keys()].filter((id) => offers(id, rebootRequiredFeature, cluster));
      if (outdated.length === 0 || (last && (last.finishedAt ?? wallMs) >= opened)) return;
      const servers = await this.#modules.servers();
      const machines = outdated.filter((id) => !hostObstacle(id, servers, cluster));
      if (machines.length > 0) this.#begin(write, { machines, until: opened + windowMs });
    });
  }

  async #run(operation: Reboot): Promise<void> {
    const { machines, until = Number.POSITIVE_INFINITY } = operation.record.request;
    for (const machine of machines.filter((id) => !operation.record.result.done.includes(id))) {
      if (!operation.record.result.current && this.#controller.cluster.wallMs > until) return;
      if (!operation.record.result.ends) await this.#order(machine, operation);
      await this.#awaitReturn(machine, operation);
    }
  }

  async #order(machine: string, operation: Reboot): Promise<void> {
    const controller = this.#controller;
    const name = hostName(machine, controller.cluster);
    try {
      if (!operation.record.result.current) {
        await this.#await(operation, () => this.#obstacle(machine, standbyObstacle));
        await controller.change((cluster, write) => {
          const wasDrained = isDrainedHost(machine, cluster.catalog);
          const current = { machine, wasDrained, unhealthy: unhealthyServices(cluster) };
          write.add([put(registryKeys.metadata(machine, drainingKey), "true")]);
          operation.save(write, { current }, `${name}: draining`);
        });
        const drainRevision = controller.cluster.catalog.registry.drains.get(machine);
        await operation.update({ current: { ...operation.record.result.current!, drainRevision } });
      }
      const isDrained = (): Promise<void> =>
        this.#await(operation, () => this.#obstacle(machine, drainObstacle));
      await isDrained();
      await sleep(this.#modules.clock, releasedRequestsMs, operation.signal);
      await isDrained();
      const ends = controller.cluster.table.machines.get(machine)!.report.incarnation;
      await operation.update({ ends }, `${name}: rebooting`);
    } catch (error) {
      if (error instanceof ServiceError && !controller.isClosed) await this.#undrain(operation);
      throw error;
    }
  }

  /** A host that does not come back stays drained. */
  async #awaitReturn(machine: string, operation: Reboot): Promise<void> {
    const controller = this.#controller;
    const { done, current, ends } = operation.record.result;
    const before = current!.unhealthy;
    const name = hostName(machine, controller.cluster);
    await this.#await(operation, () => {
      const { incarnation = ends } = controller.cluster.table.machines.get(machine)?.report ?? {};
      const isBack = incarnation !== ends && isReporting(machine, controller.cluster);
      if (isBack || controller.cluster.table.isRemoved(machine)) return undefined;
      const isWaiting =
        isReporting(machine, controller.cluster) && localObstacle(machine, controller.cluster);
      return isWaiting || `${name} has not come back from its reboot`;
    });
    if (controller.cluster.table.isRemoved(machine))
      throw conflict(`${name} was removed during its reboot; reboot the other hosts with a new command`);
    await this.#undrain(operation);
    await this.#await(operation, () => {
      const service = unhealthyServices(controller.cluster).find((each) => !before.includes(each));
      return service && `${service} is not healthy`;
    });
    await operation.update({ done: [...done, machine], current: null, ends: null }, `${name}: rebooted`);
  }

  #undrain(operation: Reboot): Promise<void> {
    return this.#controller.change(({ catalog }, write) => {
      const { current } = operation.record.result;
      if (!current || current.wasDrained) return;
      const revision = catalog.registry.drains.get(current.machine);
      // A later revision is an operator's own drain.
      if (revision !== undefined && revision === (current.drainRevision ?? revision))
        write.add([put(registryKeys.metadata(current.machine, drainingKey), "")]);
    });
  }

  /** Resolves when there is no obstacle. Rejects with ServiceError if one lasts. */
  async #await(
    operation: Reboot,
    obstacleNow: () => string | undefined | Promise<string | undefined>,
  ): Promise<void> {
    const { clock } = this.#modules;
    for (const end = clock.now() + stepMs; ; await sleep(clock, checkMs, operation.signal)) {
      const obstacle = await obstacleNow();
      operation.signal.throwIfAborted();
      if (!obstacle) return;
      if (clock.now() > end)
        throw conflict(`after ${stepMs / 60_000} minutes, ${obstacle}; see agent status`);
      operation.show(`waiting: ${obstacle}`);
    }
  }
}
