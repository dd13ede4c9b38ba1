/** The overview's verdict: what is wrong with the cluster, and what to do about it. */

import type { ClusterProblem } from "../../apps/alerts/core/views.ts";
import type { RouteView } from "../../apps/ingress/core/views.ts";
import type { ServiceSummary } from "../../apps/services/core/views.ts";
import { type Problem, problemOfText } from "../../base/problem.ts";
import type { AgentStatus } from "../../status/document.ts";
import { linkTo } from "../cluster.ts";
import { hostsOf, plainUnits, routeState, serviceState, type Tone, unitState, worstFirst } from "./states.ts";
import { plural, sentence } from "./text.ts";

const affectedMax = 5;

export interface Finding {
  readonly tone: Tone;
  readonly problem: string;
  readonly advice: string;
  readonly link?: string | undefined;
}

export interface Verdict {
  readonly tone: Tone;
  readonly headline: string;
  readonly findings: readonly Finding[];
}

/** Each list is the reason if it cannot be fetched. */
export interface Lists {
  readonly problems: readonly ClusterProblem[] | string;
  readonly services: readonly ServiceSummary[] | string;
  readonly routes: readonly RouteView[] | string;
}

/** The findings are those of `agent status`. The page adds only its own failures to fetch something. */
export function verdictOf(status: AgentStatus, lists: Lists): Verdict {
  const { problems, warnings } = status.findings;
  const [missing, reason] = Object.entries(lists).find(([, list]) => typeof list === "string") ?? [];
  const all = [
    ...problems.map((problem) => findingOf("bad", problem)),
    ...reportedFindings(listed(lists.problems), status),
    ...(missing ? [findingOf("warn", problemOfText(`${missing} cannot be listed: ${reason}`))] : []),
    ...warnings.map((warning) => findingOf("warn", warning)),
  ];
  const findings = worstFirst(all, ({ tone }) => ({ tone, label: "" }));
  if (status.cluster.leader === null)
    return { tone: "bad", headline: "The cluster has no leader and accepts no changes", findings };
  if (findings.length === 0) return { ...worstState(status, lists), findings };
  const headline = `${plural(findings.length, "problem")} ${findings.length === 1 ? "needs" : "need"} attention`;
  return { tone: findings[0]!.tone, headline, findings };
}

function listed<Item>(list: readonly Item[] | string): readonly Item[] {
  return typeof list === "string" ? [] : list;
}

/** A state on the page can be too recent to be a problem. The banner then repeats it, so that it is not green above something red. */
function worstState(status: AgentStatus, lists: Lists): Omit<Verdict, "findings"> {
  const services = listed(lists.services);
  const shown = [
    ...hostsOf(status),
    ...services.map((service) => ({ name: service.name, state: serviceState(service) })),
    ...listed(lists.routes).map((route) => ({ name: route.id, state: routeState(route) })),
    ...plainUnits(status, services).map((unit) => ({ name: unit.name, state: unitState(unit) })),
  ];
  const [worst] = worstFirst(shown, ({ state }) => state);
  if (!worst || worst.state.tone === "good" || worst.state.tone === "idle")
    return { tone: "good", headline: "Everything is healthy" };
  return { tone: worst.state.tone, headline: `${worst.name}: ${worst.state.label}` };
}

function findingOf(tone: Tone, { problem, advice }: Problem): Finding {
  return {
    tone,
    problem: sentence(problem),
    advice: sentence(advice) || "Run `agent doctor` on the connected server.",
  };
}

/** A problem that another one explains is listed with that one. The status has the store's alarms, with their remedy. */
function reportedFindings(reported: readonly ClusterProblem[], status: AgentStatus): Finding[] {
  const ids = new Set(reported.map(({ id }) => id));
  const byCause = Map.groupBy(reported, ({ causedBy }) =>
    causedBy !== null && ids.has(causedBy) ? causedBy : null,
  );
  return (byCause.get(null) ?? [])
    .filter(({ kind }) => kind !== "store-alarm")
    .map((problem) => {
      const affected = [...new Set(byCause.get(problem.id)?.map(({ subject }) => subject))];
      const more = affected.length > affectedMax ? ` and ${affected.length - affectedMax} more` : "";
      const effects =
        affected.length > 0 ? `This affects ${affected.slice(0, affectedMax).join(", ")}${more}. ` : "";
      const link = linkOf(problem, status);
      return {
        tone: problem.severity === "critical" ? "bad" : "warn",
        problem: problem.message.startsWith(problem.subject) ? problem.message : sentence(problem.message),
        advice: `${effects}${link ? "Open it, or run" : "Run"} \`${problem.command}\`.`,
        link,
      };
    });
}

function linkOf({ id, kind, subject }: ClusterProblem, status: AgentStatus): string | undefined {
  if (kind === "host-lost" || kind === "host-faulty" || kind === "disk-filling") {
    const machine = hostsOf(status).find(({ name }) => name === subject)?.id;
    return linkTo("machines", machine);
  }
  if (/^(certificate|route|proxy)-/.test(kind))
    return id.startsWith("credentials:") ? undefined : linkTo("routes");
  if (kind === "backup-failed") return linkTo("volumes");
  if (kind.startsWith("unit-")) return linkTo("units", subject);
  return /^(service|rollout|job)-/.test(kind) ? linkTo("services", subject) : undefined;
}
