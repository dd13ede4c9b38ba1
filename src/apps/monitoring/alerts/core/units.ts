/** The problems of units that belong to no service. */

import type { Steps } from "../../../../base/steps.ts";
import { isGone } from "../../../../units/core/host-state.ts";
import type { Unit } from "../../../../units/core/registry.ts";
import type { Cluster } from "../../../rollout/controller/core/observe.ts";
import { type Remedy, remedy } from "../../../spec/model/remedy.ts";
import type { Finding } from "./findings.ts";
import { crashLoopRestarts } from "./restarts.ts";

const findingsMax = 100;
const unitsPerStep = 64;
const holdMs = 300_000;

export function* unitFindings(cluster: Cluster): Steps<Finding[]> {
  const findings: Finding[] = [];
  let seen = 0;
  for (const unit of cluster.catalog.registry.units.values()) {
    if (++seen % unitsPerStep === 0) yield;
    if (findings.length === findingsMax) break;
    const { name, desired, requirements } = unit;
    const fault = desired === "launched" && !requirements.replica && faultOf(unit, cluster);
    if (fault) findings.push({ ...fault, id: `unit:${name}`, severity: "warning", subject: name, holdMs });
  }
  return findings;
}

function faultOf(
  { name, target, requirements }: Unit,
  { table, engine, now }: Cluster,
): Pick<Finding, "kind" | "message" | "advice" | "command"> | null {
  if (target === null && !requirements.global)
    return engine.explain(name)?.machines.every(({ obstacle }) => obstacle !== null)
      ? {
          kind: "unit-pending",
          message: `unit ${name} is not placed`,
          ...remedy(
            `agent unit stop ${name}`,
            `add a host that meets the needs in agent unit explain ${name}, or`,
          ),
        }
      : null;
  for (const id of target === null ? table.machines.keys() : [target]) {
    const report = table.machines.get(id)?.units.get(name);
    if (!report || isGone(id, { table, now })) continue;
    const isLooping =
      report.sub === "auto-restart" && report.exitStatus !== 0 && (report.restarts ?? 0) >= crashLoopRestarts;
    if (report.active === "failed" || isLooping)
      return {
        kind: "unit-failed",
        message: `unit ${name} ${isLooping ? "keeps crashing" : "has failed"}`,
        ...failedUnitRemedy(name, requirements.global),
      };
  }
  return null;
}

/** Stopping a global unit would also stop it on the hosts where it works. */
function failedUnitRemedy(name: string, isGlobal: boolean): Remedy {
  return isGlobal
    ? remedy(`agent logs ${name}`, "this ends when the unit runs on that host again; for the cause,")
    : remedy(
        `agent unit stop ${name}`,
        `find the cause with agent logs ${name}; before you start the unit again,`,
      );
}
