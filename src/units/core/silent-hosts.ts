/**
 * Chooses the suspect machines that are worth a probe. One that does not answer it is unreachable, and its replicas get spares
 * (apps/services/core/spares.ts). A machine that is not probed, or that answers, keeps its replicas until it is gone.
 */

import { backoffMs } from "../../base/backoff.ts";
import type { Instant } from "../../base/ids.ts";
import type { MachineTable } from "./machine-table.ts";
import type { Registry } from "./registry.ts";

/** If more machines than this are silent at once, the cause is more likely the network or the leader. */
const silentMax = { share: 1 / 3, count: 32 } as const;
/** The silence that a machine needs after each earlier failure. */
const silenceMs = { first: 8000, max: 32_000 } as const;
const failureMemoryMs = 600_000;

/** How many of `total` machines may be silent before the leader doubts its own view. */
export function silentMaxOf(total: number): number {
  return Math.max(1, Math.min(silentMax.count, Math.floor(total * silentMax.share)));
}

export class SilentHosts {
  readonly #registry: Registry;
  readonly #table: MachineTable;
  readonly #failures = new Map<string, { readonly count: number; readonly at: Instant }>();

  constructor(modules: { readonly registry: Registry; readonly table: MachineTable }) {
    this.#registry = modules.registry;
    this.#table = modules.table;
  }

  /** Null if no machine is in doubt. An empty list may grow with time alone. */
  toProbe(now: Instant): string[] | null {
    const [registry, table] = [this.#registry, this.#table];
    const silent = [...registry.machinesWithUnits].filter((id) => table.conditionOf(id, now) === "suspect");
    const total = table.machines.size + silent.filter((id) => !table.machines.has(id)).length;
    if (silent.length > silentMaxOf(total)) return [];
    const inDoubt = silent.filter((id) => !table.isUnreachable(id) && this.#hasReplicas(id));
    return inDoubt.length > 0 ? inDoubt.filter((id) => this.#isPastBackoff(id, now)) : null;
  }

  /** A probe got no answer. False if that proves nothing, because the machine has reported meanwhile, or too many others are silent. */
  markUnreachable(machine: string, now: Instant): boolean {
    if (!this.toProbe(now)?.includes(machine)) return false;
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
    return failures === 0 || !known || now - known.receivedAt >= backoffMs(silenceMs, failures);
  }

  #failuresOf(machine: string, now: Instant): number {
    const failures = this.#failures.get(machine);
    return failures && now - failures.at < failureMemoryMs ? failures.count : 0;
  }
}
