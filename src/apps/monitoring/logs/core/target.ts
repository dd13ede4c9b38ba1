/** The units whose logs a name stands for. */

import { isProjectName } from "../../../../cluster/trust/core/project-patterns.ts";
import { unitNameProblem } from "../../../../units/core/unit-name.ts";
import { projectOf } from "../../../spec/model/names.ts";
import { serviceOfName } from "../../../spec/model/replica-unit.ts";

export type LogTarget =
  | { readonly service: string }
  | { readonly project: string }
  | { readonly unit: string };

/** What the name can mean, most likely first. Empty if it is not a valid name. */
export function candidatesOf(name: string): LogTarget[] {
  const project = /^project:(.*)$/.exec(name)?.[1];
  if (project !== undefined && isProjectName(project)) return [{ project }];
  const hasType = /\.(service|socket|timer|path|mount|automount|target)$/.test(name);
  const unit = hasType ? name : `${name}.service`;
  if (unitNameProblem(unit) !== undefined) return [];
  if (unit.includes("@") || !unit.endsWith(".service")) return [{ unit }];
  const service = unit.slice(0, -".service".length);
  return hasType ? [{ unit }, { service }] : [{ service }, { unit }];
}

export function covers(target: LogTarget, unit: string): boolean {
  if ("project" in target) return projectOf(serviceOfName(unit) ?? "") === target.project;
  return "unit" in target ? target.unit === unit : serviceOfName(unit) === target.service;
}
