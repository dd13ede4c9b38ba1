/** The reasons for which a command may be refused or fail. Each needs its message, and a situation in which that can be true. */
import { kindIn, type Model, type Result } from "./model.ts";
import { type Command, isPath, type Service, sourcesOf, writes } from "./steps.ts";

interface Case {
  readonly command: Command;
  /** As it was before the command. */
  readonly model: Model;
  /** The services as the command wants them. */
  readonly goals: readonly Service[];
  readonly hasFault: boolean;
}

export const needsMove = "volumes on two hosts";

const refusals: Record<string, [RegExp, (given: Case) => boolean]> = {
  "data on a drained host": [/undrain/, ({ model }) => model.drained !== null],
  "version without the host path": [
    /would not run beside the data/,
    ({ command, goals }) => command.type === "rollback" && sourcesOf(goals).some(isPath),
  ],
  "other volume on a lost host": [
    /has no copy of that time/,
    ({ command, hasFault }) => command.type === "restore" && hasFault,
  ],
  "host path in a move": [
    /is a host path/,
    ({ command, model }) =>
      command.type === "move" && sourcesOf(model.files.flatMap(({ services }) => services)).some(isPath),
  ],
  [needsMove]: [
    /agent volume move/,
    ({ goals, model }) =>
      goals.length > 0 && [...goals, ...model.services.values()].some(({ mounts }) => mounts.length > 1),
  ],
  "shared and per-replica": [/shared/, mixesKinds],
  "second writer": [/writ/, addsWriter],
  "another application": [/may belong to another application/, changesIdentity],
  "host down or busy": [
    /in progress|is down|not a running host|not responding|leader changed|try again|being removed/,
    ({ hasFault }) => hasFault,
  ],
  "host has another slot": [
    /already has/,
    ({ command, hasFault }) => command.type === "move" || (command.type === "restore" && hasFault),
  ],
};

function changesIdentity({ command, model }: Case): boolean {
  return (
    command.type === "deploy" &&
    model.files.some(
      ({ directory, project }) => directory !== command.file.directory || project !== command.file.project,
    )
  );
}

function mixesKinds({ command, model, goals }: Case): boolean {
  const files = [...model.files, ...(command.type === "deploy" ? [command.file] : [])];
  return [...goals, ...model.services.values()].some(({ replicas, mounts }) => {
    // A host path also becomes shared when only jobs, readers or stopped services mount it.
    const kinds = mounts.flatMap(({ source }) =>
      files.map((file) => sourcesOf(file.services).includes(source) && (kindIn(file, source) ?? "shared")),
    );
    return replicas > 1 && mounts.length > 1 && kinds.includes("shared") && kinds.includes("per-replica");
  });
}

function addsWriter(given: Case): boolean {
  const { command, model, goals } = given;
  if (command.type === "deploy" && !changesIdentity(given)) return false;
  return [...model.services].some(
    ([name, other]) =>
      !("service" in command && command.service === name) &&
      sourcesOf([other]).some(
        (source) => writes(other, source) && goals.some((goal) => writes(goal, source)),
      ),
  );
}

/** Why the command was right not to succeed, or null if it is a safe edit. */
export function reasonFor(
  command: Command,
  { outcome, problem = "" }: Result,
  model: Model,
  hasFault: boolean,
): string | null {
  const goals =
    command.type === "deploy" ? command.file.services : "service" in command ? [model.goalOf(command)] : [];
  if (outcome === "failed")
    return goals.some(({ isBroken }) => isBroken) ? "broken program" : hasFault ? "fault" : null;
  const given = { command, model, goals, hasFault };
  return (
    Object.entries(refusals).find(([, [message, applies]]) => message.test(problem) && applies(given))?.[0] ??
    null
  );
}
