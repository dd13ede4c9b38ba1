/** What runs where, and what each machine uses and has reserved. */
import type { JSX } from "preact";
import type { HostUsage } from "../../apps/usage/core/views.ts";
import type { Resources } from "../../status/document.ts";
import { drainingKey } from "../../units/core/report.ts";
import { call } from "../api.ts";
import { type Cluster, linkTo } from "../cluster.ts";
import { Action } from "../components/action.tsx";
import { Badge, Card, Empty, Facts, NameLink, Page } from "../components/layout.tsx";
import { Table } from "../components/table.tsx";
import { type Host, hostsOf, worstFirst } from "../model/states.ts";
import { count, plural, visible } from "../model/text.ts";
import { UnitTable } from "./units.tsx";
import { Amount, Cpu, cpuText, Memory, sizeText, UsageCharts, useUsage } from "./usage.tsx";

export function Machines({ status, mayOperate }: Cluster): JSX.Element {
  const measured = new Map(useUsage()?.hosts.map((host) => [host.machineId, host]));
  return (
    <Page title="Machines">
      <div class="card">
        <Table
          label="machines"
          rows={worstFirst(hostsOf(status), ({ state }) => state)}
          keyOf={({ id }) => id}
          textOf={(host) =>
            `${host.name} ${host.address} ${host.role} ${host.state.label} ${metadataOf(host)}`
          }
          empty={<Empty title="No machine is reporting" />}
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
            { title: "Status", cell: ({ state }) => <Badge {...state} /> },
            { title: "CPUs used", cell: ({ id }) => <Cpu of={measured.get(id)} /> },
            { title: "Memory used", kind: "optional", cell: ({ id }) => <Memory of={measured.get(id)} /> },
            { title: "Fullest disk", kind: "optional", cell: ({ id }) => fullestDisk(measured.get(id)) },
            { title: "Units", kind: "optional", cell: ({ machine }) => machine && count(machine.units) },
            mayOperate && { title: "Actions", kind: "end", cell: (host) => <Drain {...host} /> },
          ]}
        />
      </div>
    </Page>
  );
}

export function Machine({ id, ...cluster }: Cluster & { id: string }): JSX.Element {
  const parent = ["Machines", linkTo("machines")] as const;
  const host = hostsOf(cluster.status).find((each) => each.id === id);
  const usage = useUsage();
  const measured = usage?.hosts.find(({ machineId }) => machineId === id);
  if (!host)
    return (
      <Page title="Not found" parent={parent}>
        <Empty title="The cluster has no such machine">It may have left or been removed.</Empty>
      </Page>
    );
  return (
    <Page
      title={host.name}
      parent={parent}
      state={host.state}
      actions={cluster.mayOperate && <Drain {...host} />}
    >
      <Facts
        facts={[
          ["Role", host.role],
          ["Address", visible(host.address)],
          ["Version", visible(host.version) || null],
          ["CPUs reserved", reserved(host, "cpuMillis")],
          ["Memory reserved", reserved(host, "memoryBytes")],
          ["Fullest disk", fullestDisk(measured)],
        ]}
      />
      {host.machine && <UsageCharts of={{ host: id }} usage={usage} mayOperate={cluster.mayOperate} />}
      <Card title="Units and replicas">
        <UnitTable
          {...cluster}
          units={cluster.status.units.filter(({ machine }) => machine === id)}
          empty={<Empty title="Nothing is scheduled to this machine" />}
        />
      </Card>
      <Card title="Identity and metadata">
        <div class="code">{visible(`machine ID: ${id}\n${metadataOf(host)}`.trim())}</div>
      </Card>
    </Page>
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
      <p>The machine accepts units again. Those that have moved stay where they are.</p>
    </Action>
  ) : (
    <Action label="Drain" question={`Drain ${name}?`} look="danger" run={() => patch("add")}>
      <p>
        The machine has {plural(machine.units, "unit")}. It accepts no new ones, and those that fit elsewhere
        move.
      </p>
    </Action>
  );
}
