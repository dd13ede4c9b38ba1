/**
 * A replica is an ordinary unit, `SERVICE@SERIAL.service`, with an [X-Replica] section. The engine reads the placement keys
 * (units/core/replica.ts), and the replica's host reads `Settings=`. See docs/internals/format-services.md.
 */
import { jsonOrNull } from "../../../base/json.ts";
import { hasHiddenValues, replicaNeedsOf, replicaSection } from "../../../units/core/replica.ts";
import type { UnitOption } from "../../../units/core/unit-file.ts";
import { slotTemplate } from "./container.ts";
import { filesSecret, valuesSecret } from "./names.ts";
import type { SecretUse, ServiceSpec } from "./spec.ts";

/** What a host needs to run a replica, beside the unit's systemd options. */
export interface ReplicaSettings
  extends Pick<
    ServiceSpec,
    | "mode"
    | "container"
    | "health"
    | "cpuMillis"
    | "memoryBytes"
    | "volumes"
    | "publish"
    | "imageHealth"
    | "project"
    | "networks"
    | "aliases"
    | "pod"
    | "files"
    | "mayComplete"
    | "primary"
    | "storeAccess"
    | "cachePaths"
  > {
  readonly service: string;
  /** The unit's `Slot=`, which `settingsOf` adds. */
  readonly slot?: number;
  /** While the settings have placeholders: the version that has their private values. `settingsOf` adds it. */
  readonly valuesOf?: number;
  readonly network: "overlay" | "host";
  readonly healthyForMs: number;
  /** Absent in old units. */
  readonly deadlineMs?: number;
  /** Without a check, the replica is not healthy until these ports accept connections. */
  readonly routePorts?: readonly number[];
  /** See Version.runtime. */
  readonly runtime?: 2;
  /** See Version.confined. */
  readonly confined?: true;
  readonly lowPriority?: true;
  /** A job that succeeds as soon as the image is on the host. */
  readonly pullOnly?: true;
  /** A job whose main process only waits, while a session runs a command in it. */
  readonly oneOff?: true;
  readonly secrets: readonly (SecretUse & { readonly version: number })[];
}

/** The secrets, stored files and private values that a replica's host may read. `key` tells them apart. */
export function secretsOf({
  service,
  secrets,
  files = [],
  valuesOf,
}: ReplicaSettings): { key: string; name: string; version: number }[] {
  return [
    ...secrets.map(({ name, version }) => ({ key: name, name, version })),
    ...files.map(({ target, content }) => ({ key: target, name: filesSecret(service), version: content })),
    ...(valuesOf === undefined ? [] : [{ key: valuesSecret, name: valuesSecret, version: valuesOf }]),
  ];
}

/** Code points per line. A line of a unit file has under 2048 bytes. */
const chunkLength = 480;

/** The options that a host runs. Old units depend on a unit that never exists, which kept them from starting on an outdated host. */
export function runnableOptions(options: readonly UnitOption[]): readonly UnitOption[] {
  return options.filter(
    ({ name, value }) => name !== "Requires" || value !== "argosy-upgrade-required.service",
  );
}

export function replicaName(service: string, serial: number): string {
  return `${service}@${serial}.service`;
}

/** The service that a unit of this name would be a replica of. */
export function serviceOfName(unit: string): string | null {
  return /^([^@]+)@\d+\.service$/.exec(unit)?.[1] ?? null;
}

/** JSON over as many lines as it needs. The quotes protect spaces and backslashes at the ends of a line. */
export function settingsOptions(settings: ReplicaSettings): UnitOption[] {
  const chunks = JSON.stringify(settings).match(new RegExp(`.{1,${chunkLength}}`, "gsu")) ?? [];
  return chunks.map((chunk) => ({ section: replicaSection, name: "Settings", value: `'${chunk}'` }));
}

export function isSettingsOption({ section, name }: UnitOption): boolean {
  return section === replicaSection && name === "Settings";
}

/** What `settingsOptions` was given. Null for a plain unit. */
export function storedSettingsOf(options: readonly UnitOption[]): ReplicaSettings | null {
  const chunks = options.filter(isSettingsOption).map(({ value }) => value.slice(1, -1));
  return chunks.length === 0 ? null : jsonOrNull(chunks.join(""));
}

/** Null for a plain unit. */
export function settingsOf(options: readonly UnitOption[]): ReplicaSettings | null {
  const settings = storedSettingsOf(options);
  if (!settings) return null;
  const { slot, version = 0 } = replicaNeedsOf(options) ?? {};
  try {
    return {
      ...withSlotExpanded(settings, slot),
      ...(slot && { slot }),
      ...(hasHiddenValues(options) && { valuesOf: version }),
    };
  } catch {
    return null;
  }
}

export function withSlotExpanded(settings: ReplicaSettings, slot = 1): ReplicaSettings {
  const { container, volumes } = settings;
  if (!container?.expandsSlot) return settings;
  const { environment, hostName, remoteVolumes } = container;
  const expanded = <Value>(value: Value): Value =>
    JSON.parse(JSON.stringify(value).replaceAll(slotTemplate, `${slot}`));
  return {
    ...settings,
    volumes: expanded(volumes),
    container: {
      ...container,
      environment: expanded(environment),
      ...(hostName && { hostName: expanded(hostName) }),
      ...(remoteVolumes && { remoteVolumes: expanded(remoteVolumes) }),
    },
  };
}
