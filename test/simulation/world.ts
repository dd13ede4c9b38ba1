/**
 * A cluster in virtual time: members, a network that loses, delays, reorders, doubles and cuts (one way too), disks that are
 * late, processes that crash and stall, clients, and a director who draws the faults from the seed. When the faults stop,
 * the cluster has to come to agree: safety is checked at every step, liveness at the end.
 */
import { MemberId } from "../../src/base/ids.ts";
import { emptyConfiguration, encodeConfiguration, votersOnly } from "../../src/store/raft/configuration.ts";
import { Entries } from "../../src/store/raft/entries.ts";
import type { Configuration } from "../../src/store/raft/entry.ts";
import type { Message } from "../../src/store/raft/message.ts";
import { configurationOf } from "../../src/store/raft/raft.ts";
import { Agenda } from "../support/agenda.ts";
import { describeMessage } from "../support/describe.ts";
import { seededRandom } from "../support/random.ts";
import { Checks, Violation } from "./checks.ts";
import { checkEnding, type Stage } from "./ending.ts";
import { SimulatedMember, type Surroundings } from "./member.ts";

/** One run. */
export interface RunOptions {
  readonly seed: number;
  /** Virtual time under faults. */
  readonly faultsMs?: number;
  /** Members change their election timeouts independently while the faults last. */
  readonly variesTimeouts?: boolean;
  /** Gets every line of the story. */
  readonly narrate?: (line: string) => void;
}

/** How a run ended. */
export interface RunResult {
  readonly violation: string | null;
  readonly committed: number;
  readonly steps: number;
}

/** Runs the cluster of this seed to its end, or to the first violation. */
export function run(options: RunOptions): RunResult {
  const world = new World(options);
  try {
    world.run();
    return { violation: null, committed: world.checks.acknowledged, steps: world.delivered };
  } catch (error) {
    if (!(error instanceof Error)) throw error;
    const isExpected = error instanceof Violation || error.name === "AssertionFailure";
    if (!isExpected) throw error;
    return { violation: error.message, committed: world.checks.acknowledged, steps: world.delivered };
  }
}

/**
 * What the director is after: faults of all kinds; leaders that live too shortly (paper, figure 8); configuration changes
 * that collide; reads while leadership moves.
 */
type Mode = "faults" | "figure 8" | "changes" | "reads";
const modes: readonly Mode[] = [
  "faults",
  "faults",
  "figure 8",
  "figure 8",
  "changes",
  "changes",
  "reads",
  "reads",
];

class World implements Surroundings, Stage {
  readonly agenda = new Agenda();
  readonly checks: Checks;
  readonly random;
  readonly members: SimulatedMember[] = [];
  delivered = 0;
  readonly #options: RunOptions;
  readonly #faultsMs: number;
  readonly cut = new Set<string>();
  quiet = false;
  #loss = 0;
  #doubling = 0;
  #delayMs = 5;
  /** Share of the messages that take much longer than the others. */
  #late = 0.02;
  #diskMs = 2;
  /** The disk of this member is slower than that of the others: what they all have, it may still lose. */
  #slowDisk: MemberId | null = null;
  /** Share of the configuration changes that replace many at once. */
  #replacing = 0;
  #isFaulty = true;
  readonly #mode: Mode;
  readonly #electionMs: number;
  #proposal = 0;

  constructor(options: RunOptions) {
    this.#options = options;
    this.random = seededRandom(options.seed);
    this.#faultsMs = options.faultsMs ?? 20_000;
    this.diskDelayMs = this.diskDelayMs.bind(this);
    this.send = this.send.bind(this);
    this.stream = this.stream.bind(this);
    this.elected = this.elected.bind(this);
    this.narrate = this.narrate.bind(this);
    this.#mode = this.random.pick(modes);
    // 3 or 5 voters; in every third run two more members wait to be added. Four are the least in which changes collide.
    const isChanging = this.#mode === "changes";
    const voters = this.random.pick(isChanging ? [3, 4, 4] : [3, 3, 5]);
    const spare = isChanging || this.random.chance(0.33) ? 2 : 0;
    const ids = Array.from({ length: voters + spare }, (_, i) => MemberId(BigInt(i + 1)));
    const configuration = votersOnly(ids.slice(0, voters));
    this.checks = new Checks(configuration);
    // Small windows make many messages of few entries: more states between "nothing" and "everything" to crash in.
    const isHasty = this.#mode !== "faults";
    const pace = isHasty ? { heartbeatMs: 40, electionMs: 300 } : { heartbeatMs: 100, electionMs: 1000 };
    this.#electionMs = pace.electionMs;
    const limits =
      this.#mode === "figure 8"
        ? { ...pace, maxAppendBytes: 1, maxInflight: 1 }
        : {
            ...pace,
            maxAppendBytes: this.random.pick([1, 200, 10_000]),
            maxInflight: this.random.pick([1, 4, 64]),
          };
    for (const [i, id] of ids.entries()) {
      this.members.push(
        new SimulatedMember(id, i < voters ? configuration : emptyConfiguration, limits, this),
      );
    }
  }

  run(): void {
    for (const member of this.members) this.agenda.after(this.random.between(0, 50), () => member.boot());
    if (this.#mode === "figure 8") this.#hunt();
    else if (this.#mode === "changes") this.#huntChanges();
    else if (this.#mode === "reads") this.#huntReads();
    else this.#every(20, this.random.pick([200, 600, 2000]), () => this.#direct());
    this.#every(5, this.random.pick([60, 300]), () => this.#client());
    this.#every(200, 2000, () => this.random.pick(this.members).checkpoint(this.random.below(20)));
    if (this.#options.variesTimeouts) this.#varyTimeouts();
    this.agenda.runUntil(this.#faultsMs);
    this.#heal();
    checkEnding(this);
  }

  diskDelayMs(member: MemberId): number {
    const delay = this.random.between(0, this.#diskMs);
    return this.#isFaulty && member === this.#slowDisk ? 5 * delay : delay;
  }

  send(message: Message): void {
    if (this.#isCut(message.from, message.to) || this.random.chance(this.#loss)) {
      this.narrate(() => `lost: ${describeMessage(message)}`);
      if (this.random.chance(0.3))
        this.#member(message.from)?.event({ type: "unreachable", peer: message.to });
      return;
    }
    const copies = this.random.chance(this.#doubling) ? 2 : 1;
    for (let copy = 0; copy < copies; copy++) {
      const delay = this.random.between(0.1, this.#delayMs) * (this.random.chance(this.#late) ? 20 : 1);
      this.agenda.after(delay, () => {
        if (this.#isCut(message.from, message.to)) return;
        this.narrate(() => `m${message.to} < ${describeMessage(message)}`);
        this.delivered += 1;
        this.#member(message.to)?.receive(message);
      });
    }
  }

  stream(from: SimulatedMember, to: MemberId, announcement: Message, state: number): void {
    if (announcement.type !== "install-snapshot") throw new Error("a stream begins with its announcement");
    const { snapshot } = announcement;
    const { life } = from;
    this.send(announcement);
    this.agenda.after(this.random.between(20, 400), () => {
      const isBroken = this.#isCut(from.id, to) || this.random.chance(this.#loss);
      const receiver = this.#member(to);
      const ok = !isBroken && receiver !== undefined && receiver.installSnapshot(snapshot, state);
      this.narrate(
        () => `snapshot ${snapshot.index} m${from.id} -> m${to} ${ok ? "installed" : "not installed"}`,
      );
      if (from.life === life) from.event({ type: "snapshot-sent", to, index: snapshot.index, ok });
    });
  }

  /** In a hunt leaders live just long enough to replicate a little: the paper's figure 8, over and over. */
  elected(leader: SimulatedMember): void {
    if (!this.#isFaulty) return;
    const { life } = leader;
    if (this.#mode === "changes" && this.random.chance(0.7)) {
      // At once: nothing of its own term is committed yet.
      this.agenda.after(this.random.between(0, this.#delayMs), () => {
        if (leader.life === life) this.#change(leader, this.random.pick(this.members));
      });
      // And then with few others, who may or may not be enough for the one configuration or the other.
      if (this.random.chance(0.5))
        this.agenda.after(this.random.between(0, 4 * this.#delayMs), () => this.#isFaulty && this.#split());
    }
    if (this.#mode !== "figure 8") return;
    this.agenda.after(this.random.between(0, 8 * this.#delayMs), () => {
      if (leader.life === life && this.#isFaulty) this.#crash(leader);
    });
  }

  narrate(line: () => string): void {
    this.#options.narrate?.(`[${this.agenda.now.toFixed(1)}] ${line()}`);
  }

  #member(id: MemberId): SimulatedMember | undefined {
    return this.members.find((member) => member.id === id);
  }

  #isCut(from: MemberId, to: MemberId): boolean {
    return this.cut.size > 0 && this.cut.has(`${from}>${to}`);
  }

  #every(low: number, high: number, act: () => unknown): void {
    this.agenda.after(this.random.between(low, high), () => {
      act();
      this.#every(low, high, act);
    });
  }

  #varyTimeouts(): void {
    const set = (member: SimulatedMember, factor: number): void =>
      member.event({ type: "set-election-timeout", electionMs: this.#electionMs * factor });
    this.#every(50, 1000, () => {
      if (this.#isFaulty) set(this.random.pick(this.members), this.random.pick([1, 1.5, 3]));
    });
    // The deadlines of ending.ts assume the configured timeout.
    for (const member of this.members) this.agenda.after(this.#faultsMs, () => set(member, 1));
  }

  /** Slow, one entry per message, clients who write at every leader while it lives. */
  #hunt(): void {
    this.#delayMs = this.random.pick([5, 20, 50]);
    this.#loss = this.random.pick([0.1, 0.3, 0.5]);
    this.#diskMs = this.random.pick([2, 20, 100]);
    this.#every(100, 1000, () => {
      this.#slowDisk = this.random.pick([null, ...this.members])?.id ?? null;
    });
    if (this.random.chance(0.5)) {
      // Voters that come back at once: whoever forgets something does it while the election still goes on.
      this.#every(10, 400, () => this.#isFaulty && this.#crash(this.random.pick(this.members)));
    }
  }

  /** Everybody who believes to lead changes the configuration all the time, in clusters that fall apart and together. */
  #huntChanges(): void {
    this.#delayMs = this.random.pick([2, 20]);
    this.#loss = this.random.pick([0, 0.1, 0.3]);
    this.#replacing = this.random.pick([0, 0.7]);
    this.#every(10, 200, () => {
      if (!this.#isFaulty) return;
      for (const leader of this.members) {
        if (leader.raft?.role === "leader" && this.random.chance(0.7))
          this.#change(leader, this.random.pick(this.members));
      }
    });
    this.#every(50, this.random.pick([600, 2000]), () => {
      if (!this.#isFaulty) return;
      const act = this.random.below(6);
      if (act <= 1) this.#split();
      else if (act === 2)
        this.#cutOff(this.#leaderOr(this.members[0]!), this.random.pick(["both", "in", "out"]));
      else if (act === 3) this.#crash(this.random.pick(this.members));
      else this.cut.clear();
    });
  }

  /** Many reads at whoever believes to lead, while leadership moves and answers are still on their long way. */
  #huntReads(): void {
    this.#delayMs = this.random.pick([5, 20, 60]);
    this.#loss = this.random.pick([0, 0.1, 0.3]);
    this.#late = this.random.pick([0.02, 0.1, 0.3]);
    this.#every(2, 15, () => {
      for (const member of this.members) if (member.raft?.role === "leader") member.read();
    });
    this.#every(100, 900, () => {
      if (!this.#isFaulty) return;
      this.cut.clear();
      const leader = this.#leaderOr(this.members[0]!);
      const target = this.random.pick(this.members);
      leader.event({ type: "transfer-leadership", to: target.id });
      this.agenda.after(this.random.between(0, 2 * this.#delayMs), () => {
        if (!this.#isFaulty || this.random.chance(0.2)) return;
        // It does not hear of its successor, and nobody hears its question; old answers may still come.
        this.#cutOff(leader, "out");
        this.cut.add(`${target.id}>${leader.id}`);
      });
    });
  }

  /** One fault, or the end of one. */
  #direct(): void {
    if (!this.#isFaulty) return;
    const { random, members } = this;
    const victim = random.pick(members);
    const act = random.below(14);
    if (act === 0) this.#loss = random.pick([0, 0, 0.05, 0.3]);
    else if (act === 1) this.#doubling = random.pick([0, 0.2]);
    else if (act === 2) this.#delayMs = random.pick([2, 5, 50, 300]);
    else if (act === 3) this.#diskMs = random.pick([0, 2, 20, 200]);
    else if (act === 4) this.#cutOff(this.#leaderOr(victim), random.pick(["both", "in", "out"]));
    else if (act === 5) this.#split();
    else if (act <= 7) this.cut.clear();
    else if (act <= 9) this.#crash(random.chance(0.5) ? this.#leaderOr(victim) : victim);
    else if (act === 10) victim.stall(random.between(50, 4000));
    else if (act === 11) for (const member of members) this.#crash(member);
    else if (act === 12) this.#noticeGone(this.#leaderOr(victim));
    else this.#operate(victim);
  }

  /** The leader of the highest term, or that member: leaders are the interesting ones. */
  #leaderOr(member: SimulatedMember): SimulatedMember {
    const leaders = this.members.filter(({ raft }) => raft?.role === "leader");
    leaders.sort((left, right) => right.raft!.term - left.raft!.term);
    return leaders[0] ?? member;
  }

  #cutOff(victim: SimulatedMember, direction: "both" | "in" | "out"): void {
    this.narrate(() => `m${victim.id} is cut off: ${direction}`);
    for (const { id } of this.members) {
      if (direction !== "in") this.cut.add(`${victim.id}>${id}`);
      if (direction !== "out") this.cut.add(`${id}>${victim.id}`);
    }
  }

  #split(): void {
    const side = this.members.map(() => this.random.chance(0.5));
    this.narrate(() => `split: ${side.map((left) => (left ? "l" : "r")).join("")}`);
    for (const [i, from] of this.members.entries()) {
      for (const [j, to] of this.members.entries())
        if (side[i] !== side[j]) this.cut.add(`${from.id}>${to.id}`);
    }
  }

  #crash(victim: SimulatedMember): void {
    if (!victim.raft) return;
    victim.crash();
    const { life } = victim;
    this.agenda.after(this.random.pick([1, 50, 1000, 5000]), () => {
      if (victim.life === life && !victim.raft) victim.boot();
    });
    if (this.random.chance(0.5)) this.#noticeGone(victim);
  }

  /** Some of the others notice that the process of this member has ended, or believe so: then it is a hint that is wrong. */
  #noticeGone(victim: SimulatedMember): void {
    for (const member of this.members) {
      const { life } = member;
      if (member === victim || this.random.chance(0.3)) continue;
      this.agenda.after(this.random.between(0, 30), () => {
        if (member.life === life && member.raft) member.event({ type: "gone", peer: victim.id });
      });
    }
  }

  /** Leadership goes elsewhere, or the configuration changes by one. */
  #operate(victim: SimulatedMember): void {
    const leader = this.#leaderOr(victim);
    if (!leader.raft) return;
    const others = this.members.length > 5 || this.members.length === 5;
    if (others && this.random.chance(0.7)) this.#change(leader, victim);
    else {
      leader.event({ type: "transfer-leadership", to: victim.id });
    }
  }

  #change(leader: SimulatedMember, victim: SimulatedMember): void {
    if (!leader.raft) return;
    const data = encodeConfiguration(this.#changed(configurationOf(leader.raft), victim.id));
    leader.event({ type: "propose", proposals: Entries.of([{ type: "configuration", data }]) });
  }

  /**
   * Stranger -> learner -> voter -> removed, or a learner again, but never fewer than three voters. Whoever leaves does so
   * by one step or through a joint configuration, which the leader leaves by itself.
   */
  #changed(now: Configuration, member: MemberId): Configuration {
    if (this.#mode === "changes" && this.random.chance(this.#replacing)) return this.#replaced(now);
    const without = {
      voters: now.voters.filter((id) => id !== member),
      learners: now.learners.filter((id) => id !== member),
    };
    const add = (list: MemberId[]): MemberId[] =>
      [...list, member].sort((left, right) => (left < right ? -1 : 1));
    if (now.learners.includes(member))
      return { ...now, voters: add(without.voters), learners: without.learners };
    if (!now.voters.includes(member)) return { ...now, learners: add(without.learners) };
    if (without.voters.length < 3) return now;
    const votersOutgoing = this.random.chance(0.5) ? now.voters : [];
    const learners = this.random.chance(0.3) ? add(without.learners) : without.learners;
    return { voters: without.voters, votersOutgoing, learners };
  }

  /** Any three or four are to vote from now on; what two configurations have in common may be one member, or none. */
  #replaced(now: Configuration): Configuration {
    const count = this.random.pick([3, 3, 4]);
    const ids = this.members.map(({ id }) => id);
    while (ids.length > count) ids.splice(this.random.below(ids.length), 1);
    return { voters: ids, votersOutgoing: now.voters, learners: [] };
  }

  #client(): void {
    const { random } = this;
    if (this.quiet) return;
    const member = random.pick(this.members);
    if (random.chance(0.4)) member.read();
    else {
      const count = 1 + random.below(3);
      member.propose(Array.from({ length: count }, () => Buffer.from(`p${++this.#proposal}`)));
    }
  }

  #heal(): void {
    this.narrate(() => "faults stop");
    this.#isFaulty = false;
    this.cut.clear();
    this.#loss = 0;
    this.#doubling = 0;
    this.#delayMs = 5;
    this.#diskMs = 2;
    this.#late = 0.02;
    for (const member of this.members) if (!member.raft) member.boot();
  }
}
