/** A service's settings and their changes, in the keys of its file. */
import { printSpec } from "../../apps/formats/print.ts";
import type { VersionView } from "../../apps/services/core/views.ts";
import type { ServiceSpec } from "../../apps/spec/spec.ts";
import { lineDiff } from "./line-diff.ts";

type Version = Pick<VersionView, "spec" | "compose">;

const hidden = "(hidden)";
const contextLines = 2;

export function settingLines({ spec, compose }: Version, showsValues: boolean): string[] {
  return printSpec(showsValues ? spec : withoutValues(spec), compose ? "compose" : "unit");
}

/** Empty if the settings are the same. A variable whose value is hidden still appears as changed. */
export function settingChanges(before: Version, after: Version, showsValues: boolean): string[] {
  const shown = new Map<string, string>();
  const textOf = (version: Version): string => {
    const [lines, masked] = [settingLines(version, true), settingLines(version, showsValues)];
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
