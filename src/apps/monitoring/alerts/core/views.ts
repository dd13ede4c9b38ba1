/** The JSON bodies of the routes of problems and alerts. Times are milliseconds since 1970. */

import { hostProblemKinds } from "../../../../units/core/host-checks.ts";
import type { Outage } from "../../../rollout/timeline/core/entries.ts";

export const problemKinds = [
  "host-lost",
  "host-faulty",
  ...hostProblemKinds,
  "store-alarm",
  "security",
  "disk-filling",
  "service-down",
  "service-crashing",
  "service-degraded",
  "service-no-primary",
  "service-several-primaries",
  "rollout-failed",
  "operation-failed",
  "job-failed",
  "project-open",
  "variables-visible",
  "backup-failed",
  "standby-waiting",
  "standby-stale",
  "standby-unfit",
  "standby-space",
  "standby-history",
  "standby-drill",
  "standby-failover",
  "certificate-failed",
  "certificate-expiring",
  "upgrade-stopped",
  "alert-failing",
  "proxy-failed",
  "route-failing",
  "address-failed",
  "port-open",
  "unit-failed",
  "unit-pending",
] as const;

export type ProblemKind = (typeof problemKinds)[number];

export interface ClusterProblem {
  /** Stays the same while the problem lasts. */
  readonly id: string;
  readonly kind: ProblemKind;
  /** `critical`: something is unavailable now. */
  readonly severity: "critical" | "warning";
  /** The name of the host, service, route, unit, volume or certificate. */
  readonly subject: string;
  /** Null for a problem of the cluster. */
  readonly project: string | null;
  /** One sentence, without the output of any program. */
  readonly message: string;
  readonly since: number;
  /** What to do, or that no action is needed. It names `command` where that applies, so clients need not add it. */
  readonly advice: string;
  /** The command that ends the problem, once the conditions in `advice` are met. */
  readonly command: string;
  /** True if it only reports the past. */
  readonly canAcknowledge: boolean;
  /** The `id` of the problem that explains this one, such as a lost host. */
  readonly causedBy: string | null;
}

/** A leader of the previous release gives no advice. */
export function adviceOf({ advice, command }: ClusterProblem): string {
  return advice ?? `run ${command}`;
}

/** True if the leader's list has this problem of one agent's status. Without a subject, that stands for all problems of its kind. */
export function isListed(
  { kind, subject }: { readonly kind?: string; readonly subject?: string },
  listed: readonly ClusterProblem[],
): boolean {
  return listed.some((each) => each.kind === kind && each.subject === (subject ?? each.subject));
}

/** A reboot, drain, handover or upgrade that is running. */
export interface PlannedWork {
  readonly message: string;
  /** Null for an upgrade. */
  readonly operation: number | null;
}

/** GET /problems. */
export interface Overview {
  readonly problems: readonly ClusterProblem[];
  /** Those that last, and those of the last day, the newest first. */
  readonly outages: readonly OutageView[];
  readonly planned: readonly PlannedWork[];
}

export interface OutageView extends Outage {
  readonly project: string;
  readonly message: string;
  readonly isOver: boolean;
}

/** A `heartbeat` gets no messages, only a request every minute. */
export const alertFormats = ["json", "slack", "discord", "ntfy", "heartbeat"] as const;

export type AlertFormat = (typeof alertFormats)[number];

export interface AlertView {
  readonly name: string;
  readonly format: AlertFormat;
  /** The scheme, host and port of the URL. The rest is secret. */
  readonly origin: string;
  readonly createdAt: number;
  readonly lastSentAt: number | null;
  /** Null once a request has succeeded again. */
  readonly lastError: string | null;
  /** Messages that wait for delivery. */
  readonly pending: number;
}

/** POST /alerts. */
export interface NewAlert {
  readonly url: string;
  readonly name?: string | undefined;
  readonly format?: AlertFormat | undefined;
}
