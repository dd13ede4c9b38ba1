/**
 * The private values of a service are its variables, and the text that Compose may have substituted them into (hidden-values.ts). Every
 * host reads every unit, so a replica's unit has placeholders instead. Its host fetches the values like a secret.
 */
import { hidden } from "../../../units/core/hidden-values.ts";
import { replicaSection, valuesKey } from "../../../units/core/replica.ts";
import type { UnitOption } from "../../../units/core/unit-file.ts";
import { hasPlaceholders, hiddenSettings, specWithHiddenValues } from "./hidden-values.ts";
import {
  isSettingsOption,
  type ReplicaSettings,
  settingsOptions,
  storedSettingsOf,
  withSlotExpanded,
} from "./replica-unit.ts";
import type { ServiceSpec } from "./spec.ts";

/** The settings of a replica that contain private values. `unit` has its Environment= lines. */
export type PrivateValues = Pick<ServiceSpec, "container" | "health" | "primary" | "unit">;

interface Replica {
  readonly options: readonly UnitOption[];
  readonly settings: ReplicaSettings;
}

export function isEnvironmentOption({ section, name }: UnitOption): boolean {
  return section === "Service" && name === "Environment";
}

export function privateValuesOf({ container, health, primary, unit }: PrivateValues): PrivateValues {
  return { container, health, ...(primary && { primary }), unit: unit.filter(isEnvironmentOption) };
}

export function hasPrivateValues({ options, settings }: Replica): boolean {
  return options.some(isEnvironmentOption) || hasPlaceholders(hiddenSettings(settings));
}

/** Unlike a viewer's spec, it keeps a program's commands, so the units of its replicas can be made from it. */
export function specWithoutPrivateValues(spec: ServiceSpec): ServiceSpec {
  return { ...specWithHiddenValues(spec), unit: withoutEnvironment(spec.unit) };
}

function withoutEnvironment(options: readonly UnitOption[]): UnitOption[] {
  return options.map((option) => (isEnvironmentOption(option) ? { ...option, value: hidden } : option));
}

/** The options of a replica's unit with placeholders. `createdAt` is that of its version, and makes the text differ when the values do. */
export function withoutPrivateValues(
  options: readonly UnitOption[],
  createdAt: number,
): readonly UnitOption[] {
  const settings = storedSettingsOf(options);
  if (!settings || !hasPrivateValues({ options, settings })) return options;
  return [
    ...withoutEnvironment(options.filter((option) => !isSettingsOption(option))),
    { section: replicaSection, name: valuesKey, value: `${createdAt}` },
    ...settingsOptions({ ...settings, ...hiddenSettings(settings) }),
  ];
}

/** Undoes `withoutPrivateValues` on the replica's host. */
export function withPrivateValues({ options, settings }: Replica, values: PrivateValues): Replica {
  const { container, health, primary, unit } = values;
  const { valuesOf: _valuesOf, ...rest } = settings;
  // A one-off replica has no Primary=.
  const complete = { ...rest, container, health, ...(rest.primary && primary && { primary }) };
  return {
    options: [...options.filter((option) => !isEnvironmentOption(option)), ...unit],
    settings: withSlotExpanded(complete, settings.slot),
  };
}
