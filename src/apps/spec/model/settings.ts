/** Names the settings of a spec: each by its path, such as `container.user`, and a choice also by its value, such as `health.probe.type=http`. */
import { declaredSettings, type ServiceSpec } from "./spec.ts";

/** A version stores the flag beside its spec. */
export function withoutStartPeriodFlag(spec: ServiceSpec): ServiceSpec {
  const { keepsStartPeriod, ...rollout } = spec.rollout;
  return keepsStartPeriod === undefined ? spec : { ...spec, rollout };
}

const choices: ReadonlySet<string> = new Set(
  declaredSettings.flatMap((setting) => /^(.+)=/.exec(setting)?.[1] ?? []),
);

export interface Assignment {
  readonly setting: string;
  /** The path with its indexes, such as `volumes.0.source`. */
  readonly field: string;
  readonly value: string;
}

/** Null and an empty list set nothing. */
export function assignmentsIn(value: unknown, path = "", field = ""): Assignment[] {
  if (value === null || value === undefined) return [];
  if (Array.isArray(value))
    return value.flatMap((item, index) => assignmentsIn(item, path, `${field}.${index}`));
  if (typeof value !== "object")
    return [{ setting: choices.has(path) ? `${path}=${value}` : path, field, value: `${value}` }];
  const entries = Object.entries(value);
  if (entries.length === 0) return [{ setting: path, field, value: "" }];
  return entries.flatMap(([key, item]) =>
    path ? assignmentsIn(item, `${path}.${key}`, `${field}.${key}`) : assignmentsIn(item, key, key),
  );
}
