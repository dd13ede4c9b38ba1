/** The JSON bodies of the service routes under /argosy/v1. Times are milliseconds since 1970. */

import type { ReplicaHealth } from "../../../../../units/core/state.ts";
import type { Application } from "../../../../spec/model/application.ts";
import type { PullPolicy } from "../../../../spec/model/image.ts";
import type { PublishedPort, ServiceSpec } from "../../../../spec/model/spec.ts";
import type { PlanItem } from "../../../releases/core/plan.ts";
import type { ReleaseTarget } from "../../../releases/core/views.ts";
import type { EntryKind, Outage } from "../../../timeline/core/entries.ts";

/**
 * `waiting` is for the services in `dependsOn`, and `ready` for the others of the same deploy. `deployed`, `rolled-back` and
 * `paused` are final.
 */
export type RolloutPhase =
  | "waiting"
  | "rolling"
  | "ready"
  | "deployed"
  | "rolling-back"
  | "rolled-back"
  | "paused";

export interface RolloutView {
  /** The version that this rollout deploys, or tried to. */
  readonly version: number;
  readonly phase: RolloutPhase;
  readonly startedAt: number;
  /** `unit` is the replica that failed, if one did. With `peer`, it only follows that service of its deploy. */
  readonly failure: { readonly reason: string; readonly unit: string | null; readonly peer?: string } | null;
  /** The failing rollout that this one has replaced. */
  readonly replaced?: { readonly version: number; readonly reason: string };
}

/** GET /services returns `{ services: ServiceSummary[] }`. */
export interface ServiceSummary {
  readonly name: string;
  /** Absent in the default project. */
  readonly project?: string | undefined;
  /** Absent unless the service is isolated. */
  readonly networks?: readonly string[] | undefined;
  readonly mode: ServiceSpec["mode"];
  /** The version that should run. Null after a failed first deploy. */
  readonly version: number | null;
  readonly image: string | null;
  /** Absent if each host looks up the name itself. */
  readonly imageDigest?: string | undefined;
  /** One word or a short phrase: healthy, degraded, deploying, rolling back, paused, failed, stopped, scheduled ... */
  readonly status: string;
  /** `agent project start` would start it. */
  readonly stoppedWithProject?: boolean;
  readonly holdsRequests?: boolean;
  /** Absent if it publishes no port. */
  readonly published?: readonly Omit<PublishedPort, "assigned">[];
  /** It has Replicas=all, and so cannot be scaled. */
  readonly isOnEveryHost?: boolean;
  readonly wanted: number;
  readonly healthy: number;
  /** Replicas of `version` that have been healthy for HealthyFor=. */
  readonly updated: number;
  readonly restarts: number;
  /** The most recent exit status that a replica reports. */
  readonly exitStatus: number | null;
  readonly rollout: RolloutView;
}

export interface ReplicaView {
  /** The unit, such as web@4.service. */
  readonly unit: string;
  readonly slot: number;
  readonly version: number;
  readonly machineId: string | null;
  readonly host: string | null;
  /** `pending` has no host yet. `unknown`: its host has not reported it, or is silent. `draining` gets no new connections. */
  readonly health: ReplicaHealth | "pending" | "unknown" | "draining";
  readonly address: string | null;
  readonly restarts: number;
  readonly exitStatus: number | null;
  /** Why it is not placed or not healthy. */
  readonly problem: string | null;
  /** Absent without Primary=. */
  readonly primary?: boolean;
  /** Why a drain cannot stop it yet. */
  readonly drainWaitsFor?: string;
  readonly spareFor?: string;
  /** Why it would stay on a draining host; null if it can move. */
  readonly tiedBy: string | null;
}

export interface JobRun {
  readonly unit: string;
  readonly version: number;
  /** The scheduled time; null for a run that a deploy or restart started. */
  readonly tick: number | null;
  /** From 1. */
  readonly attempt: number;
  readonly state: "running" | "succeeded" | "failed" | "lost" | "cancelled";
  readonly host: string | null;
  readonly exitStatus: number | null;
  readonly startedAt: number;
  readonly finishedAt: number | null;
  /** Why it did not succeed. */
  readonly problem: string | null;
}

/** GET /services/NAME. */
export interface ServiceStatus extends ServiceSummary {
  /** With Primary=, how many members cannot start because their host is down or drained. */
  readonly absentMembers?: number;
  /** The services that count as one database. `name` is null if that is a guess. */
  readonly replicaSet?: { readonly name: string | null; readonly services: readonly string[] };
  readonly replicas: readonly ReplicaView[];
  /** The virtual IP; null for a job. */
  readonly address: string | null;
  /** Such as `80:8080/tcp`. */
  readonly ports: readonly string[];
  /** Hosts that cannot publish a port or balance, one line each. */
  readonly warnings: readonly string[];
  /** The dependencies that the rollout waits for. */
  readonly waitingFor: readonly string[];
  /** The image pulls in progress, one line each. */
  readonly pulls: readonly string[];
  /** Newest first. */
  readonly runs: readonly JobRun[];
  readonly nextRunAt: number | null;
}

/** GET /services/NAME/history returns `{ versions: VersionView[] }`, newest first. */
export interface VersionView {
  readonly version: number;
  readonly createdAt: number;
  /** Such as "deploy", "restart" or "rollback to version 2". */
  readonly cause: string;
  /** Absent if no user caused it or the cluster has no users, and in old records. */
  readonly deployedBy?: string | undefined;
  /** The service was last deployed from a Compose file. */
  readonly compose?: boolean | undefined;
  readonly outcome: "current" | "deploying" | "superseded" | "failed";
  readonly spec: ServiceSpec;
  readonly imageDigest?: string | undefined;
  /** The version that was deployed when this one was created. */
  readonly replaces?: number | undefined;
}

/** GET /services/NAME/explain. */
export interface ServiceExplanation {
  readonly name: string;
  readonly replicas: readonly {
    readonly unit: string;
    readonly host: string | null;
    readonly reason: string;
  }[];
  /** What keeps one more replica off each host; null if nothing does. */
  readonly hosts: readonly { readonly id: string; readonly name: string; readonly obstacle: string | null }[];
}

/** POST /deploys. */
export interface DeployRequest {
  readonly services: readonly ServiceSpec[];
  readonly application?: Application;
  readonly dryRun?: boolean;
  readonly force?: boolean;
  /** By service. */
  readonly pull?: Readonly<Record<string, PullPolicy>>;
  /** By image. The deploy fails if the name has another digest by now. */
  readonly digests?: Readonly<Record<string, string>>;
}

/** What a command does to the directory behind one mount. */
export interface DataChange {
  /** Such as `db/data@2`. */
  readonly volume: string;
  /** The mount point. */
  readonly target: string;
  readonly slots: readonly number[];
  /** Null until a host is chosen. */
  readonly host: string | null;
  /** `new` starts with the image's files, `seeded` with the data in its VOLUME, `imported` with that of a host path. `unused` is not deleted. */
  readonly outcome: "kept" | "new" | "seeded" | "imported" | "unused";
}

export interface ServiceChange {
  readonly name: string;
  /** `scale`: only the number of replicas differs, so no replica is replaced. `cancel`: the rollout of `version` rolls back. */
  readonly action: "create" | "update" | "scale" | "none" | "cancel";
  /** The version to wait for. */
  readonly version: number;
  /** Changed settings, one per line, each starting with `-` or `+`. */
  readonly diff: readonly string[];
  readonly warnings?: readonly string[];
  /** Absent for a service without data. */
  readonly data?: readonly DataChange[];
  /** Dry runs only: where each replica would go, or why it fits nowhere. */
  readonly placement: readonly { readonly host: string | null; readonly problem: string | null }[];
}

/**
 * The response to POST /deploys, and to POST /services/NAME/scale (`{ replicas }`), /restart and /rollback (`{ version? }`).
 */
export interface DeployResponse {
  readonly changes: readonly ServiceChange[];
  /** The services of the `application` that its files no longer define. */
  readonly orphans?: readonly string[];
  readonly notes?: readonly string[];
  /** The IDs of the notes that an earlier deploy of the project has shown (spec/model/notes.ts). */
  readonly repeatedNotes?: readonly number[];
  /** The operation that finishes a deploy or a project command. Absent if nothing is left to do. */
  readonly operation?: number | undefined;
  /** Of a deploy or a project's rollback. */
  readonly plan?: readonly PlanItem[] | undefined;
  /** Absent in the default project, and in a dry run. */
  readonly release?: ReleaseTarget | undefined;
}

/** POST /rebalance (`{ services? }`). */
export interface RebalanceResponse {
  readonly moving: readonly {
    readonly service: string;
    readonly unit: string;
    readonly host: string;
  }[];
}

export interface ServiceEvent {
  readonly time: number;
  /** Empty for an event of a whole project, or of the cluster. */
  readonly service: string;
  readonly message: string;
  /** Absent for a routine event of the service controller. */
  readonly kind?: EntryKind | undefined;
  readonly project?: string | undefined;
  readonly user?: string | undefined;
  readonly outage?: Outage | undefined;
}

/** GET /events, oldest first. */
export interface EventPage {
  readonly events: readonly ServiceEvent[];
  readonly cursor: number;
  /** Always true in the route's response. */
  readonly hasTimeline?: boolean;
}

/** GET /machines/ID/replicas returns `{ replicas: MachineReplica[] }`. */
export interface MachineReplica extends ReplicaView {
  readonly service: string;
}

/** Null for a service without Primary=. */
export function primaryText(replicas: readonly ReplicaView[]): string | null {
  if (replicas.every(({ primary }) => primary === undefined)) return null;
  const primaries = replicas.filter(({ primary }) => primary);
  return primaries.map(({ unit, slot, host }) => `${unit} (slot ${slot}) on ${host}`).join(", ") || "none";
}
