/** The running and recent operations, and the steps of one. */
import type { JSX } from "preact";
import type { TaskProgress } from "../../apps/data/volumes/core/views.ts";
import type { RolloutResult } from "../../apps/deploy/services/core/project-operations.ts";
import {
  isActive,
  type OperationSummary,
  type OperationView,
  operationLimits,
} from "../../apps/rollout/operations/core/records.ts";
import { projectOf } from "../../apps/spec/model/names.ts";
import { localTimeText } from "../../base/duration.ts";
import { defaultProject } from "../../cluster/trust/core/project-patterns.ts";
import { call } from "../api.ts";
import { type Cluster, linkTo } from "../cluster.ts";
import { Action } from "../components/action.tsx";
import {
  Badge,
  type BadgeProps,
  Card,
  Empty,
  Facts,
  Loaded,
  Name,
  NameLink,
  Notice,
  Page,
} from "../components/layout.tsx";
import { Table } from "../components/table.tsx";
import { useRoute } from "../live.ts";
import type { Period } from "../model/chart.ts";
import { stateOf } from "../model/states.ts";
import { ago, duration, sentence, serverText, visible } from "../model/text.ts";
import { PeriodEvents, PeriodLogs } from "./period.tsx";
import { sizeText } from "./usage.tsx";

/** An event is recorded a moment before or after the step of the operation that it belongs to. */
const marginMs = 500;

function operationState(operation: OperationSummary): BadgeProps {
  const { state } = operation;
  return isActive(operation) ? { label: state, tone: "busy" } : { ...stateOf(state), isFinal: true };
}

function detailOf({ problem, step, bytes }: OperationSummary): string {
  return serverText(problem ?? (bytes ? `${step}, ${sizeText(bytes)}` : (step ?? "")));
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
                { title: "Detail", cell: detailOf },
                { title: "User", cell: ({ user = "" }) => visible(user) },
                { title: "Started", cell: ({ startedAt }) => ago(startedAt, Date.now()) },
                mayOperate && { title: "Actions", kind: "end", cell: (each) => <Cancel {...each} /> },
              ]}
            />
          )}
        </Loaded>
      </div>
    </Page>
  );
}

export function Operation({ id, ...cluster }: Cluster & { id: string }): JSX.Element {
  const live = useRoute("GET /argosy/v1/operations/:id", 1000, { params: { id } });
  const { data } = live;
  return (
    <Page
      title={`Operation ${id}`}
      parent={["Operations", linkTo("operations")]}
      state={data && operationState(data)}
      actions={cluster.mayOperate && data && <Cancel {...data} />}
    >
      <Loaded live={live}>{(view) => <Details {...cluster} view={view} />}</Loaded>
    </Page>
  );
}

function Details({ view, mayOperate, services }: Cluster & { view: OperationView }): JSX.Element {
  const { kind, subject, project, user, state, startedAt, finishedAt, problem, step, log } = view;
  const { task, deployed = [] } = (view.result ?? {}) as Partial<TaskProgress & RolloutResult>;
  const period = {
    since: startedAt - marginMs,
    ...(finishedAt !== null && { until: finishedAt + marginMs }),
  };
  const own = services.data?.map(({ name }) => name).filter((name) => projectOf(name) === project) ?? [];
  const sources = project === defaultProject ? subject.split(",") : [`project:${project}`, ...own];
  return (
    <>
      {problem && <Notice tone={state === "failed" ? "bad" : "warn"} title={problem} />}
      <Facts
        facts={[
          [
            sentence(`${kind} of`),
            project ? (
              <NameLink key="subject" href={linkTo("projects", project)} text={subject} />
            ) : (
              <Name key="subject" text={subject} />
            ),
          ],
          ["User", user && visible(user)],
          ["To host", task ? visible(task.host) : null],
          ["Volumes", task ? visible(task.volumes.join(", ")) : null],
          ["Started", localTimeText(startedAt)],
          ["Ended", finishedAt && localTimeText(finishedAt)],
          ["Duration", duration((finishedAt ?? Date.now()) - startedAt)],
        ]}
      />
      {(log.length > 0 || step) && (
        <Card title="Progress">
          <ul class="feed">
            {log.map((line, at) => (
              <li key={at}>{serverText(line)}</li>
            ))}
            {log.length === operationLimits.logLines && <li class="muted">Later lines were not recorded.</li>}
            {step && <li class="muted">{detailOf(view)}</li>}
          </ul>
        </Card>
      )}
      {deployed.length > 0 && (
        <Card title="Deployed">
          <Table
            label="deployed services"
            rows={deployed}
            keyOf={({ name }) => name}
            columns={[
              {
                title: "Service",
                cell: ({ name }) => <NameLink href={linkTo("services", name)} text={name} />,
              },
              { title: "Version", cell: ({ version }) => version },
              { title: "Hosts", cell: ({ hosts }) => visible(hosts.join(", ")) },
            ]}
          />
        </Card>
      )}
      {project !== null && <Steps project={project} period={period} />}
      {mayOperate && project !== null && state === "failed" && (kind === "deploy" || kind === "rollback") && (
        <Card title="Log during the operation">
          <PeriodLogs period={{ since: period.since, until: period.until! }} sources={sources} />
        </Card>
      )}
    </>
  );
}

/** The events say what happened to each replica and volume, and on which host. */
function Steps({ project, period }: { project: string; period: Partial<Period> }): JSX.Element {
  const live = useRoute("GET /argosy/v1/events", period.until ? 10_000 : 1000, {
    query: { project, ...period },
  });
  return (
    <Card title="Steps" actions={<span class="muted">The events of {visible(project)} in this time</span>}>
      <Loaded live={live}>
        {({ events }) => (
          <div class="steps">
            <PeriodEvents events={events} showsSubject />
          </div>
        )}
      </Loaded>
    </Card>
  );
}
