/** `systemctl show`: the properties that scripts ask for, as systemd names and spells them. */
import type { UnitFacts } from "../../../units/supervisor/host/unit-facts.ts";
import { timestamp } from "./status.ts";

/** Of a unit that does not exist, too, as systemctl has it. */
export function propertiesOf(name: string, unit: UnitFacts | null): ReadonlyMap<string, string> {
  const service = unit?.service;
  const end = service?.mainEnd ?? null;
  const changed = unit ? timestamp(unit.sinceMs) : "";
  const isActive = unit?.active === "active";
  const properties: [string, string][] = [
    ["Id", name],
    ["Names", name],
    ["Description", unit?.description ?? name],
    ["LoadState", unit?.load ?? "not-found"],
    ["ActiveState", unit?.active ?? "inactive"],
    ["SubState", unit?.sub ?? "dead"],
    ["FragmentPath", unit?.path ?? ""],
    ["UnitFileState", unit ? "linked-runtime" : ""],
    ["StateChangeTimestamp", changed],
    ["ActiveEnterTimestamp", isActive ? changed : ""],
    ["InactiveEnterTimestamp", unit && !isActive ? changed : ""],
    ["NeedDaemonReload", "no"],
    ["MainPID", String(Math.max(0, service?.mainPid ?? 0))],
    ["Result", service?.result ?? "success"],
    ["NRestarts", String(service?.restarts ?? 0)],
    ["StatusText", service?.statusText ?? ""],
    ["ExecMainStatus", String(end?.type === "code" ? end.code : end?.type === "signal" ? end.signal : 0)],
    ["InvocationID", service?.invocation ?? ""],
  ];
  if (unit?.timer) properties.push(["Unit", unit.timer.unit]);
  return new Map(properties);
}
