/** What the leader knows about the proxies, and why a route may have failed. */
import { isReporting, silenceMsOf } from "../../../../units/core/host-state.ts";
import { goalOf } from "../../../rollout/controller/core/records.ts";
import { plannedAbsence } from "../../../rollout/controller/core/views/planned-work.ts";
import { routesIn } from "../../../spec/model/endpoints.ts";
import { projectOf } from "../../../spec/model/names.ts";
import { routeId } from "../../../spec/model/route.ts";
import type { Facts } from "./facts.ts";
import { type Cause, causeRanks, type OutageFacts, type ProxyHost } from "./route-outages.ts";
import type { ClusterProblem } from "./views.ts";

interface Sources extends Pick<Facts, "cluster" | "hosts"> {
  readonly self: string;
  /** The machines that have failed a probe. */
  readonly dead: ReadonlySet<string>;
  readonly problems: readonly ClusterProblem[];
}

/** How long before the first failure something can have caused it. */
const leadMs = { host: 60_000, rollout: 120_000 } as const;
/** A host is found silent some seconds after its requests began to fail. */
const detectionMs = 15_000;

export function outageFacts(sources: Sources): OutageFacts {
  const { cluster, self } = sources;
  const { catalog, wallMs } = cluster;
  const hosts = proxyHosts(sources);
  const services = new Map(
    [...catalog.names].flatMap((name) => {
      const endpoints = catalog.endpoints(name);
      return (endpoints ? routesIn(endpoints) : []).map((route) => [routeId(route), name] as const);
    }),
  );
  return {
    wallMs,
    self,
    hosts,
    isAddressServed: hosts.some(
      ({ machine, state }) =>
        state === "reporting" && cluster.table.descriptionOf(machine)?.ingressAddress?.isHeld,
    ),
    services,
    causeOf: (service, period) => causeOf(service, period, hosts, sources),
  };
}

function proxyHosts({ cluster, hosts, dead }: Sources): ProxyHost[] {
  const { table, catalog, now, wallMs } = cluster;
  return hosts.map(({ name, machineId: machine, lastContactMs }) => {
    const absence = plannedAbsence(machine, catalog);
    const planned = absence && (absence.state === "rebooting" ? "was rebooting" : "was drained and off");
    const common = {
      machine,
      name,
      history: table.descriptionOf(machine)?.ingress?.history,
      cause: { rank: causeRanks.host, text: `${name} ${planned ?? "went down"}` },
    };
    if (isReporting(machine, cluster))
      return {
        ...common,
        state: "reporting",
        since: wallMs - (now - table.machines.get(machine)!.steadySince),
      };
    const silentMs = lastContactMs ?? silenceMsOf(machine, cluster);
    return { ...common, state: dead.has(machine) ? "dead" : "silent", since: wallMs - silentMs };
  });
}

function causeOf(
  service: string,
  { startedAt, endedAt }: { readonly startedAt: number; readonly endedAt: number },
  hosts: readonly ProxyHost[],
  { cluster: { catalog }, problems }: Sources,
): Cause | null {
  const state = catalog.state(service);
  if (!state) return null;
  if (goalOf(state)?.replicas === 0) return { rank: causeRanks.stopped, text: `${service} was stopped` };
  const project = projectOf(service);
  const own = problems.filter((each) => each.project === project && each.severity === "critical");
  const blamed = problems.filter(({ id }) => own.some(({ causedBy }) => causedBy === id));
  const lost = hosts.find(
    ({ name, state, since }) =>
      blamed.some(({ kind, subject }) => kind === "host-lost" && subject === name) ||
      (state === "dead" && since > startedAt - leadMs.host && since < startedAt + detectionMs),
  );
  if (lost) return lost.cause;
  const failover = catalog.standby(project)?.failover;
  if (failover && failover.time > startedAt - leadMs.host && failover.time < endedAt + detectionMs)
    return { rank: causeRanks.host, text: `${project} failed over from ${failover.from} to ${failover.to}` };
  if (blamed[0]) return { rank: causeRanks.host, text: `${blamed[0].subject} had a fault` };
  const { rollout } = state;
  if (rollout.startedAt > startedAt - leadMs.rollout && rollout.startedAt < endedAt)
    return { rank: causeRanks.rollout, text: `a new version of ${service} was being deployed` };
  const down = own.find(({ kind }) => kind === "service-down" || kind === "service-crashing");
  if (!down) return null;
  return {
    rank: causeRanks.problem,
    text: `${down.subject} ${down.kind === "service-down" ? "was down" : "kept crashing"}`,
  };
}
