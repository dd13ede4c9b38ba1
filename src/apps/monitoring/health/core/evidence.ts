/** Collects the input of the diagnosis from the hosts' reports. */

import type { HostChecks } from "../../../../units/core/host-checks.ts";
import { hostStatesIn } from "../../../../units/core/host-record.ts";
import { hasRecentReport } from "../../../../units/core/host-state.ts";
import { hostTimings } from "../../../../units/core/host-timings.ts";
import { type Cluster, hostName } from "../../../rollout/controller/core/observe.ts";
import type { HostEvidence } from "./diagnosis.ts";

/** In the order of the machine IDs. Without host records, a silent machine counts for as long as it has units. */
export function evidenceIn(cluster: Cluster, leader: string): HostEvidence[] {
  const { table, catalog } = cluster;
  const ids = table.joined?.ids ?? new Set([...table.machines.keys(), ...catalog.registry.machinesWithUnits]);
  return [...ids].sort().map((id) => {
    const [machine, stored] = [table.descriptionOf(id), table.storedHost(id)];
    return {
      id,
      name: hostName(id, cluster),
      address: machine?.primaryIp ?? table.joined?.addressOf?.(id) ?? stored?.address ?? "",
      isServer: Boolean(machine?.memberId),
      isLeader: id === leader,
      checks: hasRecentReport(id, cluster) ? checksOf(id, cluster) : undefined,
      wasFaulty: stored?.fault !== undefined,
    };
  });
}

function checksOf(id: string, { table, catalog, now }: Cluster): HostChecks | undefined {
  const { report, steadySince } = table.machines.get(id)!;
  const { checks } = report.machine;
  const isKnown = hostStatesIn(catalog.registry.records).hosts.some(
    (host) => host.fault && (host.id === id || host.fault.peers.includes(report.machine.primaryIp)),
  );
  if (!checks || isKnown || now - steadySince >= hostTimings.linkRecovery) return checks;
  // A host that has just come back from a partition has yet to notice that its links have too.
  return { ...checks, links: checks.links.filter(({ fault }) => fault !== "down") };
}
