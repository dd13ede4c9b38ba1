/** What runs where, and what each machine uses and has reserved. */
import type { JSX } from "preact";
import type { HostUsage } from "../../apps/monitoring/usage/core/views.ts";
import { localTimeText } from "../../base/duration.ts";
import { type HostDrain, undrainEffect } from "../../cluster/status/core/drain.ts";
import type { Resources } from "../../cluster/status/document.ts";
import { drainingKey } from "../../units/core/report.ts";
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
  StrongName,
  useFirst,
} from "../components/layout.tsx";
import { Table } from "../components/table.tsx";
import { useIsUncertain } from "../freshness.ts";
import { useRoute } from "../live.ts";
import { type Host, hostsOf, worstFirst } from "../model/states.ts";
import { ago, count, sentence, visible } from "../model/text.ts";
import { lossOf } from "../model/verdict.ts";
import { ProblemsOf, useProblems } from "./problems.tsx";
import { UnitTable } from "./units.tsx";
import { Amount, Cpu, cpuText, Memory, sizeText, UsageCharts, useUsage } from "./usage.tsx";
import { VolumesOf } from "./volumes.tsx";

export function Machines({ status, mayOperate }: Cluster): JSX.Element {
  const measured = new Map(useUsage()?.hosts.map((host) => [host.machineId, host]));
  const isUncertain = useIsUncertain();
  return (
    <Page
      title="Hosts"
      actions={status.quorum && !isUncertain && <span class="muted">{visible(status.quorum.text)}</span>}
    >
      <div class="card">
        <Table
          label="hosts"
          rows={worstFirst(hostsOf(status), ({ state }) => state)}
          keyOf={({ id }) => id}
          textOf={(host) =>
            `${host.name} ${host.address} ${host.role} ${host.state.label} ${metadataOf(host)}`
          }
          empty={<Empty title="No host is reporting" />}
          columns={[
            {
              title: "Name",
              cell: ({ id, name, role, address }) => (
                <>
                  <NameLink href={linkTo("machines", id)} text={name} />
                  <small>
                    {role}, <span class="amount">{visible(address)}</span>
                  </small>
                </>
              ),
            },
            {
              title: "Status",
              cell: ({ state }) => <Badge {...state} />,
              note: (host) => (isUncertain ? null : remarksOf(host)),
            },
            { title: "CPUs used", cell: ({ id }) => <Cpu of={measured.get(id)} /> },
            { title: "Memory used", cell: ({ id }) => <Memory of={measured.get(id)} /> },
            { title: "Fullest disk", cell: ({ id }) => fullestDisk(measured.get(id)) },
            { title: "Units", cell: ({ machine }) => machine && <Current>{count(machine.units)}</Current> },
            mayOperate && { title: "Actions", kind: "end", cell: (host) => <Drain {...host} /> },
          ]}
        />
      </div>
    </Page>
  );
}

export function Machine({ id, ...cluster }: Cluster & { id: string }): JSX.Element {
  const parent = ["Hosts", linkTo("machines")] as const;
  const host = hostsOf(cluster.status).find((each) => each.id === id);
  const usage = useUsage();
  const problems = useProblems();
  const isUncertain = useIsUncertain();
  const measured = usage?.hosts.find(({ machineId }) => machineId === id);
  if (!host)
    return (
      <Page title="Host" parent={parent}>
        <Empty title="The cluster has no such host">It may have left or been removed.</Empty>
      </Page>
    );
  return (
    <Page
      title={host.name}
      parent={parent}
      state={host.state}
      actions={cluster.mayOperate && <Drain {...host} />}
    >
      <ProblemsOf
        live={problems}
        {...cluster}
        includes={({ subject, project }) => project === null && subject === host.name}
      />
      {host.drain && !isUncertain && <DrainCard {...host.drain} />}
      {host.needsReboot && !isUncertain && (
        <Notice tone="warn" title={`${host.name} needs a reboot`}>
          Run <code>agent machine reboot {visible(host.name)}</code>.
        </Notice>
      )}
      <Facts
        facts={[
          [
            "Last contact",
            host.state.tone === "bad" || host.state.label === "suspect"
              ? lastContact(host, lossOf(host.name, problems.data?.problems)?.since)
              : null,
          ],
          ["Role", host.role],
          ["Address", visible(host.address)],
          ["Version", visible(host.version) || null],
          ["CPUs reserved", reserved(host, "cpuMillis")],
          ["Memory reserved", reserved(host, "memoryBytes")],
          ["Fullest disk", fullestDisk(measured)],
        ]}
      />
      <VolumesOf includes={({ machineId }) => machineId === id} />
      {host.role !== "witness" && (
        <UsageCharts of={{ host: id }} usage={usage} mayOperate={cluster.mayOperate} />
      )}
      <Card title="Units and replicas">
        <UnitTable
          {...cluster}
          units={cluster.status.units.filter(({ machine }) => machine === id)}
          empty={<Empty title="Nothing is scheduled to this host" />}
        />
      </Card>
      <Card title="Identity and metadata">
        <div class="code">{visible(`machine ID: ${id}\n${metadataOf(host)}`.trim())}</div>
      </Card>
    </Page>
  );
}

function remarksOf({ drain, needsReboot }: Host): string {
  return [drain?.text, needsReboot && "needs a reboot"].filter(Boolean).join("; ");
}

/** A new leader counts from its own start, while the problem keeps its time. */
function lastContact({ lastContactMs }: Host, lostAt = Number.POSITIVE_INFINITY): string {
  const time = lastContactMs === null ? lostAt : Math.min(lostAt, Date.now() - lastContactMs);
  if (time === Number.POSITIVE_INFINITY) return "unknown";
  return `${localTimeText(time).slice(0, -3)}, ${ago(time, Date.now())}`;
}

function DrainCard({ operation, text, maySwitchOff, moving, stays }: HostDrain): JSX.Element {
  const link = operation !== null && (
    <a href={linkTo("operations", String(operation))}>Operation {operation}</a>
  );
  return (
    <Card title="Drain" actions={link}>
      <Notice tone={maySwitchOff ? "good" : "warn"} title={text} />
      <Table
        label="units that have not left"
        rows={[
          ...stays.map(({ unit, reason }) => ({ unit, text: `stays: ${reason}` })),
          ...moving.map(({ unit, waitsFor }) => ({ unit, text: waitsFor ? `waits: ${waitsFor}` : "Moving" })),
        ]}
        keyOf={({ unit }) => unit}
        columns={[
          { title: "Unit", cell: ({ unit }) => <StrongName text={unit} /> },
          { title: "State", cell: (row) => visible(sentence(row.text)) },
        ]}
      />
    </Card>
  );
}

function metadataOf({ machine }: Host): string {
  return Object.entries(machine?.metadata ?? {})
    .map((pair) => pair.join("="))
    .join("\n");
}

function reserved({ machine }: Host, resource: keyof Resources): JSX.Element | null {
  if (!machine?.capacity) return null;
  const text = resource === "cpuMillis" ? cpuText : sizeText;
  return <Amount used={machine.reserved?.[resource] ?? 0} limit={machine.capacity[resource]} text={text} />;
}

function fullestDisk(host: HostUsage | undefined): JSX.Element | null {
  const [disk] =
    host?.disks.toSorted((a, b) => b.usedBytes / b.totalBytes - a.usedBytes / a.totalBytes) ?? [];
  return disk ? <Amount used={disk.usedBytes} limit={disk.totalBytes} text={sizeText} /> : null;
}

function Drain({ id, name, machine }: Host): JSX.Element | null {
  if (!machine) return null;
  const patch = (op: "add" | "remove"): Promise<unknown> =>
    call("PATCH /fleet/v1/machines", {
      body: [{ op, path: `/${id}/metadata/${drainingKey}`, value: { value: op === "add" ? "true" : "" } }],
    });
  return machine.draining ? (
    <Action label="Undrain" question={`Undrain ${name}?`} run={() => patch("remove")}>
      <p>The host accepts units again. {undrainEffect}</p>
    </Action>
  ) : (
    <Action label="Drain" question={`Drain ${name}?`} look="danger" run={() => patch("add")}>
      <p>The host accepts no new units, and those that fit elsewhere move.</p>
      <Staying id={id} />
    </Action>
  );
}

const stayingMax = 6;

/** The replicas that a drain would leave on the machine. */
function Staying({ id }: { id: string }): JSX.Element {
  const live = useRoute("GET /argosy/v1/machines/:id/replicas", 5000, { params: { id } });
  const [shown, showAll] = useFirst(
    live.data?.replicas.filter(({ tiedBy }) => tiedBy !== null) ?? [],
    stayingMax,
  );
  return (
    <Loaded live={live}>
      {() => (
        <>
          {shown.map(({ unit, tiedBy }) => (
            <p key={unit} class="consequence">
              {visible(`${unit} stays: ${tiedBy}`)}
            </p>
          ))}
          {showAll}
        </>
      )}
    </Loaded>
  );
}
