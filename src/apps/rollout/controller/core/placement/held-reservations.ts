/** A replica that stops before its successor exists keeps its reservation, so that a waiting replica of another service cannot take it. */
import { type HeldReservation, heldBy } from "../../../../../units/core/held-reservations.ts";
import { isGone } from "../../../../../units/core/host-state.ts";
import { projectOf } from "../../../../spec/model/names.ts";
import type { Plan } from "../plan.ts";
import { goalOf, isInProgress } from "../records.ts";
import { needsOf } from "../template.ts";

/** Call it last: it takes account of what the plan removes. */
export function holdReservations(plan: Plan): void {
  const { state, cluster } = plan;
  const before = heldBy(state.name, cluster.catalog.registry);
  const removed = plan.actions.flatMap((action) => (action.type === "remove" ? action.replica : []));
  const released = removed.flatMap(({ unit, slot, machine, isCompleted }): HeldReservation | [] => {
    const { cpuMillis, memoryBytes, lowPriority, once, oneOff, pullOnly } = unit.requirements.replica!;
    if (machine === null || cpuMillis + memoryBytes === 0 || once || oneOff || pullOnly || isCompleted)
      return [];
    return { slot, machine, cpuMillis, memoryBytes, ...(lowPriority && { lowPriority }) };
  });
  const onStandby = standbyReservations(plan);
  if (before.length + released.length + onStandby.length === 0) return;
  const wanted = goalOf(state)?.replicas ?? 0;
  const isWanted = (slot: number): boolean =>
    wanted === "all"
      ? isInProgress(state.rollout.phase)
      : slot <= wanted || (!state.removing && Boolean(state.stoppedBy));
  const isPlaced = (slot: number): boolean =>
    plan.replicas.some((each) => each.slot === slot && each.machine !== null && !removed.includes(each));
  const bySlot = new Map([...before, ...released].map((held) => [held.slot, held]));
  const kept = [...bySlot.values()].filter(
    ({ slot, machine }) => slot !== null && isWanted(slot) && !isPlaced(slot) && !isGone(machine, cluster),
  );
  const after = [...kept, ...onStandby];
  if (JSON.stringify(after) !== JSON.stringify(before)) plan.held = after;
}

/** So that a failover finds room for the replicas. The host keeps it as the new primary, until they are placed there. */
function standbyReservations({ state, replicas, cluster: { catalog } }: Plan): HeldReservation[] {
  const goal = state.removing ? undefined : catalog.goalVersion(state);
  const record = goal?.spec.standby && goal.spec.mode === "service" && catalog.standby(projectOf(state.name));
  if (!record) return [];
  const { version, cpuMillis, memoryBytes, lowPriority } = needsOf(goal);
  if (cpuMillis + memoryBytes === 0) return [];
  const wasStandby = heldBy(state.name, catalog.registry).some(
    ({ slot, machine }) => slot === null && machine === record.primary,
  );
  const isArriving = wasStandby && !replicas.some(({ machine }) => machine === record.primary);
  const machines = [record.standby ?? [], isArriving ? record.primary : []].flat();
  return machines.flatMap((machine) =>
    Array.from({ length: Number(goal.spec.replicas) }, () => ({
      slot: null,
      machine,
      version,
      cpuMillis,
      memoryBytes,
      ...(lowPriority && { lowPriority }),
    })),
  );
}
