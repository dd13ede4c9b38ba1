/** Reduces each service, replica, unit and machine to one status. */

import type { ServiceSummary } from "../../apps/rollout/controller/core/views/views.ts";
import type { RouteView } from "../../apps/traffic/ingress/core/views.ts";
import type { AgentStatus, HostStatus, MachineStatus, UnitStatus } from "../../cluster/status/document.ts";

export type Tone = "bad" | "warn" | "busy" | "good" | "idle";

export interface State {
  readonly label: string;
  readonly tone: Tone;
}

const words: Readonly<Record<Tone, readonly string[]>> = {
  bad: [
    "down",
    "failed",
    "unhealthy",
    "lost",
    "no primary",
    "several primaries",
    "last run failed",
    "last run lost",
  ],
  warn: [
    "degraded",
    "stopped by a restore",
    "paused",
    "rolling back",
    "rolled back",
    "unknown",
    "pending",
    "not placed",
    "suspect",
    "restarting",
  ],
  busy: [
    "deploying",
    "waiting",
    "removing",
    "starting",
    "stopping",
    "draining",
    "pulling",
    "joining",
    "rebooting",
  ],
  good: ["healthy", "stable", "running", "succeeded", "scheduled", "current", "up"],
  idle: [],
};
const tones = Object.keys(words) as Tone[];

export function stateOf(label: string): State {
  return { label, tone: tones.find((tone) => words[tone].includes(label)) ?? "idle" };
}

/** Problems first, and otherwise in the given order. */
export function worstFirst<Row>(rows: readonly Row[], state: (row: Row) => State): Row[] {
  const groups = Map.groupBy(rows, (row) => state(row).tone);
  return tones.flatMap((tone) => groups.get(tone) ?? []);
}

export function serviceState({ status }: ServiceSummary): State {
  return stateOf(status);
}

export function routeState({ state, problem }: Pick<RouteView, "state" | "problem">): State {
  if (state === "ready") return { label: state, tone: problem ? "warn" : "good" };
  if (state === "pending") return { label: state, tone: "busy" };
  return stateOf(problem === null ? "stopped" : state);
}

export function unitState({ desired, current, machine, active, sub }: UnitStatus): State {
  if (desired !== "launched")
    return stateOf(active === "active" || active === "deactivating" ? "stopping" : "stopped");
  if (active === "failed") return stateOf("failed");
  if (active === "active") return stateOf("running");
  if (sub === "auto-restart") return stateOf("restarting");
  if (active === "deactivating") return stateOf("stopping");
  if (active === "") return stateOf(machine === "" ? "not placed" : "unknown");
  return stateOf(active === "inactive" && current === "launched" ? "exited" : "starting");
}

/** The units that are not replicas of a service. */
export function plainUnits({ units }: AgentStatus, services: readonly ServiceSummary[] = []): UnitStatus[] {
  const names = new Set(services.map(({ name }) => name));
  return units.filter(({ name }) => !names.has(name.slice(0, Math.max(0, name.indexOf("@")))));
}

export interface Host extends Pick<HostStatus, "drain" | "needsReboot"> {
  /** Null if it is not known. */
  readonly lastContactMs: number | null;
  readonly id: string;
  readonly name: string;
  readonly address: string;
  readonly role: string;
  readonly version: string;
  readonly state: State;
  /** Absent while the host is down, or runs no units. */
  readonly machine: MachineStatus | undefined;
}

function hostLabel(
  host: Pick<HostStatus, "state" | "drain" | "isRebooting">,
  machine: MachineStatus | undefined,
): string {
  if (host.isRebooting) return "rebooting";
  if (host.state === "down" || machine === undefined) return host.state;
  if (machine.state !== "live") return "suspect";
  if (host.drain?.state === "drained") return "drained";
  return machine.draining ? "draining" : "up";
}

/** All hosts and machines, each once. */
export function hostsOf({ hosts, machines }: AgentStatus): Host[] {
  const unlisted = new Map(machines.map((machine) => [machine.id, machine]));
  const listed = hosts.map((host): Host => {
    const { machineId, name, role, isWitness } = host;
    const machine = unlisted.get(machineId);
    unlisted.delete(machineId);
    const state = stateOf(hostLabel(host, machine));
    return { ...host, id: machineId || name, role: isWitness ? "witness" : role, machine, state };
  });
  const others = [...unlisted.values()].map(
    (machine): Host => ({
      id: machine.id,
      name: machine.name || machine.id.slice(0, 8),
      address: machine.ip,
      role: "worker",
      version: "",
      lastContactMs: machine.lastReportMs,
      machine,
      state: stateOf(hostLabel({ state: "up" }, machine)),
    }),
  );
  return [...listed, ...others];
}
