/** A spec as a viewer gets it: without the values of variables, and without the free text that they may have been substituted into. */
import { hidden, withHiddenValues } from "../../../units/core/hidden-values.ts";
import type { ContainerSpec, HealthProbe, ServiceSpec } from "./spec.ts";

type Settings = Pick<ServiceSpec, "container" | "health" | "primary">;

export function specWithHiddenValues(spec: ServiceSpec): ServiceSpec {
  return {
    ...spec,
    unit: withHiddenValues(spec.unit),
    ...hiddenSettings(spec),
    ...(spec.backupCommand && { backupCommand: [hidden] }),
  };
}

/** The part that a spec has in common with the settings of a replica. */
export function hiddenSettings({ container, health, primary }: Settings): Settings {
  return {
    container: container && hiddenContainer(container),
    health: health && { ...health, probe: hiddenProbe(health.probe) },
    ...(primary && { primary: hiddenProbe(primary) }),
  };
}

export function hasPlaceholders(settings: Settings): boolean {
  return JSON.stringify(settings).includes(hidden);
}

function hiddenContainer(container: ContainerSpec): ContainerSpec {
  const { environment, command, entrypoint, labels, annotations, remoteVolumes } = container;
  const hiddenPair = (pair: string): string => `${pair.split("=")[0]}=${hidden}`;
  return {
    ...container,
    environment: environment.map(({ name }) => ({ name, value: hidden })),
    command: command && [hidden],
    entrypoint: entrypoint && [hidden],
    ...(labels && { labels: labels.map(hiddenPair) }),
    ...(annotations && { annotations: annotations.map(hiddenPair) }),
    ...(remoteVolumes && { remoteVolumes: remoteVolumes.map((each) => ({ ...each, options: hidden })) }),
  };
}

function hiddenProbe<Probe extends HealthProbe>(probe: Probe): Probe {
  if (probe.type === "exec") return { ...probe, command: [hidden] };
  return probe.type === "http" ? { ...probe, path: `/${hidden}` } : probe;
}
