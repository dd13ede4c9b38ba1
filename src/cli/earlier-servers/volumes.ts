/** Tasks on volumes, for a leader that does not start them again. */
import { setTimeout as sleep } from "node:timers/promises";
import {
  leaderChangedProblem,
  phaseText,
  type TaskStart,
  type VolumeMove,
} from "../../apps/volumes/core/views.ts";
import { CliError, failure } from "../errors.ts";
import { type CommandContext, progressOf } from "../operation/follow.ts";
import { forSteps } from "../output.ts";
import { throughOutage } from "../response-errors.ts";
import { ofVolume } from "../volume/names.ts";

const pollMs = 200;
const attemptsMax = 3;

export interface TaskOptions {
  readonly signal?: AbortSignal;
  readonly isRemoval?: boolean;
  /** Starts the task again after a change of leader. */
  readonly restart?: () => Promise<TaskStart>;
}

/** Resolves with the last attempt when it is done, or with `signal`. Throws CliError if it fails. */
export async function pollTask(
  first: TaskStart,
  { client, given, terminal }: CommandContext,
  { signal, isRemoval, restart }: TaskOptions,
): Promise<TaskStart> {
  const id = first.volumes[0]!;
  const progress = progressOf(forSteps(given, terminal));
  let start = first;
  for (let attempt = 1; !signal?.aborted; await sleep(pollMs)) {
    const volume = await throughOutage(() => client.find("GET /argosy/v1/volumes/:id", ofVolume(id)));
    if (volume === null && isRemoval) break;
    if (volume === null) throw failure(`the operation on ${id} ended without a volume; see agent events`);
    const { task } = volume;
    if (task?.id !== start.task)
      throw failure(
        `another operation on ${id} has started, so the result is unknown; see agent volume status ${id}`,
      );
    if (task.phase === "done") break;
    if (task.phase !== "failed") progress(`${start.volumes.join(", ")}: ${phaseText(task)}`, task.bytes);
    else if (restart && task.problem === leaderChangedProblem && attempt++ < attemptsMax) {
      terminal.complain(`agent: warning: the leader changed; starting the ${task.kind} of ${id} again`);
      start = await restart();
    } else
      throw failure(`the ${task.kind === "remove" ? "removal" : task.kind} of ${id} failed: ${task.problem}`);
  }
  return start;
}

/** Moves the volumes of a machine one after the other. `complete` follows a move, and returns the problems of its services. */
export async function moveEach(
  machine: string,
  { client, given }: CommandContext,
  complete: (start: TaskStart) => Promise<readonly string[]>,
): Promise<VolumeMove[]> {
  const body = given.flag("force") ? { force: true } : {};
  const { volumes } = await throughOutage(() => client.call("GET /argosy/v1/volumes"));
  const moves = new Map<string, VolumeMove>();
  for (const { id } of volumes.filter(({ machineId }) => machineId === machine)) {
    if (moves.has(id)) continue;
    let group = [id];
    try {
      const start = await client.call("POST /argosy/v1/volumes/:id/move", { ...ofVolume(id), body });
      group = [...start.volumes];
      const error = (await complete(start)).join("; ");
      for (const volume of group) moves.set(volume, { volume, host: start.host, ...(error && { error }) });
    } catch (error) {
      if (!(error instanceof CliError)) throw error;
      for (const volume of group) moves.set(volume, { volume, host: null, error: error.message });
    }
  }
  return [...moves.values()];
}
