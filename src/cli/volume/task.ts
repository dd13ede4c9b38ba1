/** Follows a task on volumes to its end. The leader does the work, so interrupting this command does not stop it. */

import {
  keptCopyLines,
  type TaskProgress,
  type TaskStart,
  undoneProblem,
  type VolumeView,
} from "../../apps/data/volumes/core/views.ts";
import { healthText, isBackUp } from "../../apps/rollout/controller/core/views/verdict.ts";
import { shortDurationText } from "../../base/duration.ts";
import { escaping } from "../../base/printable.ts";
import type { ApiClient } from "../client.ts";
import { CliError } from "../errors.ts";
import {
  type CommandContext,
  explainingInterrupt,
  followOperation,
  progressOf,
  resultOf,
  watchOperation,
} from "../operation/follow.ts";
import { forSteps, show } from "../output.ts";
import { throughOutage } from "../response-errors.ts";
import { deadlineOf } from "../service/follow.ts";
import { StatusFeed } from "../service/status-feed.ts";
import type { Terminal } from "../terminal.ts";
import { ofVolume } from "./names.ts";

/** A replica that has just been created has problems that pass by themselves within this time. */
const quietMs = 10_000;

/** The JSON output of a command that runs a task. */
export interface TaskResult extends TaskStart {
  /** Its volumes when it was done. Empty with --detach. */
  readonly results: readonly VolumeView[];
  /** One line for each service that did not become healthy afterwards, and for each volume that has lost the task's data. */
  readonly problems: readonly string[];
}

/**
 * Unless --detach is set, waits for the task and then for its services. Prints `outcome`, such as "moved to h2", for each volume, and the
 * copies that the task has kept. Returns the exit code. Throws CliError if the task fails.
 */
export async function followTask(
  start: TaskStart,
  outcome: string,
  context: CommandContext,
): Promise<number> {
  const { given, terminal } = context;
  const result = given.flag("detach")
    ? detachedResult(start, context)
    : await completeTask(start, outcome, context);
  show(given, terminal, result, () => "");
  return reportProblems(result.problems, terminal);
}

/** For --detach: says how to follow the task. */
export function detachedResult(start: TaskStart, { given, terminal }: CommandContext): TaskResult {
  printWarnings(start, terminal);
  const command = start.operation
    ? `operation follow ${start.operation}`
    : `volume status ${start.volumes[0]}`;
  forSteps(given, terminal).out(
    escaping`${start.volumes.join(", ")}: started; follow it with agent ${command}\n`,
  );
  return { ...start, results: [], problems: [] };
}

function printWarnings({ warnings = [] }: TaskStart, terminal: Terminal): void {
  for (const warning of warnings) terminal.complain(`agent: warning: ${warning}`);
}

async function completeTask(start: TaskStart, outcome: string, context: CommandContext): Promise<TaskResult> {
  const { client, given, terminal } = context;
  const steps = forSteps(given, terminal);
  printWarnings(start, terminal);
  const done = await awaitTask(start, context);
  const results: VolumeView[] = [];
  for (const id of done.volumes) {
    steps.out(escaping`${id}: ${outcome}\n`);
    const volume = await readVolume(id, client);
    if (volume === null) continue;
    results.push(volume);
    for (const line of keptCopyLines(volume)) steps.out(escaping`${line}\n`);
  }
  return { ...start, ...done, results, problems: await awaitOutcome(done, results, context) };
}

/**
 * Waits for the services of a task that is done, and returns its problems. If the host is lost meanwhile, they become healthy on the
 * standby, whose copy may be from before the task.
 */
export async function awaitOutcome(
  { task, services, host }: TaskStart,
  volumes: readonly VolumeView[],
  context: CommandContext,
): Promise<string[]> {
  const problems = await awaitServices(services, context, host);
  for (const { id } of volumes.filter(({ standby }) => standby)) {
    const volume = await readVolume(id, context.client);
    const problem = volume && undoneProblem(volume, task!);
    if (problem) problems.push(problem);
  }
  return problems;
}

/** Resolves with the last attempt when it is done. Throws CliError if it fails. */
export async function awaitTask(start: TaskStart, context: CommandContext): Promise<TaskStart> {
  return resultOf(await followOperation<TaskProgress>(start.operation!, context)).task ?? start;
}

/** Like `awaitTask`, for a caller that explains an interrupt itself. It also resolves with `signal`. */
export async function watchTask(
  start: TaskStart,
  context: CommandContext,
  signal: AbortSignal,
): Promise<void> {
  const view = await watchOperation(start.operation!, context, signal);
  if (!signal.aborted) resultOf(view);
}

/** Waits until the services, or a database's members on `host`, are healthy, for as long as a rollout would. Returns one line for each that is not. */
export async function awaitServices(
  names: readonly string[],
  context: CommandContext,
  host?: string,
): Promise<string[]> {
  const feed = new StatusFeed(names, context.client);
  const problemOf = (name: string): Promise<string | null> =>
    awaitService(name, feed, context, host).catch((error: unknown) => {
      if (!(error instanceof CliError)) throw error;
      return `cannot read the status of ${name}: ${error.message}`;
    });
  const text = "the data is in place, and the services keep starting; see agent service list";
  const problems = await explainingInterrupt(text, context.terminal, () => Promise.all(names.map(problemOf)));
  return problems.filter((problem) => problem !== null);
}

/** Returns the exit code. */
export function reportProblems(problems: readonly string[], terminal: Terminal): number {
  for (const problem of problems) terminal.complain(`agent: ${problem}`);
  return problems.length > 0 ? 1 : 0;
}

export function readVolume(id: string, client: ApiClient): Promise<VolumeView | null> {
  return throughOutage(() => client.find("GET /argosy/v1/volumes/:id", ofVolume(id)));
}

async function awaitService(
  name: string,
  feed: StatusFeed,
  { client, given, terminal }: CommandContext,
  host?: string,
): Promise<string | null> {
  const steps = forSteps(given, terminal);
  const progress = progressOf(steps);
  const start = performance.now();
  for (let deadlineMs: number | undefined; ; ) {
    const status = await feed.next(name);
    if (status === null || status.version === null || status.mode === "job") return null;
    const { replicas, version } = status;
    const health = `${name}: ${healthText(status)}`;
    if (isBackUp(status, host, given.flag("force"))) {
      steps.out(escaping`${health}\n`);
      return null;
    }
    const problem = replicas.find((replica) => replica.problem !== null)?.problem;
    deadlineMs ??= await deadlineOf({ name, version }, client);
    if (performance.now() - start > deadlineMs)
      return `${health} after ${shortDurationText(deadlineMs)}${problem ? `: ${problem}` : ""}; see agent logs ${name}`;
    const isSlow = performance.now() - start > quietMs;
    progress(`${name}: waiting for its replicas${problem && isSlow ? `: ${problem}` : ""}`);
  }
}
