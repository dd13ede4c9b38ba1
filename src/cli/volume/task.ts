/** Follows a task on volumes to its end. The leader does the work, so interrupting this command does not stop it. */
import { setTimeout as sleep } from "node:timers/promises";
import {
  leaderChangedProblem,
  type MoveRequest,
  type TaskStart,
  type TaskView,
  type VolumeView,
} from "../../apps/volumes/core/views.ts";
import { shortDurationText } from "../../base/duration.ts";
import { escaping } from "../../base/printable.ts";
import { binarySizeText } from "../../base/size-text.ts";
import type { ApiClient } from "../client.ts";
import type { Arguments } from "../command.ts";
import { CliError, failure } from "../errors.ts";
import { forSteps, show } from "../output.ts";
import { throughOutage } from "../response-errors.ts";
import { deadlineOf } from "../service/follow.ts";
import { ofService } from "../service/names.ts";
import type { Terminal } from "../terminal.ts";
import { ofVolume, removeCommand } from "./names.ts";

const pollMs = 200;
/** Each attempt may stop the replica. */
const moveAttemptsMax = 3;
const lineEveryMs = 10_000;

export interface TaskContext {
  readonly client: ApiClient;
  readonly given: Arguments;
  readonly terminal: Terminal;
}

/** The JSON output of a command that runs a task. */
export interface TaskResult extends TaskStart {
  /** Its volumes when it was done. Empty with --detach. */
  readonly results: readonly VolumeView[];
  /** One line for each service that did not become healthy afterwards. */
  readonly problems: readonly string[];
}

/** Prints `completeTask`'s result, and returns the exit code. */
export async function followTask(start: TaskStart, outcome: string, context: TaskContext): Promise<number> {
  return showResult(await completeTask(start, outcome, context), context);
}

export function showResult(result: TaskResult, context: TaskContext): number {
  show(context.given, context.terminal, result, () => "");
  return reportProblems(result.problems, context.terminal);
}

/**
 * Unless --detach is set, waits for the task and then for its services. Prints `outcome`, such as "moved to h2", for each volume, and the
 * copies that the task has kept. Throws CliError if the task fails.
 */
export async function completeTask(
  start: TaskStart,
  outcome: string,
  context: TaskContext,
): Promise<TaskResult> {
  const { client, given } = context;
  const steps = forSteps(given, context.terminal);
  for (const warning of start.warnings ?? []) context.terminal.complain(`agent: warning: ${warning}`);
  if (given.flag("detach")) {
    steps.out(
      escaping`${start.volumes.join(", ")}: started; follow it with agent volume status ${start.volumes[0]!}\n`,
    );
    return { ...start, results: [], problems: [] };
  }
  await awaitTask(start, context);
  const results: VolumeView[] = [];
  for (const id of start.volumes) {
    steps.out(escaping`${id}: ${outcome}\n`);
    const volume = await readVolume(id, client);
    if (volume === null) continue;
    results.push(volume);
    for (const copy of volume.copies.filter(({ keptAt }) => keptAt >= (volume.task?.startedAt ?? Infinity)))
      steps.out(
        escaping`${id}: the previous data is kept on ${copy.host}; delete it with ${removeCommand(id, copy.id)}\n`,
      );
  }
  return { ...start, results, problems: await awaitServices(start.services, context, start.host) };
}

/** `completeTask` for a move. One that a new leader has recorded as cancelled can no longer take effect, so it is started again. */
export async function completeMove(
  first: TaskStart,
  body: MoveRequest,
  context: TaskContext,
): Promise<TaskResult> {
  const { client, terminal } = context;
  const id = first.volumes[0]!;
  for (let start = first, attempt = 1; ; attempt++) {
    try {
      return await completeTask(start, `moved to ${start.host}`, context);
    } catch (error) {
      const isCancelled = error instanceof CliError && error.cause === leaderChangedProblem;
      if (!isCancelled || attempt === moveAttemptsMax) throw error;
    }
    terminal.complain(`agent: warning: the leader changed; starting the move of ${id} again`);
    start = await client.call("POST /argosy/v1/volumes/:id/move", {
      ...ofVolume(id),
      body: { ...body, to: body.to ?? first.host },
    });
  }
}

/** Resolves when the task is done, or with `signal`. Throws CliError if it fails. */
export async function awaitTask(
  start: TaskStart,
  { client, given, terminal }: TaskContext,
  { signal, isRemoval = false }: { signal?: AbortSignal; isRemoval?: boolean } = {},
): Promise<void> {
  const id = start.volumes[0]!;
  const progress = progressOf(forSteps(given, terminal));
  for (; !signal?.aborted; await sleep(pollMs)) {
    const volume = await readVolume(id, client);
    if (volume === null && isRemoval) return;
    if (volume === null) throw failure(`the operation on ${id} ended without a volume; see agent events`);
    const { task } = volume;
    if (task?.id !== start.task)
      throw failure(
        `another operation on ${id} has started, so the result is unknown; see agent volume status ${id}`,
      );
    if (task.phase === "done") return;
    if (task.phase === "failed")
      throw new CliError(
        `the ${task.kind === "remove" ? "removal" : task.kind} of ${id} failed: ${task.problem}`,
        { code: "cli.failed" },
        { cause: task.problem },
      );
    progress(`${start.volumes.join(", ")}: ${phaseText(task)}`, task.bytes);
  }
}

/** Waits until the services, or a database's members on `host`, are healthy, for as long as a rollout would. Returns one line for each that is not. */
export async function awaitServices(
  names: readonly string[],
  context: TaskContext,
  host?: string,
): Promise<string[]> {
  const problems = await Promise.all(
    names.map((name) =>
      awaitService(name, context, host).catch((error: unknown) => {
        if (!(error instanceof CliError)) throw error;
        return `cannot read the status of ${name}: ${error.message}`;
      }),
    ),
  );
  return problems.filter((problem) => problem !== null);
}

/** Returns the exit code. */
export function reportProblems(problems: readonly string[], terminal: Terminal): number {
  for (const problem of problems) terminal.complain(`agent: ${problem}`);
  return problems.length > 0 ? 1 : 0;
}

/** Redraws the progress line. Without one, prints a line when `text` changes, and now and then while the bytes grow. */
export function progressOf(terminal: Terminal): (text: string, bytes?: number | null) => void {
  let last = { text: "", line: "", at: 0 };
  return (text, bytes) => {
    const line = bytes ? `${text}, ${binarySizeText(bytes)}` : text;
    if (terminal.progress) return terminal.progress(line);
    if (text === last.text && (line === last.line || performance.now() - last.at < lineEveryMs)) return;
    last = { text, line, at: performance.now() };
    terminal.out(escaping`${line}\n`);
  };
}

function readVolume(id: string, client: ApiClient): Promise<VolumeView | null> {
  return throughOutage(() => client.find("GET /argosy/v1/volumes/:id", ofVolume(id)));
}

function phaseText({ kind, phase, host }: TaskView): string {
  if (kind === "remove") return "deleting";
  if (phase === "stopping") return "stopping the replicas";
  return phase === "copying" ? `copying to ${host}` : `finishing on ${host}`;
}

async function awaitService(
  name: string,
  { client, given, terminal }: TaskContext,
  host?: string,
): Promise<string | null> {
  const steps = forSteps(given, terminal);
  const progress = progressOf(steps);
  const start = performance.now();
  for (let deadlineMs: number | undefined; ; await sleep(pollMs)) {
    const status = await throughOutage(() => client.find("GET /argosy/v1/services/:name", ofService(name)));
    if (status === null || status.version === null || status.mode === "job") return null;
    const { healthy, wanted, replicas, version } = status;
    const health = `${name}: ${Math.min(healthy, wanted)} of ${wanted} replicas healthy`;
    const here = replicas.filter((replica) => replica.host === host);
    const isUpHere =
      here.length > 0 && here.every((each) => each.health === "healthy" || each.health === "stable");
    const mayLackMembers = given.flag("force") || replicas.some(({ primary }) => primary);
    if (healthy >= wanted || (isUpHere && mayLackMembers)) {
      steps.out(escaping`${health}\n`);
      return null;
    }
    const problem = replicas.find((replica) => replica.problem !== null)?.problem;
    deadlineMs ??= await deadlineOf({ name, version }, client);
    if (performance.now() - start > deadlineMs)
      return `${health} after ${shortDurationText(deadlineMs)}${problem ? `: ${problem}` : ""}; see agent logs ${name}`;
    // A replica that has just been created has problems that pass by themselves.
    const isSlow = performance.now() - start > lineEveryMs;
    progress(`${name}: waiting for its replicas${problem && isSlow ? `: ${problem}` : ""}`);
  }
}
