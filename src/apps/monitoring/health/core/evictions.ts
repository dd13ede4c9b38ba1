/**
 * Decides the next stored state of each host.
 *
 *     healthy ── the diagnosis names it for some seconds ─► faulty ◄─► recovering ── it stays sound ─► healthy
 *
 * 1. Faulty hosts are evicted only while they do not outnumber the sound ones. Recovering hosts are the first to be used again.
 * 2. A disk that only some services use evicts only those, unless their disk on another host has a fault too.
 * 3. Behind a broken link, availability.ts decides which projects keep their traffic, and whether the ingress address stays.
 * 4. A database member that the fault affects is cut off if most members are healthy elsewhere, and reconnected if they cannot do without it.
 */
import { backoffMs } from "../../../../base/backoff.ts";
import { problemText } from "../../../../base/problem.ts";
import {
  type HostStates,
  hostStatesIn,
  type StoredFault,
  type StoredHost,
} from "../../../../units/core/host-record.ts";
import { answersProbes, hasRecentReport, isGone } from "../../../../units/core/host-state.ts";
import { hostTimings } from "../../../../units/core/host-timings.ts";
import type { Cluster } from "../../../rollout/controller/core/observe.ts";
import { diagnose, type Fault, type HostEvidence } from "./diagnosis.ts";
import { evidenceIn } from "./evidence.ts";
import { diskProblem, linkProblem } from "./messages.ts";
import { compareOn, type Database, databasesOn, evictionCost, holdDatabase } from "./workloads.ts";

type Actions = Pick<StoredFault, "isEvicted" | "keeps" | "keepsAddress" | "cutOff" | "reconnected">;

const noActions: Actions = {
  isEvicted: false,
  keeps: [],
  keepsAddress: undefined,
  cutOff: [],
  reconnected: [],
};

export interface LeaderFacts {
  readonly machineId: string;
  /** What a firewall must allow for the overlay. */
  readonly carrier: () => string;
  /** The store's active alarms. */
  readonly alarms: () => readonly string[];
}

interface Step {
  readonly leader: LeaderFacts;
  readonly cluster: Cluster;
  readonly hosts: readonly HostEvidence[];
  readonly diagnosis: ReadonlyMap<string, Fault>;
  /** Whether every step of the last `ms` has asked with this key. */
  readonly hasLasted: (key: string, ms: number) => boolean;
}

/** Its waiting times start again with each leader. */
export class Evictions {
  readonly #leader: LeaderFacts;
  #since = new Map<string, number>();

  constructor(leader: LeaderFacts) {
    this.#leader = leader;
  }

  next(cluster: Cluster): HostStates {
    const before = this.#since;
    this.#since = new Map();
    const hasLasted = (key: string, ms: number): boolean => {
      const since = before.get(key) ?? cluster.now;
      this.#since.set(key, since);
      return cluster.now - since >= ms;
    };
    const hosts = evidenceIn(cluster, this.#leader.machineId);
    const costs = new Map<string, number>();
    const diagnosis = diagnose(hosts, (id) => {
      if (!costs.has(id)) costs.set(id, evictionCost(id, this.#leader.machineId, cluster));
      return costs.get(id)!;
    });
    return nextStates({ cluster, hosts, diagnosis, leader: this.#leader, hasLasted });
  }
}

function nextStates(step: Step): HostStates {
  const { reportOnly } = hostStatesIn(step.cluster.catalog.registry.records);
  const states = step.hosts
    .map((host) => nextState(host, step))
    .filter(({ gone, fault, recoveries }) => gone ?? fault ?? recoveries);
  const faulty = states.filter(({ fault }) => fault);
  const [partly, wholly] = [true, false].map((has) =>
    faulty.filter(({ fault }) => Boolean(fault!.services) === has),
  );
  const chosen =
    reportOnly || faulty.length === 0
      ? []
      : [...toEvict(wholly!, step), ...partly!.filter((each) => isOwnFault(each, partly!))];
  const evicted = new Map(chosen.map(({ id, fault }) => [id, fault!]));
  const withActions = ({ id, fault }: StoredHost): StoredFault | undefined =>
    fault && {
      ...fault,
      ...(evicted.has(id) ? actionsOn(id, fault, evicted, step) : noActions),
      diskUsers:
        reportOnly || fault.peers.length === 0
          ? undefined
          : step.cluster.table.descriptionOf(id)?.checks?.disk?.services,
    };
  return { reportOnly, hosts: states.map((host) => ({ ...host, fault: withActions(host) })) };
}

function nextState({ id, address }: HostEvidence, step: Step): StoredHost {
  const { table, wallMs } = step.cluster;
  const stored = table.storedHost(id);
  const fault = nextFault(id, stored, step);
  let recoveries = stored?.recoveries;
  if (stored?.fault && !fault) recoveries = { count: (recoveries?.count ?? 0) + 1, at: wallMs };
  if (recoveries && !fault && wallMs - recoveries.at > hostTimings.failureMemory) recoveries = undefined;
  return { id, address, gone: nextGone(id, stored, step.cluster), fault, recoveries };
}

function nextGone(id: string, stored: StoredHost | undefined, cluster: Cluster): StoredHost["gone"] {
  const { table, catalog, wallMs } = cluster;
  if (!isGone(id, cluster)) return table.machines.has(id) ? undefined : stored?.gone;
  // A host with `--units off` never reports.
  const hasReported = table.descriptionOf(id) !== undefined || catalog.registry.assignedTo(id).size > 0;
  return stored?.gone ?? (hasReported ? { since: wallMs, answered: answersProbes(id, cluster) } : undefined);
}

function nextFault(id: string, stored: StoredHost | undefined, step: Step): StoredFault | undefined {
  const { cluster, diagnosis, hasLasted } = step;
  const { registry } = cluster.catalog;
  const [found, known] = [diagnosis.get(id), stored?.fault];
  if (found) {
    if (!known && !hasLasted(`faulty ${id}`, hostTimings.verdict)) return undefined;
    const fresh = { ...noActions, since: cluster.wallMs, revision: registry.revision, isRecovering: false };
    if (!known) return { ...fresh, ...describe(found, step) };
    const isWider = Boolean(known.services && !found.services);
    if (known.kind === found.kind && !isWider) {
      // Each change is a write, so it takes a second link, or other users of the disk.
      const isSame = found.peers
        ? known.peers.length >= Math.min(2, found.peers.length)
        : `${[known.services, known.filledBy]}` === `${[found.services, found.filledBy]}`;
      return { ...known, ...(!isSame && describe(found, step)), isRecovering: false };
    }
    if (
      !hasLasted(
        `cause ${id}`,
        isWider || known.isRecovering ? hostTimings.verdict : hostTimings.recovery.first,
      )
    )
      return known;
    const { cutOff, reconnected, isEvicted } = known;
    return { ...fresh, ...describe(found, step), cutOff, reconnected, isEvicted: isEvicted && !isWider };
  }
  // Silence is no evidence of a repair.
  if (!known || !hasRecentReport(id, cluster)) return known;
  if (!cluster.table.descriptionOf(id)!.checks) return known;
  const isSound = hasLasted(`sound ${id}`, hostTimings.verdict);
  const isStable = hasLasted(
    `sound ${id}`,
    backoffMs(hostTimings.recovery, 1 + (stored?.recoveries?.count ?? 0)),
  );
  if (isStable || (isSound && registry.undrainedAt(id) > known.revision)) return undefined;
  return isSound ? { ...known, isRecovering: true } : known;
}

function describe(
  fault: Fault,
  { leader }: Step,
): Omit<StoredFault, keyof Actions | "since" | "revision" | "isRecovering"> {
  const { kind, peers = [], services } = fault;
  const { path, filledBy } = fault.peers ? {} : fault;
  const names = peers.map(({ name }) => name);
  const problem = fault.peers
    ? linkProblem(fault.kind, names, leader.carrier())
    : diskProblem({ ...fault, fault: fault.kind });
  return {
    kind,
    message: problemText(problem),
    path,
    services,
    filledBy,
    peers: peers.map(({ address }) => address),
  };
}

function isIsolated({ checks }: Pick<HostEvidence, "checks">): boolean {
  return checks !== undefined && checks.links.length > 0 && checks.reached.length === 0;
}

/** Rule 1. */
function toEvict(faulty: readonly StoredHost[], { cluster, hosts, diagnosis }: Step): readonly StoredHost[] {
  const usable = hosts.filter((host) => hasRecentReport(host.id, cluster) && !isIsolated(host));
  const canSpare = (ids: readonly string[]): boolean =>
    new Set(ids).size <= usable.filter(({ id }) => !ids.includes(id)).length &&
    // After a split of the overlay, the side with the database is the one that works.
    !holdDatabase(
      ids.filter((id) => diagnosis.get(id)?.peers),
      cluster,
    );
  const current = faulty.filter(({ fault }) => !fault!.isRecovering);
  // An unrelated fault elsewhere is no reason to use an evicted host again.
  const unrelated = current.filter(
    ({ id, fault }) =>
      fault!.isEvicted && !current.some((other) => other.id !== id && other.fault!.kind === fault!.kind),
  );
  const chosen = [faulty, current, unrelated].find((list) => canSpare(list.map(({ id }) => id))) ?? [];
  const suspects = [...diagnosis].flatMap(([id, { services }]) => (services ? [] : id));
  // A fault that all hosts share shows on one of them first.
  return chosen.filter(({ fault }) => fault!.isEvicted || canSpare(suspects));
}

/** Rule 2. A fault that follows a service, such as a full network file system, would follow its spares too. */
function isOwnFault({ id, fault }: StoredHost, all: readonly StoredHost[]): boolean {
  const isShared = (other: StoredHost): boolean =>
    other.id !== id && other.fault!.services!.some((service) => fault!.services!.includes(service));
  return fault!.isEvicted || !all.some(isShared);
}

/** False if the faulty disk is another service's, or if the host still reaches some peers and the other members. */
function isAffected(id: string, { service, machines }: Database, { hosts, diagnosis }: Step): boolean {
  const { checks } = hosts.find((host) => host.id === id)!;
  const peers = diagnosis.get(id)?.peers ?? [];
  if (peers.some((peer) => machines.includes(peer.id))) return true;
  if (checks?.disk) return (checks.disk.services?.includes(service) ?? true) || isIsolated({ checks });
  return !checks?.reached.length;
}

/** Rules 3 and 4. */
function actionsOn(
  id: string,
  fault: StoredFault,
  evicted: ReadonlyMap<string, StoredFault>,
  step: Step,
): Actions {
  const { cluster, hasLasted } = step;
  // The record lists only the first broken links.
  const isCut = (machine: string): boolean =>
    fault.peers.length > 1 || fault.peers[0] === cluster.table.descriptionOf(machine)?.primaryIp;
  const { keeps = [], stranded = [] } = fault.peers.length > 0 ? compareOn(id, isCut, cluster) : {};
  const isEvicted = (machine: string, service: string): boolean =>
    evicted.has(machine) && (evicted.get(machine)!.services?.includes(service) ?? true);
  const cutOff: StoredFault["cutOff"][number][] = [];
  const reconnected = [...fault.reconnected];
  for (const database of databasesOn(id, isEvicted, cluster)) {
    const { service, project, addresses, hasMajority, hasHealthyMajority, hasPrimary } = database;
    const wasCutOff = fault.cutOff.some((each) => each.service === service);
    if (!wasCutOff && !isAffected(id, database, step)) continue;
    const works = hasPrimary && hasHealthyMajority;
    // Without a cause, or while the store rejects the writes of an election, a cut-off continues only if it does no harm.
    const isWanted =
      fault.isRecovering || step.leader.alarms().length > 0
        ? wasCutOff && works
        : hasHealthyMajority || (wasCutOff && hasMajority);
    if (!isWanted || keeps.includes(project) || reconnected.includes(service)) continue;
    if (!works && hasLasted(`election ${id} ${service}`, hostTimings.election)) reconnected.push(service);
    else cutOff.push({ service, addresses });
  }
  return { isEvicted: true, keeps, keepsAddress: stranded.length > 0, cutOff, reconnected };
}
