/** Follows rollouts to their end. The controller does the work, so interrupting this command changes nothing. */

import { dataLines } from "../../apps/deploy/services/core/data-text.ts";
import { aftermath, healthText, verdictOf } from "../../apps/rollout/controller/core/views/verdict.ts";
import type {
  DeployResponse,
  ServiceChange,
  ServiceStatus,
} from "../../apps/rollout/controller/core/views/views.ts";
import { localName } from "../../apps/spec/model/names.ts";
import { defaultDrainForMs, defaultRollout } from "../../apps/spec/model/spec.ts";
import { shortDurationText } from "../../base/duration.ts";
import { escaping } from "../../base/printable.ts";
import type { ApiClient } from "../client.ts";
import { CliError } from "../errors.ts";
import { lastLogLines } from "../logs/last-lines.ts";
import { type CommandContext, continuesText, explainingInterrupt } from "../operation/follow.ts";
import { show, wantsJson } from "../output.ts";
import { throughOutage } from "../response-errors.ts";
import { Board } from "./board.ts";
import { ofService } from "./names.ts";
import { StatusFeed } from "./status-feed.ts";

/** A new replica is not placed or healthy at first, which is worth a line only after this time. */
const quietMs = 3000;
const pullLineMs = 3000;

interface Result {
  readonly name: string;
  /** Null if it could not be read. */
  readonly status: ServiceStatus | null;
  readonly failure: {
    readonly reason: string;
    readonly unit: string | null;
    readonly log: readonly string[];
  } | null;
}

interface Reporter {
  warn(text: string): void;
  /** A line of the log, which the board replaces on a terminal. */
  step(text: string): void;
  /** The log has no counts of replicas, and no unchanged services. */
  readonly isBrief: boolean;
  /** `lines` are the service's progress, then the problems of its replicas. */
  status(status: ServiceStatus, lines: readonly string[]): void;
}

/** `orphans` are the services that the deployed files no longer define. */
export function changeText(change: ServiceChange, orphans: readonly string[]): string {
  if (orphans.includes(change.name))
    return (
      escaping`${change.name}: stopping, because another service takes over its data\n` +
      remarksText({ ...change, data: [] })
    );
  return escaping`${change.name}: ${actionText(change)}\n` + remarksText(change);
}

function actionText({ action, version }: ServiceChange): string {
  return {
    create: `new service, version ${version}`,
    update: `rolling out version ${version}`,
    scale: "changing the number of replicas",
    cancel: `cancelling the rollout of version ${version}`,
    none: `no changes to version ${version}`,
  }[action];
}

export function remarksText(change: ServiceChange): string {
  const { name, warnings = [] } = change;
  return [...dataLines(change), ...warnings.map((text) => `warning: ${text}`)]
    .map((text) => escaping`${name}: ${text}\n`)
    .join("");
}

/** Returns the exit code. */
export async function followChanges(
  changes: readonly ServiceChange[],
  context: CommandContext,
  response: Omit<DeployResponse, "changes"> = {},
): Promise<number> {
  const { given, terminal } = context;
  const { orphans = [], operation, release, plan } = response;
  if (given.flag("detach"))
    return show(given, terminal, { changes, operation, release, plan }, () =>
      changes.map((change) => changeText(change, orphans)).join(""),
    );
  const text = operation
    ? continuesText(operation)
    : "the cluster continues with the change; see agent service list";
  return explainingInterrupt(text, terminal, () => followAll(changes, response, context));
}

async function followAll(
  changes: readonly ServiceChange[],
  { orphans = [], release, plan }: Omit<DeployResponse, "changes">,
  { client, given, terminal }: CommandContext,
): Promise<number> {
  // The plan of a release has said what changes, so only warnings, problems and results are left.
  const isBrief = release !== undefined && !given.flag("verbose");
  const isShown = ({ action }: ServiceChange): boolean => !isBrief || action !== "none";
  const print = wantsJson(given) ? () => {} : (text: string) => terminal.out(text);
  // The service that gets an orphan's data waits for it to stop, and reports any failure.
  const followed = changes.filter(({ name }) => !orphans.includes(name));
  const shown = followed.filter(isShown).map(({ name }) => name);
  const board = terminal.board && !wantsJson(given) ? new Board(shown, terminal.board) : null;
  const openingOf = (change: ServiceChange): string => {
    if (isBrief) return remarksText({ ...change, data: [] });
    return board && followed.includes(change) ? remarksText(change) : changeText(change, orphans);
  };
  print(changes.map(openingOf).join(""));
  for (const change of followed.filter(isShown))
    board?.set(change.name, isBrief ? "starting" : actionText(change));
  const health = new Map<string, string>();
  const reporter: Reporter = {
    warn: print,
    step: board ? () => {} : print,
    isBrief,
    status(status, lines) {
      const [progress, ...problems] = lines;
      if (board && !shown.includes(status.name)) return;
      if (board) return board.set(status.name, [...problems, status.pulls[0] ?? progress].join("; "));
      health.set(status.name, `${status.name}: ${status.pulls[0] ?? healthText(status)}`);
      terminal.progress?.([...health.values()].join("; "));
    },
  };
  const feed = new StatusFeed(
    changes.map(({ name }) => name),
    client,
  );
  const anyFailure = new AbortController();
  const results = await Promise.all(
    followed.map(async (change) => {
      const result = await follow(change, client, reporter, feed, anyFailure.signal);
      if (result.failure) anyFailure.abort();
      const outcome = result.failure
        ? "failed"
        : isBrief
          ? briefOutcome(result.status!)
          : outcomeText(change, result.status!);
      if (isShown(change)) board?.set(change.name, outcome, true);
      return result;
    }),
  );
  // The next deploy is refused until the stopped services are back.
  if (results.some(({ failure }) => failure))
    for (const change of changes.filter((each) => !followed.includes(each)))
      results.push(await follow(change, client, { ...reporter, status: () => {} }, feed));
  show(given, terminal, { changes, results, release, plan }, () => board?.close() ?? "");
  // A service that has only followed another one back, and is healthy, has nothing to add.
  const hasFollowed = ({ status }: Result): boolean =>
    Boolean(status?.rollout.failure?.peer) &&
    status!.rollout.phase === "rolled-back" &&
    status!.healthy >= status!.wanted;
  const failures = results.filter(({ failure }) => failure);
  const causes = failures.filter((result) => !isBrief || !hasFollowed(result));
  for (const { name, failure } of causes.length > 0 ? causes : failures) {
    if (!failure) continue;
    terminal.complain(`agent: ${name}: ${failure.reason}`);
    if (failure.log.length > 0)
      terminal.complain(`Last log lines of ${failure.unit}:`, ...failure.log.map((line) => `  ${line}`));
  }
  return failures.length > 0 ? 1 : 0;
}

async function follow(
  change: ServiceChange,
  client: ApiClient,
  reporter: Reporter,
  feed: StatusFeed,
  anyFailure?: AbortSignal,
): Promise<Result> {
  const { name } = change;
  let start = performance.now();
  let pulled = { text: "", at: 0 };
  let status: ServiceStatus | null = null;
  let deadlineMs: number | undefined;
  const warned = new Set(change.warnings);
  const firstSeen = new Map<string, number>();
  const isOverdue = (unit: string): boolean => {
    if (!firstSeen.has(unit)) firstSeen.set(unit, performance.now());
    return performance.now() - firstSeen.get(unit)! > quietMs;
  };
  const failed = async (reason: string, unit: string | null): Promise<Result> => {
    const log = unit === null ? [] : await lastLogLines(client, unit);
    return { name, status, failure: { reason, unit, log } };
  };
  try {
    for (let shown = new Set<string>(); ; ) {
      const next = await feed.next(name);
      if (next === null) return await failed("cannot follow the rollout: the service was removed", null);
      status = next;
      const lines = progressLines(status, isOverdue);
      reporter.status(status, lines);
      for (const warning of status.warnings) {
        if (!warned.has(warning)) reporter.warn(escaping`${name}: warning: ${warning}\n`);
        warned.add(warning);
      }
      const verdict = verdictOf(change, status);
      if (verdict.type === "failed") return await failed(verdict.reason, verdict.unit);
      if (verdict.type === "succeeded") {
        if (!reporter.isBrief) reporter.step(escaping`${name}: ${outcomeText(change, status)}\n`);
        else if (change.action !== "none")
          reporter.step(escaping`${localName(name)} ${briefOutcome(status)}\n`);
        return { name, status, failure: null };
      }
      for (const line of lines.slice(reporter.isBrief ? 1 : 0))
        if (!shown.has(line)) reporter.step(escaping`${name}: ${line}\n`);
      shown = new Set(lines);

      const pulls = status.pulls.slice(0, 5).join("; ");
      if (pulls && pulls !== pulled.text && performance.now() > pulled.at + pullLineMs) {
        if (!reporter.isBrief) reporter.step(escaping`${name}: ${pulls}\n`);
        // A pull that makes progress does not use up the deadline.
        start = performance.now();
        pulled = { text: pulls, at: start };
      }

      const elapsedMs = performance.now() - start;
      if (verdict.type === "converging") {
        deadlineMs ??= await deadlineOf(change, client);
        const unhealthy = status.replicas.find(({ health }) => health !== "stable" && health !== "healthy");
        const cause = unhealthy?.problem ? `; ${unhealthy.unit}: ${unhealthy.problem}` : "";
        // Waiting for an unchanged service would only delay the report of the failure.
        if (anyFailure?.aborted && change.action === "none" && status.healthy < status.wanted)
          return await failed(healthText(status) + cause, unhealthy?.unit ?? null);
        if (elapsedMs > deadlineMs)
          return await failed(
            `${healthText(status)} after ${shortDurationText(deadlineMs)}${cause}`,
            unhealthy?.unit ?? null,
          );
      }
    }
  } catch (error) {
    if (!(error instanceof CliError)) throw error;
    return failed(`cannot follow the rollout: ${error.message}`, null);
  }
}

export async function deadlineOf(
  { name, version }: Pick<ServiceChange, "name" | "version">,
  client: ApiClient,
): Promise<number> {
  const { versions } = await throughOutage(() =>
    client.call("GET /argosy/v1/services/:name/history", ofService(name)),
  );
  const { deadlineMs, drainForMs = defaultDrainForMs } =
    versions.find((each) => each.version === version)?.spec.rollout ?? defaultRollout;
  return deadlineMs + drainForMs;
}

function outcomeText(change: ServiceChange, status: ServiceStatus): string {
  if (change.action === "scale" && status.stoppedWithProject) return "stopped";
  const outcome =
    change.action === "cancel"
      ? aftermath(status)
      : `version ${change.version} is deployed, ${healthText(status)}`;
  return outcome + drainingText(status);
}

function briefOutcome(status: ServiceStatus): string {
  if (status.status === "succeeded" || status.status === "completed") return status.status;
  if (status.mode === "job" || status.wanted === 0) return `is ${status.status}`;
  return status.healthy >= status.wanted ? "is healthy" : `has ${healthText(status)}`;
}

function drainingText({ replicas }: ServiceStatus): string {
  const count = replicas.filter(({ health }) => health === "draining").length;
  return count > 0 ? `, ${count} draining` : "";
}

function progressLines(status: ServiceStatus, isOverdue: (unit: string) => boolean): string[] {
  const { rollout, replicas, mode, updated } = status;
  const phases: Partial<Record<typeof rollout.phase, string>> = {
    waiting: "waiting for its dependencies",
    ready: "ready; waiting for the other services",
    "rolling-back": `rolling back: ${rollout.failure?.reason}`,
  };
  const counts =
    mode === "job"
      ? "deploying the job"
      : `${healthText(status)}, ${updated} stable on this version${drainingText(status)}`;
  const problems = replicas
    .filter(({ unit, health, problem }) => problem !== null && (health === "unhealthy" || isOverdue(unit)))
    .slice(0, 5);
  return [phases[rollout.phase] ?? counts, ...problems.map(({ unit, problem }) => `${unit}: ${problem}`)];
}
