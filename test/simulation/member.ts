/** One simulated server: a raft core, its disk, its state machine, and the small shell between them. */
import { Index, Instant, type MemberId } from "../../src/base/ids.ts";
import { Entries } from "../../src/store/raft/entries.ts";
import type { Configuration, SnapshotMeta } from "../../src/store/raft/entry.ts";
import type { RaftEffect, RaftEvent } from "../../src/store/raft/event.ts";
import type { Message } from "../../src/store/raft/message.ts";
import { createRaft, type Raft, type RaftOptions } from "../../src/store/raft/raft.ts";
import { installSnapshot, isSnapshotNeeded } from "../../src/store/raft/snapshot.ts";
import { step } from "../../src/store/raft/step.ts";
import type { Agenda } from "../support/agenda.ts";
import type { UnstampedEvent } from "../support/raft-event.ts";
import { footprint, regressions, violations } from "../support/raft-invariants.ts";
import type { SeededRandom } from "../support/random.ts";
import { applyTo, type Checks, emptyState, Violation } from "./checks.ts";
import { SimulatedDisk } from "./disk.ts";
import { checkStep } from "./step-checks.ts";

/** What the world does for a member. */
export interface Surroundings {
  readonly agenda: Agenda;
  readonly random: SeededRandom;
  readonly checks: Checks;
  /** How long the next write of this member takes. */
  diskDelayMs(member: MemberId): number;
  send(message: Message): void;
  /** Carries the state machine of `from` to `to`; the announcement goes first. */
  stream(from: SimulatedMember, to: MemberId, announcement: Message, state: number): void;
  elected(leader: SimulatedMember): void;
  narrate(line: () => string): void;
}

/** Pace and windows of the core, which a run varies. */
export type MemberLimits = Required<
  Pick<RaftOptions, "heartbeatMs" | "electionMs" | "maxAppendBytes" | "maxInflight">
>;

/** A server that can crash and come back. */
export class SimulatedMember {
  readonly id: MemberId;
  readonly disk: SimulatedDisk;
  raft: Raft | null = null;
  /** State of the state machine, and the index it stands at. */
  state = emptyState;
  applied = Index(0);
  /** What a crash leaves of it. */
  #durableState = emptyState;
  #durableApplied = Index(0);
  readonly #limits: MemberLimits;
  readonly #surroundings: Surroundings;
  /** Distinguishes process lives: what was on its way to an earlier one is void. */
  life = 0;
  #stalledUntil = 0;
  #wake = 0;
  #isWriting = false;
  #held: { sequence: number; message: Message }[] = [];
  #readsBegun = new Map<bigint, number>();
  #context = 0n;
  #expected: SnapshotMeta | null = null;

  constructor(id: MemberId, configuration: Configuration, limits: MemberLimits, surroundings: Surroundings) {
    this.id = id;
    this.#limits = limits;
    this.disk = new SimulatedDisk(configuration);
    this.#surroundings = surroundings;
  }

  get readsPending(): number {
    return this.#readsBegun.size;
  }

  /** Starts the process from what its disk holds. */
  boot(): void {
    const { random } = this.#surroundings;
    const { disk } = this;
    this.state = this.#durableState;
    this.applied = this.#durableApplied;
    this.raft = createRaft({
      id: this.id,
      configuration: disk.baseConfiguration,
      hardState: disk.hardState,
      snapshot: disk.base,
      entries: Entries.of(disk.entries),
      applied: this.applied,
      seed: random.uint32(),
      ...this.#limits,
      trace: true,
    });
    this.#surroundings.narrate(() => `m${this.id} boots at ${disk.base.index}..${this.raft!.log.lastIndex}`);
    this.step({ type: "start" });
  }

  /** The process dies; so do all its plans, and what its disk had not written. */
  crash(): void {
    this.#surroundings.narrate(() => `m${this.id} crashes`);
    this.life += 1;
    this.raft = null;
    this.disk.crash(this.#surroundings.random.below(this.disk.pending.length + 1));
    this.#isWriting = false;
    this.#held = [];
    this.#readsBegun.clear();
    this.#expected = null;
    this.#stalledUntil = 0;
  }

  /** The process stands still; what comes meanwhile waits. */
  stall(ms: number): void {
    this.#stalledUntil = this.#surroundings.agenda.now + ms;
  }

  /** Runs `act` in this life of the process, when it does not stand still. */
  #whenAwake(act: () => void): void {
    const { agenda } = this.#surroundings;
    const { life } = this;
    const attempt = (): void => {
      if (this.life !== life || !this.raft) return;
      if (this.#stalledUntil > agenda.now) agenda.at(this.#stalledUntil, attempt);
      else act();
    };
    attempt();
  }

  /** A message arrives. */
  receive(message: Message): void {
    this.#whenAwake(() => this.step({ type: "receive", message }));
  }

  /** A client wants to write, if the process is awake. */
  propose(data: Uint8Array[]): void {
    const proposals = Entries.of(data.map((bytes) => ({ type: "normal", data: bytes })));
    this.#whenAwake(() => this.step({ type: "propose", proposals }));
  }

  /** An operator, or an accident. */
  event(event: UnstampedEvent): void {
    this.#whenAwake(() => this.step(event));
  }

  /** A client wants to read. */
  read(): void {
    this.#whenAwake(() => {
      this.#context += 1n;
      const context = this.#context;
      this.#readsBegun.set(context, this.#surroundings.checks.acknowledged);
      this.step({ type: "read", context });
    });
  }

  /** The state machine becomes durable, and now and then lets the log go. */
  checkpoint(keep: number): void {
    this.#whenAwake(() => {
      this.#durableState = this.state;
      this.#durableApplied = this.applied;
      const keepFrom = Index(Math.max(1, this.raft!.applied + 1 - keep));
      this.disk.compact(keepFrom);
      this.step({ type: "compact", keepFrom });
    });
  }

  /** The announced stream has come: swaps the state machine, unless it is no longer wanted. */
  installSnapshot(snapshot: SnapshotMeta, state: number): boolean {
    const raft = this.raft;
    if (
      !raft ||
      this.#expected?.index !== snapshot.index ||
      this.#stalledUntil > this.#surroundings.agenda.now
    )
      return false;
    while (this.disk.pending.length > 0) this.#completeWrite();
    if (!isSnapshotNeeded(raft, snapshot)) return false;
    this.#expected = null;
    this.disk.install(snapshot);
    this.state = state;
    this.applied = snapshot.index;
    this.#durableState = state;
    this.#durableApplied = snapshot.index;
    this.step({ type: "snapshot-installed", snapshot });
    return true;
  }

  /** One event into the core, its effects out, all checks. */
  step(body: UnstampedEvent): void {
    const raft = this.raft!;
    const { checks, agenda } = this.#surroundings;
    const before = footprint(raft);
    const event = { ...body, now: Instant(agenda.now) } as RaftEvent;
    const effects = step(raft, event);
    const after = footprint(raft);
    if (event.type !== "snapshot-installed" && after.commit > before.commit)
      checks.committed(raft, before.commit);
    const wrong = [...regressions(before, after), ...(agenda.now % 8 < 1 ? violations(raft) : [])];
    wrong.push(...checkStep(event, before, after, effects));
    if (wrong.length > 0) throw new Violation(`m${this.id}: ${wrong.join("; ")}`);
    for (const effect of effects) {
      if (this.raft !== raft) return;
      this.#perform(effect);
    }
  }

  #perform(effect: RaftEffect): void {
    const raft = this.raft!;
    const { agenda, checks, narrate, stream } = this.#surroundings;
    switch (effect.type) {
      case "persist":
        checks.appended(
          raft.log.termAt(Index(effect.entries.length > 0 ? effect.entries.firstIndex - 1 : 0)),
          effect.entries,
        );
        this.disk.pending.push(effect);
        this.#write();
        break;
      case "send":
        this.#surroundings.send(effect.message);
        break;
      case "send-after-persist":
        if (this.disk.pending.length === 0) {
          this.#surroundings.send(effect.message);
        } else {
          this.#held.push({ sequence: this.disk.pending.at(-1)!.sequence, message: effect.message });
        }
        break;
      case "apply":
        this.#apply(effect.entries);
        break;
      case "read-ready": {
        const floor = this.#readsBegun.get(effect.context);
        if (floor === undefined) throw new Violation(`m${this.id}: a read is answered once`);
        this.#readsBegun.delete(effect.context);
        checks.readAnswered(this.id, effect.index, floor);
        break;
      }
      case "read-dropped":
        if (!this.#readsBegun.delete(effect.context))
          throw new Violation(`m${this.id}: a read is dropped once`);
        break;
      case "send-snapshot": {
        const announcement = installSnapshot(raft, effect.to, this.applied);
        if (announcement !== null) checks.snapshotTaken(this.id, announcement.snapshot);
        if (announcement !== null) stream(this, effect.to, announcement, this.state);
        break;
      }
      case "expect-snapshot":
        this.#expected = effect.snapshot;
        break;
      case "wake": {
        this.#wake += 1;
        const wake = this.#wake;
        const { life } = this;
        agenda.at(effect.at, () => {
          if (this.life !== life) return;
          this.#whenAwake(() => {
            if (wake === this.#wake) this.step({ type: "wake" });
          });
        });
        break;
      }
      case "role-changed":
        narrate(() => `m${this.id} is ${effect.role} term=${effect.term}`);
        if (effect.role !== "leader") break;
        checks.elected(raft);
        this.#surroundings.elected(this);
        break;
      case "trace":
        narrate(() => `m${this.id}   ${effect.fact.text}`);
        break;
      case "proposals-dropped":
        break;
    }
  }

  #apply(entries: Entries): void {
    for (const entry of entries) {
      if (entry.index !== this.applied + 1)
        throw new Violation(`m${this.id}: applies ${entry.index} out of order`);
      this.state = applyTo(this.state, entry);
      this.applied = entry.index;
      this.#surroundings.checks.applied(this.id, entry.index, this.state);
    }
    const index = this.applied;
    const { life } = this;
    this.#surroundings.agenda.after(0, () => {
      if (this.life === life) this.event({ type: "applied", index });
    });
  }

  /** As the shell does: what gathers while the disk works becomes its next write, as a whole. */
  #write(): void {
    if (this.#isWriting || this.disk.pending.length === 0) return;
    this.#isWriting = true;
    const { agenda, diskDelayMs } = this.#surroundings;
    const { sequence } = this.disk.pending.at(-1)!;
    const { life } = this;
    agenda.after(diskDelayMs(this.id), () => {
      if (this.life !== life) return;
      this.#whenAwake(() => {
        while (this.disk.pending.length > 0 && this.disk.pending[0]!.sequence <= sequence)
          this.#completeWrite();
        this.#isWriting = false;
        this.#write();
      });
    });
  }

  #completeWrite(): void {
    const { sequence, entries } = this.disk.completeNext();
    const ready = this.#held.filter((held) => held.sequence <= sequence);
    this.#held = this.#held.filter((held) => held.sequence > sequence);
    for (const { message } of ready) this.#surroundings.send(message);
    this.step({ type: "persisted", sequence, last: entries.last });
  }
}
