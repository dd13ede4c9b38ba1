/** Stores the hosts' states for as long as this agent leads, and hands over the leadership if its own host is evicted. */
import { hex } from "../../../../base/ids.ts";
import type { Clock, Logger } from "../../../../base/ports.ts";
import { TaskLoop } from "../../../../base/task-loop.ts";
import type { Server } from "../../../../store/server/server-types.ts";
import { type HostStates, hostStatesIn, hostStatesKey } from "../../../../units/core/host-record.ts";
import { isEvicted, lateMsMax, mayLead } from "../../../../units/core/host-state.ts";
import { hostTimings } from "../../../../units/core/host-timings.ts";
import { hostName } from "../../../rollout/controller/core/observe.ts";
import { type Controller, freesSpace } from "../../../rollout/controller/shell/controller.ts";
import { Evictions, type LeaderFacts } from "../core/evictions.ts";
import { faultMessage } from "../core/messages.ts";

export interface HealthLeaderModules extends LeaderFacts {
  /** Makes one of these members the leader, if any of them votes. Rejects with AgentError. */
  readonly handOver: (memberIds: readonly string[]) => Promise<void>;
  readonly clock: Clock;
  readonly logger: Logger;
}

export interface EvictionSettings {
  readonly enabled: boolean;
}

export class HealthLeader {
  readonly #controller: Controller;
  readonly #modules: HealthLeaderModules;
  readonly #evictions: Evictions;
  readonly #since: number;

  constructor(controller: Controller, modules: HealthLeaderModules) {
    this.#controller = controller;
    this.#modules = modules;
    this.#evictions = new Evictions(modules);
    this.#since = modules.clock.now() - hostTimings.introduction;
    const retryMs = { first: hostTimings.diagnosis, max: hostTimings.check };
    new TaskLoop(
      { action: "update the state of the hosts", retryMs, step: () => this.#step() },
      { ...modules, signal: controller.signal },
    );
  }

  async settings(): Promise<EvictionSettings> {
    return { enabled: !this.#stored.reportOnly };
  }

  async configure({ enabled }: EvictionSettings): Promise<EvictionSettings> {
    await this.#controller.change(
      (_cluster, write) => write.record(hostStatesKey, { ...this.#stored, reportOnly: !enabled }),
      freesSpace,
    );
    return this.settings();
  }

  get #stored(): HostStates {
    return hostStatesIn(this.#controller.cluster.catalog.registry.records);
  }

  async #step(): Promise<number> {
    const before = this.#stored;
    await this.#controller.change(
      (cluster, write) => {
        const { table, now } = cluster;
        const next = this.#evictions.next(cluster);
        // Until most hosts have reported, there would seem to be too few sound ones.
        const isEarly = now < this.#since + lateMsMax(cluster) && table.awaitsFirstReports(now);
        if (!isEarly && JSON.stringify(next) !== JSON.stringify(this.#stored))
          write.record(hostStatesKey, next);
      },
      { onFullDisk: "automatic" },
    );
    if (this.#stored !== before) this.#log(before, this.#stored);
    const { cluster } = this.#controller;
    if (isEvicted(this.#modules.machineId, cluster)) {
      const fit = [...cluster.table.machines].filter(([id]) => mayLead(id, cluster));
      await this.#modules.handOver(fit.flatMap(([, { report }]) => report.machine.memberId || []));
    }
    return hostTimings.diagnosis;
  }

  #log(before: HostStates, after: HostStates): void {
    const { logger } = this.#modules;
    for (const { id: machine, fault } of after.hosts) {
      if (JSON.stringify(fault) === JSON.stringify(before.hosts.find(({ id }) => id === machine)?.fault))
        continue;
      const name = hostName(machine, this.#controller.cluster);
      if (!fault) logger.info({ machine, name }, "host has recovered");
      else {
        const cutOff = fault.cutOff.map(({ service }) => service);
        const problem = faultMessage(name, fault, after);
        logger.warn({ machine, name, problem, cutOff, keeps: fault.keeps }, "host is faulty");
      }
    }
  }
}

export async function handOver(server: Server | null, memberIds: readonly string[]): Promise<void> {
  const targetID = server
    ?.voters()
    .find((id) => memberIds.includes(hex(id)) && server.transport.active().has(id));
  if (targetID !== undefined) await server!.admin.call("MoveLeader", { targetID });
}
