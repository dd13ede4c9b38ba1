/** Why a service is failing, and which replica's log may say more. */
import type { ServiceStatus } from "../../apps/services/core/views.ts";
import { serviceState } from "./states.ts";

export interface Failure {
  readonly title: string;
  readonly cause: string;
  /** Null if no replica has run. */
  readonly unit: string | null;
}

export function failureOf(service: ServiceStatus): Failure | null {
  const { rollout, replicas, runs, status } = service;
  const isTroubled = ["bad", "warn"].includes(serviceState(service).tone);
  const replica =
    replicas.find(({ health }) => health === "unhealthy") ??
    (isTroubled ? replicas.find(({ problem }) => problem !== null) : undefined);
  // The present outage matters more than a rollout that was undone earlier.
  if (rollout.failure && !(replica && rollout.phase === "rolled-back")) {
    const title = `Version ${rollout.version} failed (${rollout.phase.replace("-", " ")})`;
    return { title, cause: rollout.failure.reason, unit: rollout.failure.unit ?? replica?.unit ?? null };
  }
  if (replica) {
    const { unit, health, problem, host } = replica;
    const title = `${unit} is ${health === "unhealthy" ? health : "not ready"}`;
    return { title, cause: problem ?? "its health check fails", unit: host === null ? null : unit };
  }
  const run = runs.find(({ state }) => state !== "running");
  if (!isTroubled || !run || run.state === "succeeded") return null;
  return { title: `The run ${run.unit} did not succeed`, cause: run.problem ?? status, unit: run.unit };
}
