/** The running and recent operations, and the steps of one. */
import type { JSX } from "preact";
import { useState } from "preact/hooks";
import {
  isActive,
  type OperationSummary,
  type OperationView,
  operationLimits,
} from "../../apps/operations/core/records.ts";
import { call } from "../api.ts";
import { type Cluster, linkTo } from "../cluster.ts";
import { Action } from "../components/action.tsx";
import { Badge, Card, Empty, Loaded, NameLink, Notice, Page } from "../components/layout.tsx";
import { Table } from "../components/table.tsx";
import { useRoute, useStream } from "../live.ts";
import { type State, stateOf } from "../model/states.ts";
import { ago, sentence, visible } from "../model/text.ts";
import { sizeText } from "./usage.tsx";

function operationState(operation: OperationSummary): State {
  return isActive(operation) ? { label: operation.state, tone: "busy" } : stateOf(operation.state);
}

function detailOf({ problem, step, bytes }: OperationSummary): string {
  return visible(problem ?? (bytes ? `${step}, ${sizeText(bytes)}` : (step ?? "")));
}

function Cancel({ id, kind, subject, state }: OperationSummary): JSX.Element | null {
  if (state !== "running") return null;
  return (
    <Action
      label="Cancel operation"
      verb="Yes, cancel it"
      question={`Cancel operation ${id} (${kind} ${subject})?`}
      look="danger"
      run={() => call("POST /argosy/v1/operations/:id/cancel", { params: { id: String(id) } })}
    >
      <p>
        An unfinished rollout rolls back, and an unfinished move or restore keeps the old data. Finished steps
        stay.
      </p>
    </Action>
  );
}

export function Operations({ mayOperate }: Cluster): JSX.Element {
  const live = useRoute("GET /argosy/v1/operations", 2000);
  return (
    <Page title="Operations">
      <div class="card">
        <Loaded live={live}>
          {({ operations }) => (
            <Table
              label="operations"
              rows={operations.toSorted((a, b) => Number(isActive(b)) - Number(isActive(a)))}
              keyOf={({ id }) => String(id)}
              textOf={({ kind, subject, state, user = "" }) => `${kind} ${subject} ${state} ${user}`}
              empty={
                <Empty title="No operations yet">Deploys, moves, backups and restores appear here.</Empty>
              }
              columns={[
                {
                  title: "Operation",
                  cell: ({ id, kind, subject }) => (
                    <NameLink href={linkTo("operations", String(id))} text={`${id}: ${kind} ${subject}`} />
                  ),
                },
                { title: "State", cell: (each) => <Badge {...operationState(each)} /> },
                { title: "Detail", kind: "optional", cell: detailOf },
                { title: "User", kind: "optional", cell: ({ user = "" }) => visible(user) },
                { title: "Started", kind: "optional", cell: ({ startedAt }) => ago(startedAt, Date.now()) },
                mayOperate && { title: "Actions", kind: "end", cell: (each) => <Cancel {...each} /> },
              ]}
            />
          )}
        </Loaded>
      </div>
    </Page>
  );
}

export function Operation({ id, mayOperate }: Cluster & { id: string }): JSX.Element {
  const [data, setData] = useState<OperationView>();
  const error = useStream(id, async (signal, connected) => {
    for (let seen: OperationView | undefined; ; connected()) {
      const query = { after: seen?.cursor, wait: operationLimits.waitMs };
      seen = await call("GET /argosy/v1/operations/:id", { params: { id }, query, signal });
      setData(seen);
    }
  });
  return (
    <Page
      title={`Operation ${id}`}
      parent={["Operations", linkTo("operations")]}
      state={data && operationState(data)}
      actions={mayOperate && data && <Cancel {...data} />}
    >
      <Loaded live={{ data, error: error ?? undefined }}>
        {(view) => (
          <>
            {view.problem && <Notice tone={view.state === "failed" ? "bad" : "warn"} title={view.problem} />}
            <Card title={visible(`${sentence(view.kind)} ${view.subject}`)}>
              <ul class="feed">
                <li>
                  {visible(
                    `Started ${ago(view.startedAt, Date.now())}${view.user ? ` by ${view.user}` : ""}`,
                  )}
                </li>
                {view.log.map((line, at) => (
                  <li key={at}>{visible(line)}</li>
                ))}
                {view.step && <li class="muted">{detailOf(view)}</li>}
              </ul>
            </Card>
          </>
        )}
      </Loaded>
    </Page>
  );
}
