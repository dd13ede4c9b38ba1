/** The first page: what needs attention, the projects with their URLs, and the cluster's usage. */
import type { JSX } from "preact";
import { type Cluster, linkTo } from "../cluster.ts";
import { Icon } from "../components/icon.tsx";
import { Advice, Empty, Loaded, Page } from "../components/layout.tsx";
import { type Live, useRoute } from "../live.ts";
import { projectsOf } from "../model/projects.ts";
import { hostsOf } from "../model/states.ts";
import { count, plural, visible } from "../model/text.ts";
import { type Finding, verdictOf } from "../model/verdict.ts";
import { Events } from "./events.tsx";
import { ProjectCard, useProjects } from "./project.tsx";
import { useRoutes } from "./routes.tsx";
import { UsageCharts, useUsage } from "./usage.tsx";

const findingsMax = 8;
const projectsMax = 12;

export function Overview({ status, services, mayOperate }: Cluster): JSX.Element {
  const problems = useRoute("GET /argosy/v1/problems", 2000);
  const routes = useRoutes();
  const summaries = useProjects();
  const usage = useUsage();
  // Without a leader these lists only time out, and the verdict must not wait for that.
  if (status.cluster.leader !== null && [services, problems].some(({ data, error }) => !data && !error))
    return <Loaded live={{}}>{() => null}</Loaded>;
  const { tone, headline, findings } = verdictOf(status, {
    problems: listOf(problems, problems.data?.problems),
    services: listOf(services, services.data),
    routes: listOf(routes, routes.data?.routes),
  });
  const projects = projectsOf(services.data ?? [], summaries, routes.data?.routes);
  const hosts = hostsOf(status);
  return (
    <Page
      title="Overview"
      actions={
        <a href={linkTo("machines")}>
          {count(hosts.filter(({ state }) => state.tone !== "bad" && state.tone !== "warn").length)} of{" "}
          {plural(hosts.length, "machine")} up
        </a>
      }
    >
      <section class={`card verdict ${tone}`}>
        <h2 aria-live="polite">
          <Icon name={tone} />
          {visible(headline)}
        </h2>
        {findings.length > 0 && <Findings findings={findings} />}
      </section>
      {services.data?.length === 0 && (
        <div class="card">
          <Empty title="No applications yet">
            Deploy a Compose, Quadlet or unit file with <code>agent deploy FILE</code>.
          </Empty>
        </div>
      )}
      {projects.length > 0 && (
        <div class="projects">
          {projects.slice(0, projectsMax).map((project) => (
            <ProjectCard key={project.name} project={project} usage={usage} />
          ))}
        </div>
      )}
      {projects.length > projectsMax && (
        <p>
          <a href={linkTo("services")}>And {plural(projects.length - projectsMax, "more project")}</a>
        </p>
      )}
      <UsageCharts title="Usage of all machines" of={{}} usage={usage} mayOperate={mayOperate} />
      <Events />
    </Page>
  );
}

function listOf<Item>({ error }: Live<unknown>, items: readonly Item[] = []): readonly Item[] | string {
  return error?.message ?? items;
}

function Findings({ findings }: { findings: readonly Finding[] }): JSX.Element {
  return (
    <ul>
      {findings.slice(0, findingsMax).map(({ tone, problem, advice, link }) => (
        <li key={problem} class={tone}>
          {link ? <a href={link}>{visible(problem)}</a> : <strong>{visible(problem)}</strong>}
          <p>
            <Advice text={advice} />
          </p>
        </li>
      ))}
      {findings.length > findingsMax && (
        <li class="idle">
          And {count(findings.length - findingsMax)} more. The lists of services, units and machines show
          problems first.
        </li>
      )}
    </ul>
  );
}
