/** Records the holder of the ingress address, for as long as this agent leads. */
import type { Clock, Logger } from "../../../../../base/ports.ts";
import { TaskLoop } from "../../../../../base/task-loop.ts";
import type { Cluster } from "../../../../rollout/controller/core/observe.ts";
import type { Controller } from "../../../../rollout/controller/shell/controller.ts";
import { type AddressRecord, addressRecordIn, ingressAddressKey } from "../../../../spec/model/ingress.ts";
import { type Candidate, commandArguments, HolderChooser } from "../core/choice.ts";
import { candidatesIn, standingOf } from "../core/observe.ts";
import { AddressCommand, type RunCommand } from "./command.ts";

export interface AddressLeaderModules {
  readonly controller: Pick<Controller, "cluster" | "change" | "onRecords" | "prober" | "signal">;
  readonly runCommand: RunCommand;
  readonly clock: Clock;
  readonly logger: Logger;
}

const stepMs = 500;
/** Until then, healthy hosts may not have reported yet, and the command would withdraw them. */
const gatherMs = 3000;

export class AddressLeader {
  readonly #modules: AddressLeaderModules;
  readonly #chooser = new HolderChooser();
  readonly #loop: TaskLoop;
  readonly #command: AddressCommand;
  #gathering: { readonly address: string | undefined; readonly until: number } | null = null;

  constructor(modules: AddressLeaderModules) {
    const { controller } = modules;
    const task = { ...modules, signal: controller.signal };
    this.#modules = modules;
    this.#command = new AddressCommand({
      ...task,
      report: (commandProblem) =>
        this.#update(({ settings }) => (settings.addressCommand ? { commandProblem } : {})),
    });
    this.#loop = new TaskLoop(
      { action: "move the ingress address", retryMs: { first: stepMs, max: 2000 }, step: () => this.#step() },
      task,
    );
    controller.onRecords((keys) => keys.has(ingressAddressKey) && this.#loop.wake());
  }

  async #step(): Promise<number> {
    const { cluster } = this.#modules.controller;
    const record = addressRecordIn(cluster.catalog.registry.records);
    if (!record) {
      this.#gathering = null;
      this.#command.set(null);
      return Number.POSITIVE_INFINITY;
    }
    const { settings } = record;
    const { address } = settings;
    if (!this.#gathering || this.#gathering.address !== address)
      this.#gathering = { address, until: cluster.now + gatherMs };
    const choice = this.#chooser.choose(record.holder?.id, this.#candidates(cluster, record), cluster.now);
    if (choice.holder && choice.reason) {
      const { id, name, primaryIp } = choice.holder;
      const clientUrl = cluster.table.descriptionOf(id)?.clientUrl ?? "";
      await this.#update(() => ({ holder: { id, name, primaryIp, clientUrl } }));
      this.#modules.logger.info({ address, name, reason: choice.reason }, "moved the ingress address");
      // A failover does not wait for the remaining reports.
      if (record.holder) this.#gathering = { address, until: cluster.now };
    }
    const args = settings.addressCommand && cluster.now >= this.#gathering.until && commandArguments(choice);
    this.#command.set(args ? { settings, args } : null);
    return stepMs;
  }

  /** While the holder serves, only a command needs the other hosts. */
  #candidates(cluster: Cluster, record: AddressRecord): Candidate[] {
    const { holder, settings } = record;
    const current = holder && { ...holder, standing: standingOf(holder.id, cluster, record) };
    const hosts =
      current?.standing === "serving" && !settings.addressCommand ? [current] : candidatesIn(cluster, record);
    for (const { id } of hosts.filter(({ standing }) => standing !== "unfit"))
      void this.#modules.controller.prober
        ?.probeEarly(id, id === holder?.id ? (holder.clientUrl ?? "") : undefined)
        .then((hasFailed) => hasFailed && this.#loop.wake());
    return hosts;
  }

  #update(changes: (record: AddressRecord) => Partial<AddressRecord>): Promise<void> {
    return this.#modules.controller.change(
      ({ catalog }, write) => {
        const record = addressRecordIn(catalog.registry.records);
        const next = record && { ...record, ...changes(record) };
        if (JSON.stringify(next) !== JSON.stringify(record)) write.record(ingressAddressKey, next);
      },
      { onFullDisk: "automatic" },
    );
  }
}
