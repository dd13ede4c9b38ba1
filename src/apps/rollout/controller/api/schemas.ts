/** The schemas of the types in core/views/views.ts. */

import {
  choice,
  flag,
  integer,
  list,
  machineId,
  nullable,
  object,
  optional,
  type Properties,
  type PropertiesOf,
  type Schema,
  type Shape,
  text,
  time,
  view,
  where,
} from "../../../../host/routes/schema/schema.ts";
import { requestSpecSchema, type ServiceSpec, storedSpecSchema } from "../../../spec/model/spec.ts";
import { operationId } from "../../operations/api/schemas.ts";
import { plan, releaseTarget } from "../../releases/api/schemas.ts";
import { entryKinds } from "../../timeline/core/entries.ts";
import type * as views from "../core/views/views.ts";

export const name = text("web");
export const unit = text("web@1.service");
export const host = text("h1");
const image = text("docker.io/library/nginx:1.27");
const imageDigest = optional(
  text(`sha256:${"5f".repeat(32)}`, "Absent if each host looks up the name itself"),
);
export const version = integer(2);
export const force = optional(
  flag(false, "Go on although a route begins to fail, or a member of a clustered database is down"),
);
const mode = choice("service", "job");
const exitStatus = nullable(integer(0));
const problem = nullable(text("no host has enough memory"));

/** Unknown fields are errors: a misspelt `dryRun` must not deploy. */
export function closed<P extends Properties>(properties: P, example: object): Schema<Shape<P>> {
  return where(object(properties), { additionalProperties: false, examples: [example] });
}

const spec: Schema<ServiceSpec> = storedSpecSchema;
export const specInput: Schema<ServiceSpec> = requestSpecSchema;

const summary: PropertiesOf<views.ServiceSummary> = {
  name,
  project: optional(text("shop", "Absent in the default project")),
  networks: optional(list(text("shop_default"), "Absent unless the service is isolated")),
  mode,
  version: nullable(integer(2, "Null after a failed first deploy")),
  image: nullable(image),
  imageDigest,
  status: text("healthy", "A word or short phrase for display"),
  stoppedWithProject: optional(flag(true, "Starting the project would start it")),
  holdsRequests: optional(flag(true, "It is stopped on purpose, and requests wait for it")),
  published: optional(
    list(
      object({
        hostPort: integer(80),
        port: integer(8080),
        protocol: choice("tcp", "udp"),
        localOnly: optional(flag(true, "Only the hosts of its replicas publish it")),
        address: optional(text("127.0.0.1", "The only address that it is published on")),
      }),
    ),
  ),
  isOnEveryHost: optional(flag(true, "It has `Replicas=all`, and so cannot be scaled")),
  wanted: integer(3),
  healthy: integer(3),
  updated: integer(3, "Replicas of `version` that have stayed healthy"),
  restarts: integer(0),
  exitStatus,
  rollout: view<views.RolloutView>("Rollout", {
    version,
    phase: choice("deployed", "waiting", "rolling", "ready", "rolling-back", "rolled-back", "paused"),
    startedAt: time,
    failure: nullable(
      object({ reason: text("the health check failed"), unit: nullable(unit), peer: optional(name) }),
    ),
    replaced: optional(object({ version, reason: text("the health check failed") })),
  }),
};

const replica: PropertiesOf<views.ReplicaView> = {
  unit,
  slot: integer(1, "From 1. A replacement has the slot of the replica that it replaces."),
  version,
  machineId: nullable(machineId),
  host: nullable(host),
  health: choice(
    "stable",
    "starting",
    "healthy",
    "unhealthy",
    "succeeded",
    "failed",
    "pending",
    "unknown",
    "draining",
  ),
  address: nullable(text("10.5.34.7")),
  restarts: integer(0),
  exitStatus,
  problem,
  primary: optional(flag(true, "Absent unless the service has a primary check")),
  spareFor: optional(text("web@1.service", "The replica on a lost or faulty host that it stands in for")),
  drainWaitsFor: optional(text("slot 2 of db on h2 is unhealthy", "Why a drain cannot stop the replica yet")),
  tiedBy: nullable(text("volume data", "Why the replica cannot move to another host")),
};

export const status = view<views.ServiceStatus>("Service", {
  ...summary,
  replicas: list(view<views.ReplicaView>("Replica", replica)),
  address: nullable(text("241.0.0.10", "The virtual IP")),
  ports: list(text("80:8080/tcp")),
  warnings: list(text("port 80 is in use on h2")),
  waitingFor: list(text("db"), "The dependencies that the rollout waits for"),
  replicaSet: optional(
    object({ name: nullable(text("orders", "Null if the set is a guess")), services: list(text("mongo1")) }),
  ),
  absentMembers: optional(integer(0, "With `Primary=`, the members whose host is down or drained")),
  pulls: list(text("h2: pulled 12 MB of at most 48 MB"), "The image pulls in progress"),
  runs: list(
    view<views.JobRun>("JobRun", {
      unit,
      version,
      tick: nullable(time),
      attempt: integer(1),
      state: choice("succeeded", "running", "failed", "lost", "cancelled"),
      host: nullable(host),
      exitStatus,
      startedAt: time,
      finishedAt: nullable(time),
      problem,
    }),
  ),
  nextRunAt: nullable(time),
});

export const versionView = view<views.VersionView>("ServiceVersion", {
  replaces: optional(integer(1, "The version that was deployed when this one was created")),
  version,
  createdAt: time,
  cause: text("deploy"),
  deployedBy: optional(text("alice", "Only on a cluster created by `agent init`")),
  compose: optional(flag(true, "The service was last deployed from a Compose file")),
  outcome: choice("current", "deploying", "superseded", "failed"),
  spec,
  imageDigest,
});

export const changes = list(
  view<views.ServiceChange>("ServiceChange", {
    name,
    action: choice("update", "create", "scale", "none", "cancel"),
    version,
    diff: list(text("+ Replicas=3")),
    warnings: optional(list(text("the image has no tag"))),
    data: optional(
      list(
        view<views.DataChange>("DataChange", {
          volume: text("db/data"),
          target: text("/data", "The mount point"),
          slots: list(integer(1)),
          host: nullable(text("h1", "Null until a host is chosen")),
          outcome: choice("kept", "new", "seeded", "imported", "unused"),
        }),
        "The directory behind each mount. An unused one is not deleted.",
      ),
    ),
    placement: list(object({ host: nullable(host), problem }), "Dry runs only"),
  }),
);
export const changed = view<views.DeployResponse>("DeployResponse", {
  changes,
  orphans: optional(list(name, "The services of the application that its files no longer define")),
  notes: optional(list(text("port 80/tcp of web is published as 30412"))),
  repeatedNotes: optional(
    list(integer(2_118_347_605), "The checksums of the notes that an earlier deploy had"),
  ),
  operation: optional(operationId),
  plan: optional(plan),
  release: optional(releaseTarget),
});

export const dryRun = optional(flag(false, "Only report what would change"));

export const serviceSummary = view<views.ServiceSummary>("ServiceSummary", summary);
export const machineReplica = view<views.MachineReplica>("MachineReplica", { ...replica, service: name });

export const explanation = view<views.ServiceExplanation>("ServiceExplanation", {
  name,
  replicas: list(object({ unit, host: nullable(host), reason: text("least loaded host") })),
  hosts: list(
    object({
      id: machineId,
      name: host,
      obstacle: nullable(text("draining", "Why the host cannot take another replica")),
    }),
  ),
});

export const rebalanced = view<views.RebalanceResponse>("RebalanceResponse", {
  moving: list(
    object({
      service: name,
      unit,
      host,
    }),
  ),
});

export const outageFields = {
  route: text("shop.example.com"),
  startedAt: time,
  durationMs: integer(41_000),
  failedRequests: integer(120),
  estimatedRequests: integer(0, "The part of `failedRequests` that a lost host would have served"),
  cause: text("h2 went down"),
};

export const eventPage = view<views.EventPage>("EventPage", {
  events: list(
    object({
      time,
      service: text("web.shop", "Empty for an event of a whole project, or of the cluster"),
      message: text("version 2 deployed"),
      kind: optional(choice(...entryKinds)),
      project: optional(text("shop")),
      user: optional(text("alice", "The caller that made a change")),
      outage: optional(object(outageFields)),
    }),
    "Those with a `kind` are kept for 30 days",
  ),
  cursor: integer(960),
  hasTimeline: optional(flag(true, "Always true")),
});

export const keepSecrets = optional(
  flag(true, "False also brings back the old values of secrets. Default: true"),
);

export const startEmpty = optional(flag(false, "Go on although data is then no longer mounted where it was"));

export const rollbackPreview = object({
  oldSecrets: list(
    text("db-password.shop"),
    "The secrets that `keepSecrets: false` would return to an earlier value",
  ),
});
