/** One service: its rollout replica by replica, its placement, its versions, and the actions on it. */
import type { JSX } from "preact";
import type { ServiceStatus } from "../../apps/services/core/views.ts";
import { diffOf } from "../../apps/spec/diff.ts";
import { serviceDomain } from "../../apps/spec/endpoints.ts";
import { serviceLimits } from "../../apps/spec/spec.ts";
import { call } from "../api.ts";
import { type Cluster, linkTo } from "../cluster.ts";
import { Action } from "../components/action.tsx";
import { Badge, Card, Diff, Empty, Facts, Loaded, Meter, Notice, Page } from "../components/layout.tsx";
import { Table } from "../components/table.tsx";
import { usePoll } from "../live.ts";
import { serviceState, stateOf, worstFirst } from "../model/states.ts";
import { ago, duration, sentence, visible } from "../model/text.ts";
import { Events } from "./events.tsx";
import { Placement } from "./placement.tsx";
import { ServiceRoutes } from "./routes.tsx";

interface Props {
  readonly service: ServiceStatus;
  readonly mayOperate: boolean;
}

function restart(name: string): Promise<unknown> {
  return call("POST /argosy/v1/services/:name/restart", { params: { name } });
}

function scale(name: string, replicas: number): Promise<unknown> {
  return call("POST /argosy/v1/services/:name/scale", { params: { name }, body: { replicas } });
}

function rollBack(name: string, body: { version: number } | { abort: number }): Promise<unknown> {
  return call("POST /argosy/v1/services/:name/rollback", { params: { name }, body });
}

export function Service({ name, mayOperate }: Cluster & { name: string }): JSX.Element {
  const params = { name };
  const live = usePoll(name, 1000, (signal) => call("GET /argosy/v1/services/:name", { params, signal }));
  const current = live.error?.status === 404 ? undefined : live.data;
  const isWaiting = current?.replicas.some(({ host }) => host === null);
  const explanation = usePoll(isWaiting ? name : null, 2000, (signal) =>
    call("GET /argosy/v1/services/:name/explain", { params, signal }),
  );
  return (
    <Page
      title={name}
      parent={["Services", linkTo("services")]}
      state={current && serviceState(current)}
      actions={current && mayOperate && <Actions {...current} />}
    >
      <Loaded live={live}>
        {(service) => (
          <>
            <Problems service={service} mayOperate={mayOperate} />
            <Facts
              facts={[
                ["Version", service.version ?? "none"],
                [
                  "Healthy",
                  service.mode === "job"
                    ? null
                    : `${Math.min(service.healthy, service.wanted)} of ${service.wanted}`,
                ],
                ["Next run", service.nextRunAt && `in ${duration(service.nextRunAt - Date.now())}`],
                ["Restarts", service.restarts],
                ["DNS name", service.address && `${name}.${serviceDomain}`],
                ["Virtual IP", service.address],
                ["Published", service.ports.join(", ") || null],
                ["Image", service.image && visible(service.image)],
              ]}
            />
            {service.mode === "job" ? (
              <Runs service={service} mayOperate={mayOperate} />
            ) : (
              <Rollout service={service} mayOperate={mayOperate} />
            )}
            {isWaiting && (
              <Placement
                title="Why a replica is not placed"
                hosts={explanation.data?.hosts}
                error={explanation.error}
              />
            )}
            {service.mode !== "job" && <ServiceRoutes service={name} />}
            <Versions service={service} mayOperate={mayOperate} />
            <Events service={name} />
          </>
        )}
      </Loaded>
    </Page>
  );
}

function Actions({ name, mode, wanted, nextRunAt, rollout, version }: ServiceStatus): JSX.Element {
  return (
    <>
      <a class="button" href={linkTo("logs", name)}>
        Logs
      </a>
      {["waiting", "rolling", "ready", "paused"].includes(rollout.phase) && (
        <Action
          label="Abort rollout"
          question={`Abort the rollout of ${name}?`}
          look="danger"
          run={() => rollBack(name, { abort: rollout.version })}
        >
          <p>All services of this deploy return to their previous version. A new service stops.</p>
        </Action>
      )}
      {mode === "job"
        ? nextRunAt === null && (
            <Action label="Run again" question={`Run ${name} again?`} run={() => restart(name)}>
              <p>The job runs once more, with its current settings.</p>
            </Action>
          )
        : version !== null && (
            <>
              <Action label="Restart" question={`Restart ${name}?`} look="danger" run={() => restart(name)}>
                <p>All replicas are replaced, following the service's rollout settings.</p>
              </Action>
              <Action
                label="Scale"
                question={`Scale ${name}`}
                look="primary"
                run={(form) => scale(name, Number(form.get("replicas")))}
              >
                <label>
                  Replicas
                  <input
                    name="replicas"
                    type="number"
                    required
                    min={0}
                    max={serviceLimits.replicas}
                    defaultValue={String(wanted)}
                  />
                </label>
                <p>Surplus replicas are drained and stopped. With 0, the service is unavailable.</p>
              </Action>
            </>
          )}
    </>
  );
}

function Problems({ service: { rollout, warnings }, mayOperate }: Props): JSX.Element {
  const { failure } = rollout;
  return (
    <>
      {failure && (
        <Notice tone="bad" title={`Version ${rollout.version} failed (${rollout.phase.replace("-", " ")})`}>
          {visible(sentence(failure.reason))}.{" "}
          {mayOperate && failure.unit && <a href={linkTo("logs", failure.unit)}>Logs of {failure.unit}</a>}
        </Notice>
      )}
      {warnings.map((text) => (
        <Notice key={text} tone="warn" title={sentence(text)} />
      ))}
    </>
  );
}

function Rollout({
  service: { replicas, rollout, version, updated, wanted },
  mayOperate,
}: Props): JSX.Element {
  const isMoving = !["deployed", "rolled-back", "paused"].includes(rollout.phase);
  const state = ({ health }: { health: string }): ReturnType<typeof stateOf> =>
    stateOf(health === "stable" ? "healthy" : health);
  return (
    <Card
      title="Replicas"
      actions={
        isMoving && (
          <Meter share={updated / wanted} tone="busy">
            {updated} of {wanted} on version {version}
          </Meter>
        )
      }
    >
      <Table
        label="replicas"
        rows={worstFirst(replicas, state)}
        keyOf={({ unit }) => unit}
        empty={<Empty title="No replicas" />}
        columns={[
          {
            title: "Replica",
            cell: ({ unit, problem }) => (
              <>
                <strong>{unit}</strong>
                {problem && <small>{visible(problem)}</small>}
              </>
            ),
          },
          { title: "Status", cell: (replica) => <Badge {...state(replica)} /> },
          {
            title: "Version",
            cell: (replica) => (
              <>
                {replica.version} {replica.version !== version && <span class="muted">outgoing</span>}
              </>
            ),
          },
          {
            title: "Machine",
            kind: "optional",
            cell: ({ host, machineId }) =>
              machineId && <a href={linkTo("machines", machineId)}>{visible(host ?? machineId)}</a>,
          },
          { title: "Address", kind: "optional", cell: ({ address }) => <span class="mono">{address}</span> },
          { title: "Restarts", kind: "optional", cell: ({ restarts }) => restarts },
          mayOperate && {
            title: "Logs",
            kind: "end",
            cell: ({ unit, host }) => host !== null && <LogsLink unit={unit} />,
          },
        ]}
      />
    </Card>
  );
}

function Runs({ service, mayOperate }: Props): JSX.Element {
  return (
    <Card title="Runs">
      <Table
        label="runs"
        rows={service.runs}
        keyOf={({ unit }) => unit}
        empty={<Empty title="This job has not run yet" />}
        columns={[
          {
            title: "Run",
            cell: ({ unit, problem }) => (
              <>
                <strong>{unit}</strong>
                {problem && <small>{visible(problem)}</small>}
              </>
            ),
          },
          { title: "Status", cell: ({ state }) => <Badge {...stateOf(state)} /> },
          { title: "Started", cell: ({ startedAt }) => ago(startedAt, Date.now()) },
          {
            title: "Duration",
            kind: "optional",
            cell: ({ startedAt, finishedAt }) => duration((finishedAt ?? Date.now()) - startedAt),
          },
          { title: "Machine", kind: "optional", cell: ({ host }) => visible(host ?? "") },
          mayOperate && { title: "Logs", kind: "end", cell: ({ unit }) => <LogsLink unit={unit} /> },
        ]}
      />
    </Card>
  );
}

function LogsLink({ unit }: { unit: string }): JSX.Element {
  return (
    <a href={linkTo("logs", unit)} aria-label={`Logs of ${unit}`}>
      Logs
    </a>
  );
}

function Versions({ service: { name }, mayOperate }: Props): JSX.Element {
  const live = usePoll(name, 2000, (signal) =>
    call("GET /argosy/v1/services/:name/history", { params: { name }, signal }),
  );
  return (
    <Card title="Versions">
      <Loaded live={live}>
        {({ versions }) =>
          versions.map(({ version, cause, createdAt, outcome, spec }, at) => {
            const changes = diffOf(versions[at + 1]?.spec, spec);
            const running = versions.find((other) => other.outcome === "current")?.spec;
            return (
              <div key={version} class="version">
                <div class="toolbar">
                  <strong>Version {version}</strong>
                  <Badge {...stateOf(outcome)} />
                  <span class="muted">
                    {cause}, {ago(createdAt, Date.now())}
                  </span>
                  {mayOperate && outcome === "superseded" && (
                    <div class="actions">
                      <Action
                        label="Roll back"
                        question={`Roll ${name} back to version ${version}?`}
                        look="danger"
                        run={() => rollBack(name, { version })}
                      >
                        <p>All replicas are replaced. The number of replicas stays as it is.</p>
                        <Diff
                          lines={diffOf(running, { ...spec, replicas: running?.replicas ?? spec.replicas })}
                        />
                      </Action>
                    </div>
                  )}
                </div>
                {changes.length > 0 && (
                  <details open={at === 0}>
                    <summary>
                      {at + 1 < versions.length
                        ? `Changes from version ${versions[at + 1]!.version}`
                        : "Settings"}
                    </summary>
                    <Diff lines={changes} />
                  </details>
                )}
              </div>
            );
          })
        }
      </Loaded>
    </Card>
  );
}
