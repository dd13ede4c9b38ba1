/** What one host's proxy should serve, and what it reports. */

import type { RequestCounts } from "../../../../units/core/report.ts";
import type { IngressSettings } from "../../../spec/model/ingress.ts";
import type { ServedRoute } from "../../../spec/model/route.ts";
import type { ServedCertificate } from "../../certificates/core/served.ts";

/** One version of a secret. Its value never changes. */
export interface SecretRef {
  readonly name: string;
  readonly version: number;
}

export interface Target {
  /** IPv4. */
  readonly address: string;
  readonly port: number;
  readonly unit?: string;
}

export interface ProxyRoute {
  readonly service: string;
  readonly route: ServedRoute;
  /** The healthy replicas. */
  readonly targets: readonly Target[];
  /** Requests to a former target are ended. */
  readonly primaryOnly?: true;
  /** Its requests wait for at most `ms`, unless they come from one of the `callers`. */
  readonly hold?: { readonly ms: number; readonly callers: readonly string[] };
}

export interface ProxyState {
  /** Sorted by `routeId`, which is unique. */
  readonly routes: readonly ProxyRoute[];
  readonly certificates: readonly ServedCertificate[];
  /** Of the ACME account's key. HTTP-01 challenges are answered from it, without any state. */
  readonly thumbprint: string | null;
  readonly settings: IngressSettings;
  /** When the operator last refreshed the image of the settings. */
  readonly refreshedAt?: number;
  /** Connections to replicas must come from this address, the host's gateway, to pass their isolation. Null without an overlay. */
  readonly source: string | null;
}

/** Counted since the proxy started. A reload does not reset them. */
export interface RouteCounts {
  readonly requests: number;
  /** Responses with status 4xx and 5xx, including the proxy's own. */
  readonly clientErrors: number;
  readonly serverErrors: number;
  /** The mean time until the response's headers, over the recent requests. */
  readonly latencyMs: number;
}

export interface ResponseTimes {
  readonly waitedMs: number;
  /** The requests that `waitedMs` is the sum over. */
  readonly timed: number;
}

/** As the proxy's own host has them. */
export type TimedCounts = RouteCounts & Partial<ResponseTimes>;

export interface RequestTally extends RequestCounts {
  /** Of a backend: the failures that did not repeat a recent one of the same client. */
  readonly distinctFailures: number;
  /** Of a backend: the failures other than 502, 503 and 504. */
  readonly definiteFailures: number;
  /** Of a server: the failures to connect to it. */
  readonly connectErrors: number;
}

export const noRequests: RequestTally = {
  requests: 0,
  failures: 0,
  distinctFailures: 0,
  definiteFailures: 0,
  connectErrors: 0,
};

/** By BACKEND, and by BACKEND/SERVER. A backend is listed without requests while some wait that should not take long. */
export type Tallies = ReadonlyMap<string, RequestTally>;

/** Empty unless the proxy runs from an image. */
export interface ImageStatus {
  /** Of the last refresh that the host has applied or failed to apply, or 0. */
  readonly refreshedAt?: number;
  /** Why it still runs an earlier image. Its routes are current, so it can hold the ingress address. */
  readonly imageProblem?: string;
}

export interface ProxyStatus extends ImageStatus {
  /** As the running process reports it. */
  readonly version?: string | null;
  /** Such as `haproxy 2.6.12`, or the image. Null while it does not run. */
  readonly program: string | null;
  /** Why the host serves nothing or something outdated, with advice. */
  readonly problem: string | null;
  /** By `routeId`, why a route responds with 503 instead. Viewers see both, so they never quote a secret. */
  readonly routeProblems: ReadonlyMap<string, string>;
  /** It has gated routes, and no Lua to hold their responses with. */
  readonly lacksGate?: true;
  /** The proxy's image is being pulled. */
  readonly isFetching?: boolean;
  /** The IDs of the new and changed routes that it has not loaded yet. */
  readonly pendingRoutes: readonly string[];
}

/** The HAProxy of one host. No method rejects: failures appear in `status`, and are retried. */
export interface ProxyPort {
  readonly status: ProxyStatus;
  onProblemChange(listener: () => void): void;
  /** Calls `listener` at least every second with the requests that have succeeded or failed since, for as long as the host should run a proxy. */
  onRequests(listener: (added: Tallies) => void): void;
  /** Resolves when no new request goes to a target that `state` lacks, or the attempt has failed. Null stops the proxy and deletes its files. */
  apply(state: ProxyState | null): Promise<void>;
  /** The addresses of removed and held targets that still have open requests, in any worker process. */
  busyAddresses(): Promise<string[]>;
  /** By `routeId`. */
  counts(): Promise<ReadonlyMap<string, TimedCounts>>;
  /** HAProxy keeps running, and the next agent adopts it. */
  close(): Promise<void>;
}
