/** What the eviction of a host means for the services on it. */
import type { CutOff } from "../../../../units/core/host-record.ts";
import { mayKeepPrimary } from "../../../../units/core/host-state.ts";
import { type Cluster, type Replica, replicasOf } from "../../../rollout/controller/core/observe.ts";
import { mayGetSpare, originalOf } from "../../../rollout/controller/core/placement/spares.ts";
import { trialUnit } from "../../../rollout/controller/core/template.ts";
import { isRoutable } from "../../../rollout/controller/core/traffic/traffic.ts";
import { portsIn } from "../../../spec/model/endpoints.ts";
import { addressRecordIn } from "../../../spec/model/ingress.ts";
import { projectOf } from "../../../spec/model/names.ts";
import {
  type Comparison,
  type Counts,
  compareActions,
  type PlacedService,
  type Side,
} from "./availability.ts";

/** Each outweighs any usual number of the next. */
const costs = { strandedProject: 1e8, primary: 1e6, leader: 2000, address: 1000, replica: 1 } as const;

function servicesOn(id: string, { catalog }: Cluster): string[] {
  const units = [...catalog.registry.assignedTo(id).values()];
  const names = new Set(units.flatMap(({ requirements }) => requirements.replica?.service ?? []));
  return [...names].filter((name) => catalog.endpoints(name)).sort();
}

export function evictionCost(id: string, leader: string, cluster: Cluster): number {
  const { catalog } = cluster;
  const primaries = servicesOn(id, cluster)
    .map((name) => catalog.endpoints(name)!)
    .filter(({ primaryOnly, replicas }) => primaryOnly && replicas[0]?.machine === id);
  return (
    costs.strandedProject * compareOn(id, () => true, cluster).stranded.length +
    costs.primary * primaries.length +
    costs.leader * Number(id === leader) +
    costs.address * Number(addressRecordIn(catalog.registry.records)?.holder?.id === id) +
    costs.replica * catalog.registry.assignedTo(id).size
  );
}

/** Compares the actions on a host that cannot reach those for which `isCut` holds. Only the projects with a replica on it can be harmed. */
export function compareOn(id: string, isCut: (machine: string) => boolean, cluster: Cluster): Comparison {
  const { catalog, table } = cluster;
  const sideOf = (machine: string): Side => (machine === id ? "faulty" : isCut(machine) ? "cut" : "near");
  const countsOf = (machines: readonly string[], service?: string): Counts => {
    const isBroken = (machine: string): boolean => {
      const { path, isEvicted, services } = table.storedHost(machine)?.fault ?? {};
      return Boolean(service && path && !isEvicted && (services?.includes(service) ?? true));
    };
    const groups = Object.groupBy(machines, (each) =>
      each !== id && isBroken(each) ? "broken" : sideOf(each),
    );
    const count = (side: Side): number => groups[side]?.length ?? 0;
    return { faulty: count("faulty"), cut: count("cut"), near: count("near"), broken: count("broken") };
  };
  const placed = (name: string): PlacedService[] => {
    const endpoints = catalog.endpoints(name);
    const all = endpoints ? replicasOf(name, cluster) : [];
    const running = all.filter((each) => each.machine && !each.isCompleted && !originalOf(each, all));
    if (!endpoints || running.length === 0) return [];
    const own = running.find(({ machine }) => machine === id);
    const isExposed = Boolean(endpoints.routes?.length) || portsIn(endpoints).length > 0;
    const replicas = countsOf(
      running.map(({ machine }) => machine!),
      name,
    );
    const hasSpare = all.some((each) => each.machine !== null && originalOf(each, all)?.machine === id);
    const getsSpares = hasSpare || (own !== undefined && canLeave(name, own, cluster));
    const worst = countsOf([...table.machines.keys()], name).broken > 0 ? "broken" : "cut";
    return [{ isExposed, replicas, spares: getsSpares ? worst : null }];
  };
  const projects = new Set(servicesOn(id, cluster).map(projectOf));
  const holder = addressRecordIn(catalog.registry.records)?.holder;
  return compareActions({
    hosts: countsOf([...new Set([id, ...table.machines.keys()])]),
    holder: holder ? sideOf(holder.id) : undefined,
    projects: new Map([...projects].map((project) => [project, catalog.inProject(project).flatMap(placed)])),
  });
}

function canLeave(service: string, replica: Replica, cluster: Cluster): boolean {
  const version = cluster.catalog.version(service, replica.version);
  if (!version || !mayGetSpare(replica, version, cluster)) return false;
  const { verdicts } = cluster.engine.tryPlacing({ units: [trialUnit(version, 0)], withVerdicts: true })[0]!;
  return verdicts.some(({ id, obstacle }) => id !== replica.machine && obstacle === null);
}

/** A service with Primary= that has members on a faulty host, and the state of its members on the sound ones. */
export interface Database extends CutOff {
  readonly project: string;
  /** The hosts of all its members. */
  readonly machines: readonly (string | null)[];
  /** Most members are on sound hosts. */
  readonly hasMajority: boolean;
  readonly hasHealthyMajority: boolean;
  readonly hasPrimary: boolean;
}

/** Whether several of these hosts have members of one database, and the other hosts have no majority of them. */
export function holdDatabase(ids: readonly string[], cluster: Cluster): boolean {
  return ids.some((id) =>
    databasesOn(id, (machine) => ids.includes(machine), cluster).some(
      ({ machines, hasMajority }) => !hasMajority && ids.filter((each) => machines.includes(each)).length > 1,
    ),
  );
}

export function databasesOn(
  id: string,
  isEvicted: (machine: string, service: string) => boolean,
  cluster: Cluster,
): Database[] {
  const { catalog } = cluster;
  return servicesOn(id, cluster).flatMap((service) => {
    const endpoints = catalog.endpoints(service)!;
    const all = endpoints.primaryOnly ? replicasOf(service, cluster) : [];
    // On the host's network, a member has no address of its own.
    const own = all.filter(
      ({ machine, version }) => machine === id && catalog.version(service, version)?.network !== "host",
    );
    if (own.length === 0) return [];
    const others = all.filter(
      ({ machine }) => machine && !isEvicted(machine, service) && mayKeepPrimary(machine, cluster),
    );
    const isMajority = (members: readonly Replica[]): boolean =>
      2 * members.length > (endpoints.slots?.length ?? all.length);
    const addressesOf = ({ name, report }: Replica): readonly (string | undefined)[] =>
      report
        ? [report.address, report.address6]
        : (endpoints.slots?.find((slot) => slot?.unit === name)?.addresses ?? []);
    return {
      service,
      project: projectOf(service) ?? "",
      addresses: own.flatMap(addressesOf).filter(isRoutable),
      machines: all.map(({ machine }) => machine),
      hasMajority: isMajority(others),
      hasHealthyMajority: isMajority(
        others.filter(({ health }) => health === "healthy" || health === "stable"),
      ),
      hasPrimary: others.some(({ name }) => name === endpoints.replicas[0]?.unit),
    };
  });
}
