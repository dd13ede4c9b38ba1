/** While a primary does not report, asks its standby about it. The answer decides whether it counts as lost (../core/project.ts). */
import { unlessAgentError } from "../../../../../base/errors.ts";
import { hasFailedProbe, isGone } from "../../../../../units/core/host-state.ts";
import type { Cluster, PrimaryContact } from "../../../../rollout/controller/core/observe.ts";
import { isLive } from "../../core/groups.ts";
import type { VolumeLeader } from "../../shell/leader.ts";
import { leaseTimings } from "../core/lease.ts";

const askMs = 2000;
const pollMs = { suspect: 100, gone: 1000 } as const;

/** The hosts of a pair whose primary does not report, or null. */
export function silentPair(project: string, cluster: Cluster): { primary: string; standby: string } | null {
  const { primary, pairing } = cluster.catalog.standby(project) ?? {};
  if (!primary || !pairing?.standby || isLive(primary, cluster) || cluster.table.isRemoved(primary))
    return null;
  return { primary, standby: pairing.standby };
}

/** Returns the time until the next check, which is infinite while there is no silent pair. */
export async function checkContact(project: string, leader: VolumeLeader): Promise<number> {
  const { controller, cluster } = leader;
  const pair = silentPair(project, cluster);
  if (!pair) {
    controller.noteContact(project, undefined);
    return Number.POSITIVE_INFINITY;
  }
  const { primary, standby } = pair;
  if (!hasFailedProbe(primary, cluster)) void controller.prober?.probeEarly(primary);
  const report = await unlessAgentError(
    leader.briefly(standby, askMs, (signal) =>
      leader.modules.hosts.pool(standby, "pool-grants", { project, revision: 0 }, signal),
    ),
  );
  let state: PrimaryContact["state"] | undefined;
  if (report?.isAsked && report.silentMs < leaseTimings.silence) state = "in touch";
  else if (report?.isCovered && hasFailedProbe(primary, leader.cluster)) state = "lost";
  controller.noteContact(project, state && { machine: primary, state });
  return isGone(primary, cluster) ? pollMs.gone : pollMs.suspect;
}
