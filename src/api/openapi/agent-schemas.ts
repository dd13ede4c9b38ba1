/** The schemas of the routes about the agent as a whole. agent/openapi.lazy.ts compares `status` with its type. */
import type { Caller } from "../dashboard.ts";
import {
  apiError,
  choice,
  dictionary,
  flag,
  integer,
  list,
  machineId,
  nullable,
  number,
  object,
  optional,
  type Section,
  text,
  view,
  where,
} from "./schema.ts";

const role = choice("server", "worker");
const memberId = text("8e9e05c52164694d", "Member ID in hexadecimal");
const resources = object(
  { cpuMillis: number(2000, "1000 is one CPU"), memoryBytes: number(4_294_967_296) },
  "Resources",
);

export const host = object(
  {
    name: text("h1"),
    role,
    address: text("192.0.2.1"),
    machineId,
    version: text("0.2.0"),
    state: choice("up", "down", "joining", "unknown"),
    lastContactMs: nullable(number(420, "Time since the leader last received a check-in")),
  },
  "Host",
);

const member = object(
  {
    id: memberId,
    name: text("h1"),
    peerURLs: list(text("https://192.0.2.1:2380")),
    clientURLs: list(text("https://192.0.2.1:2379")),
    isLearner: flag(false),
    leader: flag(true),
    reachable: nullable(flag(true, "Null if this agent has no connection to check")),
  },
  "MemberStatus",
);

const machine = object(
  {
    id: machineId,
    name: text("h1"),
    ip: text("192.0.2.1"),
    metadata: dictionary(text("eu-west")),
    state: choice("live", "suspect", "gone"),
    lastReportMs: number(420, "Time since its last report"),
    units: integer(3, "Number of assigned units"),
    capacity: optional(resources),
    reserved: optional(resources),
    draining: optional(flag(false)),
  },
  "MachineStatus",
);

const unit = object(
  {
    name: text("web@1.service"),
    desired: text("launched"),
    current: text("launched"),
    machine: where(machineId, { description: "Machine ID; empty while unassigned" }),
    active: text("active"),
    sub: text("running"),
    restarts: optional(integer(1)),
    exitStatus: optional(integer(0)),
  },
  "UnitStatus",
);

export const status = object(
  {
    self: object({ name: text("h1"), memberId, role, version: text("0.2.0") }),
    cluster: object({
      id: text("cdf818194e3a8c32"),
      leader: nullable(memberId),
      term: integer(2),
      raftIndex: integer(1841),
      revision: integer(960),
    }),
    hosts: list(host),
    memory: optional(
      object({
        limitBytes: number(1_073_741_824),
        source: choice("flag", "cgroup", "machine"),
        clientBytes: number(65_536),
        clientBytesMax: number(268_435_456),
        indexBytes: number(120_000),
        indexBytesMax: number(268_435_456),
      }),
    ),
    warnings: list(text("authentication is disabled"), "Unsafe settings of this agent"),
    isOwnHostOnly: optional(flag(false, "True on a worker of a secured cluster, which lists only itself")),
    unavailable: optional(list(choice("machines", "units"), "Lists that could not be read")),
    members: list(member),
    machines: list(machine),
    units: list(unit),
    subnets: list(
      object({
        subnet: text("10.5.34.0/24"),
        publicIp: text("192.0.2.1"),
        backend: text("vxlan"),
        self: flag(true),
      }),
    ),
    problems: list(text("units are off: no systemd")),
  },
  "Status",
);

const agentSection: Section = {
  name: "Agent",
  description: "The state of the cluster as this agent sees it.",
  error: apiError,
  operations: {
    "GET /argosy/v1/status": { summary: "Get the status of the cluster", responses: { 200: status } },
    "GET /argosy/v1/whoami": {
      summary: "Get the caller's user and role",
      responses: {
        200: view<Caller>("Caller", {
          user: nullable(text("alice", "Null unless the cluster was created by `agent init`")),
          role: choice("admin", "operator", "viewer"),
          keyPrefixes: list(text(""), "The keys that the caller may read; the empty prefix is all keys"),
        }),
      },
    },
    "GET /argosy/v1/openapi.json": {
      summary: "Get this document",
      responses: { 200: where(object({ openapi: text("3.1.0") }), { additionalProperties: true }) },
    },
  },
};

const dashboardSection: Section = {
  name: "Dashboard",
  description: "The files of the dashboard. They hold no cluster data.",
  error: text("Not Found\n"),
  operations: {
    "GET /ui": { summary: "Redirect to /ui/", responses: { 302: null } },
    "GET /ui/:file": {
      summary: "Get a file of the dashboard",
      description: "`/ui/` is `index.html`. `app.js`, `app.css` and `icon.svg` have their own content types.",
      responses: { 200: text("<!doctype html>") },
      responseType: "text/html",
      errors: { 404: "There is no such file", 421: "The Host header is not a name of this agent" },
    },
  },
};

const failing = { 503: "A check failed; the body names it" };
const exclude = optional(text("NOSPACE", "An alarm or check to ignore. May be repeated."));

function probe(path: string, summary: string): Section["operations"] {
  return {
    [`GET ${path}`]: {
      summary,
      anonymous: true,
      query: { exclude, verbose: optional(text("", "If present, list each check")) },
      responses: { 200: text("ok\n") },
      responseType: "text/plain",
      errors: failing,
    },
  };
}

const monitoringSection: Section = {
  name: "Monitoring",
  description: "Health checks, version and metrics, as in etcd.",
  error: text("Method Not Allowed\n"),
  operations: {
    "GET /health": {
      summary: "Check that the member has a leader and no alarm",
      anonymous: true,
      query: { exclude, serializable: optional(flag(true, "Check only this member, without a quorum")) },
      responses: { 200: text('{"health":"true","reason":""}', "JSON, sent as text as in etcd") },
      responseType: "text/plain",
      errors: failing,
    },
    ...probe("/livez", "Check that the process needs no restart"),
    ...probe("/livez/serializable_read", "Check liveness with a local read"),
    ...probe("/readyz", "Check that the member can serve requests"),
    ...probe("/readyz/data_corruption", "Check that there is no corruption alarm"),
    ...probe("/readyz/serializable_read", "Check readiness with a local read"),
    ...probe("/readyz/linearizable_read", "Check readiness with a read through the leader"),
    ...probe("/readyz/non_learner", "Check that the member is not a learner"),
    "GET /version": {
      summary: "Get the etcd version that the agent reports",
      responses: { 200: object({ etcdserver: text("3.5.36"), etcdcluster: text("3.5.0") }) },
    },
    "GET /metrics": {
      summary: "Get Prometheus metrics",
      responses: { 200: text("# TYPE etcd_server_has_leader gauge\netcd_server_has_leader 1\n") },
      responseType: "text/plain",
    },
    "GET /debug/vars": {
      summary: "Get the command line and Raft status",
      responses: { 200: where(object({ cmdline: list(text("agent")) }), { additionalProperties: true }) },
    },
  },
};

export const agentSections: readonly Section[] = [agentSection, monitoringSection, dashboardSection];
