/** Counts machines and units by state, for the leader's metrics. */
import type { Instant } from "../../base/ids.ts";
import type { Steps } from "../../base/steps.ts";
import type { Condition, MachineTable } from "./machine-table.ts";
import type { Registry, Unit } from "./registry.ts";
import type { UnitReport } from "./report.ts";

export type UnitPhase =
  | "inactive"
  | "loaded"
  | "pending"
  | "starting"
  | "running"
  | "exited"
  | "failed"
  | "unknown";

export interface UnitCensus {
  readonly machines: Record<Condition, number>;
  readonly units: Record<UnitPhase, number>;
}

/** `condition` and `report` are those of the unit's machine; the condition is null while it has none. */
export function phaseOf(
  desired: Unit["desired"],
  condition: Condition | null,
  report: Pick<UnitReport, "launched" | "active"> | undefined,
): UnitPhase {
  if (desired === "inactive") return "inactive";
  if (condition === null) return "pending";
  if (condition !== "live") return "unknown";
  if (report?.active === "failed") return "failed";
  if (desired === "loaded") return "loaded";
  if (!report?.launched || report.active === "activating") return "starting";
  return report.active === "inactive" ? "exited" : "running";
}

/** Leaves out the replicas of services. A global unit counts once for each machine that holds it. */
export function* takeUnitCensus(
  registry: Pick<Registry, "units">,
  table: MachineTable,
  now: Instant,
): Steps<UnitCensus> {
  const machines = { live: 0, suspect: 0, gone: table.lost(now).length };
  const units = {
    inactive: 0,
    loaded: 0,
    pending: 0,
    starting: 0,
    running: 0,
    exited: 0,
    failed: 0,
    unknown: 0,
  };
  const held = new Set<string>();
  for (const [id, known] of [...table.machines]) {
    const condition = table.conditionOf(id, now);
    if (condition === "gone") continue;
    machines[condition]++;
    for (const [name, report] of known.units) {
      const unit = registry.units.get(name);
      if (!unit?.requirements.global) continue;
      held.add(name);
      units[phaseOf(unit.desired, condition, report)]++;
    }
    yield;
  }
  let seen = 0;
  for (const { name, desired, target, requirements } of registry.units.values()) {
    if (++seen % 256 === 0) yield;
    if (requirements.replica || held.has(name)) continue;
    const report = target === null ? undefined : table.machines.get(target)?.units.get(name);
    units[phaseOf(desired, target === null ? null : table.conditionOf(target, now), report)]++;
  }
  return { machines, units };
}
