/** Why a service is failing, and which replica's log may say more. */
import { exitCause } from "../../apps/replicas/driver/core/causes.ts";
import type { ServiceStatus } from "../../apps/rollout/controller/core/views/views.ts";
import type { UnitStatus } from "../../cluster/status/document.ts";
import { serviceState, unitState } from "./states.ts";

export interface Failure {
  readonly title: string;
  readonly cause: string;
  /** Null if no replica has run. */
  readonly unit: string | null;
  /** The machine of that unit, if it is known. */
  readonly machineId?: string | null | undefined;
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
    const { unit, health, problem, host, machineId } = replica;
    const title = `${unit} is ${health === "unhealthy" ? health : "not ready"}`;
    return {
      title,
      cause: problem ?? "its health check fails",
      unit: host === null ? null : unit,
      machineId,
    };
  }
  const run = runs.find(({ state }) => state !== "running");
  if (!isTroubled || !run || run.state === "succeeded") return null;
  return { title: `The run ${run.unit} did not succeed`, cause: run.problem ?? status, unit: run.unit };
}

/** For a unit that is no replica. */
export function failureOfUnit(unit: UnitStatus): Failure | null {
  const { name, machine, active, sub, exitStatus } = unit;
  const { label } = unitState(unit);
  if (label !== "failed" && !(label === "restarting" && exitStatus)) return null;
  const cause = exitStatus
    ? exitCause(
        { load: "loaded", active, sub, exitStatus },
        { unit: name, isContainer: false, memoryBytes: null },
      ).problem
    : "systemd reports no exit status";
  return { title: `${name} has failed`, cause, unit: name, machineId: machine };
}
