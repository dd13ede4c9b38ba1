/** The bodies of the project routes, and the one rule for a project's health. */
import { ageText, shortDurationText } from "../../../../base/duration.ts";
import type { Drill, Source } from "../../../rollout/controller/core/projects/project-record.ts";
import type { ServiceSummary } from "../../../rollout/controller/core/views/views.ts";
import type { LiveRelease, ReleaseList } from "../../../rollout/releases/core/views.ts";
import type { StandbyPromise } from "../../../spec/model/standby.ts";
import type { StandbyRecord } from "../../../spec/model/volumes.ts";

export interface ProjectHealth {
  /** One word or a short phrase: the status of the service that most needs attention, or else that of the whole project. */
  readonly health: string;
  /** The same with the name of that service, such as `db.shop: down`. */
  readonly status: string;
}

export interface ProjectSummary extends ProjectHealth {
  readonly name: string;
  readonly stopped: boolean;
  readonly source: Source | null;
  /** Null if none is known to be live. */
  readonly release: LiveRelease | null;
  /** The end of its lifetime, if it has one. */
  readonly expiresAt?: number;
  /** The ID of the newest operation that is changing it. */
  readonly operation: number | null;
  readonly services: readonly ServiceSummary[];
  readonly volumes: readonly string[];
  /** The data in the VOLUME paths of images. */
  readonly imageData: readonly ImageDataView[];
  /** Absent if the leader runs an earlier release. */
  readonly survival?: Survival;
}

/** Whether the project survives the loss of any one host. It does not if that is unknown. */
export interface Survival {
  readonly survives: boolean;
  /** Such as `yes, drilled 3d ago` or `no: it needs h3`. */
  readonly text: string;
}

export interface ImageDataView {
  readonly service: string;
  readonly host: string;
  readonly paths: readonly string[];
}

export interface ProjectStandbyView {
  readonly primary: string;
  readonly host: string | null;
  readonly state: StandbyRecord["state"];
  /** Absent if the leader runs an earlier release. */
  readonly promise?: StandbyPromise | undefined;
  readonly lastDrill?: Drill | undefined;
  readonly drillEveryMs?: number | undefined;
  /** Each says what is wrong and what to do. */
  readonly problems: readonly string[];
}

export interface DeployView {
  readonly time: number;
  readonly cause: string;
  readonly user?: string | undefined;
  readonly path: string | null;
  /** What a rollback would undo. All are empty for the first deploy. */
  readonly added: readonly string[];
  readonly changed: readonly string[];
  readonly pruned: readonly string[];
}

/** What the loss of one host would do to a project. */
export interface HostLoss {
  readonly host: string;
  /** The worst among its services. `restarts`: on another host, by itself. `waits`: for `agent volume promote`. `stops`: until the host returns. */
  readonly outcome: "continues" | "restarts" | "waits" | "stops";
  /** Those that would be interrupted. */
  readonly services: readonly string[];
  /** The data that is gone if the host does not return. */
  readonly loses: readonly string[];
  readonly advice: readonly string[];
  /** The IDs of the data on that host that has neither a standby nor a backup. Absent if there is none. */
  readonly unprotected?: readonly string[];
}

export function drillText({ lastDrill, drillEveryMs }: ProjectStandbyView): string {
  const schedule = drillEveryMs ? `; runs every ${shortDurationText(drillEveryMs)}` : "";
  if (!lastDrill) return `none yet${schedule}`;
  const { time, durationMs, problem } = lastDrill;
  const when = `${new Date(time).toISOString().slice(0, 19)}Z`;
  return `${problem === null ? `passed in ${Math.ceil(durationMs / 1000)} s` : "failed"} at ${when}${schedule}`;
}

/** Titles and sentences, for the command and the dashboard. */
export function promiseFacts({ promise, state }: ProjectStandbyView): Record<string, string> {
  if (!promise) return {};
  const { hasAnsweredWrites, notCovered, slowBecause } = promise;
  const failover =
    slowBecause === null
      ? "within seconds, unless a WebSocket is open"
      : `not within seconds, because ${slowBecause}`;
  if (!hasAnsweredWrites)
    return {
      "Answered writes": `${state === "current" ? "those of the last seconds" : "they"} may be on one host only`,
      Failover: failover,
    };
  return {
    "Answered writes": "every POST, PUT, PATCH and DELETE that a route has answered is on both hosts",
    "Not covered": [
      "data in memory",
      "background work",
      "GET requests that write",
      "WebSockets",
      ...notCovered,
    ].join(", "),
    Failover: failover,
  };
}

const unprotectedText = "has data without a standby or backup";

export const unknownSurvival: Survival = { survives: false, text: "unknown: a host does not respond" };

export function survivalOf(losses: readonly HostLoss[], drill: Drill | undefined, wallMs: number): Survival {
  if (losses.length === 0) return { survives: false, text: "it runs on no host" };
  const fatal = losses.filter(({ outcome }) => outcome === "stops" || outcome === "waits");
  const isUnprotected = losses.some(({ unprotected }) => unprotected);
  if (fatal.length > 0) {
    const needs = `no: it needs ${fatal.map(({ host }) => host).join(", ")}`;
    return { survives: false, text: isUnprotected ? `${needs}, and ${unprotectedText}` : needs };
  }
  if (isUnprotected) return { survives: false, text: `keeps running, but ${unprotectedText}` };
  if (!drill) return { survives: true, text: "yes" };
  const ago = `${ageText(wallMs - drill.time)} ago`;
  return drill.problem === null
    ? { survives: true, text: `yes, drilled ${ago}` }
    : { survives: false, text: `in doubt: its drill failed ${ago}` };
}

/** Such as `stops db.shop, web.shop`. */
export function lossOutcomeText({ outcome, services, unprotected }: HostLoss): string {
  const names = services.join(", ");
  const text = {
    continues: "keeps running",
    restarts: `${unprotected ? "" : "survives; "}restarts ${names} elsewhere`,
    waits: `down until a promotion (${names})`,
    stops: `down until the host returns (${names})`,
  }[outcome];
  return unprotected ? `${text}; ${unprotectedText}` : text;
}

export interface ProjectStatus extends ProjectSummary, ReleaseList {
  /** A host that is not listed has nothing of the project. */
  readonly hostLoss: readonly HostLoss[];
  /** Null without one. */
  readonly standby: ProjectStandbyView | null;
  /** Its volumes have yet to enter or leave the pool, which stops its services. Absent after a failed attempt. */
  readonly poolMove?: "due" | "running";
  /** Newest first. */
  readonly deploys: readonly DeployView[];
}

const settled = /^(healthy|succeeded|completed|scheduled|running|stopped)$/;
const activities: Readonly<Record<string, string>> = {
  stop: "stopping",
  start: "starting",
  remove: "removing",
};

function urgencyOf({ status }: ServiceSummary): number {
  if (/^(deploying|waiting|removing|last run cancelled)$/.test(status)) return 1;
  return /^(degraded|paused|rolling back)$/.test(status) ? 2 : 3;
}

/** `operation` is the kind of the one that is changing the project. */
export function healthOf(
  services: readonly ServiceSummary[],
  operation = "",
  awaitsRestore = false,
): ProjectHealth {
  const [worst] = services
    .filter(({ status }) => !settled.test(status))
    .sort((a, b) => urgencyOf(b) - urgencyOf(a));
  if (worst && !activities[operation])
    return { health: worst.status, status: `${worst.name}: ${worst.status}` };
  const health = activities[operation] ?? (awaitsRestore ? "stopped by a restore" : settledHealth(services));
  return { health, status: health };
}

function settledHealth(services: readonly ServiceSummary[]): string {
  if (services.length === 0) return "no services";
  const active = services.filter(({ status }) => status !== "succeeded" && status !== "completed");
  if (active.length > 0 && active.every(({ status }) => status === "stopped")) return "stopped";
  return services.some(({ stoppedWithProject }) => stoppedWithProject) ? "partly stopped" : "healthy";
}
