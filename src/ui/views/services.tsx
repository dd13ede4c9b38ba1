import type { JSX } from "preact";
import type { Usage } from "../../apps/monitoring/usage/core/views.ts";
import type { ServiceSummary } from "../../apps/rollout/controller/core/views/views.ts";
import { type Cluster, linkTo } from "../cluster.ts";
import { Badge, Empty, Loaded, Meter, Name, NameLink, Page } from "../components/layout.tsx";
import { Table } from "../components/table.tsx";
import { serviceState, worstFirst } from "../model/states.ts";
import { Cpu, Memory, useUsage } from "./usage.tsx";

export function Services({ services }: Cluster): JSX.Element {
  const usage = useUsage();
  return (
    <Page title="Services">
      <div class="card">
        <Loaded live={services}>{(list) => <ServiceTable services={list} usage={usage} hasFilter />}</Loaded>
      </div>
    </Page>
  );
}

export function ServiceTable({
  services,
  usage,
  hasFilter,
}: {
  services: readonly ServiceSummary[];
  usage: Usage | undefined;
  hasFilter?: boolean;
}): JSX.Element {
  const measured = new Map(usage?.services.map((each) => [each.name, each]));
  return (
    <Table
      label="services"
      rows={worstFirst(services, serviceState)}
      keyOf={({ name }) => name}
      textOf={hasFilter && (({ name, status, image }) => `${name} ${status} ${image ?? ""}`)}
      empty={
        <Empty title="No services yet">
          Deploy a unit, Quadlet or Compose file with <code>agent deploy FILE</code>.
        </Empty>
      }
      columns={[
        {
          title: "Name",
          cell: ({ name, image }) => (
            <>
              <NameLink href={linkTo("services", name)} text={name} />
              {image && (
                <small>
                  <Name text={image} />
                </small>
              )}
            </>
          ),
        },
        { title: "Status", cell: (service) => <Badge {...serviceState(service)} /> },
        { title: "Healthy replicas", cell: (service) => <Replicas {...service} /> },
        { title: "CPUs", cell: ({ name }) => <Cpu of={measured.get(name)} /> },
        { title: "Memory", cell: ({ name }) => <Memory of={measured.get(name)} /> },
        { title: "Version", cell: ({ version }) => version ?? "none" },
        { title: "Restarts", cell: ({ restarts }) => restarts },
      ]}
    />
  );
}

function Replicas({ mode, healthy, wanted }: ServiceSummary): JSX.Element {
  if (mode === "job") return <span class="muted">job</span>;
  return (
    <Meter share={healthy / wanted} tone={healthy >= wanted ? "good" : "warn"}>
      {Math.min(healthy, wanted)} of {wanted}
    </Meter>
  );
}
