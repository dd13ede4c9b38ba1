/**
 * What has to be written so that the cluster knows a unit, decided before anything is (fleet.md 2.5): the unit as the
 * cluster has it, else the local file, else the template in the cluster, else the template as a local file.
 */

import type { UnitOption } from "../../units/core/unit-file.ts";
import { unitNameProblem } from "../../units/core/unit-name.ts";
import { failure } from "../errors.ts";
import { type FleetApi, type FleetUnit, type Goal, isGlobal } from "../fleet-api.ts";
import type { UnitWord } from "./unit-name.ts";
import { type LocalUnitFile, readUnitFile, sameUnit } from "./unit-source.ts";

export interface Plan {
  readonly name: string;
  /** Absent when the cluster's own copy is to be used. */
  readonly options: readonly UnitOption[] | undefined;
  /** The local file that the options come from. */
  readonly file?: LocalUnitFile | undefined;
  /** Something the user should know; the plan still holds. */
  readonly warning: string | undefined;
  /** As a warning, but as it should be. */
  readonly remark?: string;
  readonly global: boolean;
}

/** From which desired states a verb may replace the file: it must not stop what the user did not speak of. */
const replaceableFrom: Readonly<Record<Goal, readonly string[]>> = {
  inactive: ["inactive"],
  loaded: ["inactive", "loaded"],
  launched: ["inactive", "loaded", "launched"],
};

/** Reads files and the cluster, writes nothing. Throws CliError if there is no such unit, or its file is bad. */
export async function plan(fleet: FleetApi, word: UnitWord, goal: Goal, replace: boolean): Promise<Plan> {
  const problem = unitNameProblem(word.name);
  if (problem) throw failure(`${word.name}: ${problem}`);
  const file = readUnitFile(word.path) ?? (word.template && readUnitFile(word.template.path));
  const known = await fleet.unit(word.name);
  if (known) return planKnown(known, word, file, goal, replace);
  const options = file?.options ?? (word.template && (await fleet.unit(word.template.name))?.options);
  if (options)
    return {
      name: word.name,
      options,
      file,
      warning: undefined,
      global: isGlobal({ name: word.name, options }),
    };
  throw failure(`unit ${word.name} not found in the cluster, and there is no file ${word.path}`);
}

function planKnown(
  known: FleetUnit,
  { name, path }: UnitWord,
  file: LocalUnitFile | undefined,
  goal: Goal,
  replace: boolean,
): Plan {
  const keep = (warning?: string): Plan => {
    return { name, options: undefined, warning, global: isGlobal(known) };
  };
  if (!file) return keep();
  const local = file.options;
  if (sameUnit(local, known.options ?? []))
    return replace ? { ...keep(), remark: `Found same Unit(${name}) in Registry, nothing to do` } : keep();
  if (!replace)
    return keep(
      `WARNING: Unit ${name} in registry differs from local unit file ${path}. Add --replace to override.`,
    );
  if (!replaceableFrom[goal].includes(known.desiredState))
    return keep(
      `Warning: can not replace Unit(${name}) in state '${known.desiredState}', use the appropriate command`,
    );
  return { name, options: local, file, warning: undefined, global: isGlobal({ name, options: local }) };
}
