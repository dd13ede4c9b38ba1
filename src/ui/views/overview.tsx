/** The first page: recent outages, what needs attention, the projects with their addresses, and the cluster's usage. */
import type { JSX } from "preact";
import { type Cluster, linkTo } from "../cluster.ts";
import { Icon } from "../components/icon.tsx";
import { Empty, Loaded, Page, UnknownCard, useFirst } from "../components/layout.tsx";
import { useHasLeader, useIsUncertain } from "../freshness.ts";
import type { Live } from "../live.ts";
import { projectsOf } from "../model/projects.ts";
import { hostsOf } from "../model/states.ts";
import { count, plural, visible } from "../model/text.ts";
import { findingsOf, lossOf, verdictOf } from "../model/verdict.ts";
import { Events } from "./events.tsx";
import { Findings, Outages, Planned, useProblems } from "./problems.tsx";
import { ProjectCard, useProjects } from "./project.tsx";
import { useRoutes } from "./routes.tsx";
import { UsageCharts, useUsage } from "./usage.tsx";

const projectsMax = 12;

export function Overview({ status, services, mayOperate }: Cluster): JSX.Element {
  const overview = useProblems();
  const routes = useRoutes();
  const summaries = useProjects();
  const usage = useUsage();
  const isUncertain = useIsUncertain();
  const hasLeader = useHasLeader();
  const [projects, showAll] = useFirst(
    projectsOf(services.data ?? [], summaries, routes.data?.routes),
    projectsMax,
  );
  if ([services, overview, routes].some(({ data, error }) => !data && !error))
    return <Loaded live={{}}>{() => null}</Loaded>;
  const current = <Data,>({ data, error }: Live<Data>): Data | undefined =>
    error || isUncertain ? undefined : data;
  const problems = current(overview)?.problems;
  // Without a leader, the status itself is still current.
  const known = isUncertain && hasLeader ? { ...status, findings: { problems: [], warnings: [] } } : status;
  const { tone, headline } = verdictOf(known, {
    problems,
    services: current(services),
    routes: current(routes)?.routes,
  });
  const findings = findingsOf(known, problems);
  const hosts = hostsOf(status);
  const up = hosts.filter(
    ({ name, state }) => state.tone !== "bad" && state.tone !== "warn" && !lossOf(name, problems),
  );
  return (
    <Page
      title="Overview"
      actions={
        <a href={linkTo("machines")}>
          {isUncertain
            ? plural(hosts.length, "host")
            : `${count(up.length)} of ${plural(hosts.length, "host")} up`}
        </a>
      }
    >
      <Outages outages={overview.data?.outages ?? []} />
      <section class={`card verdict ${tone}`}>
        <h2 aria-live="polite">
          <Icon name={tone} />
          {visible(headline)}
        </h2>
        {findings.length > 0 && <Findings findings={findings} status={status} mayOperate={mayOperate} />}
      </section>
      {hasLeader && <UnknownCard title="Problems" live={overview} />}
      <Planned planned={current(overview)?.planned ?? []} />
      <UnknownCard title="Projects" live={services} />
      {services.data?.length === 0 && (
        <div class="card">
          <Empty title="No applications yet">
            Deploy a Compose, Quadlet or unit file with <code>agent deploy FILE</code>.
          </Empty>
        </div>
      )}
      {projects.length > 0 && (
        <div class="projects">
          {projects.map((project) => (
            <ProjectCard key={project.name} project={project} usage={usage} hosts={status.hosts} />
          ))}
        </div>
      )}
      {showAll}
      <UsageCharts title="Usage of all hosts" of={{}} usage={usage} mayOperate={mayOperate} />
      <Events />
    </Page>
  );
}
