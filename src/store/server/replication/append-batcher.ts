/**
 * While writes follow each other closely, the leader sends at once only what the next commit needs:
 *
 * - The followers that made the last commit can also make the next. The others get several entries in one message, and sync once for them.
 *   If a follower of the first group stalls, one of the others takes its place after at most `delayMs`.
 * - A follower learns the commit index once in `delayMs`, so that it applies entries in batches.
 *
 * This cannot affect safety: a merged append is one that Raft could have sent itself, an earlier commit index stays true, and Raft
 * tolerates delays.
 */
import { Index, Instant, type MemberId } from "../../../base/ids.ts";
import type { Clock, Timer } from "../../../base/ports.ts";
import { Entries, type EntryCursor } from "../../raft/entries.ts";
import type { AppendEntries, Message } from "../../raft/message.ts";

const delayMs = 20;
/** Nothing is delayed unless new entries follow the last commit within this time. */
const busyMs = 5;
/** With slower commits there is little to merge, and it is better that all followers compete for each. */
const commitIntervalMsMax = 10;
/** A larger append gains little from waiting. */
const delayedBytesMax = 64 * 1024;
/** Nothing is delayed for this long after a membership change, or after a follower has forwarded a request whose client is waiting. */
const urgentMs = { membership: 1000, forwarded: 2 * delayMs };

export interface AppendBatcherModules {
  readonly clock: Clock;
  readonly send: (message: Message) => void;
  /** The last entry that a follower has acknowledged, or null unless Raft is streaming entries to it. */
  readonly match: (follower: MemberId) => Index | null;
}

class Follower {
  /** The newest commit index that Raft has addressed to it. */
  commit: Index = Index(0);
  commitAt: number = Number.NEGATIVE_INFINITY;
  /** The newest that was passed on. */
  sentCommit: Index = Index(0);
  urgentUntil: number = Number.NEGATIVE_INFINITY;
  isBusy = false;
  /** True if `commit` was reached quickly and without this follower. */
  mayLag = false;
  delayed: AppendEntries | null = null;
  dueAt: number = Number.POSITIVE_INFINITY;

  hurryUntil(at: number): void {
    this.urgentUntil = Math.max(this.urgentUntil, at);
  }
}

export class AppendBatcher {
  readonly #modules: AppendBatcherModules;
  readonly #followers = new Map<MemberId, Follower>();
  /** Fires at the earliest `dueAt` or before it. */
  #timer: Timer | null = null;

  constructor(modules: AppendBatcherModules) {
    this.#modules = modules;
  }

  /** Sends any message. Messages to one member stay in order. */
  send(message: Message): void {
    const match = message.type === "append-entries" ? this.#modules.match(message.to) : null;
    if (message.type === "append-entries" && match !== null) this.#append(message, match);
    else {
      this.#flush(this.#followers.get(message.to));
      this.#modules.send(message);
    }
  }

  received(message: Message): void {
    if (message.type !== "propose" && message.type !== "read-index") return;
    this.#followers.get(message.from)?.hurryUntil(this.#modules.clock.now() + urgentMs.forwarded);
  }

  /** Sends what is delayed and forgets the followers. */
  reset(): void {
    for (const follower of this.#followers.values()) this.#flush(follower);
    this.#followers.clear();
    this.#timer?.cancel();
    this.#timer = null;
  }

  #append(message: AppendEntries, match: Index): void {
    const follower = this.#follower(message.to);
    const now = this.#modules.clock.now();
    if (message.commit > follower.commit) {
      follower.mayLag = match < message.commit && now - follower.commitAt <= commitIntervalMsMax;
      follower.commit = message.commit;
      follower.commitAt = now;
    }
    if (message.entries.length > 0) follower.isBusy = now - follower.commitAt <= busyMs;
    if (message.entries.findIndex(isMembershipChange) !== -1) follower.hurryUntil(now + urgentMs.membership);
    if (follower.delayed !== null && !canMerge(follower.delayed, message)) this.#flush(follower);
    const append = follower.delayed === null ? message : merged(follower.delayed, message);
    follower.delayed = append;
    follower.dueAt = Math.min(follower.dueAt, now + delayMs);
    if (!mayWait(follower, append, now)) {
      this.#flush(follower);
      return;
    }
    this.#timer ??= this.#flushAt(follower.dueAt);
    if (follower.mayLag || append.entries.length === 0) return;
    follower.delayed = commitNoticeAfter(append);
    this.#modules.send(changed(append, append.entries, follower.sentCommit));
  }

  #follower(id: MemberId): Follower {
    let follower = this.#followers.get(id);
    if (follower === undefined) {
      follower = new Follower();
      this.#followers.set(id, follower);
    }
    return follower;
  }

  #flushAt(at: number): Timer {
    return this.#modules.clock.at(Instant(at), () => {
      let next = Number.POSITIVE_INFINITY;
      for (const follower of this.#followers.values()) {
        if (follower.dueAt <= at) this.#flush(follower);
        next = Math.min(next, follower.dueAt);
      }
      this.#timer = Number.isFinite(next) ? this.#flushAt(next) : null;
    });
  }

  #flush(follower: Follower | undefined): void {
    if (!follower?.delayed) return;
    const message = follower.delayed;
    follower.delayed = null;
    follower.dueAt = Number.POSITIVE_INFINITY;
    follower.sentCommit = message.commit;
    this.#modules.send(message);
  }
}

function isMembershipChange({ type }: EntryCursor): boolean {
  return type === "configuration";
}

function mayWait(follower: Follower, { entries }: AppendEntries, now: number): boolean {
  if (!follower.isBusy || now < follower.urgentUntil) return false;
  // What is nearly due leaves with these entries, which saves a message.
  return entries.length === 0 || (entries.bytes < delayedBytesMax && now + busyMs < follower.dueAt);
}

function canMerge(first: AppendEntries, next: AppendEntries): boolean {
  if (first.entries.length > 0 && next.entries.bytes >= delayedBytesMax) return false;
  return next.term === first.term && next.previousIndex === first.previousIndex + first.entries.length;
}

function merged(first: AppendEntries, next: AppendEntries): AppendEntries {
  return first.entries.length === 0 ? next : changed(first, first.entries.concat(next.entries), next.commit);
}

/** Lists the fields, because a spread would give the message another hidden class. */
function changed(append: AppendEntries, entries: Entries, commit: Index): AppendEntries {
  const { type, from, to, term, previousIndex, previousTerm } = append;
  return { type, from, to, term, previousIndex, previousTerm, entries, commit };
}

function commitNoticeAfter({ type, from, to, term, entries, commit }: AppendEntries): AppendEntries {
  const last = entries.last!;
  return {
    type,
    from,
    to,
    term,
    previousIndex: last.index,
    previousTerm: last.term,
    entries: Entries.none,
    commit,
  };
}
