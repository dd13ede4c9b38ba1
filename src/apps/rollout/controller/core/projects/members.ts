/** Keeps a service's membership record (spec/model/membership.ts) in step with its replicas. */
import { isGone } from "../../../../../units/core/host-state.ts";
import { violationOf } from "../../../../spec/model/baseline.ts";
import {
  hasMembership,
  type Member,
  type Membership,
  slotAliasesOf,
} from "../../../../spec/model/membership.ts";
import type { Route } from "../../../../spec/model/route.ts";
import { sharesUnits } from "../../../../spec/model/route-check.ts";
import type { ServiceSpec } from "../../../../spec/model/spec.ts";
import type { Replica } from "../observe.ts";
import type { Plan } from "../plan.ts";
import { goalOf, type Version } from "../records.ts";
import { isRoutable, mayStillRun } from "../traffic/traffic.ts";
import { missingNetworkOf } from "./isolation.ts";

export function updateMembership(plan: Plan): void {
  const { name, target } = plan.state;
  const { catalog, table, now } = plan.cluster;
  const before = catalog.membership(name);
  const spec = plan.version((goalOf(plan.state) ?? target).version)?.spec;
  if (plan.isFinal || !spec) return;
  const isOpen = missingNetworkOf(spec, plan.state.provenance) !== undefined;
  if (!(before || isOpen || hasMembership(spec))) return;
  const known = new Map(before?.replicas.map((member) => [member.unit, member]));
  const replicas = [
    ...[...plan.replicas, ...plan.withdrawn].flatMap(
      (replica) => memberOf(replica, known.get(replica.name), plan) ?? [],
    ),
    ...plan.oneOffs.flatMap((replica) => {
      const member = memberOf(replica, known.get(replica.name), plan);
      return member ? { ...member, ports: [] } : [];
    }),
    // A replica may need its database while it shuts down.
    ...catalog.stopping(name).flatMap((unit) => known.get(unit) ?? []),
  ];
  const kept = new Set(plan.replicas.filter((replica) => mayStillRun(replica, plan)).map(({ name }) => name));
  const after: Membership = {
    name,
    networks:
      spec.networks?.map(({ internal: _internal, ...network }) => ({
        ...network,
        internalBy: catalog.internalBy(name, network.name),
      })) ?? [],
    aliases: [...(spec.aliases ?? []), ...slotAliasesOf(spec.container)],
    dnsServers: spec.container?.dnsServers ?? [],
    ...(newestVersion(plan)?.confined && !violationOf(spec) && { confined: true }),
    ...(plan.state.hasOwnNames && !isOpen && { hasOwnNames: true }),
    replicas: replicas
      .filter(({ unit, machine }) => kept.has(unit) || !isGone(machine, { table, now }))
      .sort((a, b) => (a.unit < b.unit ? -1 : 1)),
  };
  if (JSON.stringify(after) !== JSON.stringify(before)) plan.membership = after;
}

/** It has the grant of the last deployer, which a rollback must not escape. */
function newestVersion(plan: Plan): Version | undefined {
  return plan.version(plan.state.versions.at(-1));
}

function memberOf(
  { name, machine, report, version }: Replica,
  known: Member | undefined,
  plan: Plan,
): Member | undefined {
  if (!report) return known?.machine === machine ? known : undefined;
  const spec = plan.version(version)?.spec;
  const addresses = [report.address, report.address6].filter(isRoutable);
  if (!spec || machine === null || addresses.length === 0) return undefined;
  const stable = plan.version(plan.state.stable?.version);
  // After a change of routes alone, the old ports get the requests until the new ones are reached.
  const earlier = stable && sharesUnits(plan.version(version)!, stable) ? (stable.spec.routes ?? []) : [];
  const isInternal = plan.cluster.catalog.isInternal(spec);
  const clientOf =
    plan.version(version)!.network === "overlay" && missingNetworkOf(spec, plan.state.provenance);
  return {
    unit: name,
    machine,
    addresses,
    networks: spec.networks?.map((network) => network.name) ?? [],
    ...(clientOf && { clientOf }),
    isInternal,
    ...(isInternal && spec.storeAccess && { storeAccess: true }),
    ...(newestVersion(plan)?.restrictions?.blocksLinkLocal && { blocksLinkLocal: true }),
    ports: spec.networks
      ? openPortsOf(isInternal ? [] : spec.publish, [...(spec.routes ?? []), ...earlier])
      : [],
  };
}

/** The ports that hosts may connect to through the isolation. */
function openPortsOf(publish: ServiceSpec["publish"], routes: readonly Route[]): string[] {
  const routed = new Set(routes.flatMap(({ port }) => (port ? `${port}/tcp` : [])));
  return [...publish.map(({ port, protocol }) => `${port}/${protocol}`), ...routed];
}
