/** `agent operation list`, `status`, `follow` and `cancel`. */
import type { OperationSummary } from "../../apps/rollout/operations/core/records.ts";
import { escaping } from "../../base/printable.ts";
import type { Arguments, Handler } from "../command.ts";
import { connect } from "../connect.ts";
import { failure, usageError } from "../errors.ts";
import { show, timeText } from "../output.ts";
import { columns } from "../table.ts";
import { followOperation, resultOf } from "./follow.ts";

function idOf(given: Arguments): string {
  const id = given.text("id");
  if (/^\d{1,15}$/.test(id)) return id;
  throw usageError(`"${id}" is not the number of an operation; see agent operation list`);
}

function table(operations: readonly OperationSummary[]): string {
  return columns(operations, {
    ID: ({ id }) => id,
    KIND: ({ kind }) => kind,
    SUBJECT: ({ subject }) => subject,
    STATE: ({ state }) => state,
    STARTED: ({ startedAt }) => timeText(startedAt),
    USER: ({ user }) => user ?? null,
    DETAIL: ({ step, problem }) => problem ?? step,
  });
}

function stateText({ id, kind, subject, state }: OperationSummary): string {
  return escaping`Operation ${id} (${kind} ${subject}): ${state}\n`;
}

export const handleList: Handler = async (given, terminal) => {
  const project = given.maybe("project");
  const all = await (await connect(given, terminal)).call("GET /argosy/v1/operations");
  const operations = all.operations.filter((each) => project === undefined || each.project === project);
  return show(given, terminal, { operations }, () => table(operations));
};

export const handleStatus: Handler = async (given, terminal) => {
  const params = { id: idOf(given) };
  const view = await (await connect(given, terminal)).call("GET /argosy/v1/operations/:id", { params });
  const log = view.log.map((line) => escaping`${line}\n`).join("");
  return show(given, terminal, view, () => table([view]) + (log && `\n${log}`));
};

export const handleFollow: Handler = async (given, terminal) => {
  const id = Number(idOf(given));
  const view = await followOperation(id, { client: await connect(given, terminal), given, terminal });
  show(given, terminal, view, () => stateText(view));
  resultOf(view);
  return 0;
};

export const handleCancel: Handler = async (given, terminal) => {
  const params = { id: idOf(given) };
  const client = await connect(given, terminal);
  const accepted = await client.call("POST /argosy/v1/operations/:id/cancel", { params });
  const view = given.flag("detach")
    ? accepted
    : await followOperation(accepted.id, { client, given, terminal });
  show(given, terminal, view, () => stateText(view));
  if (view.state === "succeeded") throw failure(`operation ${view.id} finished before it could be cancelled`);
  return 0;
};
