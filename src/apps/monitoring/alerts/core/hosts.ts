/** The problem of a host that is down. */
import { failsOver } from "../../../rollout/controller/core/observe.ts";
import { plannedAbsence } from "../../../rollout/controller/core/views/planned-work.ts";
import { projectOf } from "../../../spec/model/names.ts";
import { acknowledgement, type Remedy, remedy } from "../../../spec/model/remedy.ts";
import type { Facts } from "./facts.ts";
import { type Finding, hostProblemId } from "./findings.ts";

type Host = Facts["hosts"][number];

/** Longer than the restart of an agent. */
export const hostHoldMs = { usual: 45_000, planned: 30 * 60_000 } as const;

export function lostHostFinding(host: Host, facts: Facts): Finding {
  const { name, machineId, lastContactMs } = host;
  const { catalog, wallMs } = facts.cluster;
  const common = {
    id: hostProblemId(name),
    kind: "host-lost",
    subject: name,
    since: wallMs - (lastContactMs ?? 0),
  } as const;
  const planned = { ...common, severity: "warning", holdMs: hostHoldMs.planned } as const;
  const absence = plannedAbsence(machineId, catalog);
  if (absence?.state === "rebooting")
    return {
      ...planned,
      message: `host ${name} is rebooting`,
      ...remedy(`agent operation follow ${absence.operation}`, "no action is needed; to wait for it,"),
    };
  if (facts.upgrade?.host === name)
    return {
      ...planned,
      message: `host ${name} is restarting its agent for the upgrade`,
      ...remedy("agent upgrade --status", "no action is needed; to see the progress,"),
    };
  const removal = removalOf(host, facts);
  if (absence) return { ...planned, message: `drained host ${name} is down`, ...removal };
  const projects = projectsThatFailOver(host, facts).join(", ");
  return {
    ...common,
    severity: "critical",
    message: `host ${name} is down`,
    ...removal,
    advice: projects ? `the standby of ${projects} takes over by itself; ${removal.advice}` : removal.advice,
    holdMs: hostHoldMs.usual,
  };
}

/** A cluster that was not created by `agent init` has no record of a worker that a command could remove. */
function removalOf({ name, machineId }: Host, { cluster: { table, now }, keepsHosts = true }: Facts): Remedy {
  const before = `start ${name} again or, if it is gone for good,`;
  if (keepsHosts) return remedy(`agent machine remove ${name}`, before);
  const worker = table.lost(now).find(({ machine }) => machine.id === machineId && !machine.memberId);
  if (worker) return acknowledgement(hostProblemId(name), worker.receivedAt, before);
  return remedy(`agent member remove ${table.descriptionOf(machineId)?.memberId ?? "ID"}`, before);
}

function projectsThatFailOver({ machineId }: Host, { cluster }: Facts): string[] {
  const projects = cluster.catalog
    .allVolumes()
    .filter(
      ({ machine, subvolume, owner }) => machine === machineId && subvolume && failsOver(owner, cluster),
    )
    .map(({ owner }) => projectOf(owner));
  return [...new Set(projects)];
}
