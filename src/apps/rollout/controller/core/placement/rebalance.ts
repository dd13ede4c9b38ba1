/**
 * Spreads the replicas of a service again, on request or automatically. Both mark replicas as evicted, and converge.ts removes each once
 * its replacement is stable. An automatic move follows stricter rules:
 *
 * 1. The service has no data, may run twice, is not in a rollout, and all its replicas are stable.
 * 2. One replica moves at a time, between stable hosts.
 * 3. The move is cancelled if a deploy needs the service or the room, or if the replacement does not become healthy.
 * 4. After a failure, the next move waits with a backoff, and prefers another host.
 */

import { backoffMs } from "../../../../../base/backoff.ts";
import { shortDurationText } from "../../../../../base/duration.ts";
import { isReporting } from "../../../../../units/core/host-state.ts";
import { slotPathsOf, writtenVolumesOf } from "../../../../spec/model/mounts.ts";
import { type Cluster, hostName, problemOf, type Replica, replicasOf } from "../observe.ts";
import type { Plan } from "../plan.ts";
import { isInProgress, type ServiceState, type Version } from "../records.ts";
import { forbidsOverlap, trialUnit } from "../template.ts";
import type { RebalanceResponse } from "../views/views.ts";
import type { Edit } from "../writes.ts";
import { pullProgress } from "./pull.ts";

const retryMs = { first: 120_000, max: 4 * 3_600_000 } as const;
/** Keeps a move that is cancelled without a failure from being repeated at once. */
const pauseMs = 2000;
const pendingMsMax = 3000;
/** Changes to other services, which may need or free room, do not cause a plan for this one. */
const pollMs = { moving: 1000, uneven: 30_000 } as const;
/** With more unstable hosts than this, the cluster has not come to rest. It also limits the failed hosts that are remembered. */
const avoidedMax = 8;

/** Marks the replicas that differ from a fresh placement of the service; converge.ts replaces them within the rollout bound. */
export function decideRebalance(
  state: ServiceState,
  cluster: Cluster,
): { readonly edits: readonly Edit[] } & RebalanceResponse {
  const { name, stable, evicted, autoMove } = state;
  const version = cluster.catalog.version(name, stable?.version);
  const all = replicasOf(name, cluster).filter(({ health }) => health !== "draining");
  const underWay = all.filter((replica) => replica.name === autoMove?.original);
  const replicas = all.filter((replica) => !underWay.includes(replica));
  const isSettled = isIdle(state) && !replicas.some((replica) => evicted.includes(replica.name));
  const isMovable = replicas.every(({ pin, condition }) => pin === null && condition === "live");
  const crowded =
    version?.spec.mode === "service" && isSettled && isMovable && slotPathsOf(version.spec).length === 0
      ? crowdedReplicas(version, replicas, cluster)
      : [];
  const moving = [...underWay, ...crowded].map(({ name: unit, machine }) => ({
    service: name,
    unit,
    host: hostName(machine ?? "", cluster),
  }));
  if (crowded.length === 0) return { edits: [], moving };
  const units = moving.map(({ unit }) => unit);
  return {
    edits: [{ state: { ...state, evicted: units }, event: `rebalancing ${units.join(", ")}` }],
    moving,
  };
}

/** Takes replicas from the fullest hosts for as long as the engine would give the replacement a host with at least two fewer. */
function crowdedReplicas(
  version: Version,
  replicas: readonly Replica[],
  { engine, table, catalog }: Cluster,
  limit: number = replicas.length,
  avoid: readonly string[] = [],
): Replica[] {
  const { spread } = version.spec;
  const zones = new Map(
    [...table.machines].map(([id, { report }]) => [
      id,
      spread && catalog.registry.metadataOf(report.machine)[spread],
    ]),
  );
  const zoneOf = (id: string): string => zones.get(id) ?? "";
  const staying = [...replicas];
  const places = replicas.map(({ machine }) => machine!);
  const crowding = (id: string): [zone: number, host: number] => [
    places.filter((other) => zoneOf(other) === zoneOf(id)).length,
    places.filter((other) => other === id).length,
  ];
  const targets = engine.tryPlacing({
    units: Array.from({ length: limit }, (_, index) => trialUnit(version, index, { avoid })),
    without: catalog.state(version.spec.name)!.withdrawn,
  });
  const leaving: Replica[] = [];
  for (const { machine: to } of targets) {
    const loads = new Map(
      [...new Set(staying.map(({ machine }) => machine!))].map((id) => [id, crowding(id)]),
    );
    const [from, [zone, host]] = [...loads].reduce((a, b) =>
      (b[1][0] - a[1][0] || b[1][1] - a[1][1]) > 0 ? b : a,
    );
    if (to === null || avoid.includes(to)) break;
    const [toZone, toHost] = crowding(to);
    const keepsZones = zoneOf(from) === zoneOf(to) || zone > toZone;
    if (zone - toZone < 2 && !(keepsZones && host - toHost >= 2)) break;
    leaving.push(
      ...staying.splice(
        staying.findLastIndex(({ machine }) => machine === from),
        1,
      ),
    );
    places.splice(places.indexOf(from), 1, to);
  }
  return leaving;
}

function isIdle({ removing, rollout: { phase } }: ServiceState): boolean {
  return !removing && !isInProgress(phase) && phase !== "paused";
}

/** Call it when the plan has nothing else to do. */
export function startAutoMove(plan: Plan, version: Version): void {
  const { state, replicas, cluster } = plan;
  if (!mayMove(plan, version)) return;
  const { table, now } = cluster;
  const live = [...table.machines.keys()].filter((id) => isReporting(id, cluster));
  const byHost = Map.groupBy(replicas, ({ machine }) => machine);
  const counts = live.map((id) => byHost.get(id)?.length ?? 0);
  const mayBeUneven = version.spec.spread !== null || Math.max(...counts) - Math.min(...counts) >= 2;
  if (mayBeUneven) plan.wakeIn(pollMs.uneven);
  if (!mayBeUneven || crowdedReplicas(version, replicas, cluster, 1).length === 0) {
    if (state.failedMoves) plan.set({ failedMoves: undefined });
    return;
  }
  const { count, machines: failed } = state.failedMoves ?? { count: 0, machines: [] };
  if (!plan.hasLasted("uneven", "", backoffMs(retryMs, count) || pauseMs)) return;
  const unstable = live.filter((id) => table.stableInMs(id, now) > 0 && !table.descriptionOf(id)!.draining);
  for (const id of unstable) plan.wakeIn(table.stableInMs(id, now));
  if (unstable.length > avoidedMax || isRoomNeeded(plan)) return;
  for (const avoid of [[...unstable, ...failed], unstable]) {
    const [replica] = crowdedReplicas(version, replicas, cluster, 1, avoid);
    if (!replica || unstable.includes(replica.machine!)) continue;
    const reason = `rebalancing ${replica.name} away from ${hostName(replica.machine!, cluster)}`;
    const replacement = plan.create(version, { slot: replica.slot, avoid }, reason)!;
    plan.set({ evicted: [replica.name], autoMove: { original: replica.name, replacement } });
    return;
  }
}

/** Rule 1. A pin excludes Replicas=all, and data in an image's VOLUME. */
function mayMove({ state, replicas, hasStopping, cluster }: Plan, { spec, version }: Version): boolean {
  const { registry } = cluster.catalog;
  const isMovable = (replica: Replica): boolean =>
    replica.version === version &&
    replica.pin === null &&
    replica.condition === "live" &&
    replica.report?.health === "stable" &&
    !state.evicted.includes(replica.name) &&
    registry.lostOf(replica.unit) === "run";
  if (spec.rebalance === "off" || !isIdle(state) || hasStopping) return false;
  if (replicas.length < 2 || replicas.length !== spec.replicas || !replicas.every(isMovable)) return false;
  const hasData = writtenVolumesOf(spec).length > 0 || spec.container?.remoteVolumes?.length;
  return !hasData && !forbidsOverlap(spec, registry.defaultLost);
}

/** Whether a rollout has a replica without a host, which the extra replica of a move might keep waiting. */
function isRoomNeeded({ cluster: { catalog } }: Plan): boolean {
  return [...catalog.states()].some(
    ({ name, rollout }) =>
      isInProgress(rollout.phase) && catalog.replicasOf(name).some(({ target }) => target === null),
  );
}

/** The extra replicas of all automatic moves. A deploy can count on their room. */
export function autoReplacements({ catalog }: Cluster): string[] {
  return [...catalog.states()].flatMap(({ autoMove }) => autoMove?.replacement ?? []);
}

/** Ends or cancels the automatic move, if there is one. */
export function checkAutoMove(plan: Plan): void {
  const { autoMove, failedMoves, evicted } = plan.state;
  if (!autoMove) return;
  const original = plan.replicas.find(({ name }) => name === autoMove.original);
  const replacement = plan.replicas.find(({ name }) => name === autoMove.replacement);
  const ended = { autoMove: undefined, evicted: evicted.filter((name) => name !== autoMove.original) };
  if (!original || !replacement) {
    plan.set({ ...ended, failedMoves: failedMoves && { ...failedMoves, count: 0 } });
    return;
  }
  plan.wakeIn(pollMs.moving);
  if (replacement.health === "stable") {
    // converge.ts would wait for the pending replica, which may need this room.
    if (plan.replicas.some(({ machine }) => machine === null)) plan.remove(original, "rebalancing");
    return;
  }
  const failure = failureOf(replacement, plan);
  const reason = failure ?? interruptionOf(replacement, original, plan);
  if (reason === null) return;
  plan.remove(replacement, `${original.name} stays where it is, because ${reason}`);
  plan.set(ended);
  if (failure === null) return;
  const machines = new Set([replacement.machine ?? [], failedMoves?.machines ?? []].flat());
  plan.set({
    failedMoves: { count: (failedMoves?.count ?? 0) + 1, machines: [...machines].slice(0, avoidedMax) },
  });
}

function failureOf(replacement: Replica, plan: Plan): string | null {
  const { name, health } = replacement;
  const version = plan.version(replacement.version);
  if (!version) return null;
  const { rollout, health: check } = version.spec;
  const isPending = health === "pending";
  const limitMs = isPending ? pendingMsMax : Math.max(rollout.deadlineMs, check?.startPeriodMs ?? 0);
  const pulled = plan.highest("pulled", name, pullProgress([replacement], version));
  if (health !== "unhealthy" && !plan.hasLasted(`moving ${name}`, `${isPending} ${pulled}`, limitMs))
    return null;
  const what =
    health === "unhealthy" ? "is unhealthy" : `did not become healthy within ${shortDurationText(limitMs)}`;
  const problem = problemOf(replacement, plan.cluster);
  return `its replacement ${what}${problem ? `: ${problem}` : ""}`;
}

/** A new leader knows no host to be stable, and so cancels the move. */
function interruptionOf({ machine, draining }: Replica, original: Replica, plan: Plan): string | null {
  const { state, cluster } = plan;
  if (!isIdle(state)) return "the service is being changed";
  if (isRoomNeeded(plan) && plan.hasLasted("room needed", "", pollMs.moving))
    return "a rollout may need the room";
  // The replacement may be the only one of the two that still serves.
  if (original.health !== "stable") return null;
  const isUnstable = machine !== null && (draining || cluster.table.stableInMs(machine, cluster.now) > 0);
  return isUnstable ? `${hostName(machine, cluster)} is not known to be stable` : null;
}
