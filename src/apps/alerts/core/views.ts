/** The JSON bodies of the routes of problems and alerts. Times are milliseconds since 1970. */

import { hostProblemKinds } from "../../../units/core/host-checks.ts";

export const problemKinds = [
  "host-lost",
  "host-faulty",
  ...hostProblemKinds,
  "store-alarm",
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
  /** The command to run next. */
  readonly command: string;
  /** The `id` of the problem that explains this one, such as a lost host. */
  readonly causedBy: string | null;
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
