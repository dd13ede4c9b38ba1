/**
 * Chooses the suspect machines that are worth a probe. One that does not answer it is unreachable, and its replicas get spares
 * (apps/rollout/controller/core/placement/spares.ts). A machine that is not probed, or that answers, keeps its replicas until it is gone.
 *
 * While many are silent, none becomes unreachable. Probes then only decide whose replicas keep their traffic.
 */

import { backoffMs } from "../../base/backoff.ts";
import type { Instant } from "../../base/ids.ts";
import { hostTimings } from "./host-timings.ts";
import type { MachineTable } from "./machine-table.ts";
import type { Registry } from "./registry.ts";

/** If more machines than this are silent at once, the cause is more likely the network or the leader. */
const silentMax = { share: 1 / 3, count: 32 } as const;

/** How many of `total` machines may be silent before the leader doubts its own view. */
export function silentMaxOf(total: number): number {
  return Math.max(1, Math.min(silentMax.count, Math.floor(total * silentMax.share)));
}

export class SilentHosts {
  readonly #registry: Registry;
  readonly #table: MachineTable;
  readonly #failures = new Map<string, { readonly count: number; readonly at: Instant }>();
  /** The probes of the machines that are silent together with many others. */
  readonly #sparse = new Map<string, { readonly at: Instant; readonly hasFailed: boolean }>();

  constructor(modules: { readonly registry: Registry; readonly table: MachineTable }) {
    this.#registry = modules.registry;
    this.#table = modules.table;
  }

  /** Null if no machine is in doubt. An empty list may grow with time alone. It also updates `MachineTable.presumedUp`. */
  toProbe(now: Instant): string[] | null {
    const { silent, areMany } = this.#silent(now);
    const doubted = new Set(areMany ? silent.filter((id) => this.#hasReplicas(id)) : []);
    for (const id of this.#sparse.keys()) if (!doubted.has(id)) this.#sparse.delete(id);
    const up = [...doubted].filter(
      (id) => !this.#sparse.get(id)?.hasFailed && !this.#table.isUnreachable(id),
    );
    this.#table.presumedUp = new Set(up);
    if (!areMany) return this.#mayGetSpares(silent, now);
    const due = up.filter(
      (id) => !this.#sparse.has(id) || now - this.#sparse.get(id)!.at >= hostTimings.sparseProbe,
    );
    for (const id of due) this.#sparse.set(id, { at: now, hasFailed: false });
    return due;
  }

  /** A probe got no answer, or the machine has no known address. True if it was presumed to be up. */
  stopPresuming(machine: string, now: Instant): boolean {
    if (!this.#table.presumedUp.delete(machine)) return false;
    this.#sparse.set(machine, { at: now, hasFailed: true });
    return true;
  }

  #silent(now: Instant): { readonly silent: string[]; readonly areMany: boolean } {
    const [registry, table] = [this.#registry, this.#table];
    const silent = [...registry.machinesWithUnits].filter((id) => table.conditionOf(id, now) === "suspect");
    const total = table.machines.size + silent.filter((id) => !table.machines.has(id)).length;
    return { silent, areMany: silent.length > silentMaxOf(total) };
  }

  #mayGetSpares(silent: readonly string[], now: Instant): string[] | null {
    const inDoubt = silent.filter((id) => !this.#table.isUnreachable(id) && this.#hasReplicas(id));
    return inDoubt.length > 0 ? inDoubt.filter((id) => this.#isPastBackoff(id, now)) : null;
  }

  /** A probe got no answer. False if that proves nothing, because the machine has reported meanwhile, or too many others are silent. */
  markUnreachable(machine: string, now: Instant): boolean {
    const { silent, areMany } = this.#silent(now);
    if (areMany || !this.#mayGetSpares(silent, now)?.includes(machine)) return false;
    for (const id of this.#failures.keys()) if (this.#failuresOf(id, now) === 0) this.#failures.delete(id);
    this.#failures.set(machine, { count: this.#failuresOf(machine, now) + 1, at: now });
    this.#table.markUnreachable(machine);
    return true;
  }

  #hasReplicas(machine: string): boolean {
    return [...this.#registry.assignedTo(machine).values()].some(({ requirements }) => requirements.replica);
  }

  #isPastBackoff(machine: string, now: Instant): boolean {
    const failures = this.#failuresOf(machine, now);
    const known = this.#table.machines.get(machine);
    return (
      failures === 0 || !known || now - known.receivedAt >= backoffMs(hostTimings.repeatedSilence, failures)
    );
  }

  #failuresOf(machine: string, now: Instant): number {
    const failures = this.#failures.get(machine);
    return failures && now - failures.at < hostTimings.failureMemory ? failures.count : 0;
  }
}
