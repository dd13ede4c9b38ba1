/** The headline of the overview, and the page to which a problem leads. The problems and their advice are the server's. */

import { adviceOf, type ClusterProblem, isListed } from "../../apps/monitoring/alerts/core/views.ts";
import type { ServiceSummary } from "../../apps/rollout/controller/core/views/views.ts";
import type { RouteView } from "../../apps/traffic/ingress/core/views.ts";
import type { AgentStatus } from "../../cluster/status/document.ts";
import { linkTo } from "../cluster.ts";
import { hostsOf, plainUnits, routeState, serviceState, type Tone, unitState, worstFirst } from "./states.ts";
import { plural } from "./text.ts";

export interface Finding {
  readonly tone: Tone;
  readonly message: string;
  readonly advice: string;
  /** Absent for a problem that only the connected server knows. */
  readonly problem?: ClusterProblem;
  /** The problems that this one explains. */
  readonly effects: readonly Finding[];
}

export interface Verdict {
  readonly tone: Tone;
  readonly headline: string;
}

/** A list is undefined unless it is current. */
export interface Lists {
  readonly problems: readonly ClusterProblem[] | undefined;
  readonly services: readonly ServiceSummary[] | undefined;
  readonly routes: readonly RouteView[] | undefined;
}

/** The problems of `agent status`: the leader's, and those of the connected server that the leader does not list. */
export function findingsOf({ findings }: AgentStatus, listed: readonly ClusterProblem[] = []): Finding[] {
  const own = findings.problems.filter((each) => !isListed(each, listed));
  const all = [
    ...own.map(({ problem, advice }): Finding => ({ tone: "bad", message: problem, advice, effects: [] })),
    ...withEffects(listed),
    ...findings.warnings.map(
      ({ problem, advice }): Finding => ({ tone: "warn", message: problem, advice, effects: [] }),
    ),
  ];
  return worstFirst(all, ({ tone }) => ({ tone, label: "" }));
}

/** A problem whose cause is in the list appears below that cause. */
export function withEffects(problems: readonly ClusterProblem[]): Finding[] {
  const ids = new Set<string | null>(problems.map(({ id }) => id));
  const byCause = Map.groupBy(problems, ({ causedBy }) => (ids.has(causedBy) ? causedBy : null));
  const findingOf = (problem: ClusterProblem): Finding => {
    const effects = byCause.get(problem.id)?.map(findingOf) ?? [];
    const isCritical = problem.severity === "critical" || effects.some(({ tone }) => tone === "bad");
    const advice = withCode(adviceOf(problem), problem.command);
    return { tone: isCritical ? "bad" : "warn", message: problem.message, advice, problem, effects };
  };
  return byCause.get(null)?.map(findingOf) ?? [];
}

/** Marks the command for `Advice`, unless it is only the start of a longer one. */
function withCode(advice: string, command: string): string {
  return advice.endsWith(command) ? `${advice.slice(0, -command.length)}\`${command}\`` : advice;
}

export function lossOf(host: string, problems: readonly ClusterProblem[] = []): ClusterProblem | undefined {
  return problems.find(({ kind, subject }) => kind === "host-lost" && subject === host);
}

export function verdictOf(status: AgentStatus, lists: Lists): Verdict {
  if (status.cluster.leader === null) return { tone: "bad", headline: "The state of the cluster is unknown" };
  const findings = findingsOf(status, lists.problems);
  if (findings.length > 0) return { tone: findings[0]!.tone, headline: plural(findings.length, "problem") };
  const { problems, services, routes } = lists;
  if (!problems || !services || !routes)
    return { tone: "warn", headline: "The state of the cluster is unknown" };
  // A state can be too recent to be a problem. The headline then repeats it, so that it is not green above something red.
  const shown = [
    ...hostsOf(status),
    ...services.map((service) => ({ name: service.name, state: serviceState(service) })),
    ...routes.map((route) => ({ name: route.id, state: routeState(route) })),
    ...plainUnits(status, services).map((unit) => ({ name: unit.name, state: unitState(unit) })),
  ];
  const [worst] = worstFirst(shown, ({ state }) => state);
  if (!worst || worst.state.tone === "good" || worst.state.tone === "idle")
    return { tone: "good", headline: "Everything is healthy" };
  return { tone: worst.state.tone, headline: `${worst.name}: ${worst.state.label}` };
}

export function linkOf(
  { id, kind, subject, project }: ClusterProblem,
  status: AgentStatus,
): string | undefined {
  if (kind === "host-lost" || kind === "host-faulty" || kind === "disk-filling") {
    const machine = hostsOf(status).find(({ name }) => name === subject)?.id;
    return linkTo("machines", machine);
  }
  if (/^(certificate|route|proxy)-/.test(kind))
    return id.startsWith("credentials:") ? undefined : linkTo("routes");
  if (kind === "backup-failed") return linkTo("volumes");
  if (kind === "operation-failed") return linkTo("operations");
  if (kind.startsWith("unit-")) return linkTo("units", subject);
  if (/^(service|rollout|job)-/.test(kind)) return linkTo("services", subject);
  return project === null ? undefined : linkTo("projects", project);
}
