/** What is wrong with a project's standby, for its volumes' status and for the cluster's problems. */
import { lossText, volumeId } from "../../spec/volumes.ts";
import { type Cluster, hostName } from "./observe.ts";
import { storedProject } from "./project-record.ts";
import { latestSpecsOf, settingOf } from "./standby.ts";

export interface StandbyProblem {
  readonly kind:
    | "standby-waiting"
    | "standby-stale"
    | "standby-unfit"
    | "standby-space"
    | "standby-history"
    | "standby-drill"
    | "standby-failover";
  readonly message: string;
  readonly command: string;
  /** The host whose loss would explain it. */
  readonly machine: string | null;
}

const failoverListedMs = 86_400_000;
const drillListedMs = 7 * 86_400_000;

export function standbyProblems(project: string, cluster: Cluster): StandbyProblem[] {
  const { catalog, wallMs } = cluster;
  const record = catalog.standby(project);
  const volumes = catalog.volumesIn(project);
  const first = volumes.find(({ subvolume }) => subvolume);
  if (!record || !(first ?? settingOf(latestSpecsOf(project, catalog)))) return [];
  const { state, problem, primary, standby, lowSpace, failover } = record;
  const [id, cause] = [first && volumeId(first), problem === null ? "" : `: ${problem}`];
  const command = id ? `agent volume status ${id}` : `agent project status ${project}`;
  const problems: StandbyProblem[] = [];
  if (state === "waiting") {
    const host = hostName(primary, cluster);
    const message = `${project} has lost ${host}, and does not fail over by itself${cause}; make sure that ${host} is off`;
    problems.push({ kind: "standby-waiting", message, command: `agent volume promote ${id}`, machine: null });
  } else if (state === "stale" || problem !== null) {
    const what =
      { current: "is behind", stale: "is over a minute behind", missing: "is missing" }[state as string] ??
      "is incomplete";
    problems.push({
      kind: "standby-stale",
      message: `the standby of ${project} ${what}${cause}`,
      command,
      machine: standby,
    });
  }
  const add = (kind: StandbyProblem["kind"], message: string, remedy = command): void =>
    void problems.push({ kind, message, command: remedy, machine: null });
  if (record.obstacle && standby)
    add(
      "standby-unfit",
      `${project} would not start on its standby ${hostName(standby, cluster)}: ${record.obstacle}`,
      `agent project status ${project}`,
    );
  if (wallMs < (record.shortUntil ?? 0))
    add(
      "standby-history",
      `snapshots of ${project} were deleted early for lack of space; deploy a larger Standby`,
      `agent volume restore-points ${id}`,
    );
  const { lastDrill } = storedProject(project, catalog);
  if (lastDrill?.problem && wallMs - lastDrill.time < drillListedMs)
    add(
      "standby-drill",
      `the last drill of ${project} failed: ${lastDrill.problem}`,
      `agent project drill ${project}`,
    );
  if (record.growthProblem) add("standby-space", `the pool of ${project} ${record.growthProblem}`);
  else if (lowSpace.length > 0) {
    const hosts = lowSpace.map((machine) => hostName(machine, cluster)).join(" and ");
    const message = `the pool of ${project} on ${hosts} is over 90% full; deploy a larger Standby, or delete files or kept copies`;
    add("standby-space", message);
  }
  const isKept = volumes.some(({ copies }) => copies.some(({ keptAt }) => keptAt === failover?.time));
  // A restore on the old host has brought those writes back.
  const isUndone = first?.host === failover?.from && first?.task?.kind === "restore";
  if (failover && isKept && !isUndone && wallMs - failover.time < failoverListedMs)
    add("standby-failover", `${project} ${lossText(failover)}`);
  return problems;
}
