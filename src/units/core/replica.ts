/** The placement keys of [X-Replica], the section that the service controller adds to the units it creates. */
import { jsonOrNull } from "../../base/json.ts";
import type { UnitOption } from "./unit-file.ts";

export const replicaSection = "X-Replica";
/** Marks a unit that has placeholders for its private values (apps/spec/model/private-values.ts). */
export const valuesKey = "Values";

/** Marks a unit whose container was started with its variables as arguments, before they were hidden. */
export const showsVariablesOption: UnitOption = {
  section: replicaSection,
  name: "ShowsVariables",
  value: "true",
};

export function showsVariables(options: readonly UnitOption[]): boolean {
  return options.some(
    ({ section, name }) => section === replicaSection && name === showsVariablesOption.name,
  );
}

export function hasHiddenValues(options: readonly UnitOption[]): boolean {
  return options.some(({ section, name }) => section === replicaSection && name === valuesKey);
}

export interface ReplicaNeeds {
  readonly service: string;
  readonly version: number;
  /** From 1. Absent in the units that only fetch an image, and in old ones, whose slots are in the service's state. */
  readonly slot?: number;
  readonly cpuMillis: number;
  readonly memoryBytes: number;
  /** Other replicas may take its reservation, and it then leaves the host. */
  readonly lowPriority?: true;
  readonly spread: string | null;
  /** The most replicas of this version on one host. */
  readonly perHost?: number;
  /** Entries of `HostOffer.features`. */
  readonly features: readonly string[];
  /** Features that hosts are assumed to have, unless they list them in `HostOffer.missing`. */
  readonly uses: readonly string[];
  /** What only one replica on a host can hold, such as `port 80/tcp`. */
  readonly exclusive: readonly string[];
  /** The machines to choose last, because earlier replicas failed there. The first is the most recent. */
  readonly avoid: readonly string[];
  /** The machine to choose first unless it is in `avoid`, because the slot has written to a host path there. */
  readonly prefer?: string;
  /** A job: it is assigned only before it is launched, so it can never start on a second machine. */
  readonly once: boolean;
  /** The unit only fetches an image, and is not one of the service's replicas. */
  readonly pullOnly: boolean;
  /** The unit is for one command, and is not one of the service's replicas. A `writer` has the service's volumes to itself. */
  readonly oneOff?: "plain" | "writer";
  /** Its project's standby grants its lease, which replaces the fence on a host that can freeze it. */
  readonly leased?: true;
  /** The replica on an unreachable host that this one stands in for. */
  readonly spareFor?: string;
}

/** What a host offers to replicas. */
export interface HostOffer {
  readonly cpuMillis: number;
  readonly memoryBytes: number;
  /** Such as `podman`, `overlay` and `systemd`. */
  readonly features: readonly string[];
  /** The features that the host knows it lacks. */
  readonly missing?: readonly MissingFeature[];
}

export interface MissingFeature {
  readonly feature: string;
  /** Says what to do, such as `podman 3.0.1 is too old; install 3.4 or later`. */
  readonly reason: string;
}

/** `KEY!=VALUE` asks for the absence of the feature `KEY=VALUE`. */
export function offers({ features }: HostOffer, feature: string): boolean {
  return features.includes(feature.replace("!=", "=")) !== feature.includes("!=");
}

/**
 * The machine of each replica that has data in its image's VOLUME or in a plain host path, from the text of its service's state. It counts as
 * the unit's `MachineID=`, because the data is known only once the replica runs, and a change of the unit's text would restart it.
 */
export function tiesIn(state: string | null): Map<string, string> {
  const entries: unknown = state?.includes('"imageData"') && jsonOrNull(state)?.imageData;
  const ties = new Map<string, string>();
  for (const entry of Array.isArray(entries) ? entries : [])
    if (typeof entry?.unit === "string" && typeof entry.machine === "string")
      ties.set(entry.unit, entry.machine);
  const pathUnits: unknown = state?.includes('"pathUnits"') && jsonOrNull(state)?.pathUnits;
  for (const [unit, machine] of Object.entries(pathUnits ?? {}))
    if (typeof machine === "string") ties.set(unit, machine);
  return ties;
}

/** Old units also name features of the release, which every host has. Their text cannot change without a restart. */
const releaseFeature = /^(setting:.*|images|one-off)$/;

/** Null for a plain unit. */
export function replicaNeedsOf(options: readonly UnitOption[]): ReplicaNeeds | null {
  const own = options.filter(({ section }) => section === replicaSection);
  const all = (key: string): string[] => own.filter(({ name }) => name === key).map(({ value }) => value);
  const count = (key: string): number => Math.max(0, Number(all(key)[0]) || 0);
  const [service] = all("Service");
  if (service === undefined) return null;
  const [oneOff] = all("OneOff");
  const [spareFor] = all("SpareFor");
  return {
    service,
    version: count("Version"),
    ...(count("Slot") > 0 && { slot: count("Slot") }),
    cpuMillis: count("CPU"),
    memoryBytes: count("Memory"),
    ...(all("Priority")[0] === "low" && { lowPriority: true }),
    spread: all("Spread")[0] ?? null,
    ...(count("PerHost") > 0 && { perHost: count("PerHost") }),
    features: all("Needs").filter((feature) => !releaseFeature.test(feature)),
    exclusive: all("Exclusive"),
    uses: all("Uses"),
    avoid: all("Avoid"),
    ...(all("Prefer")[0] && { prefer: all("Prefer")[0]! }),
    once: all("Once")[0] === "true",
    pullOnly: all("PullOnly")[0] === "true",
    ...(oneOff && { oneOff: oneOff === "plain" ? oneOff : "writer" }),
    ...(spareFor && { spareFor }),
    ...(all("Leased")[0] === "true" && { leased: true }),
  };
}

export function replicaNeedsOptions(needs: ReplicaNeeds): UnitOption[] {
  const entries: (readonly [string, string | number | null])[] = [
    ["Service", needs.service],
    ["Version", needs.version],
    ["Slot", needs.slot ?? null],
    ["CPU", needs.cpuMillis],
    ["Memory", needs.memoryBytes],
    ["Priority", needs.lowPriority ? "low" : null],
    ["Spread", needs.spread],
    ["PerHost", needs.perHost ?? null],
    ...needs.features.map((feature) => ["Needs", feature] as const),
    ...needs.exclusive.map((resource) => ["Exclusive", resource] as const),
    ...needs.uses.map((feature) => ["Uses", feature] as const),
    ...needs.avoid.map((machine) => ["Avoid", machine] as const),
    ["Prefer", needs.prefer ?? null],
    ["Once", needs.once ? "true" : null],
    ["PullOnly", needs.pullOnly ? "true" : null],
    ["OneOff", needs.oneOff ?? null],
    ["SpareFor", needs.spareFor ?? null],
    ["Leased", needs.leased ? "true" : null],
  ];
  return entries.flatMap(([name, value]) =>
    value ? [{ section: replicaSection, name, value: `${value}` }] : [],
  );
}

/** The sum of what the replicas among `units` reserve. */
export function reservationOf(
  units: readonly { readonly options: readonly UnitOption[] }[],
): Pick<HostOffer, "cpuMillis" | "memoryBytes"> {
  const total = { cpuMillis: 0, memoryBytes: 0 };
  for (const { options } of units) {
    const needs = replicaNeedsOf(options);
    total.cpuMillis += needs?.cpuMillis ?? 0;
    total.memoryBytes += needs?.memoryBytes ?? 0;
  }
  return total;
}
