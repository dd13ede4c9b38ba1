/** `agent volume restore` from a backup, and `agent backup restore`. */
import {
  problemsOf,
  type Report,
  type RestorePart,
  type RestoreResult,
} from "../../apps/data/backup/core/operations.ts";
import type { ServiceRestoreResult } from "../../apps/data/backup/core/service-restore.ts";
import type { JobView } from "../../apps/data/backup/core/views.ts";
import type { Handler } from "../command.ts";
import { connect } from "../connect.ts";
import { usageError } from "../errors.ts";
import { type CommandContext, followOperation, resultOf } from "../operation/follow.ts";
import { show } from "../output.ts";
import { throughOutage } from "../response-errors.ts";
import { ofVolume } from "../volume/names.ts";
import { awaitOutcome, detachedResult, readVolume, reportProblems, type TaskResult } from "../volume/task.ts";
import { atOf, exactOf } from "./flags.ts";
import { followJob } from "./follow.ts";

interface RestoreOutput extends Report {
  readonly tasks: readonly TaskResult[];
}

export const handleRestore: Handler = async (given, terminal) => {
  const [id, at, to, only] = [given.maybe("volume"), atOf(given), given.maybe("to"), given.flag("only")];
  if (given.flag("all") === (id !== undefined)) throw usageError("name one volume, or pass --all");
  const from = given.maybe("from");
  const exact = exactOf(given);
  if (id === undefined && ((to ?? from) !== undefined || only || exact))
    throw usageError("--all cannot be combined with --to, --from, --exact or --only");
  const client = await connect(given, terminal);
  const context = { client, given, terminal };
  const job = await (id === undefined
    ? client.call("POST /argosy/v1/backup/restore", { body: { at } })
    : client.call("POST /argosy/v1/volumes/:id/restore", {
        ...ofVolume(id),
        body: {
          at,
          to,
          only,
          from,
          ...(exact && { exact }),
          ...(given.flag("backup") && { backupOnly: true }),
        },
      }));
  const {
    backups,
    tasks,
    problems: own,
  } = await (given.flag("detach") ? outputOfStart : outputOfOperation)(job, context);
  const problems = [...new Set([...own, ...tasks.flatMap((task) => task.problems)])];
  show(given, terminal, { operation: job.operation, backups, tasks, problems }, () => "");
  return reportProblems(problems, terminal);
};

export const handleServiceRestore: Handler = async (given, terminal) => {
  const [at, copies, command] = [atOf(given), given.flag("copies"), given.list("command")];
  if (copies && (at === undefined || command.length > 0))
    throw usageError("--copies needs --at, and takes no command");
  const body = {
    service: given.text("service"),
    at,
    copies,
    stop: given.list("stop-client"),
    ...(command.length > 0 && { command }),
  };
  const client = await connect(given, terminal);
  const started = await client.call("POST /argosy/v1/backup/restore-service", { body });
  const { operation } = started;
  if (given.flag("detach"))
    return show(
      given,
      terminal,
      started,
      () => `Started; follow it with agent operation follow ${operation}\n`,
    );
  const view = await followOperation<ServiceRestoreResult>(operation, { client, given, terminal });
  if (view.result.loads > 0) {
    const params = { id: String(operation) };
    const { errors } = await throughOutage(() =>
      client.call("GET /argosy/v1/backup/load-errors/:id", { params }),
    );
    if (errors) terminal.complain(`${command[0]} printed:`, ...errors.trimEnd().split("\n"));
    else if (errors === null)
      terminal.complain(`Any errors of ${command[0]} are in the agent's log on the primary's host.`);
  }
  return show(given, terminal, { operation, backups: resultOf(view).backups }, () => "");
};

async function outputOfOperation({ operation }: JobView, context: CommandContext): Promise<RestoreOutput> {
  const view = await followOperation<RestoreResult>(operation!, context);
  const tasks: TaskResult[] = [];
  for (const part of view.result.parts) tasks.push(await resultOfPart(part, context));
  return { backups: view.result.backups, tasks, problems: problemsOf(view) };
}

async function resultOfPart({ task, problem }: RestorePart, context: CommandContext): Promise<TaskResult> {
  if (problem !== null) return { ...task!, results: [], problems: problem ? [problem] : [] };
  const { volumes, warnings = [] } = task!;
  for (const warning of warnings) context.terminal.complain(`agent: warning: ${warning}`);
  const views = await Promise.all(volumes.map((id) => readVolume(id, context.client)));
  const results = views.filter((view) => view !== null);
  return { ...task!, results, problems: await awaitOutcome(task!, results, context) };
}

/** Waits only until the tasks have started. */
async function outputOfStart(started: JobView, context: CommandContext): Promise<RestoreOutput> {
  const job = await followJob(started, context);
  return { ...job, tasks: job.tasks.map((task) => detachedResult(task, context)) };
}
