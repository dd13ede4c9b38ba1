/** A project: its card on the overview, and its own page. */

import type { JSX } from "preact";
import type { ProjectSummary } from "../../apps/projects/core/status.ts";
import { localName, projectOf } from "../../apps/spec/names.ts";
import type { Usage } from "../../apps/usage/core/views.ts";
import { type Cluster, linkTo } from "../cluster.ts";
import { Badge, Card, Empty, Loaded, NameLink, Notice, Page } from "../components/layout.tsx";
import { useRoute } from "../live.ts";
import { type Project as ProjectView, projectsOf } from "../model/projects.ts";
import { routeState, serviceState } from "../model/states.ts";
import { count, plural, when } from "../model/text.ts";
import { currentOf } from "../model/usage.ts";
import { HostLossCard } from "./host-loss.tsx";
import { JobsCard } from "./jobs.tsx";
import { ReleasesCard } from "./releases.tsx";
import { RouteLink, RouteTable, useRoutes } from "./routes.tsx";
import { ServiceTable } from "./services.tsx";
import { cpuText, sizeText, UsageCharts, useUsage } from "./usage.tsx";
import { VolumesOf } from "./volumes.tsx";

const servicesMax = 5;
const urlsMax = 3;

export function useProjects(): readonly ProjectSummary[] | undefined {
  const { data, error } = useRoute("GET /argosy/v1/projects", 2000);
  return error ? undefined : data?.projects;
}

export function ProjectCard({
  project: { name, state, services, routes },
  usage,
}: {
  project: ProjectView;
  usage: Usage | undefined;
}): JSX.Element {
  const {
    cpuMillis = null,
    memoryBytes = null,
    requestsPerSecond = null,
  } = usage ? currentOf(usage, { project: name }) : {};
  const figures = [
    cpuMillis !== null && `${cpuText(cpuMillis)} CPUs`,
    memoryBytes !== null && sizeText(memoryBytes),
    requestsPerSecond !== null && `${count(requestsPerSecond)} requests/s`,
  ];
  return (
    <section class="card project">
      <div class="card-head">
        <h2>
          <NameLink href={linkTo("projects", name)} text={name} />
        </h2>
        <div class="actions">
          <Badge {...state} />
        </div>
      </div>
      <ul class="urls">
        {routes.slice(0, urlsMax).map((route) => (
          <li key={route.id}>
            <RouteLink {...route} /> {route.state !== "ready" && <Badge {...routeState(route)} />}
          </li>
        ))}
        {routes.length > urlsMax && <li class="muted">and {plural(routes.length - urlsMax, "more URL")}</li>}
      </ul>
      <ul class="members">
        {services.slice(0, servicesMax).map((service) => (
          <li key={service.name} class={serviceState(service).tone}>
            <NameLink href={linkTo("services", service.name)} text={localName(service.name)} />
            <span>
              {service.status}
              {service.mode !== "job" &&
                `, ${Math.min(service.healthy, service.wanted)} of ${service.wanted}`}
            </span>
          </li>
        ))}
        {services.length > servicesMax && (
          <li class="idle">
            <a href={linkTo("projects", name)}>and {count(services.length - servicesMax)} more</a>
          </li>
        )}
      </ul>
      <p class="figures">{figures.filter(Boolean).join(" \u00b7 ") || "No usage measured"}</p>
    </section>
  );
}

export function Project({ name, services, mayOperate }: Cluster & { name: string }): JSX.Element {
  const routes = useRoutes().data?.routes.filter(({ service }) => projectOf(service) === name) ?? [];
  const usage = useUsage();
  const summaries = useProjects();
  const { data: status } = useRoute("GET /argosy/v1/projects/:name", 5000, { params: { name } });
  const { operation, expiresAt } = summaries?.find((each) => each.name === name) ?? {};
  const project = projectsOf(services.data ?? [], summaries).find((each) => each.name === name);
  return (
    <Page
      title={name}
      parent={["Overview", "#/"]}
      state={project?.state}
      actions={
        operation && <a href={linkTo("operations", String(operation))}>Operation {operation} is running</a>
      }
    >
      {expiresAt && (
        <Notice tone="warn" title="This project has a lifetime">
          It is deleted with its data {when(expiresAt)}, unless it is deployed again.
        </Notice>
      )}
      <Loaded live={services}>
        {() =>
          project ? (
            <>
              <Card title="Services">
                <ServiceTable services={project.services} usage={usage} />
              </Card>
              <JobsCard services={project.services} mayOperate={mayOperate} />
              {routes.length > 0 && (
                <Card title="Routes">
                  <RouteTable routes={routes} />
                </Card>
              )}
              <ReleasesCard status={status} mayOperate={mayOperate} />
              <HostLossCard status={status} />
              <UsageCharts of={{ project: name }} usage={usage} mayOperate={mayOperate} />
            </>
          ) : (
            <Empty title="This project has no services" />
          )
        }
      </Loaded>
      <VolumesOf includes={({ id }) => projectOf(id.split(/[/:]/)[0]!) === name} />
    </Page>
  );
}
