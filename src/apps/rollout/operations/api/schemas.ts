/** The schemas of operations, and of requests that wait for a change. */
import {
  choice,
  integer,
  list,
  nullable,
  optional,
  type PropertiesOf,
  type Schema,
  text,
  time,
  view,
  where,
} from "../../../../host/routes/schema/schema.ts";
import {
  type OperationSummary,
  type OperationView,
  operationKinds,
  operationLimits,
} from "../core/records.ts";
import type { Wait } from "../shell/changes.ts";

export const operationId = integer(12, "Follow it with GET /argosy/v1/operations/ID");
export const cursor = integer(960, "Changes with the rest of the response");

export function wholeNumber(parameter: string, description: string): Schema<number | undefined> {
  return where(optional(integer(0, description)), {
    "x-error": `the parameter "${parameter}" must be a whole number`,
  });
}

export const waitQuery = {
  after: wholeNumber("after", "The `cursor` of the previous response"),
  wait: wholeNumber("wait", `Milliseconds to wait for a change, at most ${operationLimits.waitMs}`),
};

export function waitOf({ after, wait }: { readonly after?: string; readonly wait?: string }): Wait {
  return after === undefined ? {} : { after: Number(after), waitMs: Number(wait ?? 0) };
}

const summary: PropertiesOf<OperationSummary> = {
  id: integer(12),
  kind: choice(...operationKinds),
  subject: text("shop", "A project, service, volume or host"),
  project: nullable(text("shop")),
  user: optional(text("alice", "Only on a cluster created by `agent init`")),
  state: choice("running", "cancelling", "succeeded", "failed", "cancelled"),
  startedAt: time,
  finishedAt: nullable(time),
  problem: nullable(text("h2 has no space left")),
  step: nullable(text("db.shop/data: copying to h2")),
  bytes: nullable(integer(2 ** 20, "Copied in this step")),
};

export const operationSummary = view<OperationSummary>("OperationSummary", summary);
export const operation = view<OperationView>("Operation", {
  ...summary,
  log: list(text("web.shop: stopped"), "One line for each finished step"),
  result: { type: "object", additionalProperties: true, description: "Depends on the kind", examples: [{}] },
  cursor,
});
