/** What the leader may conclude about a host. The machine table holds the evidence. See docs/internals/host-state.md. */
import type { Instant } from "../../base/ids.ts";
import { hostTimings } from "./host-timings.ts";
import type { MachineTable } from "./machine-table.ts";
import { stretchFor } from "./pace.ts";

export interface Hosts {
  readonly table: MachineTable;
  readonly now: Instant;
}

/** Whether the listed replicas of a silent host keep their traffic although others could take it. */
export function mayGetTraffic(id: string, { table, now }: Hosts): boolean {
  return table.conditionOf(id, now) === "live" || table.presumedUp.has(id);
}

/** Moving the address is cheap, so any failed probe counts. */
export function mayHoldAddress(id: string, { table, now }: Hosts): boolean {
  const hasLeft = !table.machines.has(id) && table.descriptionOf(id) !== undefined;
  const isDown = table.conditionOf(id, now) === "gone" || table.isUnreachable(id) || table.hasFailedProbe(id);
  return !isDown && !hasLeft && !table.isRemoved(id);
}

/** A primary outlasts its agent for as long as the host's kernel answers. */
export function mayKeepPrimary(id: string, { table, now }: Hosts): boolean {
  return table.conditionOf(id, now) === "gone" ? table.answering.has(id) : !table.isUnreachable(id);
}

/** Whether its replicas that may run twice get spares. Those of a gone host are moved instead. */
export function mayBeReplaced(id: string, { table, now }: Hosts): boolean {
  return table.conditionOf(id, now) === "suspect" && table.isUnreachable(id);
}

/** Whether the host's next report may end a rejection: it is overdue, is starting, or has not yet found a new leader. */
export function isLate(id: string, { table, now }: Hosts): boolean {
  const known = table.machines.get(id);
  const isStarting =
    known?.report.machine.offer?.features.includes("overlay") === false &&
    now - known.steadySince < hostTimings.overlayStart;
  return (isStarting || table.conditionOf(id, now) === "suspect") && !table.isRemoved(id);
}

/** The silence up to which a host may only be late with its report. */
export function lateMsMax({ table }: Hosts): number {
  return hostTimings.late * stretchFor(table.joined?.ids?.size ?? table.machines.size);
}

/** The leader's last contact with a joined host. Check-ins count too, because an agent with `--units off` sends no reports. */
export interface Contact {
  readonly seenAt: number | undefined;
  readonly leadingSince: number;
  /** See `stretchFor`. */
  readonly stretch: number;
}

/** The state in `agent status`. */
export function listedState(contact: Contact, now: number): "up" | "down" | "unknown" {
  const { seenAt = Number.NEGATIVE_INFINITY, leadingSince, stretch } = contact;
  // The workers of a large cluster need time to find a new leader.
  const mayBeSearching = now < leadingSince + hostTimings.down * (stretch - 1);
  if (seenAt < leadingSince && mayBeSearching) return "unknown";
  return now - seenAt < hostTimings.down * stretch ? "up" : "down";
}
