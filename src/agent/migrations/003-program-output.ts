/** Removes the output of programs, which may contain a secret, from states and events. Release 0.2.0 stored it with a replica's problem. */
import { withoutProgramOutput } from "../../apps/replicas/driver/core/program-output.ts";
import { recordKeys, type ServiceState } from "../../apps/rollout/controller/core/records.ts";
import { eventsOf, orderOf, ringPrefix } from "./event-ring.ts";
import type { Rewrite, StoredCluster } from "./migration.ts";

export function migrateProgramOutput({ catalog }: StoredCluster): Rewrite[] {
  const states = catalog.states().flatMap((state) => {
    const problems = [state.rollout.failure?.reason, ...state.runs.map(({ problem }) => problem)];
    return problems.some(hasOutput) ? { key: recordKeys.state(state.name), value: scrubbed(state) } : [];
  });
  const events = [...catalog.registry.records].flatMap(([key, record]) => {
    const stored = key.startsWith(ringPrefix) ? eventsOf(record) : [];
    if (!stored.some(({ message }) => hasOutput(message))) return [];
    // The ring is ordered by revision, which the rewrite would change.
    const revision = orderOf(record);
    const value = stored.map((event) => ({
      revision,
      ...event,
      message: withoutProgramOutput(event.message),
    }));
    return { key, value };
  });
  return [...states, ...events];
}

function hasOutput(text: unknown): boolean {
  return typeof text === "string" && withoutProgramOutput(text) !== text;
}

function scrubbed(state: ServiceState): ServiceState {
  const { rollout, runs } = state;
  const { failure } = rollout;
  return {
    ...state,
    rollout: { ...rollout, failure: failure && { ...failure, reason: withoutProgramOutput(failure.reason) } },
    runs: runs.map((run) => ({ ...run, problem: run.problem && withoutProgramOutput(run.problem) })),
  };
}
