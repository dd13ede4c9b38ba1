/**
 * Keeps as many voters alive as `--voters` says: looks at the others while this member leads, and has the change made that
 * voters.ts plans. Health is what raft hears: a member is alive that has answered within an election timeout. A leader that is cut off
 * hears nobody and leads no more after that time, so it never judges the others; a new one counts from its election on.
 */
import { hex, type Instant, type MemberId, type Term } from "../../../base/ids.ts";
import type { Clock, Logger, Timer } from "../../../base/ports.ts";
import { alignedTick } from "../../../base/repeat.ts";
import { everybody } from "../../raft/quorum.ts";
import type { Raft } from "../../raft/raft.ts";
import type { Store } from "../../state/store.ts";
import type { RaftShell } from "../replication/raft-shell.ts";
import { planVoters, type ServerHealth, type VotersPlan, type VotersStanding } from "./voters.ts";

export interface VoterKeeperOptions {
  readonly self: MemberId;
  /** `--voters`; null: the operator decides who votes. */
  readonly voters: number | null;
  readonly voterReplaceAfterMs: number;
}

export interface VoterKeeperModules {
  readonly raft: Raft;
  readonly shell: RaftShell;
  readonly store: Store;
  /** Waits for its turn among the changes, confirms leadership, plans by then and proposes. Throws KvError. */
  readonly change: (plan: () => VotersPlan | null) => Promise<VotersPlan | null>;
  readonly clock: Clock;
  readonly logger: Logger;
}

/** A standby or a new voter gets the vote when it lacks no more entries than this: it then catches up within a heartbeat or two. */
const lagMax = 500;
/** Part of the time after which a voter is replaced that a standby must have answered for. */
const steadyShare = 1 / 3;
/** While there is no standby to promote and no voter too many. */
const idleLookMs = 2000;

export class VoterKeeper {
  readonly #options: VoterKeeperOptions;
  readonly #modules: VoterKeeperModules;
  /** Since when each has been answering, in raft time, as far as this leadership has seen it. */
  readonly #aliveSince = new Map<MemberId, Instant>();
  #term: Term | null = null;
  #timer: Timer | null = null;
  #changing = false;
  #closed = false;

  constructor(options: VoterKeeperOptions, modules: VoterKeeperModules) {
    this.#options = options;
    this.#modules = modules;
  }

  /** Leadership may have changed: begins to look, or ends. */
  consider(): void {
    const { shell, clock, raft } = this.#modules;
    if (this.#closed || this.#options.voters === null || this.#timer || shell.role !== "leader") return;
    const { voters, learners } = raft.configurations.inForce;
    const hasChoice = learners.length > 0 || voters.length > this.#options.voters;
    const next = hasChoice
      ? ((clock.now() + raft.limits.electionMs / 2) as Instant)
      : alignedTick(clock, idleLookMs);
    this.#timer = clock.at(next, () => {
      this.#timer = null;
      void this.#look();
      this.consider();
    });
  }

  close(): void {
    this.#closed = true;
    this.#timer?.cancel();
  }

  async #look(): Promise<void> {
    const { shell, logger, change } = this.#modules;
    if (shell.role !== "leader") return;
    this.#observe();
    if (this.#changing || this.#plan() === null) return;
    this.#changing = true;
    try {
      const made = await change(() => this.#plan());
      if (made === null) return;
      const { promoted, demoted, reason } = made;
      const name = (id: MemberId | null): string | null => (id === null ? null : hex(id));
      logger.warn({ promoted: name(promoted), demoted: name(demoted), reason }, "changed the set of voters");
    } catch (error) {
      // The next look plans again; meanwhile nothing is lost but time.
      logger.info({ error }, "failed to change the set of voters; retrying");
    } finally {
      this.#changing = false;
    }
  }

  #plan(): VotersPlan | null {
    const { voters, voterReplaceAfterMs } = this.#options;
    const limits = {
      wanted: voters!,
      replaceAfterMs: voterReplaceAfterMs,
      steadyMs: voterReplaceAfterMs * steadyShare,
    };
    return planVoters(this.#standing(), limits);
  }

  #standing(): VotersStanding {
    const { raft, store } = this.#modules;
    const configuration = raft.configurations.inForce;
    const health = new Map([...everybody(configuration)].map((id) => [id, this.#healthOf(id)]));
    return { self: this.#options.self, members: store.members.list(), configuration, health };
  }

  #healthOf(id: MemberId): ServerHealth {
    const { raft } = this.#modules;
    if (id === this.#options.self)
      return { aliveMs: Number.POSITIVE_INFINITY, silentMs: 0, isCaughtUp: true };
    const progress = raft.progress.get(id);
    const silentMs = isHeard(raft, id) ? 0 : Math.max(1, raft.now - (progress?.heardAt ?? raft.now));
    const aliveSince = this.#aliveSince.get(id) ?? raft.now;
    return { aliveMs: silentMs > 0 ? 0 : raft.now - aliveSince, silentMs, isCaughtUp: isCaughtUp(raft, id) };
  }

  /** Another leadership begins to count anew. */
  #observe(): void {
    const { raft, shell } = this.#modules;
    if (this.#term !== shell.term) this.#aliveSince.clear();
    this.#term = shell.term;
    const present = everybody(raft.configurations.inForce);
    for (const id of this.#aliveSince.keys()) if (!present.has(id)) this.#aliveSince.delete(id);
    for (const id of present) {
      if (!isHeard(raft, id)) this.#aliveSince.delete(id);
      else if (!this.#aliveSince.has(id)) this.#aliveSince.set(id, raft.now);
    }
  }
}

/** Whether the member has responded to this leader within an election timeout. */
export function isHeard(raft: Raft, id: MemberId): boolean {
  const progress = raft.progress.get(id);
  return progress !== undefined && progress.heardAt + raft.limits.electionMs > raft.now;
}

export function isCaughtUp(raft: Raft, id: MemberId): boolean {
  const match = raft.progress.get(id)?.match ?? 0;
  return match > 0 && match + lagMax >= raft.log.lastIndex;
}
