/** Lets an operation wait for a service, for as long as a rollout would. */
import { shortDurationText } from "../../../../base/duration.ts";
import { defaultDrainForMs, defaultRollout } from "../../../spec/model/spec.ts";
import type { RunningOperation } from "../../operations/shell/runner.ts";
import { statusOf } from "../core/views/describe.ts";
import { healthText } from "../core/views/verdict.ts";
import type { ServiceStatus } from "../core/views/views.ts";
import type { Controller } from "./controller.ts";

export interface ServiceOutcome {
  /** Null if the service has been removed. */
  readonly status: ServiceStatus | null;
  /** Null unless the deadline has passed. */
  readonly problem: string | null;
}

export function awaitService(
  name: string,
  isDone: (status: ServiceStatus) => boolean,
  operation: Pick<RunningOperation, "until">,
  controller: Controller,
): Promise<ServiceOutcome> {
  let progress = { pulls: "", at: controller.cluster.now };
  return operation.until<ServiceOutcome>(() => {
    const { cluster } = controller;
    const state = cluster.catalog.state(name);
    const status = state ? statusOf(state, cluster) : null;
    if (!state || !status || isDone(status)) return { status, problem: null };
    // A pull that makes progress does not use up the deadline.
    const pulls = status.pulls?.join("; ");
    if (pulls && pulls !== progress.pulls) progress = { pulls, at: cluster.now };
    const { deadlineMs, drainForMs = defaultDrainForMs } =
      cluster.catalog.goalVersion(state)?.spec.rollout ?? defaultRollout;
    if (cluster.now - progress.at <= deadlineMs + drainForMs) return null;
    const cause = status.replicas.find(({ problem }) => problem !== null)?.problem;
    const problem = `${name}: ${healthText(status)} after ${shortDurationText(deadlineMs + drainForMs)}${cause ? `: ${cause}` : ""}; see agent logs ${name}`;
    return { status, problem };
  });
}
