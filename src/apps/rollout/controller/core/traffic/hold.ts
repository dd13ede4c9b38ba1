/**
 * While a service is stopped on purpose, the proxies hold the requests to its routes, and to those of the services that depend on it.
 *
 *     hold ─► open requests finish ─► stop ─► start ─► a replica is listed ─► every host confirms ─► release
 */
import { type Hosts, hasFailedProbe, isGone } from "../../../../../units/core/host-state.ts";
import { type Endpoints, type Hold, listedIn } from "../../../../spec/model/endpoints.ts";
import { projectOf } from "../../../../spec/model/names.ts";
import { holdMs, routeId } from "../../../../spec/model/route.ts";
import { dependentsOf, heldRoutesOf } from "../dependencies.ts";
import { failsOver, isHealthy, type Replica } from "../observe.ts";
import { isCrashing } from "../placement/moves.ts";
import type { Plan } from "../plan.ts";
import { goalOf, isInProgress } from "../records.ts";
import { allConfirm, isRoutable } from "./traffic.ts";

/** It leaves most of the default hold for the stop and the start. */
const openRequestsMs = 10_000;
/** A host that has just been lost must not lengthen the hold by more. */
const confirmationMsMax = 2000;
const pollMs = 20;

/** Whether these replicas may stop now. If no other serves, it first has the requests held, and lets the open ones finish. */
export function isHeldFor(plan: Plan, leaving: readonly Replica[]): boolean {
  const { catalog, table } = plan.cluster;
  const endpoints = catalog.endpoints(plan.state.name);
  if (!endpoints) return true;
  const isListed = ({ name }: Replica): boolean => endpoints.replicas.some(({ unit }) => unit === name);
  const serving = plan.replicas.filter(
    (each) => !plan.isLeaving(each) && (isListed(each) || (isHealthy(each) && !endpoints.primaryOnly)),
  );
  if (serving.length === 0 || !serving.every((each) => leaving.includes(each)) || !holdOf(plan)) return true;
  plan.needsHold = true;
  if (!serving.some(({ condition }) => condition === "live")) return true;
  if (!endpoints.hold || !isConfirmed(plan, "hold")) return false;
  const addresses = heldAddresses(plan);
  const isBusy = [...table.machines.values()].some(({ report }) =>
    report.machine.ingress?.requests.some((address) => addresses.includes(address)),
  );
  const { drainForMs = openRequestsMs } = plan.version(serving[0]!.version)?.spec.rollout ?? {};
  plan.wakeIn(pollMs);
  return !isBusy || plan.hasLasted("open requests", "", Math.min(drainForMs, openRequestsMs));
}

/** Call it after the endpoints of the plan are known. */
export function updateHold(plan: Plan): void {
  const before = plan.cluster.catalog.endpoints(plan.state.name);
  const endpoints = plan.endpoints ?? before;
  if (!before || !endpoints || plan.isFinal) return;
  const { hold: _before, ...rest } = endpoints;
  const hold = keepsHolding(plan, before, endpoints) ? holdOf(plan) : undefined;
  if (JSON.stringify(hold) !== JSON.stringify(endpoints.hold))
    plan.endpoints = { ...rest, ...(hold && { hold }) };
}

function keepsHolding(plan: Plan, before: Endpoints, after: Endpoints): boolean {
  if (plan.needsHold) return true;
  if (!before.hold) return serves(before) && !serves(after) && isExpectedBack(plan);
  if (plan.hasLasted("held", "", holdMs.max)) return false;
  // A request that is released before its host's balancer has the replica would fail.
  if (serves(after)) return !serves(before) || !isConfirmed(plan, "release");
  const { phase } = plan.state.rollout;
  return isInProgress(phase) || (phase !== "paused" && !plan.replicas.some(isCrashing));
}

/** A new replica is listed before its host has found the ports of its routes open. */
function serves({ routes = [], replicas }: Endpoints): boolean {
  return replicas.some(({ routePorts }) => routePorts ?? !routes.some(({ port }) => port));
}

/** A failed release is rolled back, a lost primary fails over, and a replica that fails its checks without its database recovers with that. */
function isExpectedBack({ state, replicas, cluster }: Plan): boolean {
  const { catalog } = cluster;
  const hasLostPrimary =
    catalog.goalVersion(state)?.spec.standby !== undefined &&
    replicas.some(({ condition }) => condition === "gone");
  if (hasLostPrimary && failsOver(state.name, cluster)) return true;
  const isAwaited = (name: string): boolean =>
    catalog.endpoints(name)?.hold !== undefined && dependentsOf(name, catalog).includes(state);
  return (
    (state.stable !== null && isInProgress(state.rollout.phase)) ||
    catalog.inProject(projectOf(state.name)).some(isAwaited)
  );
}

function isConfirmed(plan: Plan, step: string): boolean {
  const revision = plan.first(
    `${step} revision`,
    `${plan.cluster.catalog.endpointsRevision(plan.state.name)}`,
  );
  const isOverdue = plan.hasLasted(`${step} confirmation`, "", confirmationMsMax);
  plan.wakeIn(pollMs);
  return isOverdue || allConfirm(Number(revision), true, plan.cluster, isDown);
}

function isDown(machine: string, hosts: Hosts): boolean {
  return isGone(machine, hosts) || hasFailedProbe(machine, hosts);
}

/** Undefined if no route would wait, or the service is not meant to return. */
function holdOf(plan: Plan): Hold | undefined {
  const { catalog, table } = plan.cluster;
  if (!goalOf(plan.state)?.replicas) return undefined;
  const routes = heldRoutesOf(plan.state.name, catalog);
  if (routes.length === 0) return undefined;
  const starting = plan.replicas.filter(({ health }) => health === "starting");
  // The proxy of another host sees the address of the replica's host.
  const callers = starting
    .flatMap(({ report, machine }) => [report?.address, table.descriptionOf(machine ?? "")?.primaryIp])
    .filter(isRoutable);
  if (starting.some(({ version }) => plan.version(version)?.network === "host")) callers.push("127.0.0.1");
  return {
    routes: Object.fromEntries(routes.map((route) => [routeId(route), route.holdMs ?? holdMs.default])),
    callers: [...new Set([...callers, ...heldAddresses(plan)])],
  };
}

function heldAddresses({ state, cluster: { catalog } }: Plan): string[] {
  return dependentsOf(state.name, catalog)
    .flatMap(({ name }) => listedIn(catalog.endpoints(name)))
    .flatMap(({ addresses }) => addresses.slice(0, 1));
}
