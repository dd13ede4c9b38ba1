/** `agent service run`. */
import { setTimeout as sleep } from "node:timers/promises";
import type { JobRun } from "../../apps/rollout/controller/core/views/views.ts";
import { exactName } from "../../apps/spec/model/names.ts";
import { escaping } from "../../base/printable.ts";
import type { ApiClient } from "../client.ts";
import type { Handler } from "../command.ts";
import { connect } from "../connect.ts";
import { failure, usageError } from "../errors.ts";
import { lastLogLines } from "../logs/last-lines.ts";
import type { CommandContext } from "../operation/follow.ts";
import { throughOutage } from "../response-errors.ts";
import { serviceOf } from "../service/names.ts";
import { orFailedStatus, runRemotely, startOf } from "./command.ts";

const pollMs = 200;
const logLines = 1000;
const oneOffFlags = ["tty", "env", "run-as", "workdir", "no-volumes"];

export const handleRun: Handler = (typed, terminal) =>
  orFailedStatus(terminal, async () => {
    const hasEnvFiles = typed.list("env-file").length > 0;
    const given = hasEnvFiles ? (await import("./from-file.ts")).withTargetProject(typed, terminal) : typed;
    const start = startOf("run", given, terminal);
    const client = await connect(given, terminal);
    const name = serviceOf(given);
    const found = await client.find("GET /argosy/v1/services/:name", { params: { name } });
    const isIdle = !found?.version || found.status === "stopped";
    const namesDeployed = found?.version && given.text("service").includes(".");
    const usesFile = (isIdle && !namesDeployed) || given.list("compose-file").length > 0;
    if (!usesFile && given.flag("build"))
      throw usageError("--build needs the service's file; name it with -f");
    const service =
      (usesFile && (await (await import("./from-file.ts")).deployForRun(name, given, terminal))) || name;
    if (start.command.length === 0 && !isIdle && found.mode === "job")
      return runJob(service, { client, given, terminal });
    if (given.flag("detach") || given.text("output") === "json")
      throw usageError(
        "--detach and -o json apply only to a job without a command; a one-off replica prints its command's output",
      );
    return runRemotely(client, start, given.with({ service, project: undefined }), terminal);
  });

async function runJob(typed: string, { client, given, terminal }: CommandContext): Promise<number> {
  const flag = oneOffFlags.find((name) => given.maybe(name) !== undefined);
  if (flag)
    throw usageError(`--${flag} needs a command after --; without one, the job runs as it is deployed`);
  const isJson = given.text("output") === "json";
  const { name, unit } = await client.call("POST /argosy/v1/services/:name/runs", {
    params: { name: typed },
  });
  if (given.flag("detach")) {
    terminal.out(isJson ? `${JSON.stringify({ name, unit })}\n` : escaping`Started ${unit}\n`);
    return 0;
  }
  terminal.complain(`agent: started ${unit}; it continues if this command is interrupted`);
  const run = await lastAttempt(client, name, unit);
  if (isJson) terminal.out(`${JSON.stringify({ name, ...run })}\n`);
  else for (const line of await lastLogLines(client, run.unit, logLines)) terminal.out(`${line}\n`);
  if (run.state === "succeeded") return 0;
  terminal.complain(`agent: ${run.unit} ${run.state === "lost" ? "was lost" : run.state}: ${run.problem}`);
  return run.exitStatus || 1;
}

/** Waits for the end of the run and its retries, which share its tick. */
async function lastAttempt(client: ApiClient, name: string, unit: string): Promise<JobRun> {
  const params = { name: exactName(name) };
  let tick: number | null | undefined;
  for (; ; await sleep(pollMs)) {
    const { runs, status } = await throughOutage(() =>
      client.call("GET /argosy/v1/services/:name", { params }),
    );
    tick ??= runs.find((run) => run.unit === unit)?.tick;
    const run = runs.find((each) => each.tick === tick);
    if (!run) throw failure(`${name} no longer lists the run ${unit}; see agent events`);
    if (run.state !== "running" && (run !== runs[0] || status !== "running")) return run;
  }
}
