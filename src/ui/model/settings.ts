/** A service's settings and their changes, in the keys of its file. */

import type { VersionView } from "../../apps/rollout/controller/core/views/views.ts";
import { printSpec } from "../../apps/spec/formats/print.ts";
import type { ServiceSpec } from "../../apps/spec/model/spec.ts";
import { hidden } from "../../units/core/hidden-values.ts";
import { lineDiff } from "./line-diff.ts";
import { withoutPasswords } from "./passwords.ts";

type Version = Pick<VersionView, "spec" | "compose">;

/** `names` hides the values of all variables, and `values` those that look like passwords. */
export type Shown = "names" | "values" | "passwords";

const contextLines = 2;

export function settingLines({ spec, compose }: Version, shown: Shown): string[] {
  const masked = shown === "passwords" ? spec : withoutPasswords(spec);
  return printSpec(shown === "names" ? withoutValues(masked) : masked, compose ? "compose" : "unit");
}

/** Old records lack `replaces`. They replaced the last version that had not failed. */
export function replacedBy(own: VersionView, versions: readonly VersionView[]): VersionView | undefined {
  return own.replaces === undefined
    ? versions.find(({ version, outcome }) => version < own.version && outcome !== "failed")
    : versions.find(({ version }) => version === own.replaces);
}

/** Empty if the settings are the same. A variable whose value is hidden still appears as changed. */
export function settingChanges(before: Version, after: Version, level: Shown): string[] {
  const shown = new Map<string, string>();
  const textOf = (version: Version): string => {
    const [lines, masked] = [settingLines(version, "passwords"), settingLines(version, level)];
    for (const [at, line] of lines.entries()) shown.set(line, masked[at]!);
    return lines.join("\n");
  };
  const diff = lineDiff(textOf(before), textOf(after));
  const isNearChange = (at: number): boolean =>
    diff.slice(Math.max(0, at - contextLines), at + contextLines + 1).some((line) => line[0] !== " ");
  return diff
    .map((line) => line.slice(0, 2) + (shown.get(line.slice(2)) ?? line.slice(2)))
    .flatMap((line, at) => (isNearChange(at) ? line : at > 0 && isNearChange(at - 1) ? "  \u2026" : []));
}

function withoutValues(spec: ServiceSpec): ServiceSpec {
  const { container, unit } = spec;
  return {
    ...spec,
    container: container && {
      ...container,
      environment: container.environment.map(({ name }) => ({ name, value: hidden })),
    },
    unit: unit.map((option) => (option.name === "Environment" ? { ...option, value: hidden } : option)),
  };
}
