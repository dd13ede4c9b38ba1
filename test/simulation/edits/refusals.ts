/** The reasons for which a command may be refused or fail. Each needs its message, and a situation in which that can be true. */
import { isDeepStrictEqual } from "node:util";
import type { Result } from "./events.ts";
import { exemptions } from "./exemptions.ts";
import { kindIn, type Model } from "./model.ts";
import {
  activePart,
  type Command,
  type Interruption,
  imageVolumePath,
  isPath,
  type Service,
  sourcesOf,
  writes,
} from "./steps.ts";

interface Case {
  readonly command: Command;
  /** As it was before the command. */
  readonly model: Model;
  /** The services as the command wants them. */
  readonly goals: readonly Service[];
  readonly hasFault: boolean;
}

export const needsMove = "volumes on two hosts";
export const needsWord = "data left unused";
export const needsWordForImage = "image's data left behind";
export const needsSharing = "sharing not stated";

const moves = ({ type }: Command): boolean => type === "move" || type === "drain";

const refusals: Record<string, [RegExp, (given: Case) => boolean]> = {
  [needsWord]: [/leave data unused|could start without its files/, mayLeaveData],
  [needsWordForImage]: [
    /has the data of \/b .* --start-empty/,
    (given) => !given.command.leavesData && mayLeaveImageData(given),
  ],
  "image's data in no volume": [
    /has the data of \/b .* cannot move/,
    ({ command, model }) => moves(command) && hadImageVolume(model),
  ],
  "image's data on one host": [
    /only one can (have its own data in \/b|use the volume \w+\.b)/,
    ({ goals, model }) =>
      hadImageVolume(model) && goals.some(({ replicas, mounts }) => replicas > 1 && mounts.length > 0),
  ],
  [needsSharing]: [
    /does not say whether they share it/,
    ({ command, goals }) =>
      goals.some(
        (goal) =>
          goal.replicas > 1 &&
          !goal.hasPrimary &&
          goal.mounts.some(
            ({ source, readOnly }) =>
              !readOnly && !(command.type === "deploy" && command.file.sharing[source]),
          ),
      ),
  ],
  "host path on another host": [
    /cannot stay on the host where/,
    ({ goals }) => sourcesOf(goals).some(isPath) && goals.some(({ replicas }) => replicas > 1),
  ],
  "data on a drained host": [/undrain/, ({ model }) => model.drained !== null],
  "version without the host path": [
    /would not run beside the data/,
    ({ command, goals }) => command.type.endsWith("rollback") && sourcesOf(goals).some(isPath),
  ],
  "other volume on a lost host": [
    /has no copy of that time/,
    ({ command, hasFault }) => command.type === "restore" && hasFault,
  ],
  "host path in a move": [
    /is a host path/,
    ({ command, model }) =>
      moves(command) && sourcesOf(model.files.flatMap(({ services }) => services)).some(isPath),
  ],
  "volumes from different backups": [
    /no backup has all of/,
    ({ command, model }) =>
      command.type === "restore" &&
      model.files.length > 1 &&
      model.files.some(({ services }) => services.some(({ mounts }) => mounts.length > 1)),
  ],
  "reader on a lost host": [
    /because of the read-only mounts/,
    ({ command, hasFault }) => command.type === "restore" && hasFault,
  ],
  "empty primary": [
    /an empty replica could become the primary/,
    ({ goals }) => goals.some(({ hasPrimary, replicas }) => hasPrimary && replicas > 1),
  ],
  "member down": [
    /cannot stop a healthy replica/,
    ({ model, hasFault }) => hasFault || model.drained !== null,
  ],
  "only the secret differs": [
    /only in its secrets/,
    ({ command, model, goals }) =>
      command.type === "rollback" &&
      Boolean(command.keepsSecrets) &&
      (["release", "mounts"] as const).every((key) =>
        isDeepStrictEqual(goals[0]![key], model.services.get(command.service)![key]),
      ),
  ],
  "nothing to undo": [
    /no earlier version is recorded/,
    ({ command, model }) => "project" in command && model.projects.lastDeploy(command.project).length === 0,
  ],
  "version of a removed service": [
    /is no longer kept/,
    ({ command, model: { projects } }) =>
      "project" in command &&
      projects.lastDeploy(command.project).some(({ name }) => projects.removed.has(name)),
  ],
  "members on a shared volume": [
    /would all write to one directory/,
    ({ goals, model: { projects } }) =>
      goals.some(
        ({ hasPrimary, replicas }) =>
          hasPrimary && (replicas > 1 || (replicas === 0 && projects.stoppedFrom.size > 0)),
      ),
  ],
  "primary in a dropped slot": [
    /may lack data of the primary/,
    ({ model, hasFault, goals }) =>
      goals.some(({ hasPrimary, replicas }) => !hasPrimary && replicas > 1) ||
      hasFault ||
      model.drained !== null ||
      model.services.values().some(({ replicas }) => replicas === 0),
  ],
  [needsMove]: [
    /agent volume move [^\s,;]/,
    ({ goals, model }) =>
      goals.length > 0 &&
      [...goals, ...model.services.values()].some(
        ({ mounts }) => mounts.length + Number(hadImageVolume(model)) > 1,
      ),
  ],
  "shared and per-replica": [/shared/, mixesKinds],
  "port in use": [/cannot publish port/, takesPort],
  "second writer": [/writ/, addsWriter],
  "writers of different files": [/would be a second writer/, startsRivals],
  "another application": [/may belong to another application/, changesIdentity],
  "second copy without the data": [/would start without the data of/, changesIdentity],
  "host down or busy": [
    /in progress|is down|no machine has that ID|not a running host|not responding|leader changed|try again|being removed/,
    ({ hasFault }) => hasFault,
  ],
  "host has another slot": [
    /already has/,
    ({ command, hasFault }) => moves(command) || (command.type === "restore" && hasFault),
  ],
};

function hadImageVolume({ files }: Model): boolean {
  return files.some(({ services }) => services.some(({ hasImageVolume }) => hasImageVolume));
}

/** A mount covers the path or needs another host, a new service takes over, a slot returns, or the data's host is down. */
function mayLeaveImageData({ command, model, goals, hasFault }: Case): boolean {
  const isChanged = (goal: Service): boolean => {
    const before = model.services.values().find(({ name }) => name === goal.name);
    return (
      !before ||
      goal.mounts.length > 0 ||
      goal.replicas > before.replicas ||
      (command.type !== "deploy" && Boolean(goal.hasCache))
    );
  };
  return hadImageVolume(model) && (hasFault || goals.some(isChanged));
}

/** A mount or a slot goes, a service leaves or returns, or a host path is new while another host may have files there. */
function mayLeaveData({ command, model, goals, hasFault }: Case): boolean {
  if (command.leavesData || command.type === "restart") return false;
  if (hasFault && sourcesOf(goals).some(isPath)) return true;
  const present = [...model.services.values()];
  const keepsAll = (before: Service): boolean => {
    const goal = goals.find(({ name }) => name === before.name);
    if (!goal) return "service" in command || (before.mounts.length === 0 && !before.hasImageVolume);
    const hasSlots = goal.replicas === 0 || goal.replicas >= before.replicas;
    return hasSlots && isDeepStrictEqual(before.mounts, goal.mounts);
  };
  const isNew = (goal: Service): boolean =>
    (goal.mounts.length > 0 || goal.hasImageVolume === true) &&
    !present.some(({ name }) => name === goal.name);
  const changesSharing =
    command.type !== "scale" &&
    [...model.files, ...(command.type === "deploy" ? [command.file] : [])].some(
      ({ sharing }) => Object.keys(sharing).length > 0,
    );
  const isStopped = model.projects.stoppedFrom.size > 0;
  const leavesImageVolume =
    hadImageVolume(model) &&
    (goals.some(({ mounts }) => mounts.some(({ target }) => target === imageVolumePath)) ||
      !isDeepStrictEqual(...[goals, present].map((all) => all.map(({ name }) => name).sort())) ||
      command.type === "project rollback");
  return leavesImageVolume || !present.every(keepsAll) || goals.some(isNew) || changesSharing || isStopped;
}

function takesPort(given: Case): boolean {
  const { command, model, goals } = given;
  const leaves = ({ name }: Service): boolean =>
    command.type === "deploy" &&
    !changesIdentity(given) &&
    (goals.some((each) => each.name === name) ||
      (command.prune && !command.file.services.some((each) => each.name === name)));
  return model.services
    .values()
    .some((other) => other.port && !leaves(other) && goals.some(({ port }) => port === other.port));
}

function changesIdentity({ command, model }: Case): boolean {
  return (
    command.type === "deploy" &&
    model.files.some(
      ({ directory, project }) => directory !== command.file.directory || project !== command.file.project,
    )
  );
}

function mixesKinds({ command, model, goals }: Case): boolean {
  const files = [...model.files, ...(command.type === "deploy" ? [activePart(command.file)] : [])];
  return [...goals, ...model.services.values()].some(({ replicas, mounts }) => {
    // A host path also becomes shared when only jobs, readers or stopped services mount it.
    const kinds = mounts.flatMap(({ source }) =>
      files.map((file) => sourcesOf(file.services).includes(source) && (kindIn(file, source) ?? "shared")),
    );
    const hasMembers = mounts.some(({ source }) =>
      files.some((file) => exemptions.readMembers.applies(source, file)),
    );
    return (
      replicas > 1 &&
      mounts.length > 1 &&
      kinds.includes("shared") &&
      (hasMembers || kinds.includes("per-replica"))
    );
  });
}

/** A deploy to a stopped project can give the volume of a stopped service to another. */
function startsRivals({ command, model, goals }: Case): boolean {
  const wereTogether = (source: string): boolean =>
    model.files.some(({ services }) =>
      goals.every(
        (goal) =>
          !writes(goal, source) || services.some((each) => each.name === goal.name && writes(each, source)),
      ),
    );
  return "project" in command && !sourcesOf(goals).every(wereTogether);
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
  { outcome, problem = "", isCancelled }: Result,
  model: Model,
  hasFault: boolean,
  interruption?: Interruption,
): string | null {
  const goals = [...model.goalsOf(command).values()];
  if (isCancelled) return "cancelled";
  if (outcome === "failed" && goals.some(({ isBroken }) => isBroken)) return "broken program";
  if (outcome === "failed" && hasFault) return "fault";
  // A drained member delays the rollout of a secret until a later command.
  const mayRoll =
    interruption?.next === "update the secret" || (model.drained !== null && model.secrets.current > 1);
  if (mayRoll && /has a rollout in progress|superseded by a rollout/.test(problem))
    return "rollout of a secret";
  // These two check their request while they run.
  if (outcome === "failed" && command.type !== "drain" && command.type !== "restore") return null;
  const given = { command, model, goals, hasFault };
  return (
    Object.entries(refusals).find(([, [message, applies]]) => message.test(problem) && applies(given))?.[0] ??
    null
  );
}
