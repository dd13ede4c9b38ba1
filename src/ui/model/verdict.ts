/** The overview's verdict: what is wrong with the cluster, and what to do about it. */

import type { ClusterProblem } from "../../apps/alerts/core/views.ts";
import type { ServiceSummary } from "../../apps/services/core/views.ts";
import { type Problem, problemOfText } from "../../base/problem.ts";
import type { AgentStatus } from "../../status/document.ts";
import { linkTo } from "../cluster.ts";
import { hostsOf, plainUnits, serviceState, type Tone, unitState, worstFirst } from "./states.ts";
import { plural, sentence } from "./text.ts";

const affectedMax = 5;

export interface Finding {
  readonly tone: Tone;
  readonly problem: string;
  readonly advice: string;
  readonly link?: string;
}

export interface Verdict {
  readonly tone: Tone;
  readonly headline: string;
  readonly findings: readonly Finding[];
}

/**
 * `services` is the reason if they cannot be listed. `reported` are the problems that cause alerts. The page adds what it sees itself,
 * because an older leader reports none, and a rollout that stalls is no reason for an alert.
 */
export function verdictOf(
  status: AgentStatus,
  services: readonly ServiceSummary[] | string,
  now: number,
  reported: readonly ClusterProblem[] = [],
): Verdict {
  const known = typeof services === "string" ? [] : services;
  const { problems, warnings } = status.findings ?? {
    problems: status.problems.map(problemOfText),
    warnings: status.warnings.map(problemOfText),
  };
  const covered = new Set(reported.map((problem) => linkOf(problem, status)));
  const isNew = ({ link }: Finding): boolean => !covered.has(link ?? "");
  const all = [
    ...problems.map((problem) => findingOf("bad", problem)),
    ...reportedFindings(reported, status),
    ...hostFindings(status).filter(isNew),
    ...(typeof services === "string"
      ? [findingOf("warn", problemOfText(`services cannot be listed: ${services}`))]
      : known.flatMap((service) => serviceFinding(service, now)).filter(isNew)),
    ...plainUnits(status, known).flatMap(unitFinding),
    ...warnings.map((warning) => findingOf("warn", warning)),
  ];
  const findings = worstFirst(all, ({ tone }) => ({ tone, label: "" }));
  if (status.cluster.leader === null)
    return { tone: "bad", headline: "The cluster has no leader and accepts no changes", findings };
  if (findings.length === 0) return { tone: "good", headline: "Everything is healthy", findings };
  const headline = `${plural(findings.length, "problem")} ${findings.length === 1 ? "needs" : "need"} attention`;
  return { tone: findings[0]!.tone, headline, findings };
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
      return {
        tone: problem.severity === "critical" ? "bad" : "warn",
        problem: problem.message.startsWith(problem.subject) ? problem.message : sentence(problem.message),
        advice: `${effects}Open it, or run \`${problem.command}\`.`,
        link: linkOf(problem, status),
      };
    });
}

function linkOf({ kind, subject }: ClusterProblem, status: AgentStatus): string {
  if (kind === "host-lost" || kind === "disk-filling") {
    const id = hostsOf(status).find(({ name }) => name === subject)?.id;
    return linkTo("machines", id);
  }
  if (kind.startsWith("certificate")) return linkTo("routes");
  if (kind === "backup-failed") return linkTo("volumes");
  return linkTo("services", subject);
}

function hostFindings(status: AgentStatus): Finding[] {
  return hostsOf(status).flatMap(({ id, name, role, state }): Finding[] => {
    const link = linkTo("machines", id);
    if (state.label === "suspect")
      return [
        {
          tone: "warn",
          problem: `${name} has stopped reporting`,
          advice: "Its units move if it stays silent. Check its agent and its network.",
          link,
        },
      ];
    if (state.label !== "down") return [];
    const risk = role === "server" ? " The cluster needs a majority of its servers." : "";
    return [
      {
        tone: "bad",
        problem: `The ${role} ${name} is down`,
        advice: `Start the host and its agent, or remove it if it is gone for good.${risk}`,
        link,
      },
    ];
  });
}

/** A rollout without an updated replica after this time is reported, long before its deadline. */
const stalledMs = 60_000;

function serviceFinding(service: ServiceSummary, now: number): Finding[] {
  const { name, healthy, wanted, rollout, status } = service;
  const { tone } = serviceState(service);
  const link = linkTo("services", name);
  const cause = rollout.failure && `${sentence(rollout.failure.reason)}. Fix the cause and deploy again.`;
  if (tone === "bad" || tone === "warn") {
    const isShort = status === "down" || status === "degraded";
    const problem = isShort
      ? `Service ${name} is ${status}: ${healthy} of ${plural(wanted, "replica")} healthy`
      : `Service ${name}${status.startsWith("last") ? ":" : status === "failed" ? " has" : " is"} ${status}`;
    return [
      {
        tone,
        problem,
        advice: (!isShort && cause) || "Open the service to see each replica's problem.",
        link,
      },
    ];
  }
  if (
    rollout.phase === "rolling" &&
    service.mode === "service" &&
    service.updated === 0 &&
    now - rollout.startedAt > stalledMs
  )
    return [
      {
        tone: "warn",
        problem: `No replica of version ${rollout.version} of ${name} is ready yet`,
        advice: "Open the service to see what its replicas are waiting for.",
        link,
      },
    ];
  if (rollout.phase !== "rolled-back" || !cause) return [];
  return [
    {
      tone: "warn",
      problem: `Version ${rollout.version} of ${name} failed and was rolled back`,
      advice: cause,
      link,
    },
  ];
}

const unitAdvice: Readonly<Record<string, string>> = {
  failed: "Read its log, fix the cause, then stop the unit and start it again.",
  restarting: "It keeps exiting. Read its log.",
  "not placed": "Open the unit to see why no machine is eligible.",
};

function unitFinding(unit: AgentStatus["units"][number]): Finding[] {
  const { label, tone } = unitState(unit);
  const advice = unitAdvice[label];
  if (advice === undefined) return [];
  return [
    {
      tone,
      problem: `Unit ${unit.name} ${label === "failed" ? "has" : "is"} ${label}`,
      advice,
      link: linkTo("units", unit.name),
    },
  ];
}
