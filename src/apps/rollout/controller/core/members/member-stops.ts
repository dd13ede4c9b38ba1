/** The controller's steps that stop members of a replica set (replica-set.ts) in turn. */
import { drainingKey } from "../../../../../units/core/report.ts";
import { keepsData, sharesVolume } from "../../../../spec/model/mounts.ts";
import type { ServiceSpec } from "../../../../spec/model/spec.ts";
import type { Catalog } from "../catalog.ts";
import type { Cluster, Replica } from "../observe.ts";
import type { Plan } from "../plan.ts";
import { isInProgress, type ServiceState, type Version } from "../records.ts";
import { hostOfSlot } from "../slots/image-data.ts";
import { slotsUpTo } from "../slots/placement.ts";
import { isHeldFor } from "../traffic/hold.ts";
import { primariesOf } from "./primary.ts";
import { awaitedMember, memberId, replicaSetOf, siblingsOf } from "./replica-set.ts";

/** The reports of a sibling's replicas do not cause a plan for this service. */
const siblingPollMs = 500;

/** If true, the plan is written only if no sibling has changed meanwhile. */
export function mayStopNow(plan: Plan, replica: Replica, skipped?: readonly string[]): boolean {
  const { state, cluster } = plan;
  const members = replicaSetOf(state, cluster);
  if (members.some((each) => each.replica && plan.isLeaving(each.replica))) return false;
  const awaited = awaitedMember(state, replica.slot, cluster, skipped);
  if (!awaited) plan.dependOn(siblingsOf(state, cluster.catalog));
  else if (awaited.service !== state.name) plan.wakeIn(siblingPollMs);
  return !awaited;
}

/** Such a member may still be serving, and no other host can replace it. Removed out of turn, it would stop when its agent returns. */
export function isSilentMember({ state, cluster }: Plan, { condition, pin, slot }: Replica): boolean {
  if (condition !== "gone" || pin === null) return false;
  return (
    !state.rollout.skipped?.includes(memberId(state.name, slot)) && replicaSetOf(state, cluster).length > 1
  );
}

/** The candidates without the primary, unless no other is left. */
export function primaryLast(
  { state, replicas, cluster }: Plan,
  candidates: readonly Replica[],
): readonly Replica[] {
  const primaries = primariesOf(state.name, replicas, cluster);
  const others = candidates.filter((replica) => !primaries.includes(replica));
  return others.length > 0 ? others : candidates;
}

/** Scales a service with a primary down. The pause lets the database replace a synchronous standby before its primary stops. */
export function removeInTurn(
  plan: Plan,
  { spec }: Version,
  surplus: readonly Replica[],
  reason: string,
): void {
  const next = primaryLast(plan, surplus).at(-1);
  if (!next || plan.hasStopping) return;
  const isDown = next.health === "unhealthy" || next.health === "pending";
  if (isDown || (mayStopNow(plan, next) && plan.hasLasted("surplus", next.name, spec.rollout.healthyForMs)))
    plan.remove(next, reason);
}

/** Such a member cannot leave its data, and the service does not need it, so a drain stops it. */
export function stopsForDrain(spec: ServiceSpec | undefined): boolean {
  return spec?.primary !== undefined && Number(spec.replicas) > 1 && keepsData(spec) && !sharesVolume(spec);
}

/** By an operator. Unlike the host's report, this lasts through a reboot. */
export function isDrainedHost(id: string, { registry }: Catalog): boolean {
  return registry.metadataOf({ id, metadata: {} })[drainingKey] === "true";
}

/** What keeps a drain from stopping the member in this slot now. */
export function drainObstacle(state: ServiceState, slot: number, cluster: Cluster): string | undefined {
  const { phase } = state.rollout;
  if (isInProgress(phase) || phase === "paused") return `the rollout of ${state.name} has not finished`;
  return awaitedMember(state, slot, cluster)?.text;
}

/** Stops one member on a drained host, and frees the slots whose host is undrained or whose data has moved. */
export function planDrains(plan: Plan, { spec }: Version): void {
  const { state, cluster } = plan;
  const recorded = Object.entries(state.drained ?? {});
  const started = { ...spec, replicas: spec.replicas || (state.stoppedFrom ?? 0) };
  const staying = recorded.filter(
    ([slot, machine]) =>
      stopsForDrain(started) &&
      isDrainedHost(machine, cluster.catalog) &&
      hostOfSlot(spec, Number(slot), plan.placement) === machine,
  );
  if (staying.length < recorded.length)
    plan.set({ drained: staying.length > 0 ? Object.fromEntries(staying) : undefined });
  if (plan.isEmpty && stopsForDrain(started)) drainStopped(plan, started);
  if (!plan.isEmpty || !stopsForDrain(spec) || plan.hasStopping) return;
  const drained = plan.replicas.filter(({ pin }) => pin !== null && isDrainedHost(pin, cluster.catalog));
  const next = primaryLast(plan, drained).find(({ slot }) => !drainObstacle(state, slot, cluster));
  if (next && isHeldFor(plan, [next])) stopForDrain(plan, next, "its host is drained");
}

/** Keeps a member of a stopped service from starting on a drained host. As with a running service, only one member is left out. */
function drainStopped(plan: Plan, spec: ServiceSpec): void {
  if (
    plan.replicas.length > 0 ||
    plan.state.drained ||
    !plan.version(plan.state.stable?.version)?.spec.primary
  )
    return;
  const [member] = slotsUpTo(Number(spec.replicas)).flatMap((slot) => {
    const machine = hostOfSlot(spec, slot, plan.placement);
    return machine && isDrainedHost(machine, plan.cluster.catalog) ? { slot, machine } : [];
  });
  if (member) plan.set({ drained: { [member.slot]: member.machine } });
}

/** `agent machine drain --force`. Returns the stopped units. */
export function forceDrain(plan: Plan, machine: string): string[] {
  const spec = plan.cluster.catalog.goalVersion(plan.state)?.spec;
  if (!spec?.primary || Number(spec.replicas) < 2) return [];
  const members = plan.replicas.filter((replica) => replica.machine === machine);
  for (const replica of members) stopForDrain(plan, replica, "its host was drained with --force");
  return members.map(({ name }) => name);
}

function stopForDrain(plan: Plan, replica: Replica, reason: string): void {
  if (plan.remove(replica, reason) && replica.pin !== null)
    plan.set({ drained: { ...plan.state.drained, [replica.slot]: replica.pin } });
}
