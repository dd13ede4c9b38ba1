/** Records the problems of replicas as events. Each is recorded once, so that a crash loop does not displace the other events. */
import { utf8 } from "../../../../../base/bytes.ts";
import { crc32c } from "../../../../../base/crc32c.ts";
import { hostName, problemOf, type Replica } from "../observe.ts";
import type { Plan } from "../plan.ts";

const replicasMax = 20;
const problemsPerReplicaMax = 4;
/** A replica that has been stable for this long has its next problem recorded again. */
const recoveryMs = 60_000;

/** How long a state must last before its problem is recorded. The first three also occur in a normal start or agent restart. */
const states: Partial<Record<Replica["health"], { readonly afterMs: number; readonly text: string }>> = {
  pending: { afterMs: 10_000, text: "is pending" },
  starting: { afterMs: 30_000, text: "is still starting" },
  unknown: { afterMs: 10_000, text: "is in an unknown state" },
  unhealthy: { afterMs: 0, text: "is unhealthy" },
};

export function recordProblems(plan: Plan): void {
  const before = plan.state.recorded ?? {};
  const replicas = plan.replicas.filter((replica) => !plan.isLeaving(replica));
  const recorded = new Map<string, readonly number[]>();
  for (const { name, health } of replicas) {
    if (!before[name]) continue;
    if (health === "stable" && plan.hasLasted(`recovery ${name}`, "", recoveryMs))
      plan.events.push(`${name} has been healthy again for a minute`);
    else recorded.set(name, before[name]);
  }
  let hasChanged = recorded.size < Object.keys(before).length;
  for (const replica of replicas) {
    const known = recorded.get(replica.name);
    if (known ? known.length >= problemsPerReplicaMax : recorded.size >= replicasMax) continue;
    const event = eventOf(replica, plan);
    if (event === null) continue;
    const checksum = crc32c(0, utf8.encode(event));
    if (known?.includes(checksum)) continue;
    recorded.set(replica.name, [...(known ?? []), checksum]);
    plan.events.push(event);
    hasChanged = true;
  }
  if (hasChanged) plan.set({ recorded: recorded.size > 0 ? Object.fromEntries(recorded) : undefined });
}

function eventOf(replica: Replica, plan: Plan): string | null {
  const { name, health, machine, report } = replica;
  const state = states[health];
  if (!state || !plan.hasLasted(`problem ${name}`, health, state.afterMs)) return null;
  // The cause of an exit is known only once the unit has stopped.
  if (health === "unhealthy" && report?.active === "deactivating") return null;
  const problem = problemOf(replica, plan.cluster);
  return (
    problem && `${name}${machine ? ` on ${hostName(machine, plan.cluster)}` : ""} ${state.text}: ${problem}`
  );
}
