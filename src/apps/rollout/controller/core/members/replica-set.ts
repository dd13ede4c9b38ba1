/**
 * The members of a clustered database, and when one of them may stop. A replica set consists of the slots of one service, and those of
 * its siblings (siblings.ts).
 *
 * 1. A member that may be serving stops only while all others are stable.
 * 2. A forced rollout records the members that are down, and does not wait for those. The others still stop in turn.
 */

import { conflict } from "../../../../../cluster/records/core/service-error.ts";
import { isGone } from "../../../../../units/core/host-state.ts";
import { keepsData } from "../../../../spec/model/mounts.ts";
import { fullName, localName, projectOf } from "../../../../spec/model/names.ts";
import type { ServiceSpec } from "../../../../spec/model/spec.ts";
import type { Catalog } from "../catalog.ts";
import { type Cluster, hostName, type Replica, replicasOf } from "../observe.ts";
import { goalOf, type ServiceState } from "../records.ts";
import { contested } from "../slots/handover.ts";
import { type Placement, slotsUpTo } from "../slots/placement.ts";
import { hasMembers, siblingNames } from "./siblings.ts";

export interface SetMember {
  /** Such as `db/2`. */
  readonly id: string;
  readonly service: string;
  readonly slot: number;
  readonly replica: Replica | undefined;
  /** `absent` cannot start, because its host is lost, faulty or drained. */
  readonly state: "stable" | "healthy" | "unknown" | "down" | "absent";
  /** Such as `db-2 on h2 is starting`. */
  readonly text: string;
}

export function memberId(service: string, slot: number): string {
  return `${service}/${slot}`;
}

/** Old and new versions both count, so that services stay siblings while they change their image one by one. */
export function siblingsOf(state: ServiceState, catalog: Catalog): ServiceState[] {
  const own = catalog.specsInUse(state).filter(hasMembers);
  if (own.length === 0) return [];
  const isNamed = own.some(({ replicaSet }) => replicaSet);
  const names = isNamed ? catalog.inProject(projectOf(state.name)) : (state.provenance?.services ?? []);
  const others = names
    .flatMap((name) => catalog.state(fullName(localName(name), projectOf(state.name))) ?? [])
    .filter(({ name }) => name !== state.name);
  const specs = others.flatMap((other) => catalog.specsInUse(other));
  const siblings = new Set(own.flatMap((spec) => siblingNames(spec, specs)));
  return others.filter(({ name }) => siblings.has(name));
}

/** The slots that have been deployed and are still wanted. Empty if the service is in no replica set. */
export function replicaSetOf(state: ServiceState, cluster: Cluster): SetMember[] {
  const { catalog } = cluster;
  const spec = catalog.goalVersion(state)?.spec;
  if (!spec || !hasMembers(spec)) return [];
  return [state, ...siblingsOf(state, catalog)].flatMap((each) => {
    const replicas = new Map(replicasOf(each.name, cluster).map((replica) => [replica.slot, replica]));
    const count = Math.min(Number(each.stable?.replicas), Number(goalOf(each)?.replicas)) || 0;
    return slotsUpTo(count).map((slot) => memberOf(each, slot, replicas.get(slot), cluster));
  });
}

function memberOf(
  { name: service, stable, drained }: ServiceState,
  slot: number,
  replica: Replica | undefined,
  cluster: Cluster,
): SetMember {
  const drainedHost = drained?.[slot];
  const machine = replica?.machine ?? replica?.pin ?? drainedHost;
  const name = stable?.replicas === 1 ? service : `slot ${slot} of ${service}`;
  const member = (state: SetMember["state"], what: string): SetMember => {
    const text = `${name}${machine ? ` on ${hostName(machine, cluster)}` : ""} ${what}`;
    return { id: memberId(service, slot), service, slot, replica, state, text };
  };
  if (drainedHost) return member("absent", "is stopped until its host is undrained");
  if (replica?.isCutOff) return member("absent", "is cut off, because its host is faulty");
  if (replica?.health === "stable") return member("stable", "is healthy");
  if (replica?.health === "healthy") return member("healthy", "has only just become healthy");
  if (replica?.health === "unhealthy") return member("down", "is unhealthy");
  if (machine && isGone(machine, cluster)) return member("absent", "is down with its host");
  return member("unknown", replica?.health === "unknown" ? "is not responding" : "is not healthy yet");
}

export function isUp({ state }: SetMember): boolean {
  return state === "stable" || state === "healthy";
}

/** The member that has to become stable before the one in `slot` may stop. */
export function awaitedMember(
  state: ServiceState,
  slot: number,
  cluster: Cluster,
  skipped: readonly string[] = [],
): SetMember | undefined {
  const ignored = [memberId(state.name, slot), ...skipped];
  const { catalog } = cluster;
  // It has stopped to hand its volume to this service, and may wait for it.
  const hasHandedOver = ({ service, replica }: SetMember): boolean =>
    !replica && contested(catalog.stableVersion(service), catalog.goalVersion(state), catalog) !== undefined;
  return replicaSetOf(state, cluster).find(
    (each) => each.state !== "stable" && !ignored.includes(each.id) && !hasHandedOver(each),
  );
}

/**
 * The members that a new rollout of the service does not wait for. Unless it is forced, it is rejected if it would wait for one that
 * replacing the services in `changed` cannot repair. `force` is undefined if the command has no such flag.
 */
export function skippedMembers(
  state: ServiceState,
  { changed, force }: { readonly changed: readonly string[]; readonly force: boolean | undefined },
  cluster: Cluster,
): string[] | undefined {
  const members = replicaSetOf(state, cluster);
  const [up, down] = [members.filter(isUp), members.filter((each) => !isUp(each))];
  if (force) return up.length > 0 && down.length > 0 ? down.map(({ id }) => id) : undefined;
  const lasting = down.find(
    (each) => each.state === "absent" || (each.state === "down" && !changed.includes(each.service)),
  );
  if (lasting && up.some(({ service }) => service === state.name))
    throw stopRefusal(
      state.name,
      lasting,
      force === undefined ? `run agent service restart ${state.name} --force` : undefined,
    );
  return undefined;
}

/** The services whose rollout does not wait for that of `service`. */
export function independentOf(service: string, specs: readonly ServiceSpec[]): string[] {
  const waiting = new Set([service]);
  for (const awaited of waiting)
    for (const { name, dependsOn } of specs) if (dependsOn.includes(awaited)) waiting.add(name);
  return specs.map(({ name }) => name).filter((name) => name === service || !waiting.has(name));
}

/** New slots start first, and may elect a primary before the replica with the data takes part. */
export function assertNoEmptyPrimary(spec: ServiceSpec, placement: Placement): void {
  const { name, primary, replicas } = spec;
  if (!primary || !keepsData(spec)) return;
  const { catalog } = placement.cluster;
  const state = catalog.state(name);
  if (catalog.version(name, (state?.stable ?? state?.target)?.version)?.spec.primary) return;
  const filled = slotsUpTo(Number(replicas)).filter((slot) => placement.hostOf(spec, slot)).length;
  if (filled > 0 && filled < Number(replicas))
    throw conflict(
      `cannot add Primary= and new replicas to ${name} at once, because an empty replica could become the primary; deploy it with Replicas=${filled} first, or add --force`,
    );
}

/** Under another name, the members would stop together and lose the keys that say which of them has the latest data. */
export function assertNotRenamed({ name, storeAccess, replicas }: ServiceSpec): void {
  if (storeAccess && Number(replicas) > 1)
    throw conflict(
      `cannot give the volumes of ${name} to another service, which would lack its keys in the store; keep the name, or stop all writes and add --force`,
    );
}

export function stopRefusal(service: string, down: SetMember, override = "add --force"): Error {
  return conflict(
    `cannot stop a healthy replica of ${service}, because ${down.text}; bring that member back first (see agent service status ${down.service}), or ${override}`,
  );
}

/** The hosts that have a sibling's replica, those with the most first. */
export function siblingHosts(siblings: readonly ServiceState[], catalog: Catalog): string[] {
  const units = siblings.flatMap(({ name }) => catalog.replicasOf(name));
  return byFrequency(units.flatMap(({ target, requirements }) => target ?? requirements.machineId ?? []));
}

export function byFrequency(machines: readonly string[]): string[] {
  const groups = [...Map.groupBy(machines, (id) => id)];
  return groups.sort(([, a], [, b]) => b.length - a.length).map(([id]) => id);
}
