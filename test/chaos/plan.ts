/**
 * What is done to the members of a run, and when: drawn from the seed before the run begins, so that the printed plan is
 * the whole truth, and a line of it can be left out and the rest run again.
 *
 * Faults of one lane follow each other; the lanes run side by side, so that a disk is full while a link is cut and the
 * leader dies. Slots number the places where members live, from 0; the last one is the spare, empty at the start.
 */
import { type SeededRandom, seededRandom } from "../support/random.ts";

/** Who is hit: a slot, or whoever leads at that moment. */
export type Target = number | "leader";

/** One thing that is done. What it does in detail stands where it is done (site.ts, operator.ts). */
export type Fault =
  | { readonly kind: "kill"; readonly target: Target }
  | { readonly kind: "kill-all" }
  | { readonly kind: "power"; readonly target: Target }
  | { readonly kind: "pause"; readonly target: Target }
  | { readonly kind: "upgrade"; readonly target: Target }
  | { readonly kind: "clock"; readonly target: Target; readonly stepSeconds: number }
  | { readonly kind: "cut"; readonly one: number; readonly other: number; readonly oneWay: boolean }
  | {
      readonly kind: "isolate";
      readonly target: Target;
      /** Which frames between it and the other members are lost; clients still reach it. */
      readonly direction: "both" | "in" | "out";
    }
  | { readonly kind: "cable"; readonly target: Target }
  | { readonly kind: "loss"; readonly percent: number }
  /** Delays all peer traffic, in each direction. */
  | { readonly kind: "delay"; readonly delayMs: number }
  /** Drops the traffic of the target's peer port. Its own connections to the other members keep working. */
  | { readonly kind: "drop"; readonly target: Target }
  | { readonly kind: "disk-full"; readonly target: Target }
  | { readonly kind: "disk-stall"; readonly target: Target }
  | { readonly kind: "disk-slow"; readonly target: Target; readonly syncMs: number }
  | { readonly kind: "move-leader" }
  | { readonly kind: "replace"; readonly target: Target }
  | { readonly kind: "learner" }
  | { readonly kind: "defragment"; readonly target: Target }
  | { readonly kind: "snapshot"; readonly target: Target };
export type FaultKind = Fault["kind"];

/** Everything there is, by lane. */
export const lanes = {
  process: ["kill", "kill-all", "power", "pause", "upgrade", "clock"],
  network: ["cut", "isolate", "cable", "loss"],
  disk: ["disk-full", "disk-stall", "disk-slow"],
  members: ["move-leader", "replace", "learner", "defragment", "snapshot"],
  relay: ["delay", "drop"],
} as const satisfies Record<string, readonly FaultKind[]>;
export type Lane = keyof typeof lanes;

/** The fault begins `atMs` after the run's start, if its lane is free by then, and lasts `forMs`. */
export interface PlannedFault {
  readonly lane: Lane;
  readonly atMs: number;
  readonly forMs: number;
  readonly fault: Fault;
}

export interface PlanOptions {
  readonly seed: number;
  readonly durationMs: number;
  /** Slots that hold a voter at the start. */
  readonly voters: number;
  /** What the site can do; the rest is left out. */
  readonly can: ReadonlySet<FaultKind>;
}

/** How often each kind comes, relative to the others of its lane; 1 unless named. */
const weights: Partial<Record<FaultKind, number>> = {
  kill: 4,
  pause: 3,
  isolate: 3,
  replace: 2,
  learner: 2,
  delay: 2,
};

/** Milliseconds between the end of a fault and the next of its lane, at least and at most; a short run is a denser one. */
const quietMs = (durationMs: number): [low: number, high: number] => [
  1_000,
  Math.min(12_000, durationMs / 8),
];

/** Milliseconds at the end of a run in which no further fault begins. */
const calmMs = 3_000;

/** The plan of this seed, in order of time. Every kind that is possible comes at least once in a run that is long enough. */
export function makePlan({ seed, durationMs, voters, can }: PlanOptions): PlannedFault[] {
  const plan: PlannedFault[] = [];
  for (const [at, lane] of (Object.keys(lanes) as Lane[]).entries()) {
    // A generator each: leaving a lane out leaves the others as they are.
    const random = seededRandom(seed * 31 + at);
    const kinds = lanes[lane].filter((kind) => can.has(kind));
    if (kinds.length === 0) continue;
    let deck: FaultKind[] = [];
    for (let atMs = random.between(...quietMs(durationMs)); ; ) {
      if (deck.length === 0) deck = shuffle(random, kinds);
      const fault = faultOf(random, deck.pop()!, voters);
      const forMs = Math.round(lengthOf(random, fault));
      if (atMs + forMs > durationMs - calmMs) break;
      plan.push({ lane, atMs: Math.round(atMs), forMs, fault });
      atMs += forMs + random.between(...quietMs(durationMs));
    }
  }
  return plan.sort((a, b) => a.atMs - b.atMs);
}

/** Each kind as often as it weighs, in a drawn order: a bag that is emptied before it is filled again leaves nothing out. */
function shuffle(random: SeededRandom, kinds: readonly FaultKind[]): FaultKind[] {
  const deck = kinds.flatMap((kind) => Array<FaultKind>(weights[kind] ?? 1).fill(kind));
  for (let i = deck.length - 1; i > 0; i--) {
    const j = random.below(i + 1);
    [deck[i], deck[j]] = [deck[j]!, deck[i]!];
  }
  return deck;
}

function faultOf(random: SeededRandom, kind: FaultKind, voters: number): Fault {
  const slot = (): number => random.below(voters);
  const target: Target = random.chance(0.4) ? "leader" : slot();
  switch (kind) {
    case "clock": {
      const hours = random.pick([-48, -1, 1, 48]);
      return { kind, target, stepSeconds: hours * 3600 };
    }
    case "cut": {
      const one = slot();
      const other = (one + 1 + random.below(voters - 1)) % voters;
      return { kind, one, other, oneWay: random.chance(0.5) };
    }
    case "isolate":
      return { kind, target, direction: random.pick(["both", "in", "out"] as const) };
    case "loss":
      return { kind, percent: random.pick([5, 15, 30]) };
    case "delay":
      return { kind, delayMs: random.pick([10, 25, 60]) };
    case "disk-slow":
      return { kind, target, syncMs: random.pick([50, 200]) };
    case "kill-all":
    case "move-leader":
    case "learner":
      return { kind };
    default:
      return { kind, target };
  }
}

/** Milliseconds from the beginning of a fault to its end. Elections take 1 to 2 s, so what is to cost one lasts longer. */
function lengthOf(random: SeededRandom, { kind }: Fault): number {
  switch (kind) {
    case "kill":
      return random.chance(0.5) ? 0 : random.between(500, 6_000);
    case "kill-all":
    case "power":
      return random.between(0, 3_000);
    case "upgrade":
    case "move-leader":
    case "defragment":
    case "snapshot":
      return 0;
    case "replace":
      return random.between(0, 2_000);
    case "learner":
      return random.between(1_000, 8_000);
    case "disk-stall":
      return random.between(200, 4_000);
    default:
      return random.between(2_500, 9_000);
  }
}

/** One line: `12.3 s  pause leader for 4.1 s`. */
export function describePlanned({ atMs, forMs, fault }: PlannedFault): string {
  const length = forMs === 0 ? "" : ` for ${(forMs / 1000).toFixed(1)} s`;
  return `${(atMs / 1000).toFixed(1).padStart(6)} s  ${describeFault(fault)}${length}`;
}

export function describeFault({ kind, ...details }: Fault): string {
  const words = Object.entries(details).map(([name, value]) =>
    name === "target" ? nameTarget(value as Target) : `${name}=${value}`,
  );
  return [kind, ...words].join(" ");
}

function nameTarget(target: Target): string {
  return target === "leader" ? "the leader" : `m${target + 1}`;
}
