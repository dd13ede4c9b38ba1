/** The units that are not replicas of a service, and one unit. */
import type { JSX } from "preact";
import { serviceOfName } from "../../apps/spec/model/replica-unit.ts";
import type { AgentStatus, UnitStatus } from "../../cluster/status/document.ts";
import type { UnitOption } from "../../units/core/unit-file.ts";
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
  NameLink,
  Notice,
  Page,
  Unknown,
} from "../components/layout.tsx";
import { Table } from "../components/table.tsx";
import { usePoll } from "../live.ts";
import { failureOfUnit } from "../model/failure.ts";
import { hostsOf, plainUnits, unitState, worstFirst } from "../model/states.ts";
import { visible } from "../model/text.ts";
import { FailureReport } from "./failure.tsx";
import { LogsLink } from "./logs.tsx";
import { Placement } from "./placement.tsx";

export function Units(cluster: Cluster): JSX.Element {
  const empty = (
    <Empty title="No units yet">
      Start one with <code>agent unit start FILE</code>. Replicas are listed under their service.
    </Empty>
  );
  return (
    <Page title="Units">
      <div class="card">
        <Loaded live={cluster.services}>
          {(services) => (
            <UnitTable {...cluster} units={plainUnits(cluster.status, services)} empty={empty} />
          )}
        </Loaded>
      </div>
    </Page>
  );
}

function machineLinks(status: AgentStatus): (id: string) => JSX.Element | null {
  const names = new Map(hostsOf(status).map(({ id, name }) => [id, name]));
  return (id) =>
    id === "" ? null : <a href={linkTo("machines", id)}>{visible(names.get(id) ?? id.slice(0, 8))}</a>;
}

function serviceOf(unit: string, { services }: Cluster): string | undefined {
  const name = serviceOfName(unit);
  return name === null ? undefined : services.data?.find((service) => service.name === name)?.name;
}

export function UnitTable({
  units,
  empty,
  ...cluster
}: Cluster & { units: readonly UnitStatus[]; empty: JSX.Element }): JSX.Element {
  const machineLink = machineLinks(cluster.status);
  const linkOf = (unit: string): string => {
    const service = serviceOf(unit, cluster);
    return service ? linkTo("services", service) : linkTo("units", unit);
  };
  return (
    <Table
      label="units"
      rows={worstFirst(units, unitState)}
      keyOf={({ name }) => name}
      textOf={(unit) => `${unit.name} ${unitState(unit).label}`}
      empty={cluster.status.unavailable?.includes("units") ? <Unknown /> : empty}
      columns={[
        { title: "Name", cell: ({ name }) => <NameLink href={linkOf(name)} text={name} /> },
        { title: "Status", cell: (unit) => <Badge {...unitState(unit)} /> },
        { title: "Host", cell: ({ machine }) => machineLink(machine) },
        { title: "Restarts", cell: restartsOf },
        cluster.mayOperate && { title: "Logs", kind: "end", cell: ({ name }) => <LogsLink unit={name} /> },
      ]}
    />
  );
}

export function Unit({ name, ...cluster }: Cluster & { name: string }): JSX.Element {
  const params = { name };
  const live = usePoll(name, 2000, (signal) =>
    Promise.all([
      call("GET /fleet/v1/units/:name", { params, signal }),
      call("GET /argosy/v1/units/:name/explain", { params, signal }),
    ]),
  );
  const unit = cluster.status.units.find((each) => each.name === name);
  const mayChange = unit && cluster.mayOperate && !serviceOf(name, cluster);
  const set = (desiredState: "loaded" | "launched"): Promise<unknown> =>
    call("PUT /fleet/v1/units/:name", { params, body: { desiredState } });
  const restart = (): Promise<unknown> => set("loaded").then(() => set("launched"));
  const failure = unit && failureOfUnit(unit);
  const actions = mayChange && (
    <>
      <a class="button" href={linkTo("logs", name)}>
        Logs
      </a>
      {unit.desired === "launched" && (
        <Action label="Restart" question={`Restart ${name}?`} run={restart}>
          <p>The unit stops if it runs, and starts again on the same host.</p>
        </Action>
      )}
      {unit.desired === "launched" ? (
        <Action label="Stop" question={`Stop ${name}?`} look="danger" run={() => set("loaded")}>
          <p>The unit stops, and stays loaded on its host.</p>
        </Action>
      ) : (
        <Action label="Start" question={`Start ${name}?`} look="primary" run={() => set("launched")}>
          <p>The unit is scheduled if necessary, and started.</p>
        </Action>
      )}
    </>
  );
  return (
    <Page title={name} parent={["Units", linkTo("units")]} state={unit && unitState(unit)} actions={actions}>
      <Loaded live={live}>
        {([{ options = [] }, explanation]) => (
          <>
            {failure && <FailureReport {...cluster} failure={failure} hasSystemLines />}
            <Notice tone="idle" title={`Placement: ${explanation.reason}`} />
            {unit && (
              <Facts
                facts={[
                  ["Host", machineLinks(cluster.status)(unit.machine) ?? "none"],
                  ["Desired state", unit.desired],
                  [
                    "systemd state",
                    <Current key="state">
                      {unit.active ? visible(`${unit.active} (${unit.sub})`) : "not reported"}
                    </Current>,
                  ],
                  ["Restarts", restartsOf(unit)],
                  ["Exit status", unit.exitStatus],
                ]}
              />
            )}
            {unit && unitState(unit).label === "not placed" && (
              <Placement title="Why it is not placed" hosts={explanation.machines} />
            )}
            <Card title="Unit file">
              <div class="code">{visible(fileText(options))}</div>
            </Card>
          </>
        )}
      </Loaded>
    </Page>
  );
}

function restartsOf(unit: UnitStatus): number | string {
  return unitState(unit).label === "unknown" ? "unknown" : (unit.restarts ?? 0);
}

function fileText(options: readonly UnitOption[]): string {
  const sections = [...Map.groupBy(options, ({ section }) => section)];
  return sections
    .map(([section, own]) => [`[${section}]`, ...own.map(({ name, value }) => `${name}=${value}`)].join("\n"))
    .join("\n\n");
}
