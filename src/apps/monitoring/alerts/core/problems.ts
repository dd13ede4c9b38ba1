/** Derives the problems of a cluster from what its leader knows. Commands, alerts, metrics and the dashboard all show this list. */

import { roundedDurationText } from "../../../../base/duration.ts";
import { printable } from "../../../../base/printable.ts";
import type { Steps } from "../../../../base/steps.ts";
import { backupFaults, nameOf } from "../../../data/backup/core/status.ts";
import type { Cluster } from "../../../rollout/controller/core/observe.ts";
import { clipped } from "../../../rollout/timeline/core/entries.ts";
import { isDrillProject, projectOf } from "../../../spec/model/names.ts";
import { remedy } from "../../../spec/model/remedy.ts";
import { volumeId } from "../../../spec/model/volumes.ts";
import { certificateViews } from "../../../traffic/certificates/core/views.ts";
import { RouteTable } from "../../../traffic/ingress/core/table.ts";
import { withReleaseCauses } from "./consequences.ts";
import { lacksEvidence } from "./evidence.ts";
import type { Facts } from "./facts.ts";
import { faultyHosts, repairOn, reportedProblems } from "./faulty-hosts.ts";
import { type Finding, hostProblemId, type Observation } from "./findings.ts";
import { hostHoldMs, lostHostFinding } from "./hosts.ts";
import { isolationFindings } from "./isolation.ts";
import { openPortFindings } from "./open-ports.ts";
import { operationFindings } from "./operations.ts";
import type { OutageLog } from "./outages.ts";
import type { RestartLog } from "./restarts.ts";
import { addressFindings, routeFindings, unprovenRoutes } from "./routes.ts";
import { isRestoring, serviceFindings } from "./services.ts";
import { standbyFindings } from "./standby.ts";
import { unitFindings } from "./units.ts";
import { visibleVariableFindings } from "./visible-variables.ts";

const minuteMs = 60_000;
const dayMs = 86_400_000;
const diskPercent = { warning: 90, critical: 97 } as const;
const expiryWarningMs = 14 * dayMs;

/** The cluster may change between steps. Each service is read in one step, and the next observation corrects the rest. */
export function* observe(facts: Facts, restarts: RestartLog, outages: OutageLog): Steps<Observation> {
  const { cluster, announced = [] } = facts;
  const lost = new Map(
    facts.hosts.flatMap(({ name, machineId, state }) =>
      state === "down" ? [[machineId, hostProblemId(name)]] : [],
    ),
  );
  const faulty = faultyHosts(cluster);
  for (const [machine, { id }] of faulty) if (!lost.has(machine)) lost.set(machine, id);
  const all = [
    ...hostFindings(facts),
    ...faulty.values(),
    ...reportedProblems(cluster, announced, facts.hosts),
    ...sharedFindings(facts),
    ...upgradeFindings(facts),
    ...credentialFindings(facts),
    ...webhookFindings(facts),
    ...addressFindings(cluster),
    ...operationFindings(cluster),
    ...openPortFindings(
      cluster,
      facts.hosts.some(({ state }) => state === "unknown"),
    ),
  ];
  const table = new RouteTable();
  const down = new Set<string>();
  for (const name of [...cluster.catalog.names]) {
    const state = cluster.catalog.state(name);
    const own =
      state && !state.removing && !isDrillProject(projectOf(name))
        ? serviceFindings(state, { cluster, lost, restarts, outages, announced })
        : [];
    const isDown = own.some((each) => typeof each !== "string" && each.severity === "critical");
    if (isDown || (state && isRestoring(state, cluster))) down.add(name);
    all.push(...own);
    table.set(name, cluster.catalog.endpoints(name));
    yield;
  }
  restarts.forgetOthers();
  outages.keepOnly(cluster.catalog.names);
  all.push(...routeFindings(table.routes, down, cluster), ...(yield* unitFindings(cluster)));
  all.push(...backupFindings(cluster, lost), ...certificateFindings(cluster, [...table.secureHosts]));
  all.push(
    ...standbyFindings(cluster, lost),
    ...isolationFindings(cluster),
    ...visibleVariableFindings(cluster),
  );
  const { acknowledged = [] } = facts;
  const isAcknowledged = ({ id, occurredAt }: Finding): boolean =>
    acknowledged.some((each) => each.id === id && each.occurredAt === occurredAt);
  const findings = withReleaseCauses(
    all.filter((each) => typeof each !== "string").filter((each) => !isAcknowledged(each)),
    cluster,
  );
  // An outage must not wait for the long hold of a drained host.
  const urgent = new Set(findings.map(({ severity, causedBy }) => severity === "critical" && causedBy));
  const evidence = { cluster, lost, unprovenRoutes: unprovenRoutes(table.routes, cluster) };
  return {
    findings: findings.map((each) => ({
      ...each,
      project: each.project ?? null,
      causedBy: each.causedBy ?? null,
      advice: printable(each.advice),
      canAcknowledge: each.occurredAt !== undefined,
      message: clipped(each.message),
      holdMs: urgent.has(each.id) ? Math.min(each.holdMs, hostHoldMs.usual) : each.holdMs,
    })),
    undecided: new Set(all.filter((each) => typeof each === "string")),
    unproven: announced.flatMap((problem) => (lacksEvidence(problem, evidence) ? problem.id : [])),
    lacksEvidence: (problem) => lacksEvidence(problem, evidence),
  };
}

function* hostFindings(facts: Facts): Generator<Finding | string> {
  for (const host of facts.hosts) {
    const { name, machineId, state } = host;
    const machine = facts.cluster.table.machines.get(machineId)?.report.machine;
    if (state === "unknown") yield hostProblemId(name);
    if (state === "down") yield lostHostFinding(host, facts);
    if (machine?.ingress?.problem && state !== "down")
      yield {
        id: `proxy:${name}`,
        subject: name,
        kind: "proxy-failed",
        severity: "critical",
        message: `the proxy on ${name} does not serve the current routes: ${machine.ingress.problem}`,
        ...repairOn(name),
        holdMs: minuteMs,
      };
    else if (!machine && state !== "down") yield `proxy:${name}`;
    const id = `disk:${name}`;
    const [fullest] = (machine?.fullDisks ?? []).toSorted((a, b) => b.percent - a.percent);
    if (fullest && fullest.percent >= diskPercent.warning)
      yield {
        ...{ subject: name, id, kind: "disk-filling", holdMs: minuteMs },
        ...remedy("agent image prune", "delete files there, enlarge the disk or, to delete unused images,"),
        severity: fullest.percent >= diskPercent.critical ? "critical" : "warning",
        message: `the file system of ${fullest.path} on ${name} is ${fullest.percent}% full`,
      };
    // Between the reported percentage and the warning, a problem neither starts nor ends.
    else if (fullest || !machine?.fullDisks) yield id;
  }
}

function sharedFindings({ shared = [] }: Facts): Finding[] {
  return shared.map(({ problem, ...each }) => {
    const isAlarm = each.kind === "store-alarm";
    return {
      ...each,
      severity: isAlarm ? "critical" : "warning",
      subject: isAlarm ? "store" : each.id,
      message: problem,
      holdMs: isAlarm ? 0 : minuteMs,
    };
  });
}

function* upgradeFindings({ upgradeProblem }: Facts): Generator<Finding> {
  if (upgradeProblem === undefined) return;
  yield {
    ...{ id: "upgrade", kind: "upgrade-stopped", severity: "warning", subject: "upgrade" },
    message: `the upgrade has stopped: ${upgradeProblem}`,
    ...remedy("agent upgrade --cancel", "fix the cause and repeat agent upgrade or, to undo the upgrade,"),
    holdMs: 0,
  };
}

/** Credentials that were issued for a short time are meant to expire. */
function* credentialFindings({ credentials = [], cluster: { wallMs } }: Facts): Generator<Finding> {
  for (const { name, lifetimeMs = Number.POSITIVE_INFINITY, expires } of credentials) {
    if (expires > wallMs + expiryWarningMs || lifetimeMs < 2 * expiryWarningMs) continue;
    yield {
      ...{ id: `credentials:${name}`, kind: "certificate-expiring", severity: "warning", subject: name },
      message: `the credentials ${name} ${expires < wallMs ? "have expired" : `expire in ${roundedDurationText(expires - wallMs)}`}`,
      ...remedy(`agent credentials renew ${name}`, "revoke them, or"),
      holdMs: minuteMs,
    };
  }
}

function webhookFindings({ webhooks = [] }: Facts): Finding[] {
  return webhooks
    .filter(({ lastError }) => lastError !== null)
    .map(({ name }) => ({
      ...{ id: `alert:${name}`, kind: "alert-failing", severity: "warning", subject: name },
      message: `the last request to the alert ${name} failed`,
      ...remedy(
        `agent alert test ${name}`,
        "remove the alert, or fix the cause that agent alert list shows and",
      ),
      holdMs: 30 * minuteMs,
    }));
}

function backupFindings({ catalog, wallMs }: Cluster, lost: ReadonlyMap<string, string>): Finding[] {
  const faults = backupFaults(catalog, wallMs);
  const volumes = new Map(
    faults.length > 0 ? catalog.allVolumes().map((each) => [volumeId(each), each]) : [],
  );
  return faults.map(({ id, subject, summary, advice, command }) => {
    const volume = subject === null ? undefined : volumes.get(subject);
    return {
      id: `backup:${id}`,
      kind: "backup-failed",
      severity: "warning",
      message: summary,
      advice,
      command,
      holdMs: 0,
      subject: subject === null ? "the backup repository" : nameOf(subject),
      project: volume ? projectOf(volume.owner) : null,
      causedBy: (volume && lost.get(volume.machine)) ?? null,
    };
  });
}

function* certificateFindings(
  { catalog, wallMs }: Cluster,
  hosts: readonly string[],
): Generator<Finding | string> {
  const views = hosts.length > 0 ? certificateViews(catalog.registry.records, hosts, wallMs) : [];
  for (const { names, source, state, expiresAt, renewAt, error } of views) {
    if (state === "unused") continue;
    const subject = names[0]!;
    const id = `certificate:${source === "uploaded" ? "uploaded:" : ""}${subject}`;
    const renewal =
      source === "uploaded"
        ? remedy("agent certificate upload", "get a new certificate, and")
        : remedy(
            `agent certificate renew ${subject}`,
            "fix the cause that agent certificate list shows, and",
          );
    const common = { id, subject, ...renewal };
    const name = `the certificate of ${subject}`;
    const leftMs = (expiresAt ?? Number.POSITIVE_INFINITY) - wallMs;
    const isRenewed = renewAt !== null && renewAt > wallMs - 60 * minuteMs;
    if (state === "expired" || error !== null) {
      const verb =
        state === "expired" ? "has expired" : state === "valid" ? "cannot be renewed" : "cannot be obtained";
      yield {
        ...{ ...common, kind: "certificate-failed", message: `${name} ${verb}${error ? `: ${error}` : ""}` },
        severity: state === "valid" ? "warning" : "critical",
        // A CA's brief outage passes with the first retries.
        holdMs: state === "valid" ? 60 * minuteMs : 5 * minuteMs,
      };
    } else if (leftMs < expiryWarningMs && !isRenewed) {
      const message = `${name} expires in ${roundedDurationText(leftMs)}`;
      const severity = leftMs < 2 * dayMs ? "critical" : "warning";
      yield { ...common, kind: "certificate-expiring", severity, message, holdMs: minuteMs };
    } else if (state === "pending") yield id;
  }
}
