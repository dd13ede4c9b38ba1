/** The `agent backup` commands apart from `restore`, and `agent volume backup`. */

import { removableBackups, removalMax } from "../../apps/data/backup/core/removal.ts";
import { backupOf, isoTime } from "../../apps/data/backup/core/snapshots.ts";
import type { BackupStatus, BackupView, JobView } from "../../apps/data/backup/core/views.ts";
import { calendarOf } from "../../apps/spec/model/cron.ts";
import { externalEtcdProblem } from "../../apps/spec/model/external-etcd.ts";
import { deployProject } from "../../apps/spec/model/grant.ts";
import { shortDurationText } from "../../base/duration.ts";
import { escaping } from "../../base/printable.ts";
import { ownGrant } from "../access/own-grant.ts";
import type { Arguments, Handler } from "../command.ts";
import { connect, hasExternalEtcd } from "../connect.ts";
import { durationMs } from "../duration.ts";
import { CliError, failure, usageError } from "../errors.ts";
import type { CommandContext } from "../operation/follow.ts";
import { show, showList, timeText, wantsJson } from "../output.ts";
import { checkProjectName } from "../service/names.ts";
import { quoted } from "../ssh/options.ts";
import { streamOutput } from "../stream-output.ts";
import { columns } from "../table.ts";
import { confirm } from "../volume/confirm.ts";
import { ofVolume } from "../volume/names.ts";
import { reportProblems } from "../volume/task.ts";
import { atOf, credentialsOf } from "./flags.ts";
import { followJob } from "./follow.ts";

const reminder = `
Keep the repository's location, password and keys outside the cluster, with the recovery key.
To make the first backup now, run agent backup run.
`;

export const handleSetup: Handler = async (given, terminal) => {
  const repository = given.text("repository");
  const limit = given.maybe("freeze-limit");
  const freezeLimitMs = limit === undefined ? undefined : Math.round(durationMs("freeze-limit", limit));
  if (freezeLimitMs !== undefined && (freezeLimitMs < 1000 || freezeLimitMs > 3_600_000))
    throw usageError("--freeze-limit must be from 1s to 1h");
  const client = await connect(given, terminal);
  // Before the credentials, so that a missing password does not hide the cause.
  if (await hasExternalEtcd(client)) throw failure(externalEtcdProblem("backups and snapshot restores"));
  const rules = ["last", "hourly", "daily", "weekly", "monthly"];
  const body = {
    ...{
      repository,
      freezeLimitMs,
      schedule: scheduleOf(given.maybe("schedule")),
      image: given.maybe("image"),
    },
    keep: Object.fromEntries(rules.map((rule) => [rule, countOf(given, rule)])),
    adopt: given.flag("adopt"),
    credentials: await credentialsOf(repository, given, terminal),
  };
  const { problems } = await followJob(await client.call("PUT /argosy/v1/backup", { body }), {
    client,
    given,
    terminal,
  });
  if (problems.length > 0) return reportProblems(problems, terminal);
  const status = await client.call("GET /argosy/v1/backup");
  if (wantsJson(given)) terminal.complain(...reminder.trim().split("\n"));
  return show(given, terminal, status, () => settingsText(status) + reminder);
};

export const handleStatus: Handler = async (given, terminal) => {
  const status = await (await connect(given, terminal)).call("GET /argosy/v1/backup");
  show(given, terminal, status, () => {
    if (status.repository === null) return "Backups are not set up; see agent backup setup --help.\n";
    const table = columns(status.subjects, {
      VOLUME: ({ id }) => id,
      STATE: ({ state }) => state,
      "LAST BACKUP": ({ lastBackupAt }) => timeText(lastBackupAt),
      METHOD: ({ method }) => method ?? "",
      PAUSE: ({ pauseMs }) => (pauseMs ? shortDurationText(pauseMs) : ""),
    });
    return `${settingsText(status)}Last verified: ${timeText(status.verifiedAt ?? null) || "never"}\n\n${table}`;
  });
  return reportProblems(status.problems, terminal);
};

export const handleDisable: Handler = async (given, terminal) => {
  const status = await (await connect(given, terminal)).call("DELETE /argosy/v1/backup/schedule");
  return show(given, terminal, status, () => "Disabled scheduled backups. The repository is unchanged.\n");
};

export const handleList: Handler = async (given, terminal) => {
  const backups = await listBackups({ client: await connect(given, terminal), given, terminal });
  return showList(given, terminal, backups, {
    VOLUME: ({ volume }) => volume,
    TIME: ({ time }) => timeText(time),
    KIND: ({ kind }) => kind,
    HOST: ({ host }) => host,
    SNAPSHOT: ({ snapshot }) => snapshot.slice(0, 8),
  });
};

export const handleRun: Handler = async (given, terminal) => {
  const client = await connect(given, terminal);
  const grant = await ownGrant(client);
  const name = grant ? deployProject(grant, given.maybe("project")) : given.maybe("project");
  if (name !== undefined) checkProjectName(name);
  const job = await (name === undefined
    ? client.call("POST /argosy/v1/backup/run")
    : client.call("POST /argosy/v1/projects/:name/backup", { params: { name } }));
  return reportBackups(job, { client, given, terminal });
};

export const handleRemove: Handler = async (given, terminal) => {
  const subject = given.text("volume-or-project");
  const client = await connect(given, terminal);
  const context = { client, given, terminal };
  if (await ownGrant(client)) throw failure("permission denied: removing backups needs the operator role");
  const existing = (await client.call("GET /argosy/v1/backup")).subjects.map(({ id }) => id);
  const found = removableBackups(subject, await listBackups(context), existing);
  const snapshots = [...new Set(found.map(({ snapshot }) => snapshot))];
  if (snapshots.length === 0)
    throw failure(
      `found no backups to remove for ${subject}; those of existing volumes are never removed. See agent backup list`,
    );
  const volumes = [...new Set(found.map(({ volume }) => volume))].join(", ");
  const effect = `permanently deletes all backups of ${volumes}`;
  await confirm(
    { name: subject, effect, command: `agent backup remove ${quoted(subject)}` },
    given,
    terminal,
  );
  const [backups, problems]: [BackupView[], string[]] = [[], []];
  while (snapshots.length > 0 && problems.length === 0) {
    const body = { subject, snapshots: snapshots.splice(0, removalMax) };
    const job = await followJob(await client.call("POST /argosy/v1/backup/remove", { body }), context);
    backups.push(...job.backups);
    problems.push(...job.problems);
  }
  show(given, terminal, { backups, problems }, () =>
    [...Map.groupBy(backups, ({ volume }) => volume)]
      .map(
        ([volume, { length }]) => escaping`${volume}: deleted ${length} backup${length === 1 ? "" : "s"}\n`,
      )
      .join(""),
  );
  return reportProblems(problems, terminal);
};

export const handleVerify: Handler = async (given, terminal) => {
  const client = await connect(given, terminal);
  const job = await client.call("POST /argosy/v1/backup/verify", { body: { all: given.flag("all") } });
  const { problems } = await followJob(job, { client, given, terminal });
  show(given, terminal, { problems }, () => "");
  return reportProblems(problems, terminal);
};

export const handleVolumeBackup: Handler = async (given, terminal) => {
  const client = await connect(given, terminal);
  const job = await client.call("POST /argosy/v1/volumes/:id/backup", ofVolume(given.text("volume")));
  return reportBackups(job, { client, given, terminal });
};

/** With `-o json`, it prints which backup it would read. */
export const handleDump: Handler = async (given, terminal) => {
  const at = atOf(given) ?? null;
  const client = await connect(given, terminal);
  const backups = await listBackups({ client, given, terminal });
  const dumps = backups.filter(({ kind }) => kind === "dump");
  const id = backups[0]?.volume ?? given.text("volume");
  if (dumps.length === 0) throw failure(`${id} has no output of a backup command; see agent backup list`);
  const backup = backupOf(id, dumps, at);
  if (wantsJson(given)) return show(given, terminal, backup, () => "");
  terminal.complain(
    `${id}: using the backup of ${timeText(backup.time)} (snapshot ${backup.snapshot.slice(0, 8)})`,
  );
  const newest = backupOf(id, backups, at);
  if (newest.time > backup.time)
    terminal.complain(
      `agent: warning: the backup of ${timeText(newest.time)} is newer, and holds the volume's files; to use it instead, run agent volume restore ${id} --at ${isoTime(newest.time)}`,
    );
  const response = await client.download("GET /argosy/v1/backup/dumps/:snapshot", {
    params: { snapshot: backup.snapshot },
  });
  try {
    await streamOutput("dump", response);
  } catch (error) {
    if (error instanceof CliError || !response.errored) throw error;
    throw failure(
      `the dump of ${id} broke off and is incomplete; run agent backup verify --all, and try again`,
    );
  }
  return 0;
};

export async function listBackups(context: CommandContext): Promise<JobView["backups"]> {
  const body = { volume: context.given.maybe("volume") };
  const { problems, backups } = await followJob(
    await context.client.call("POST /argosy/v1/backup/list", { body }),
    context,
    true,
  );
  if (problems[0]) throw failure(problems[0]);
  return backups;
}

async function reportBackups(job: JobView, context: CommandContext): Promise<number> {
  const { backups, problems } = await followJob(job, context);
  const lines = backups.map(
    ({ volume, time, kind, snapshot }) =>
      escaping`${volume}: backed up as of ${timeText(time)} (snapshot ${snapshot.slice(0, 8)})${kind === "dump" ? ", as a dump" : ""}\n`,
  );
  show(context.given, context.terminal, { backups, problems }, () => lines.join(""));
  return reportProblems(problems, context.terminal);
}

function countOf(given: Arguments, rule: string): number | undefined {
  const text = given.maybe(`keep-${rule}`);
  if (text === undefined) return undefined;
  const least = rule === "last" ? 1 : 0;
  if (/^\d+$/.test(text) && Number(text) >= least && Number(text) <= 10_000) return Number(text);
  throw usageError(`--keep-${rule} must be a whole number from ${least} to 10000`);
}

function scheduleOf(text: string | undefined): string | undefined {
  if (text === undefined) return undefined;
  const translation = calendarOf(text);
  if ("problem" in translation) throw usageError(`--schedule: ${translation.problem}`);
  return translation.calendar;
}

function settingsText({ repository, schedule, nextRunAt, keep, freezeLimitMs }: BackupStatus): string {
  const kept = Object.entries(keep ?? {}).flatMap(([rule, count]) => (count > 0 ? `${count} ${rule}` : []));
  return escaping`Repository:    ${repository ?? ""}
Schedule:      ${schedule ?? "disabled"}${nextRunAt === null ? "" : `, next at ${timeText(nextRunAt)}`}
Keep:          ${kept.join(", ")}
Freeze limit:  ${shortDurationText(freezeLimitMs ?? 0)}
`;
}
