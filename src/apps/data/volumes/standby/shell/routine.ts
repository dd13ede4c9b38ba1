/**
 * Performs the routine steps of core/plan.ts for one project: choosing its hosts, and deleting what it no longer needs. They stop no
 * replica and follow from the records alone, so they are no operations: there is no intent to store, and nothing to resume.
 */
import { isDeepStrictEqual } from "node:util";
import { type Backoff, backoffMs } from "../../../../../base/backoff.ts";
import { unlessAgentError } from "../../../../../base/errors.ts";
import { conflict } from "../../../../../cluster/records/core/service-error.ts";
import { hostName } from "../../../../rollout/controller/core/observe.ts";
import { latestSpecsOf, settingOf } from "../../../../rollout/controller/core/standby/standby.ts";
import { firstStandbyRecord, standbyOwner } from "../../../../spec/model/standby.ts";
import { type StandbyRecord, volumeId } from "../../../../spec/model/volumes.ts";
import { directoryAt } from "../../core/tasks.ts";
import type { VolumeLeader } from "../../shell/leader.ts";
import { candidatesFor, type RoutineStep } from "../core/plan.ts";
import { pooledVolumes } from "../core/project.ts";
import { withRoles } from "../core/roles.ts";
import { obstacleToStart } from "./admission.ts";
import { problemOf, suitableHosts } from "./hosts.ts";

/** Of a step that has been tried, and is still due. */
interface Attempts {
  readonly count: number;
  readonly notBefore: number;
  readonly problem: string | null;
}

const pauses: Partial<Record<RoutineStep["type"], Backoff>> = {
  "choose-primary": { first: 1000, max: 30_000 },
  "choose-standby": { first: 2000, max: 30_000 },
};
const defaultPauses: Backoff = { first: 5000, max: 600_000 };
const deleteMs = 600_000;
/** Each may have to fetch the images. */
const candidatesMax = 5;

export class Routine {
  readonly #project: string;
  readonly #leader: VolumeLeader;
  readonly #signal: AbortSignal;
  /** By type, so that a step that keeps failing delays no other. */
  readonly #attempts = new Map<RoutineStep["type"], Attempts>();

  constructor(project: string, leader: VolumeLeader, signal: AbortSignal) {
    this.#project = project;
    this.#leader = leader;
    this.#signal = signal;
  }

  /** Why the last attempt of a step that is still due has failed. */
  problemOf(type: RoutineStep["type"]): string | null {
    return this.#attempts.get(type)?.problem ?? null;
  }

  /** Tries the first of the due steps whose pause is over. False if there is none. */
  async tryNext(due: readonly RoutineStep[]): Promise<boolean> {
    const { clock, logger } = this.#leader.modules;
    for (const type of this.#attempts.keys())
      if (!due.some((step) => step.type === type)) this.#attempts.delete(type);
    const step = due.find(({ type }) => clock.now() >= (this.#attempts.get(type)?.notBefore ?? 0));
    if (!step) return false;
    const { type } = step;
    const problem = await this.#perform(step).then(() => null, problemOf);
    if (problem !== null && this.problemOf(type) === null && !this.#signal.aborted)
      logger.warn({ project: this.#project, step: type, problem }, "standby step failed; retrying");
    const count = (this.#attempts.get(type)?.count ?? 0) + 1;
    const notBefore = clock.now() + backoffMs(pauses[type] ?? defaultPauses, count);
    // The next copy or pool may be deleted at once. Any other step that is due again after a success would otherwise spin.
    if (problem === null && (type === "delete-copy" || type === "delete-pool")) this.#attempts.delete(type);
    else this.#attempts.set(type, { count, notBefore, problem });
    return true;
  }

  get #record(): StandbyRecord | undefined {
    return this.#leader.cluster.catalog.standby(this.#project);
  }

  #replace(before: StandbyRecord | undefined, next: StandbyRecord | undefined): Promise<void> {
    return replaceRecord(this.#leader, this.#project, before, next);
  }

  async #perform(step: RoutineStep): Promise<unknown> {
    const leader = this.#leader;
    const record = this.#record;
    switch (step.type) {
      case "choose-primary":
        return this.#choosePrimary(record);
      case "choose-standby":
        return this.#chooseStandby(record!, step.isNeeded);
      case "drop-standby":
        // The snapshots of removed volumes must not wait for a standby that is down. After a failure, "forget" tries again.
        if (step.isUnused) await unlessAgentError(this.#deletePool(record!.primary));
        return this.#replace(record, withRoles(record!, { standby: null }));
      case "stay-on":
        return this.#replace(record, { ...record!, isOff: undefined });
      case "configure":
        return this.#replace(record, { ...record!, ...step.setting });
      case "delete-copy": {
        const { volume, copy } = step;
        await leader.settle(copy.machine, [volume]);
        // The record goes first, so that no restore reads the copy meanwhile. If the directory stays, a survey lists it again.
        await leader.step(({ records }) => {
          const present = records.current(volume);
          if (!isDeepStrictEqual(present, volume))
            throw conflict(`${volumeId(volume)} has changed meanwhile`);
          records.put({ ...volume, copies: volume.copies.filter(({ id }) => id !== copy.id) });
        });
        return leader.briefly(copy.machine, deleteMs, (signal) =>
          leader.modules.hosts.delete(directoryAt(volume, copy), "any", signal),
        );
      }
      case "delete-pool":
        await this.#deletePool(step.machine);
        return this.#replace(record, {
          ...record!,
          former: record!.former.filter((id) => id !== step.machine),
        });
      case "forget":
        await this.#deletePool(record!.primary);
        return this.#replace(record, undefined);
    }
  }

  async #choosePrimary(record: StandbyRecord | undefined): Promise<void> {
    const leader = this.#leader;
    const { sizeBytes: wanted, failover: mode } = settingOf(
      latestSpecsOf(this.#project, leader.cluster.catalog),
    )!;
    const sizeBytes = Math.max(wanted, record?.sizeBytes ?? 0);
    const [primary] = await this.#hostsFor(sizeBytes, 1);
    await leader.step(({ cluster, records }) => {
      if (
        !isDeepStrictEqual(records.standby(this.#project), record) ||
        pooledVolumes(this.#project, cluster.catalog).length > 0
      )
        return;
      const subvolume = records.newGeneration([standbyOwner(this.#project)], cluster.wallMs);
      const roles = { primary, subvolume, standby: null };
      const first = firstStandbyRecord({ sizeBytes, failover: mode }, primary, subvolume);
      records.putStandby(this.#project, withRoles({ ...first, ...record, sizeBytes, mode }, roles));
    });
  }

  async #chooseStandby(record: StandbyRecord, isNeeded: boolean): Promise<void> {
    const machines = await this.#hostsFor(record.sizeBytes, candidatesMax, record);
    const standby = await this.#firstAdmitted(machines);
    if (!standby && !isNeeded) throw conflict("no other host can run the services");
    const present = this.#record;
    if (present?.primary === record.primary && present.standby === record.standby)
      await this.#replace(present, withRoles(present, { standby: standby ?? machines[0] }));
  }

  async #firstAdmitted(machines: readonly string[]): Promise<string | undefined> {
    for (const machine of machines)
      if (!(await obstacleToStart(this.#project, machine, this.#leader, this.#signal))) return machine;
    return undefined;
  }

  /** Hosts other than those that have a role in `taken`, best first. */
  async #hostsFor(sizeBytes: number, count: number, taken?: StandbyRecord): Promise<[string, ...string[]]> {
    const candidates = candidatesFor(this.#project, this.#leader.cluster).filter(
      ({ machine }) => machine !== taken?.primary && machine !== taken?.standby,
    );
    const { machines, obstacles } = await suitableHosts(
      this.#project,
      candidates,
      { count, sizeBytes },
      this.#leader,
    );
    if (machines[0]) return [machines[0], ...machines.slice(1)];
    throw conflict(`no host can hold the copy (${obstacles})`);
  }

  async #deletePool(machine: string): Promise<void> {
    const { cluster, modules } = this.#leader;
    if (cluster.table.isRemoved(machine)) return;
    const request = { project: this.#project, revision: cluster.catalog.registry.revision };
    const isDeleted = await this.#leader.briefly(machine, deleteMs, (signal) =>
      modules.hosts.pool(machine, "pool-delete", request, signal),
    );
    if (!isDeleted) throw conflict(`the pool on ${hostName(machine, cluster)} still holds a directory`);
  }
}

/** Does nothing if the record has changed since it was read. */
export function replaceRecord(
  leader: VolumeLeader,
  project: string,
  before: StandbyRecord | undefined,
  next: StandbyRecord | undefined,
): Promise<void> {
  return leader.step(({ cluster, records, write }) => {
    if (!isDeepStrictEqual(records.standby(project), before)) return;
    records.putStandby(project, next);
    if (before?.standby && next?.standby && before.standby !== next.standby)
      write.projectEvent(
        project,
        `${hostName(next.standby, cluster)} replaces ${hostName(before.standby, cluster)} as the standby`,
      );
  });
}
