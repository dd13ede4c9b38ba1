/** The record in which a service keeps the reservations of replicas that are being replaced, and those on its standby. The service controller writes it. */
import { jsonOrNull } from "../../base/json.ts";
import type { Registry } from "./registry.ts";
import type { ReplicaNeeds } from "./replica.ts";

/** It counts on its machine until a replica of that slot has been placed. */
export interface HeldReservation extends Pick<ReplicaNeeds, "cpuMillis" | "memoryBytes" | "lowPriority"> {
  /** Null for a standby, where it counts until `version` runs there. */
  readonly slot: number | null;
  readonly machine: string;
  readonly version?: number;
}

export const heldPrefix = "reservations/";

export function heldBy(service: string, { records }: Pick<Registry, "records">): readonly HeldReservation[] {
  const list: unknown = jsonOrNull(records.get(heldPrefix + service)?.value);
  const isHeld = (each: HeldReservation | null): boolean =>
    typeof each?.machine === "string" &&
    [each.slot ?? each.version, each.cpuMillis, each.memoryBytes].every(Number.isFinite);
  return Array.isArray(list) ? list.filter(isHeld) : [];
}
