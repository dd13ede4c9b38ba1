/** `agent project stop`, `start` and `rollback`. */

import type { DeployResponse } from "../../apps/rollout/controller/core/views/views.ts";
import { escaping } from "../../base/printable.ts";
import type { Arguments, Handler } from "../command.ts";
import { keepsSecrets } from "../common-options.ts";
import { connect } from "../connect.ts";
import { type CommandContext, followOperation, resultOf } from "../operation/follow.ts";
import { forSteps, show, wantsJson } from "../output.ts";
import { releaseNumber } from "../release/list.ts";
import { closeRelease, openingText } from "../release/report.ts";
import { followChanges, remarksText } from "../service/follow.ts";
import { checkProjectName } from "../service/names.ts";

function paramsOf(given: Arguments): { name: string } {
  const name = given.text("project");
  checkProjectName(name);
  return { name };
}

function switching(verb: "stop" | "start"): Handler {
  return async (given, terminal) => {
    const input = { params: paramsOf(given), body: { stopped: verb === "stop" } };
    const context = { client: await connect(given, terminal), given, terminal };
    const response = await context.client.call("PUT /argosy/v1/projects/:name/state", input);
    const { changes, operation } = response;
    if (!operation) return show(given, terminal, response, () => `There is nothing to ${verb}.\n`);
    for (const text of changes.map(remarksText).filter(Boolean)) forSteps(given, terminal).out(text);
    if (given.flag("detach"))
      return show(
        given,
        terminal,
        response,
        () => `The ${verb} has begun; follow it with agent operation follow ${operation}\n`,
      );
    const view = await followOperation(operation, context);
    show(given, terminal, response, () => "");
    resultOf(view);
    return 0;
  };
}

export const handleStop: Handler = switching("stop");
export const handleStart: Handler = switching("start");

export const handleRollback: Handler = async (given, terminal) => {
  terminal.outlastReader?.();
  const params = paramsOf(given);
  const text = given.maybe("to");
  const to = text === undefined ? undefined : releaseNumber(text);
  const client = await connect(given, terminal);
  const body = {
    force: given.flag("force"),
    keepSecrets: keepsSecrets(given),
    ...(given.flag("start-empty") && { startEmpty: true }),
    ...(to !== undefined && { to }),
  };
  const response = await client.call("POST /argosy/v1/projects/:name/releases/rollback", { params, body });
  for (const note of response.notes ?? []) terminal.complain(`agent: note: ${note}`);
  return followRelease(response, { client, given, terminal }, { isRollback: true, prunes: true });
};

interface Following {
  readonly isRollback?: boolean;
  /** The leader removes the response's orphans. */
  readonly prunes: boolean;
  /** Runs once the rollouts have succeeded. */
  beforeEnd?(): Promise<void>;
}

/** Follows a deploy or a project's rollback to its end. Returns the exit code. */
export async function followRelease(
  response: DeployResponse,
  context: CommandContext,
  how: Following,
): Promise<number> {
  const { changes, release, plan = [], operation } = response;
  const { given, terminal } = context;
  if (release && !wantsJson(given)) terminal.out(openingText(release, plan, how.isRollback === true));
  const code = await followChanges(changes, context, response);
  if (code === 0) {
    if (how.prunes) await followPruning(response, context);
    await how.beforeEnd?.();
  }
  return release ? closeRelease(release, { code, operation }, context) : code;
}

/** Waits until the leader has removed the orphans of a rollout that has succeeded. Throws CliError if that fails. */
async function followPruning(
  { orphans = [], operation }: DeployResponse,
  context: CommandContext,
): Promise<void> {
  const { given, terminal } = context;
  if (orphans.length === 0 || !operation) return;
  if (!given.flag("detach")) {
    resultOf(await followOperation(operation, context));
    return;
  }
  for (const name of orphans)
    forSteps(given, terminal).out(
      escaping`${name}: removing once the rollout has succeeded; see agent operation follow ${operation}\n`,
    );
}
