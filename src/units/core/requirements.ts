/** What a unit asks of its machine: the options of [X-Fleet] (fleet.md 4), and whom it goes along with. */
import { globMatches } from "./glob.ts";
import { type ReplicaNeeds, replicaNeedsOf } from "./replica.ts";
import { type LostMode, lostModeOf } from "./state.ts";
import type { UnitOption } from "./unit-file.ts";
import { unitNameParts } from "./unit-name.ts";

export interface Requirements {
  /** The machine's whole id or its first 8 characters. */
  readonly machineId: string | null;
  /** Exact unit names (MachineOf): all of them have to be assigned to the same machine. */
  readonly peers: readonly string[];
  /** Per key, the values of which one has to be the machine's. */
  readonly metadata: ReadonlyMap<string, ReadonlySet<string>>;
  /** Patterns of unit names that may not be on the same machine. */
  readonly conflicts: readonly string[];
  readonly replaces: readonly string[];
  readonly global: boolean;
  /** Null: the cluster's default applies (Registry.lostOf). */
  readonly lost: LostMode | null;
  /** Units with which a service manager stops this one, by its section [Unit]: a sidekick goes down with the one that it announces. */
  readonly bonds: readonly string[];
  /** Null unless the unit is a replica of a service. */
  readonly replica: ReplicaNeeds | null;
}

const bondOptions: ReadonlySet<string> = new Set(["BindsTo", "BindTo", "Requires", "PartOf"]);

/** The requirements of `unit`, with fleet's specifiers expanded. */
export function requirementsOf(unit: string, options: readonly UnitOption[]): Requirements {
  const read = (name: string): string[] => valuesOf(options, name).map((value) => expand(value, unit));
  const bonds = options
    .filter(({ section, name }) => section === "Unit" && bondOptions.has(name))
    .flatMap(({ value }) => expand(value, unit).replaceAll("\\\n", " ").split(/\s+/))
    .filter(Boolean);
  return { ...gather(read), bonds, replica: replicaNeedsOf(options) };
}

/** The requirements of any unit with these options; undefined if specifiers make them depend on its name. */
export function commonRequirementsOf(options: readonly UnitOption[]): Requirements | undefined {
  const hasSpecifier = options.some(
    ({ section, value }) => (section === "Unit" || section === "X-Fleet") && value.includes("%"),
  );
  return hasSpecifier ? undefined : requirementsOf("any.service", options);
}

/** Why these options cannot be accepted, in fleet's words and order; undefined if they can. Specifiers stay as they are. */
export function requirementsProblem(options: readonly UnitOption[]): string | undefined {
  const { machineId, peers, conflicts, replaces, global } = gather((name) => valuesOf(options, name));
  for (const peer of peers) {
    for (const pattern of conflicts) {
      if (globMatches(pattern, peer))
        return `unresolvable requirements: peer "${peer}" matches conflict "${pattern}"`;
    }
    for (const pattern of replaces) {
      if (globMatches(pattern, peer))
        return `unresolvable requirements: peer "${peer}" matches replace "${pattern}"`;
    }
  }
  if (machineId !== null) {
    if (peers.length > 0) return "MachineID cannot be used with Peers";
    if (conflicts.length > 0) return "MachineID cannot be used with Conflicts";
    if (global) return "MachineID cannot be used with Global";
    if (replaces.length > 0) return "MachineID cannot be used with Replaces";
  }
  if (global && peers.length > 0) return "Global cannot be used with Peers";
  if (global && replaces.length > 0) return "Global cannot be used with Replaces";
  if (conflicts.length > 0 && replaces.length > 0) return "Conflicts cannot be used with Replaces";
  const lost = valuesOf(options, "Lost").find((value) => lostModeOf(value) === undefined);
  if (lost !== undefined) return `invalid value "${lost}" for Lost: must be run, stop or wait`;
  return undefined;
}

/** Names in [X-Fleet] that mean something. */
export const fleetOptions: ReadonlySet<string> = new Set([
  "MachineID",
  "X-ConditionMachineID",
  "X-ConditionMachineBootID",
  "MachineOf",
  "X-ConditionMachineOf",
  "MachineMetadata",
  "X-ConditionMachineMetadata",
  "Conflicts",
  "X-Conflicts",
  "Replaces",
  "Global",
  "Lost",
]);

/** Whether either of two different units forbids the other on its machine. */
export function inConflict(one: string, a: Requirements, other: string, b: Requirements): boolean {
  if (one === other) return false;
  return (
    a.conflicts.some((pattern) => globMatches(pattern, other)) ||
    b.conflicts.some((pattern) => globMatches(pattern, one))
  );
}

/** Whether a machine has the id and the metadata that are asked for. */
export function machineFits(
  requirements: Requirements,
  machine: { readonly id: string; readonly metadata: Readonly<Record<string, string>> },
): boolean {
  const { machineId, metadata } = requirements;
  if (machineId !== null && machineId !== machine.id && machineId !== machine.id.slice(0, 8)) return false;
  for (const [key, values] of metadata) {
    if (!hasMetadata(machine.metadata, key, values, requirements)) return false;
  }
  return true;
}

/** A replica can exclude values with `KEY!=VALUE`. fleet has no such operator. */
function hasMetadata(
  metadata: Readonly<Record<string, string>>,
  key: string,
  values: ReadonlySet<string>,
  { replica }: Pick<Requirements, "replica">,
): boolean {
  const isNegated = replica !== null && key.endsWith("!");
  const name = isNegated ? key.slice(0, -1) : key;
  return (Object.hasOwn(metadata, name) && values.has(metadata[name]!)) !== isNegated;
}

/** What a machine that does not fit lacks, in words. */
export function unmet(
  { machineId, metadata, replica }: Requirements,
  machine: { readonly id: string; readonly metadata: Readonly<Record<string, string>> | null },
): string {
  if (machineId !== null && machineId !== machine.id && machineId !== machine.id.slice(0, 8))
    return `does not match MachineID=${machineId}`;
  const lacking = [...metadata].filter(
    ([key, values]) => !hasMetadata(machine.metadata ?? {}, key, values, { replica }),
  );
  const wishes = lacking.map(([key, values]) => [...values].map((value) => `${key}=${value}`).join(" or "));
  return `missing metadata ${wishes.join(", ")}`;
}

function gather(read: (name: string) => string[]): Omit<Requirements, "bonds" | "replica"> {
  const either = (modern: string, old: string): string[] => [...read(modern), ...read(old)];
  const global = read("Global").at(-1) ?? "";
  return {
    machineId:
      read("MachineID")[0] ?? read("X-ConditionMachineID")[0] ?? read("X-ConditionMachineBootID")[0] ?? null,
    peers: either("MachineOf", "X-ConditionMachineOf"),
    metadata: metadataOf(either("MachineMetadata", "X-ConditionMachineMetadata")),
    conflicts: either("Conflicts", "X-Conflicts").flatMap((list) => list.split(/\s+/).filter(Boolean)),
    replaces: read("Replaces"),
    global: /^(true|yes|1|on|t)$/i.test(global),
    lost: lostModeOf(read("Lost").at(-1) ?? "") ?? null,
  };
}

function metadataOf(pairs: readonly string[]): Map<string, Set<string>> {
  const metadata = new Map<string, Set<string>>();
  for (const pair of pairs) {
    const [key, value, ...more] = pair.split("=");
    if (!key || !value || more.length > 0) continue;
    const values = metadata.get(key);
    if (values) values.add(value);
    else metadata.set(key, new Set([value]));
  }
  return metadata;
}

function valuesOf(options: readonly UnitOption[], name: string): string[] {
  return options
    .filter((option) => option.section === "X-Fleet" && option.name === name)
    .flatMap((option) => splitValue(option.value));
}

/** `"a=b" "c=d"` is two values; anything that is not quoted as a whole is one (fleet.md 4.1). */
export function splitValue(value: string): string[] {
  if (value.length < 2 || !value.startsWith('"') || !value.endsWith('"')) return [value];
  const values: string[] = [];
  let current = "";
  let quoted = false;
  for (const char of value) {
    if (char === '"') quoted = !quoted;
    else if (char === " " && !quoted) {
      values.push(current);
      current = "";
    } else current += char;
  }
  values.push(current);
  return values;
}

function expand(value: string, unit: string): string {
  const parts = unitNameParts(unit);
  return value
    .replaceAll("%n", () => unit)
    .replaceAll("%N", () => parts.name)
    .replaceAll("%p", () => parts.prefix)
    .replaceAll("%i", () => parts.instance ?? "");
}
