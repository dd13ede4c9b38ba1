/**
 * What happens to the world in one run, made from the seed before the run begins: so that a failing run can be made smaller by
 * leaving things out, and still be the same run for the rest.
 */
import { type SeededRandom, seededRandom } from "../../support/random.ts";

/** Hosts and members are named by the number of the host, from 0. Times are in milliseconds. */
export type FaultDeed =
  /** kill -9: what the process wrote stays in the kernel's cache. */
  | { readonly type: "kill"; readonly host: number; readonly downMs: number }
  /** The power goes: what was not synced is lost, torn or there, sector by sector. */
  | { readonly type: "power"; readonly host: number; readonly downMs: number }
  | { readonly type: "power-all"; readonly downMs: number }
  /** Stops in good order and starts again, as for a newer executable. */
  | { readonly type: "restart"; readonly host: number; readonly downMs: number }
  /** SIGSTOP. */
  | { readonly type: "freeze"; readonly host: number; readonly ms: number }
  /** These on one side, all others on the other. `oneWay`: only what leaves the side is lost. */
  | {
      readonly type: "partition";
      readonly side: readonly number[];
      readonly oneWay: boolean;
      readonly ms: number;
    }
  | {
      readonly type: "weather";
      readonly loss: number;
      readonly duplication: number;
      readonly delayMs: readonly [number, number];
      readonly streamBreaks: number;
      readonly ms: number;
    }
  | { readonly type: "slow-disk"; readonly host: number; readonly syncMs: number; readonly ms: number }
  | { readonly type: "hung-disk"; readonly host: number; readonly ms: number }
  /** The next write or sync fails: the member has to stop. */
  | { readonly type: "bad-disk"; readonly host: number; readonly downMs: number }
  | { readonly type: "full-disk"; readonly host: number; readonly ms: number }
  /** A bit of the log turns over while the host is down; if the log is refused, the member is replaced. */
  | { readonly type: "bit-flip"; readonly host: number; readonly downMs: number }
  /** The wall clock steps. */
  | { readonly type: "clock-step"; readonly host: number; readonly byMs: number }
  | { readonly type: "move-leader" }
  /** A host that is no member becomes one: learner first, then promoted. */
  | { readonly type: "add"; readonly learner: boolean }
  | { readonly type: "remove"; readonly host: number }
  /** Removes a member and adds the same host again, with an empty disk. */
  | { readonly type: "replace"; readonly host: number }
  | { readonly type: "defragment"; readonly host: number };

export type Fault = FaultDeed & { readonly atMs: number };

export interface Plan {
  readonly seed: number;
  /** Members at the beginning, and hosts that there are. */
  readonly members: number;
  readonly hosts: number;
  readonly heartbeatMs: number;
  readonly electionMs: number;
  /** Entries between two snapshots, and what stays in the log behind one. */
  readonly snapshotCount: number;
  readonly catchUpEntries: number;
  readonly segmentBytes: number;
  readonly clients: number;
  /** The clients that take part; absent: all. */
  readonly only?: readonly number[];
  readonly thinkMs: readonly [number, number];
  readonly units: number;
  readonly network: boolean;
  /** Services are deployed during the faults (deployer.ts). */
  readonly services?: boolean;
  /** With `services`: the leader also orders certificates (certificates.ts). It is separate, so that it changes no other run. */
  readonly certificates?: boolean;
  readonly oneOffs?: boolean;
  /** With `services`: hosts run their checks, and half fail (partial-failures.ts). */
  readonly partial?: boolean;
  /** With `services`: hosts fail probes, and the scenarios of failover.ts come before the faults. */
  readonly failover?: boolean;
  /** All clients use the leader, and one writes back to back around each fault (bursts.ts). */
  readonly bursts?: boolean;
  /** The scenarios of disks.ts are the only faults. */
  readonly disks?: boolean;
  /** The rounds of losses.ts are the only faults. */
  readonly losses?: boolean;
  /** Clients use gRPC with short deadlines, and repeat requests as etcd's Go client does (go-clients.ts). */
  readonly goClients?: boolean;
  /** When the faults end. */
  readonly durationMs: number;
  readonly faults: readonly Fault[];
}

export interface PlanOptions {
  /** Simulated minutes; drawn unless given. */
  readonly minutes?: number;
  /** Scales the drawn minutes, which depend on the heartbeat interval of the seed. */
  readonly fraction?: number;
  readonly services?: boolean;
  readonly certificates?: boolean;
  readonly oneOffs?: boolean;
  readonly partial?: boolean;
  readonly failover?: boolean;
  readonly bursts?: boolean;
  readonly disks?: boolean;
  readonly losses?: boolean;
  readonly goClients?: boolean;
}

/** The time that the scenarios of failover.ts may take. */
export const scenariosMs = 415_000;

/** The plan of a seed. */
export function planOf(seed: number, options: PlanOptions = {}): Plan {
  if (options.bursts)
    return { ...planOf(seed, { ...options, bursts: false }), bursts: true, units: 0, network: false };
  if (options.goClients) return goClientPlanOf(seed, options);
  if (options.disks) return diskPlanOf(seed);
  if (options.losses) return lossPlanOf(seed);
  if (options.failover) return failoverPlanOf(seed, options);
  if (options.partial) {
    // An eviction needs some quiet seconds.
    const plan = servicePlanOf(seed, options);
    return { ...plan, partial: true, faults: plan.faults.filter((_, index) => index % 3 === 0) };
  }
  if (options.oneOffs) return { ...servicePlanOf(seed, options), oneOffs: true };
  if (options.certificates) return { ...servicePlanOf(seed, options), certificates: true };
  if (options.services) return servicePlanOf(seed, options);
  const random = seededRandom(seed);
  const members = random.pick([1, 2, 3, 3, 3, 3, 4, 5, 5, 5, 7]);
  const hosts = Math.min(7, members + random.below(3));
  // The slower the pace, the more hours fit into a second of work; some runs have the pace of production.
  const heartbeatMs = random.pick([100, 1000, 2000, 5000, 5000, 5000, 5000, 5000]);
  const electionMs = heartbeatMs * 10;
  const drawn = (heartbeatMs / 100) * random.between(1.5, 3);
  const minutes = options.minutes ?? drawn * (options.fraction ?? 1);
  const durationMs = minutes * 60_000;
  const pace = { electionMs, members, hosts, durationMs };
  const everyMs = electionMs * random.pick([3, 6, 12]);
  const faults: Fault[] = [];
  const kinds = chosenKinds(random);
  for (let atMs = electionMs * 4; atMs < durationMs; atMs += random.between(0.1, 1.9) * everyMs) {
    const deed = deedOf(random.pick(kinds), random, pace);
    if (deed) faults.push({ atMs: Math.round(atMs), ...deed });
  }
  const thinkMs = electionMs * random.pick([0.5, 1, 2]);
  return {
    seed,
    members,
    hosts,
    heartbeatMs,
    electionMs,
    snapshotCount: random.pick([10, 30, 100, 400]),
    catchUpEntries: random.pick([0, 5, 50]),
    segmentBytes: random.pick([8, 16, 64]) * 1024,
    clients: 3 + random.below(8),
    thinkMs: [0, thinkMs],
    // Machines report every second at any pace, which is most of what a slow run with units costs.
    units: random.chance(heartbeatMs > 1000 ? 0.12 : 0.5) ? random.pick([2, 5]) : 0,
    network: random.chance(0.5),
    durationMs,
    faults,
  };
}

/** A fixed set of members at the pace of production, with one slow client. Hosts stay away for longer than the agent TTL too. */
function servicePlanOf(seed: number, { minutes = 4 }: PlanOptions): Plan {
  const random = seededRandom(seed);
  const members = random.pick([3, 3, 4, 5]);
  const pace = { electionMs: 1000, members, hosts: members, durationMs: minutes * 60_000 };
  const faults: Fault[] = [];
  for (let atMs = 10_000; atMs < pace.durationMs; atMs += random.between(1000, 16_000)) {
    const kind = random.pick(serviceKinds);
    const isLong = ["power", "kill", "partition"].includes(kind) && random.chance(0.6);
    faults.push({
      atMs: Math.round(atMs),
      ...deedOf(kind, random, isLong ? { ...pace, electionMs: 4000 } : pace)!,
    });
  }
  return {
    ...{ seed, ...pace, heartbeatMs: 100, snapshotCount: 400, catchUpEntries: 50, segmentBytes: 64 * 1024 },
    ...{ clients: 1, thinkMs: [0, 20_000], units: 0, network: false, services: true, faults },
  };
}

/** Frequent faults, above all those that delay a write beyond its deadline without losing it. */
function goClientPlanOf(seed: number, { minutes = 0.5 }: PlanOptions): Plan {
  const plan = servicePlanOf(seed, { minutes });
  const random = seededRandom(seed ^ 0x60c1);
  const faults: Fault[] = [];
  for (let atMs = 3000; atMs < plan.durationMs; atMs += random.between(1000, 5000)) {
    const kind = random.pick(random.chance(0.5) ? (["weather", "slow-disk"] as const) : serviceKinds);
    faults.push({ atMs: Math.round(atMs), ...deedOf(kind, random, plan)! });
  }
  return { ...plan, services: false, goClients: true, clients: 12, thinkMs: [0, 300], faults };
}

function diskPlanOf(seed: number): Plan {
  const plan = servicePlanOf(seed, { minutes: 3.5 });
  return {
    ...plan,
    members: 3,
    hosts: 3,
    clients: 6,
    thinkMs: [0, 1000],
    services: false,
    disks: true,
    faults: [],
  };
}

/** The run ends with its last round. A client's writes leave the logs unequal when a server is lost. */
function lossPlanOf(seed: number): Plan {
  const plan = servicePlanOf(seed, { minutes: 30 });
  const members = seededRandom(seed ^ 0x1055).pick([3, 3, 4, 5, 5]);
  const size = { members, hosts: members, heartbeatMs: 200 };
  return { ...plan, ...size, thinkMs: [0, 1000], services: false, losses: true, faults: [] };
}

/** Five members, so that the loss of two leaves a quorum. */
function failoverPlanOf(seed: number, options: PlanOptions): Plan {
  const plan = servicePlanOf(seed, options);
  const faults = plan.faults.map((fault) => ({ ...fault, atMs: fault.atMs + scenariosMs }));
  const durationMs = plan.durationMs + scenariosMs;
  return { ...plan, members: 5, hosts: 5, heartbeatMs: 200, failover: true, durationMs, faults };
}

const serviceKinds: readonly Kind[] = [
  "kill",
  "power",
  "power",
  "restart",
  "freeze",
  "partition",
  "partition",
  "weather",
  "move-leader",
  "clock-step",
];

type Kind = FaultDeed["type"];
const kinds: readonly Kind[] = [
  "kill",
  "power",
  "power-all",
  "restart",
  "freeze",
  "partition",
  "partition",
  "weather",
  "slow-disk",
  "bad-disk",
  "full-disk",
  "bit-flip",
  "clock-step",
  "move-leader",
  "add",
  "remove",
  "replace",
  "defragment",
];

/** A run has a few kinds of faults, often: what is rare among all is frequent then. */
function chosenKinds(random: SeededRandom): readonly Kind[] {
  if (random.chance(0.4)) return kinds;
  return Array.from({ length: 2 + random.below(5) }, () => random.pick(kinds));
}

interface Pace {
  readonly electionMs: number;
  readonly members: number;
  readonly hosts: number;
}

function deedOf(type: Kind, random: SeededRandom, { electionMs, hosts, members }: Pace): FaultDeed | null {
  const host = random.below(random.chance(0.8) ? members : hosts);
  const span = (low: number, high: number): number => Math.round(random.between(low, high) * electionMs);
  switch (type) {
    case "kill":
    case "power":
    case "restart":
      return { type, host, downMs: random.chance(0.5) ? Math.round(random.between(1, 100)) : span(0.1, 5) };
    case "power-all":
      return { type, downMs: span(0, 2) };
    case "freeze":
      return { type, host, ms: span(0.1, 4) };
    case "partition": {
      const side = Array.from({ length: hosts }, (_, index) => index).filter(() => random.chance(0.5));
      return { type, side, oneWay: random.chance(0.3), ms: span(0.5, 6) };
    }
    case "weather":
      return {
        type,
        loss: random.pick([0, 0.01, 0.05, 0.2]),
        duplication: random.pick([0, 0.02, 0.2]),
        delayMs: [0, random.pick([0.002, 0.02, 0.2, 0.5]) * electionMs],
        streamBreaks: random.pick([0, 0.05, 0.3]),
        ms: span(1, 10),
      };
    case "slow-disk":
    case "hung-disk": {
      const ms = span(1, 6);
      if (ms > 3.5 * electionMs) return { type: "hung-disk", host, ms: 2 * ms };
      return { type: "slow-disk", host, syncMs: 0.2 * electionMs, ms };
    }
    case "bad-disk":
    case "bit-flip":
      return { type, host, downMs: span(0.1, 2) };
    case "full-disk":
      return { type, host, ms: span(0.5, 3) };
    case "clock-step":
      return { type, host, byMs: Math.round(random.between(-1, 1) * random.pick([1e3, 1e6, 1e10])) };
    case "move-leader":
      return { type };
    case "add":
      return { type, learner: random.chance(0.7) };
    case "remove":
    case "replace":
    case "defragment":
      return { type, host };
  }
}
