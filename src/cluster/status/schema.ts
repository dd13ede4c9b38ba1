/** The schema of document.ts. */
import {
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
  type Schema,
  text,
  where,
} from "../../host/routes/schema/schema.ts";
import { serverStates } from "../../store/server/core/quorum.ts";
import { hostFields } from "../trust/api/schemas.ts";
import type { HostDrain } from "./core/drain.ts";
import type { AgentStatus } from "./document.ts";

const role = choice("server", "worker");
const memberId = text("8e9e05c52164694d", "Member ID in hexadecimal");
const resources = object(
  { cpuMillis: number(2000, "1000 is one CPU"), memoryBytes: number(4_294_967_296) },
  "Resources",
);
const problems = list(
  object({
    problem: text("store: no leader"),
    advice: text("start the other servers", "Empty if there is none"),
    kind: optional(text("dns-failed", "Its kind in the leader's list of problems, if it is there too")),
    subject: optional(text("h1")),
  }),
);

const hostDrain: Schema<HostDrain> = object(
  {
    operation: nullable(integer(12, "The drain, or the reboot that it is part of")),
    state: choice("draining", "drained", "unknown"),
    maySwitchOff: flag(true, "True if that stops no project and leaves a quorum"),
    text: text("h3 may be switched off"),
    moving: list(
      object({
        unit: text("web.shop@1.service"),
        waitsFor: optional(text("slot 2 of db on h2 is unhealthy")),
      }),
    ),
    stays: list(object({ unit: text("db.wiki@1.service"), reason: text("its volume is on this host") })),
  },
  "HostDrain",
);

const host = object(
  {
    ...hostFields,
    needsReboot: optional(flag(false, "Absent if unknown")),
    isRebooting: optional(flag(true, "Present while it is this host's turn in a reboot")),
    drain: optional(hostDrain),
  },
  "HostStatus",
);

const quorum = object({
  spare: integer(1, "How many more servers can be lost, whichever they are"),
  text: text("The cluster can lose one server."),
  servers: list(
    object({
      id: memberId,
      name: text("h1"),
      role: choice("voter", "witness", "learner"),
      state: choice(...serverStates),
      isLeader: flag(true),
      links: nullable(list(memberId, "The servers that it is connected to")),
    }),
  ),
});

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
    needsReboot: optional(flag(false)),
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

export const status: Schema<AgentStatus> = object(
  {
    self: object({ name: text("h1"), memberId, role, version: text("1.2.3") }),
    cluster: object({
      id: text("cdf818194e3a8c32"),
      leader: nullable(memberId),
      term: integer(2),
      raftIndex: integer(1841),
      revision: integer(960),
      format: optional(integer(5, "The format of the stored records. It rises after an upgrade.")),
    }),
    hosts: list(host),
    quorum: optional(quorum),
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
    off: object({
      units: optional(text("disabled by --units off")),
      network: optional(text("disabled by --network off")),
    }),
    findings: object({ problems, warnings: problems }),
  },
  "Status",
);
