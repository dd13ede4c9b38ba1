/** One service: its rollout replica by replica, its placement, its versions, and the actions on it. */
import type { JSX } from "preact";
import type { Usage } from "../../apps/monitoring/usage/core/views.ts";
import type { DeployResponse, ServiceStatus } from "../../apps/rollout/controller/core/views/views.ts";
import { primaryText } from "../../apps/rollout/controller/core/views/views.ts";
import { serviceDomain } from "../../apps/spec/model/endpoints.ts";
import { serviceLimits } from "../../apps/spec/model/spec.ts";
import { call } from "../api.ts";
import { type Cluster, linkTo } from "../cluster.ts";
import { Action } from "../components/action.tsx";
import {
  Badge,
  Card,
  Current,
  Empty,
  Facts,
  Loaded,
  Meter,
  Name,
  NameLink,
  Notice,
  Page,
  StrongName,
} from "../components/layout.tsx";
import { type Column, Table } from "../components/table.tsx";
import { useRoute } from "../live.ts";
import { failureOf } from "../model/failure.ts";
import { serviceState, stateOf, worstFirst } from "../model/states.ts";
import { ago, duration, sentence, visible } from "../model/text.ts";
import { Events } from "./events.tsx";
import { FailureReport } from "./failure.tsx";
import { LogsLink } from "./logs.tsx";
import { Placement } from "./placement.tsx";
import { ServiceRoutes } from "./routes.tsx";
import { Cpu, Memory, UsageCharts, useUsage } from "./usage.tsx";
import { Versions } from "./versions.tsx";
import { VolumesOf } from "./volumes.tsx";

interface Props {
  readonly service: ServiceStatus;
  readonly mayOperate: boolean;
}

function restart(name: string): Promise<unknown> {
  return call("POST /argosy/v1/services/:name/restart", { params: { name } });
}

function scale(name: string, form: FormData, options: { dryRun?: true } = {}): Promise<DeployResponse> {
  const body = { replicas: Number(form.get("replicas")), ...options };
  return call("POST /argosy/v1/services/:name/scale", { params: { name }, body });
}

function abort(name: string, version: number): Promise<unknown> {
  return call("POST /argosy/v1/services/:name/rollback", { params: { name }, body: { abort: version } });
}

export function Service({ name, status, mayOperate }: Cluster & { name: string }): JSX.Element {
  const params = { name };
  const live = useRoute("GET /argosy/v1/services/:name", 1000, { params, query: { spares: true } });
  const usage = useUsage();
  const current = live.error?.status === 404 ? undefined : live.data;
  const isWaiting = current?.replicas.some(({ host }) => host === null);
  const explanation = useRoute(isWaiting ? "GET /argosy/v1/services/:name/explain" : null, 2000, { params });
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
            <Problems service={service} status={status} mayOperate={mayOperate} />
            <Facts
              facts={[
                ["Version", service.version ?? "none"],
                [
                  "Healthy",
                  service.mode === "job" ? null : (
                    <Current key="count">{`${Math.min(service.healthy, service.wanted)} of ${service.wanted}`}</Current>
                  ),
                ],
                ["Primary", visible(primaryText(service.replicas) ?? "") || null],
                ["Next run", service.nextRunAt && `in ${duration(service.nextRunAt - Date.now())}`],
                ["Restarts", service.restarts],
                ["DNS name", service.address && <Name key="name" text={`${name}.${serviceDomain}`} />],
                ["Virtual IP", service.address],
                ["Published", service.ports.join(", ") || null],
              ]}
            />
            {service.mode === "job" ? (
              <Runs service={service} mayOperate={mayOperate} />
            ) : (
              <Rollout service={service} usage={usage} mayOperate={mayOperate} />
            )}
            {isWaiting && (
              <Placement
                title="Why a replica is not placed"
                hosts={explanation.data?.hosts}
                error={explanation.error}
              />
            )}
            {service.mode !== "job" && <ServiceRoutes service={name} />}
            <UsageCharts of={{ service: service.name }} usage={usage} mayOperate={mayOperate} />
            <VolumesOf includes={({ services }) => services.includes(service.name)} />
            <Versions service={service} mayOperate={mayOperate} />
            <Events service={name} />
          </>
        )}
      </Loaded>
    </Page>
  );
}

function Actions(service: ServiceStatus): JSX.Element {
  const { name, mode, wanted, nextRunAt, rollout, version, replicas, isOnEveryHost } = service;
  // The server rejects a restart or a new count during a rollout.
  const isSettled = version !== null && ["deployed", "rolled-back"].includes(rollout.phase);
  return (
    <>
      <a class="button" href={linkTo("logs", name)}>
        Logs
      </a>
      {replicas.some(({ host }) => host !== null) && (
        <a class="button" href={linkTo("terminal", name)}>
          Terminal
        </a>
      )}
      {["waiting", "rolling", "ready", "paused"].includes(rollout.phase) && (
        <Action
          label="Abort rollout"
          question={`Abort the rollout of ${name}?`}
          look="danger"
          run={() => abort(name, rollout.version)}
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
        : isSettled && (
            <>
              <Action label="Restart" question={`Restart ${name}?`} look="danger" run={() => restart(name)}>
                <p>All replicas are replaced, following the service's rollout settings.</p>
              </Action>
              {!isOnEveryHost && (
                <Action
                  label="Scale"
                  question={`Scale ${name}`}
                  look="primary"
                  plan={(form) => scale(name, form, { dryRun: true })}
                  run={(form) => scale(name, form)}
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
              )}
            </>
          )}
    </>
  );
}

function Problems({ service, status, mayOperate }: Props & Pick<Cluster, "status">): JSX.Element {
  const failure = failureOf(service);
  const [warning, ...others] = service.warnings;
  return (
    <>
      {failure && <FailureReport failure={failure} status={status} mayOperate={mayOperate} />}
      {warning && (
        <Notice tone="warn" title={sentence(warning)}>
          {others.length > 0 && others.map((text) => <small key={text}>{visible(sentence(text))}</small>)}
        </Notice>
      )}
    </>
  );
}

function Rollout({
  service: { replicas, rollout, version, updated, wanted },
  usage,
  mayOperate,
}: Props & { usage: Usage | undefined }): JSX.Element {
  const measured = new Map(usage?.replicas.map((each) => [each.unit, each]));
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
          { title: "Replica", ...unitColumn },
          { title: "Status", cell: (replica) => <Badge {...state(replica)} /> },
          {
            title: "Version",
            cell: (replica) => (
              <>
                {replica.version} {replica.version !== version && <span class="muted">outgoing</span>}
              </>
            ),
          },
          { title: "Slot", cell: ({ slot }) => slot },
          {
            title: "Host",
            cell: ({ host, machineId, address }) =>
              machineId && (
                <>
                  <NameLink href={linkTo("machines", machineId)} text={host ?? machineId} />
                  <small class="amount">{address}</small>
                </>
              ),
          },
          { title: "CPUs", cell: ({ unit }) => <Cpu of={measured.get(unit)} /> },
          { title: "Memory", cell: ({ unit }) => <Memory of={measured.get(unit)} /> },
          { title: "Restarts", cell: ({ restarts }) => restarts },
          mayOperate && {
            title: "Logs and terminal",
            kind: "end",
            cell: ({ unit, host }) =>
              host !== null && (
                <>
                  <LogsLink unit={unit} />{" "}
                  <a href={linkTo("terminal", replicaName(unit))} aria-label={`Terminal in ${unit}`}>
                    Terminal
                  </a>
                </>
              ),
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
          { title: "Run", ...unitColumn },
          {
            title: "Status",
            cell: ({ state }) => <Badge {...stateOf(state)} isFinal={state !== "running"} />,
          },
          { title: "Started", cell: ({ startedAt }) => ago(startedAt, Date.now()) },
          {
            title: "Duration",
            cell: ({ startedAt, finishedAt }) => duration((finishedAt ?? Date.now()) - startedAt),
          },
          { title: "Host", cell: ({ host }) => visible(host ?? "") },
          mayOperate && { title: "Logs", kind: "end", cell: ({ unit }) => <LogsLink unit={unit} /> },
        ]}
      />
    </Card>
  );
}

function replicaName(unit: string): string {
  return unit.replace(/\.service$/, "");
}

const unitColumn: Omit<Column<{ readonly unit: string; readonly problem: string | null }>, "title"> = {
  cell: ({ unit }) => <StrongName text={replicaName(unit)} />,
  note: ({ problem }) => problem,
};
