/**
 * In a project with a standby, a run has succeeded only when the standby has its writes. Otherwise a failover just after a migration
 * would put the release live on the old schema. The job need not mount a volume, because it may write through a database.
 */
import { isReporting } from "../../../../../units/core/host-state.ts";
import { projectOf } from "../../../../spec/model/names.ts";
import { staleCopyMs } from "../../../../spec/model/standby.ts";
import type { Plan } from "../plan.ts";
import type { JobRun } from "../views/views.ts";

const pollMs = 100;

/** For a run whose program has exited with status 0. */
export function copyOfWrites(plan: Plan, run: JobRun): "safe" | "waiting" | "lost" {
  const { cluster } = plan;
  const project = projectOf(plan.state.name);
  const record = cluster.catalog.standby(project);
  if (!record || !cluster.catalog.volumesIn(project).some(({ subvolume }) => subvolume)) return "safe";
  if (record.failover && record.failover.time > run.startedAt) return "lost";
  // The primary is lost, and a promotion may take as long as its operator does.
  if (record.state === "waiting") return "lost";
  // The first copy of a standby that is chosen later has the writes.
  if (record.standby === null) return "safe";
  const endedAt = Number(plan.first(`ended ${run.unit}`, `${cluster.now}`));
  const copiedAt = cluster.copiedAt?.get(project);
  if (copiedAt !== undefined && copiedAt >= endedAt) return "safe";
  // A copy that is this far behind is reported, and is not promoted without a command.
  const isBehind = record.state === "stale" || cluster.now - endedAt > staleCopyMs;
  if (isBehind && isReporting(record.primary, cluster)) return "safe";
  plan.needsCopy = endedAt === cluster.now;
  plan.wakeIn(pollMs);
  return "waiting";
}
