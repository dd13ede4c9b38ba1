/**
 * Tracks which releases understand a spec. A setting is named by its path, such as `container.user`, and a choice also by its
 * value, such as `health.probe.type=http`. A host ignores what it does not know, so a replica that uses a setting outside
 * `format1Settings` runs only on hosts that report support for it.
 */
import { settingFeature } from "../../units/core/replica.ts";
import { declaredSettings, type ServiceSpec } from "./spec.ts";

/** Every release with services understands these. Never extend this list. */
const format1Settings: ReadonlySet<string> = new Set(
  `name mode=service mode=job replicas unit.section unit.name unit.value network=overlay network=host
  container.image container.entrypoint container.command container.environment.name container.environment.value
  container.user container.workingDirectory container.readOnly container.stopGraceMs
  health.probe.type=http health.probe.type=tcp health.probe.type=exec health.probe.type=notify
  health.probe.port health.probe.path health.probe.command
  health.intervalMs health.timeoutMs health.retries health.startPeriodMs
  rollout.parallelism rollout.order=start-first rollout.order=stop-first rollout.healthyForMs rollout.deadlineMs
  rollout.drainForMs rollout.onFailure=rollback rollout.onFailure=pause
  cpuMillis memoryBytes spread volumes.source volumes.target volumes.readOnly
  publish.hostPort publish.port publish.protocol=tcp publish.protocol=udp publish.localOnly
  secrets.name secrets.target dependsOn schedule retries`.split(/\s+/),
);

/** A host that ignores one of these behaves as its release always has, so they need no support. */
const hints: readonly string[] = [
  "volumes.create",
  "imageHealth.disabled",
  "rollout.limitsRuns",
  "rollout.keepsStartPeriod",
  "limitsOnly",
  "mayComplete",
  "container.dockerResolver",
];

/** The spec that an earlier release reads from the same file. */
export function withoutHints({
  imageHealth,
  limitsOnly: _limitsOnly,
  mayComplete: _mayComplete,
  ...spec
}: ServiceSpec): ServiceSpec {
  const { limitsRuns: _limitsRuns, ...rollout } = spec.rollout;
  const volumes = spec.volumes.map(({ create: _create, ...volume }) => volume);
  const container =
    spec.container && (({ dockerResolver: _dockerResolver, ...rest }) => rest)(spec.container);
  return {
    ...spec,
    container,
    rollout,
    volumes,
    ...(imageHealth && !imageHealth.disabled && { imageHealth }),
  };
}

/** The flag is stored beside the spec, because a leader of an earlier release does not manage a spec with an unknown field. */
export function withoutStartPeriodFlag(spec: ServiceSpec): ServiceSpec {
  const { keepsStartPeriod, ...rollout } = spec.rollout;
  return keepsStartPeriod === undefined ? spec : { ...spec, rollout };
}

const isNewer = (setting: string): boolean => !format1Settings.has(setting) && !hints.includes(setting);

/** The settings that this release understands beyond `format1Settings`. */
const addedSettings: readonly string[] = declaredSettings.filter(isNewer);

const choices: ReadonlySet<string> = new Set(
  declaredSettings.flatMap((setting) => /^(.+)=/.exec(setting)?.[1] ?? []),
);

/** Support for `Version.confined`. A leader without it would omit the flag from units, and a host would ignore it. */
export const confinedFeature: string = settingFeature("confined");

/** Support for `Version.restrictions`, in the leader's records and in the host's packet filter. */
export const restrictedFeature: string = settingFeature("restrictions");

/** The entries that this release adds to `HostOffer.features`. */
export const settingFeatures: readonly string[] = [
  ...addedSettings.map(settingFeature),
  confinedFeature,
  restrictedFeature,
];

/** Every plan of a service asks for them, and a spec never changes. */
const newerSettings = new WeakMap<ServiceSpec, readonly string[]>();

/** The settings of a spec that some releases do not understand, sorted. */
export function newerSettingsOf(spec: ServiceSpec): readonly string[] {
  const settings =
    newerSettings.get(spec) ??
    [...new Set(assignmentsIn(spec).map(({ setting }) => setting))].filter(isNewer).sort();
  newerSettings.set(spec, settings);
  return settings;
}

/** The settings of a stored spec that only a later release understands. */
export function unknownSettingsOf(spec: ServiceSpec): string[] {
  return newerSettingsOf(spec).filter((setting) => !addedSettings.includes(setting));
}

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
