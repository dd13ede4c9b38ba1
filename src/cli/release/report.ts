/** The first and the last lines of a deploy or a rollback: what the release changes, and which one is live. */
import { setTimeout as sleep } from "node:timers/promises";
import type { ProjectStatus } from "../../apps/deploy/projects/core/status.ts";
import type { PlanItem } from "../../apps/rollout/releases/core/plan.ts";
import {
  type ReleaseTarget,
  type ReleaseView,
  releaseTitle,
} from "../../apps/rollout/releases/core/views.ts";
import { localName } from "../../apps/spec/model/names.ts";
import { escaping } from "../../base/printable.ts";
import { CliError } from "../errors.ts";
import { type CommandContext, progressOf, watchOperation } from "../operation/follow.ts";
import { forSteps, wantsJson } from "../output.ts";
import { throughOutage } from "../response-errors.ts";

const namesWidthMax = 30;
const pollMs = 200;
const poolMoveBeginsMs = 15_000;

/** Services with the same change share a line. */
export function planText(plan: readonly PlanItem[]): string {
  const rows = Array.from(
    Map.groupBy(plan, ({ text }) => text),
    ([text, items]) => ({
      text,
      names: items.flatMap(({ service }) => (service ? localName(service) : [])).join(", "),
    }),
  );
  const width = Math.min(Math.max(0, ...rows.map(({ names }) => names.length)), namesWidthMax);
  return rows
    .map(({ text, names }) => escaping`  ${names ? `${names.padEnd(width)}  ` : ""}${text}\n`)
    .join("");
}

export function openingText(release: ReleaseTarget, plan: readonly PlanItem[], isRollback: boolean): string {
  const title = escaping`${release.project}: ${isRollback ? "back to " : ""}${releaseTitle(release)}\n`;
  return title + (plan.length > 0 ? planText(plan) : "  no changes\n");
}

/** After a change of the standby, the services stop while their volumes move. A move that does not begin is waiting for something else. */
async function readWhenServing(
  name: string,
  { client, given, terminal }: CommandContext,
): Promise<ProjectStatus> {
  const progress = progressOf(forSteps(given, terminal));
  for (let end = performance.now() + poolMoveBeginsMs; ; await sleep(pollMs)) {
    const status = await throughOutage(() =>
      client.call("GET /argosy/v1/projects/:name", { params: { name } }),
    );
    if (status.poolMove === "running") progress("moving the volumes");
    if (status.poolMove === "running" || status.services.some(({ holdsRequests }) => holdsRequests))
      end = performance.now() + poolMoveBeginsMs;
    else if (!status.poolMove || performance.now() > end) return status;
  }
}

/** Prints what the project's record says once the rollouts have ended with the exit code `code`. Returns the command's exit code. */
export async function closeRelease(
  { project, number }: ReleaseTarget,
  { code, operation }: { code: number; operation: number | undefined },
  context: CommandContext,
): Promise<number> {
  const { given, terminal } = context;
  if (given.flag("detach")) return code;
  let releases: readonly ReleaseView[];
  let stopped: boolean;
  try {
    // It may also wait for services that an earlier deploy has left to it.
    if (code === 0 && operation)
      await watchOperation(operation, { ...context, terminal: { ...terminal, out() {}, complain() {} } });
    ({ releases, stopped } = await readWhenServing(project, context));
  } catch (error) {
    if (error instanceof CliError) return code;
    throw error;
  }
  const own = releases.find((each) => each.number === number);
  const live = releases.find(({ state }) => state === "live");
  if (own?.state === "failed") {
    // A rollout that this command has followed has printed its own reason.
    terminal.complain(
      `agent: release ${number} failed${code === 0 ? `: ${own.reason}` : ""}${live ? `; release ${live.number} is ${live.number < number ? "still " : ""}live` : ""}`,
    );
    return 1;
  }
  if (own === live && own && code === 0 && !wantsJson(given))
    terminal.out(
      stopped
        ? escaping`Release ${number} is deployed, but ${project} is stopped; run agent project start ${project}\n`
        : `Release ${number} is live\n`,
    );
  return code;
}
