/**
 * Saves half of the peer messages when writes follow each other closely. After a commit, Raft sends each follower an append without
 * entries, and the follower responds. The next append carries the same commit index, so the empty one waits briefly and is dropped if
 * that append comes. Raft tolerates delayed and lost messages, so this cannot affect safety.
 */
import { Instant, type MemberId } from "../../base/ids.ts";
import type { Clock, Timer } from "../../base/ports.ts";
import type { Message } from "../../raft/message.ts";

/** The longest delay. Notices are delayed only if the previous one was followed by an append within this time. */
const delayMs = 5;
/** A follower that has forwarded a request this recently may have a client that waits for the commit. */
const forwardedMs = 1000;

interface Follower {
  noticeAt: number;
  forwardedAt: number;
  isBusy: boolean;
  delayed: { readonly message: Message; readonly timer: Timer } | null;
}

export class CommitNotices {
  readonly #clock: Clock;
  readonly #send: (message: Message) => void;
  readonly #followers = new Map<MemberId, Follower>();

  constructor(modules: { clock: Clock; send: (message: Message) => void }) {
    this.#clock = modules.clock;
    this.#send = modules.send;
  }

  /** Sends any message. Messages to one member stay in order. */
  send(message: Message): void {
    if (message.type !== "append-entries") {
      this.#flush(this.#followers.get(message.to));
      this.#send(message);
      return;
    }
    const follower = this.#follower(message.to);
    const now = this.#clock.now();
    if (message.entries.length > 0) {
      follower.isBusy = now - follower.noticeAt <= delayMs;
      this.#drop(follower);
      this.#send(message);
      return;
    }
    follower.noticeAt = now;
    if (follower.delayed !== null || !follower.isBusy || now - follower.forwardedAt < forwardedMs) {
      this.#drop(follower);
      this.#send(message);
      return;
    }
    const timer = this.#clock.at(Instant(now + delayMs), () => this.#flush(follower));
    follower.delayed = { message, timer };
  }

  received(message: Message): void {
    if (message.type !== "propose" && message.type !== "read-index") return;
    const follower = this.#followers.get(message.from);
    if (follower !== undefined) follower.forwardedAt = this.#clock.now();
  }

  /** Sends what is delayed and forgets the followers. */
  reset(): void {
    for (const follower of this.#followers.values()) this.#flush(follower);
    this.#followers.clear();
  }

  #follower(id: MemberId): Follower {
    let follower = this.#followers.get(id);
    if (follower === undefined) {
      const never = Number.NEGATIVE_INFINITY;
      follower = { noticeAt: never, forwardedAt: never, isBusy: false, delayed: null };
      this.#followers.set(id, follower);
    }
    return follower;
  }

  #flush(follower: Follower | undefined): void {
    if (!follower?.delayed) return;
    const { message } = follower.delayed;
    this.#drop(follower);
    this.#send(message);
  }

  #drop(follower: Follower): void {
    follower.delayed?.timer.cancel();
    follower.delayed = null;
  }
}
