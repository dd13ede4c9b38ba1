/** A project: its card on the overview, and its own page. */

import type { JSX } from "preact";
import { portAddresses } from "../../apps/deploy/projects/core/addresses.ts";
import type { ProjectSummary } from "../../apps/deploy/projects/core/status.ts";
import type { Usage } from "../../apps/monitoring/usage/core/views.ts";
import type { ServiceSummary } from "../../apps/rollout/controller/core/views/views.ts";
import { localName, projectOf } from "../../apps/spec/model/names.ts";
import type { AgentStatus } from "../../cluster/status/document.ts";
import { type Cluster, linkTo } from "../cluster.ts";
import {
  Badge,
  Card,
  Empty,
  Facts,
  Loaded,
  Name,
  NameLink,
  Notice,
  Page,
  StateText,
  UnknownCard,
  useFirst,
} from "../components/layout.tsx";
import { useIsUncertain } from "../freshness.ts";
import { useRoute } from "../live.ts";
import { type Project as ProjectView, projectsOf } from "../model/projects.ts";
import { routeState, serviceState } from "../model/states.ts";
import { count, when } from "../model/text.ts";
import { currentOf } from "../model/usage.ts";
import { HostLossCard } from "./host-loss.tsx";
import { JobsCard } from "./jobs.tsx";
import { ProblemsOf, useProblems } from "./problems.tsx";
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

interface CardProps {
  readonly project: ProjectView;
  readonly usage: Usage | undefined;
  readonly hosts: AgentStatus["hosts"];
}

export function ProjectCard({ project, usage, hosts }: CardProps): JSX.Element {
  const { name, state, services, survival } = project;
  const isUncertain = useIsUncertain();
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
      <Addresses project={project} hosts={hosts} />
      <ul class="members">
        {services.slice(0, servicesMax).map((service) => (
          <li key={service.name} class={isUncertain ? "idle" : serviceState(service).tone}>
            <NameLink href={linkTo("services", service.name)} text={localName(service.name)} />
            <span>{isUncertain ? "unknown" : stateText(service)}</span>
          </li>
        ))}
        {services.length > servicesMax && (
          <li class="idle">
            <a href={linkTo("projects", name)}>and {count(services.length - servicesMax)} more</a>
          </li>
        )}
      </ul>
      <p class="figures">
        Survives a host: <SurvivalText survival={survival} />
      </p>
      <p class="figures">{figures.filter(Boolean).join(" \u00b7 ") || "Usage unknown"}</p>
    </section>
  );
}

function stateText({ status, mode, healthy, wanted }: ServiceSummary): string {
  return mode === "job" ? status : `${status}, ${Math.min(healthy, wanted)} of ${wanted}`;
}

function SurvivalText({ survival }: Pick<ProjectView, "survival">): JSX.Element {
  if (!survival) return <span class="muted">unknown</span>;
  return <StateText tone={survival.survives ? "good" : "warn"} text={survival.text} />;
}

/** Its routes, and then its published ports. */
function Addresses({ project: { routes, services }, hosts }: Omit<CardProps, "usage">): JSX.Element {
  const ofRoutes = routes.map((route) => (
    <li key={route.id}>
      <RouteLink {...route} /> {route.state !== "ready" && <Badge {...routeState(route)} />}
    </li>
  ));
  const ofPorts = portAddresses(services, hosts).map(({ text, isUrl }) => (
    <li key={text}>
      {isUrl ? (
        <a href={text} target="_blank" rel="noreferrer">
          <Name text={text} />
        </a>
      ) : (
        <Name text={text} />
      )}
    </li>
  ));
  const [shown, showAll] = useFirst([...ofRoutes, ...ofPorts], urlsMax);
  return (
    <ul class="urls">
      {shown}
      {showAll && <li>{showAll}</li>}
    </ul>
  );
}

export function Project({
  name,
  services,
  status: agent,
  mayOperate,
}: Cluster & { name: string }): JSX.Element {
  const problems = useProblems();
  const allRoutes = useRoutes();
  const routes = allRoutes.data?.routes.filter(({ service }) => projectOf(service) === name) ?? [];
  const usage = useUsage();
  const summaries = useProjects();
  const details = useRoute("GET /argosy/v1/projects/:name", 5000, { params: { name } });
  const status = details.data;
  const { operation, expiresAt } = summaries?.find((each) => each.name === name) ?? {};
  const project = projectsOf(services.data ?? [], summaries, routes).find((each) => each.name === name);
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
              <ProblemsOf
                live={problems}
                includes={(problem) => problem.project === name}
                status={agent}
                mayOperate={mayOperate}
              />
              <Facts
                facts={[
                  [
                    "Address",
                    project.routes.length > 0 || project.services.some(({ published }) => published) ? (
                      <Addresses key="addresses" project={project} hosts={agent.hosts} />
                    ) : null,
                  ],
                  ["Survives a host", <SurvivalText key="survival" survival={project.survival} />],
                ]}
              />
              <Card title="Services">
                <ServiceTable services={project.services} usage={usage} />
              </Card>
              <JobsCard services={project.services} mayOperate={mayOperate} />
              {routes.length > 0 && (
                <Card title="Routes">
                  <RouteTable routes={routes} />
                </Card>
              )}
              <UnknownCard title="Routes" live={allRoutes} />
              <UnknownCard title="Releases" live={details} />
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
