/** What is wrong with a project's standby, for its volumes' status and for the cluster's problems. */
import { projectOf } from "../../spec/names.ts";
import { lossText, volumeId } from "../../spec/volumes.ts";
import { type Cluster, hostName } from "./observe.ts";
import { latestSpecsOf, settingOf } from "./standby.ts";

export interface StandbyProblem {
  readonly kind: "standby-waiting" | "standby-stale" | "standby-space" | "standby-failover";
  readonly message: string;
  readonly command: string;
  /** The host whose loss would explain it. */
  readonly machine: string | null;
}

const failoverListedMs = 86_400_000;

export function standbyProblems(project: string, cluster: Cluster): StandbyProblem[] {
  const { catalog, wallMs } = cluster;
  const record = catalog.standby(project);
  const volumes = catalog.allVolumes().filter(({ owner }) => projectOf(owner) === project);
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
      { stale: "is over a minute behind", missing: "is missing" }[state as string] ?? "is incomplete";
    problems.push({
      kind: "standby-stale",
      message: `the standby of ${project} ${what}${cause}`,
      command,
      machine: standby,
    });
  }
  if (lowSpace.length > 0) {
    const hosts = lowSpace.map((machine) => hostName(machine, cluster)).join(" and ");
    const message = `the pool of ${project} on ${hosts} is over 90% full; deploy a larger Standby, or delete files or kept copies`;
    problems.push({ kind: "standby-space", message, command, machine: null });
  }
  const isKept = volumes.some(({ copies }) => copies.some(({ keptAt }) => keptAt === failover?.time));
  if (failover && isKept && wallMs - failover.time < failoverListedMs)
    problems.push({
      kind: "standby-failover",
      message: `${project} ${lossText(failover)}`,
      command,
      machine: null,
    });
  return problems;
}
