/** A replica that stops before its successor exists keeps its reservation, so that a waiting replica of another service cannot take it. */
import { type HeldReservation, heldBy } from "../../../units/core/held-reservations.ts";
import { isGone } from "../../../units/core/host-state.ts";
import type { Plan } from "./plan.ts";
import { goalOf, isInProgress } from "./records.ts";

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
  if (before.length + released.length === 0) return;
  const wanted = goalOf(state)?.replicas ?? 0;
  const isWanted = (slot: number): boolean =>
    wanted === "all"
      ? isInProgress(state.rollout.phase)
      : slot <= wanted || (!state.removing && Boolean(state.stoppedBy));
  const isPlaced = (slot: number): boolean =>
    plan.replicas.some((each) => each.slot === slot && each.machine !== null && !removed.includes(each));
  const bySlot = new Map([...before, ...released].map((held) => [held.slot, held]));
  const after = [...bySlot.values()].filter(
    ({ slot, machine }) => isWanted(slot) && !isPlaced(slot) && !isGone(machine, cluster),
  );
  if (JSON.stringify(after) !== JSON.stringify(before)) plan.held = after;
}
