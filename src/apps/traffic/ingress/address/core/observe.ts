/** The ingress address as the leader sees it in the hosts' reports. */
import { isReporting, mayHoldAddress, yieldsAddress } from "../../../../../units/core/host-state.ts";
import type { AddressReport } from "../../../../../units/core/report.ts";
import type { Cluster } from "../../../../rollout/controller/core/observe.ts";
import { type AddressHolder, type AddressRecord, addressRecordIn } from "../../../../spec/model/ingress.ts";
import type { AddressView } from "../../core/views.ts";
import { type Candidate, healthyAmong, type Standing } from "./choice.ts";

/** Includes the holder, also if it has not reported to this leader. */
export function candidatesIn(cluster: Cluster, record: AddressRecord): Candidate[] {
  const { machines } = cluster.table;
  const hosts: AddressHolder[] = Array.from(machines.values(), ({ report }) => report.machine);
  if (record.holder && !machines.has(record.holder.id)) hosts.push(record.holder);
  return hosts.map(({ id, name, primaryIp }) => ({
    id,
    name,
    primaryIp,
    standing: standingOf(id, cluster, record),
  }));
}

export function standingOf(id: string, cluster: Cluster, record: AddressRecord): Standing {
  const { table } = cluster;
  if (!mayHoldAddress(id, cluster)) return "unfit";
  const report = reportOf(id, cluster, record);
  const isFaulty = yieldsAddress(id, id === record.holder?.id, cluster);
  if (!report) return isFaulty ? "unfit" : "unknown";
  if (report.state === "ready" && isFaulty) return "faulty";
  if (report.state === "ready") return table.descriptionOf(id)!.draining ? "draining" : "serving";
  if (report.state !== "starting") return report.state;
  // A restarted agent still has the address. Without it, the host has rebooted, and clients are waiting.
  return id === record.holder?.id && record.settings.address && !report.isHeld ? "unfit" : "unknown";
}

function reportOf(
  id: string,
  { table, now }: Cluster,
  { settings }: AddressRecord,
): AddressReport | undefined {
  const report = table.descriptionOf(id)?.ingressAddress;
  return isReporting(id, { table, now }) && report?.address === (settings.address ?? "") ? report : undefined;
}

/** Undefined unless an address or a command is set. */
export function addressViewOf(cluster: Cluster): AddressView | undefined {
  const record = addressRecordIn(cluster.catalog.registry.records);
  if (!record) return undefined;
  const { holder, settings, commandProblem } = record;
  const hosts = candidatesIn(cluster, record);
  const healthyHosts = healthyAmong(hosts).map(({ name }) => name);
  const report = holder && reportOf(holder.id, cluster, record);
  const problems = [
    report?.conflict &&
      `the machine with the MAC address ${report.conflict} also uses ${settings.address}; remove the address there, or choose another`,
    commandProblem,
  ];
  if (hosts.length > 0 && hosts.every(({ standing }) => standing === "failed" || standing === "unfit")) {
    const { id, name } = holder ?? hosts[0]!;
    const cause = reportOf(id, cluster, record)?.problem ?? "it is down or starting";
    problems.unshift(`no host can serve ${settings.address ?? "the ingress address"} (${name}: ${cause})`);
  }
  const problem = problems.find(Boolean) ?? null;
  const isReady = report?.state === "ready" && (report.isHeld || !settings.address);
  return {
    address: settings.address ?? null,
    holder: holder?.name ?? null,
    state: problem ? "failed" : isReady ? "ready" : "pending",
    healthyHosts,
    problem,
  };
}
