/** What else has to happen when somebody wants something of a unit (fleet.md 11.5). */
import type { Relation, Relations } from "./relations.ts";

export type JobType = "start" | "stop" | "restart";

/** What is known of a unit: `assumed` ones are not ours, and count as active whatever happens. */
export type Presence = "usable" | "unusable" | "missing" | "assumed";

export interface Surroundings {
  readonly relations: Relations;
  readonly presenceOf: (unit: string) => Presence;
  /** Whether a stop would do anything. */
  readonly isOver: (unit: string) => boolean;
}

/** Whom a stop takes along: those that cannot do without the unit, and its parts. */
const stoppedWith: readonly Relation[] = ["requires", "bindsTo", "partOf", "stopPropagatedFrom"];

/** The jobs of one request, with the one that was asked for first. Returns the problem if a required unit is unavailable. */
export function transactionFor(
  type: JobType,
  unit: string,
  around: Surroundings,
): Map<string, JobType> | string {
  const jobs = new Map<string, JobType>();
  const problem = type === "stop" ? addStop(unit, type, jobs, around) : addStart(unit, type, jobs, around);
  return problem ?? jobs;
}

function addStart(
  unit: string,
  type: "start" | "restart",
  jobs: Map<string, JobType>,
  around: Surroundings,
): string | null {
  const presence = around.presenceOf(unit);
  if (presence === "assumed" || jobs.has(unit)) return null;
  if (presence !== "usable") return `${unit} ${presence === "missing" ? "does not exist" : "failed to load"}`;
  // What runs has to stop before it can start again, and takes others along.
  if (type === "restart") addStop(unit, around.isOver(unit) ? "start" : "restart", jobs, around);
  else jobs.set(unit, "start");
  const { relations } = around;
  for (const other of [...relations.of(unit, "requires"), ...relations.of(unit, "bindsTo")]) {
    const problem = addStart(other, "start", jobs, around);
    if (problem) return `${unit} requires ${other}: ${problem}`;
  }
  for (const other of [...relations.of(unit, "wants"), ...relations.of(unit, "upholds")]) {
    // What is merely wanted is left out with all that it would have brought.
    const wanted = new Map(jobs);
    if (addStart(other, "start", wanted, around) !== null) continue;
    for (const [name, job] of wanted) jobs.set(name, job);
  }
  for (const other of [...relations.of(unit, "conflicts"), ...relations.to(unit, "conflicts")])
    if (!jobs.has(other)) addStop(other, "stop", jobs, around);
  return null;
}

function addStop(unit: string, type: JobType, jobs: Map<string, JobType>, around: Surroundings): null {
  if (around.presenceOf(unit) === "assumed" || jobs.has(unit)) return null;
  jobs.set(unit, type);
  const { relations } = around;
  const along = [
    ...stoppedWith.flatMap((relation) => relations.to(unit, relation)),
    ...relations.of(unit, "propagatesStopTo"),
  ];
  for (const other of along)
    if (!around.isOver(other)) addStop(other, type === "stop" ? "stop" : "restart", jobs, around);
  return null;
}
