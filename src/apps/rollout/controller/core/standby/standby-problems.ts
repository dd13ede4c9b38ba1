/** What is wrong with a project's standby, for its volumes' status and for the cluster's problems. */
import { acknowledgement, deployCommand, type Remedy, remedy } from "../../../../spec/model/remedy.ts";
import { lossText, volumeId } from "../../../../spec/model/volumes.ts";
import { type Cluster, hostName } from "../observe.ts";
import { storedProject } from "../projects/project-record.ts";
import { plannedAbsence, plannedOperations } from "../views/planned-work.ts";
import { latestSpecsOf, settingOf } from "./standby.ts";

export interface StandbyProblem extends Remedy {
  readonly id: string;
  readonly kind:
    | "standby-waiting"
    | "standby-stale"
    | "standby-unfit"
    | "standby-space"
    | "standby-history"
    | "standby-drill"
    | "standby-failover";
  readonly message: string;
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
  const problems: StandbyProblem[] = [];
  const add = (kind: StandbyProblem["kind"], message: string, more: Remedy & Partial<StandbyProblem>): void =>
    void problems.push({ id: `${kind}:${project}`, kind, message, machine: null, ...more });
  if (state === "waiting") {
    const host = hostName(primary, cluster);
    const message = `${project} has lost ${host}, and does not fail over by itself${cause}`;
    add(
      "standby-waiting",
      message,
      remedy(`agent volume promote ${id}`, `make sure that ${host} is off, and`),
    );
  } else if (state === "stale" || problem !== null) {
    const what =
      { current: "is behind", stale: "is over a minute behind", missing: "is missing" }[state as string] ??
      "is incomplete";
    const message = `the standby of ${project} ${what}${cause}`;
    add("standby-stale", message, { ...repairOf(project, standby, cluster), machine: standby });
  }
  if (record.obstacle && standby)
    add(
      "standby-unfit",
      `${project} would not start on its standby ${hostName(standby, cluster)}: ${record.obstacle}`,
      // The standby would have moved if another host were fit.
      remedy("agent machine add", "if this lasts, fix the cause or, to give the standby another host,"),
    );
  if (record.shortUntil && wallMs < record.shortUntil)
    add(
      "standby-history",
      `snapshots of ${project} were deleted early for lack of space`,
      acknowledgement(`standby-history:${project}`, record.shortUntil, "deploy a larger Standby, and"),
    );
  const { lastDrill } = storedProject(project, catalog);
  if (lastDrill?.problem && wallMs - lastDrill.time < drillListedMs)
    add("standby-drill", `the last drill of ${project} failed: ${lastDrill.problem}`, {
      ...remedy(`agent project drill ${project}`, "fix the cause, and"),
      occurredAt: lastDrill.time,
    });
  const deploy = deployCommand(project);
  if (record.growthProblem)
    add(
      "standby-space",
      `the pool of ${project} ${record.growthProblem}`,
      remedy(deploy, "free disk space, or set the earlier size of Standby and"),
    );
  else if (lowSpace.length > 0) {
    const hosts = lowSpace.map((machine) => hostName(machine, cluster)).join(" and ");
    const message = `the pool of ${project} on ${hosts} is over 90% full`;
    add("standby-space", message, remedy(deploy, "delete files or kept copies, or set a larger Standby and"));
  }
  const copies = volumes.flatMap((volume) => volume.copies.map((copy) => ({ volume, copy })));
  // A restore on the old host has brought those writes back.
  const isUndone = first?.host === failover?.from && first?.task?.kind === "restore";
  // Each failover gets a message of its own. The record describes only the last, so the earlier ones are known by their kept copies.
  for (const [time, group] of Map.groupBy(copies, ({ copy }) => copy.keptAt)) {
    const kept = group[0]!;
    const isLast = time === failover?.time;
    const isListed = isLast ? !isUndone : kept.copy.cause === "failover";
    if (!isListed || wallMs - time >= failoverListedMs) continue;
    const loss = isLast
      ? lossText(failover)
      : `failed over from ${kept.copy.host} earlier; the kept copy there may have writes that the standby lacked`;
    const problemId = `standby-failover:${project}:${time}`;
    const reading = `agent volume export ${volumeId(kept.volume)} DIRECTORY --copy ${kept.copy.id}`;
    add("standby-failover", `${project} ${loss}`, {
      id: problemId,
      ...acknowledgement(
        problemId,
        time,
        `if you need them, get them with ${reading}, and likewise for the other kept copies in agent volume list; then`,
      ),
    });
  }
  return problems;
}

/** For the status of a project or a volume. It knows no acknowledgements, so it only states what has happened. */
export function standbyProblemTexts(project: string, cluster: Cluster): string[] {
  return standbyProblems(project, cluster).map(({ message, advice, occurredAt }) =>
    occurredAt === undefined ? `${message}; ${advice}` : message,
  );
}

/** A standby recovers by itself once its host works again. */
function repairOf(project: string, standby: string | null, cluster: Cluster): Remedy {
  const { catalog } = cluster;
  const absence = standby === null ? null : plannedAbsence(standby, catalog);
  const operation =
    absence?.state === "rebooting"
      ? absence.operation
      : plannedOperations(catalog).find((each) => each.project === project)?.id;
  if (operation !== undefined)
    return remedy(
      `agent operation follow ${operation}`,
      "this is planned work, so no action is needed; to wait for it,",
    );
  if (standby === null || absence) return remedy("agent machine add", "make another host available, or");
  const host = hostName(standby, cluster);
  return remedy(`agent machine drain ${host}`, `fix the cause or, to move the standby off ${host},`);
}
