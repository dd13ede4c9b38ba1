/** The API of measured usage. */

import { conflict, ServiceError } from "../../../../cluster/records/core/service-error.ts";
import { admins, readsUnits, viewers } from "../../../../host/routes/core/access.ts";
import { type RouteGroup, routesWith } from "../../../../host/routes/route.ts";
import {
  flag,
  integer,
  list,
  machineId,
  nullable,
  number,
  object,
  optional,
  text,
  time,
  undescribed,
  view,
  where,
} from "../../../../host/routes/schema/schema.ts";
import { serviceErrors } from "../../../rollout/controller/api/errors.ts";
import type { MinutePoints } from "../core/copies.ts";
import type { Series, Window } from "../core/history.ts";
import type { HostReport } from "../core/samples.ts";
import {
  type DiskUsage,
  type HostUsage,
  historyLimits,
  type ReplicaUsage,
  type ServiceUsage,
  type UnreachableHost,
  type Usage,
  type UsageHistory,
} from "../core/views.ts";
import type { Subject } from "../host/history-files.ts";
import type { ClusterUsage, HostUsageSource } from "../shell/cluster-usage.ts";

export interface UsageModules {
  /** Null where certificates identify the hosts. */
  readonly machineId: string | null;
  readonly own: () => Promise<HostUsageSource>;
  readonly cluster: () => Promise<ClusterUsage>;
}

const route = routesWith<UsageModules>();
const reading = { roles: viewers, permission: readsUnits };

const figures = {
  cpuMillis: nullable(number(250, "1000 is one CPU")),
  memoryBytes: nullable(number(52_428_800, "Without the file cache that the kernel can reclaim at once")),
  readBytesPerSecond: nullable(number(0, "From disks")),
  writtenBytesPerSecond: nullable(number(4096, "To disks")),
  receivedBytesPerSecond: nullable(number(1200)),
  sentBytesPerSecond: nullable(number(56_000)),
};
const traffic = {
  requestsPerSecond: nullable(number(12.5, "Of its HTTP routes")),
  errorsPerSecond: nullable(number(0, "Responses with status 5xx")),
};
const limits = {
  cpuLimitMillis: nullable(number(2000, "Null for no limit")),
  memoryLimitBytes: nullable(number(536_870_912, "Null for no limit")),
};
const unreachable = list(
  view<UnreachableHost>("UnreachableHost", {
    host: text("h3"),
    problem: text("connection refused"),
    hasCopy: optional(flag(true, "A history has this host until it was lost, from a server's copy")),
  }),
  "The hosts that the figures leave out",
);

const usage = view<Usage>("Usage", {
  time,
  hosts: list(
    view<HostUsage>("HostUsage", {
      name: text("h1"),
      machineId,
      replicas: integer(4),
      ...figures,
      ...limits,
      disks: list(
        view<DiskUsage>("DiskUsage", {
          path: text("/var/lib/argosy", "A directory on the file system"),
          usedBytes: number(8_589_934_592),
          totalBytes: number(42_949_672_960),
        }),
      ),
    }),
  ),
  services: list(
    view<ServiceUsage>("ServiceUsage", {
      name: text("web.shop"),
      project: text("shop"),
      replicas: integer(2),
      ...figures,
      ...limits,
      ...traffic,
      volumeBytes: nullable(number(1_073_741_824, "As last measured")),
    }),
  ),
  replicas: list(
    view<ReplicaUsage>("ReplicaUsage", {
      unit: text("web.shop@4.service"),
      service: text("web.shop"),
      host: text("h1"),
      ...figures,
      ...limits,
    }),
  ),
  unreachable,
});

const history = view<UsageHistory>("UsageHistory", {
  stepMs: integer(60_000),
  times: list(time, "The start of each step"),
  series: object({
    cpuMillis: list(figures.cpuMillis),
    memoryBytes: list(figures.memoryBytes),
    readBytesPerSecond: list(figures.readBytesPerSecond),
    writtenBytesPerSecond: list(figures.writtenBytesPerSecond),
    receivedBytesPerSecond: list(figures.receivedBytesPerSecond),
    sentBytesPerSecond: list(figures.sentBytesPerSecond),
    requestsPerSecond: list(traffic.requestsPerSecond),
    errorsPerSecond: list(traffic.errorsPerSecond),
    diskUsedBytes: list(nullable(number(8_589_934_592, "Only for hosts and the cluster"))),
    latencyMs: list(nullable(number(12, "The mean time until the response headers of its HTTP routes"))),
  }),
  unreachable,
});

function upTo(maximum: number, name: string, example: number, description: string) {
  return where(optional(integer(example, description)), {
    minimum: 1,
    maximum,
    "x-error": `the parameter "${name}" must be a whole number from 1 to ${maximum}`,
  });
}

const betweenAgents = { internal: true, roles: admins, onWorker: "server", permission: "agent" } as const;

/** Hosts that advertise a loopback address would otherwise be counted twice. */
function ownHost(
  query: Readonly<Record<string, unknown>>,
  { machineId, own }: UsageModules,
): Promise<HostUsageSource> {
  if (machineId === null || (query.machine ?? machineId) === machineId) return own();
  throw conflict("the request is for another host; check --advertise-client-urls");
}

function subjectIn(query: Readonly<Record<string, unknown>>): Subject {
  return { project: query.project?.toString(), service: query.service?.toString() };
}

function windowIn(query: Readonly<Record<string, unknown>>): Window {
  const [first = 0, stepMinutes = 0, steps = 0] = [query.first, query.stepMinutes, query.steps].map(Number);
  const isValid = [first, stepMinutes, steps].every((each) => Number.isSafeInteger(each) && each > 0);
  if (isValid && stepMinutes * steps * 60 <= 2 * historyLimits.rangeSeconds)
    return { first, stepMinutes, steps };
  throw new ServiceError("services.invalid", '"first", "stepMinutes" and "steps" must span up to two weeks');
}

export const usageRoutes = {
  tag: "Services",
  ...serviceErrors,
  routes: [
    route("GET /argosy/v1/usage", {
      summary: "Get the current usage of hosts, services and replicas",
      ...reading,
      dashboard: {},
      response: usage,
      handle: async (_request, { cluster }) => (await cluster()).current(),
    }),
    route("GET /argosy/v1/usage/history", {
      summary: "Get the recent usage of the cluster, a host, a project or a service",
      ...reading,
      dashboard: { fields: ["host", "project", "service", "range", "points"] },
      query: {
        host: optional(text("h1", "A host's name or machine ID")),
        project: optional(text("shop")),
        service: optional(text("web.shop", "A service's full name")),
        range: upTo(historyLimits.rangeSeconds, "range", 3600, "Seconds before now. Default: 3600."),
        points: upTo(historyLimits.points, "points", 120, "The most steps to return. Default: 120."),
      },
      response: history,
      errors: { 404: "There is no such host" },
      handle: async ({ query: { host, project, service, range = 3600, points = 120 } }, { cluster }) =>
        (await cluster()).history({
          ...{ host, project, service },
          rangeMs: Number(range) * 1000,
          points: Number(points),
        }),
    }),
    route("GET /argosy/v1/host-usage", {
      summary: "Get the current usage of one host",
      ...betweenAgents,
      response: undescribed<HostReport>(),
      handle: async ({ query }, modules) => (await ownHost(query, modules)).current(),
    }),
    route("GET /argosy/v1/host-usage/history", {
      summary: "Get the recent usage of one host",
      ...betweenAgents,
      response: undescribed<Series>(),
      handle: async ({ query }, modules) =>
        (await ownHost(query, modules)).history(subjectIn(query), windowIn(query)),
    }),
    route("GET /argosy/v1/host-usage/recent", {
      summary: "Get the last records of one host's history, for a copy",
      ...betweenAgents,
      response: undescribed<readonly MinutePoints[]>(),
      handle: async ({ query }, modules) => (await ownHost(query, modules)).recent(),
    }),
    route("GET /argosy/v1/host-usage/copy", {
      summary: "Get one server's copy of the history of another host",
      ...betweenAgents,
      response: undescribed<Series>(),
      handle: async ({ query }, modules) =>
        (await ownHost(query, modules)).copy(String(query.of), subjectIn(query), windowIn(query)),
    }),
  ],
} satisfies RouteGroup<UsageModules>;
