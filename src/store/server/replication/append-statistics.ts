/** What /v2/stats tells of a member's appends (etcd.md 14.7): how many there were, and how long each follower takes for one. */
import { hex, type MemberId } from "../../../base/ids.ts";
import type { Message } from "../../raft/message.ts";

class Follower {
  sentAt: number | null = null;
  successes = 0;
  failures = 0;
  count = 0;
  current = 0;
  sum = 0;
  squares = 0;
  minimum: number = Number.POSITIVE_INFINITY;
  maximum = 0;

  took(ms: number): void {
    this.count++;
    this.current = ms;
    this.sum += ms;
    this.squares += ms * ms;
    this.minimum = Math.min(this.minimum, ms);
    this.maximum = Math.max(this.maximum, ms);
  }

  /** With etcd's field names. Latency is in milliseconds, over all appends of which one was under way at a time. */
  view(): object {
    const { count, current, maximum } = this;
    const average = count === 0 ? 0 : this.sum / count;
    const variance = count === 0 ? 0 : Math.max(0, this.squares / count - average ** 2);
    const minimum = count === 0 ? 0 : this.minimum;
    return {
      latency: { current, average, standardDeviation: Math.sqrt(variance), minimum, maximum },
      counts: { fail: this.failures, success: this.successes },
    };
  }
}

export class AppendStatistics {
  readonly #now: () => number;
  readonly #followers = new Map<MemberId, Follower>();
  sent = 0;
  received = 0;

  constructor(modules: { readonly now: () => number }) {
    this.#now = modules.now;
  }

  /** A message on its way to a peer. */
  sending({ type, to }: Message): void {
    if (type !== "append-entries") return;
    this.sent++;
    const follower = this.#follower(to);
    follower.sentAt ??= this.#now();
  }

  receiving(message: Message): void {
    if (message.type === "append-entries") this.received++;
    if (message.type !== "append-entries-response") return;
    const follower = this.#follower(message.from);
    if (follower.sentAt !== null) follower.took(this.#now() - follower.sentAt);
    follower.sentAt = null;
    if (message.success) follower.successes++;
    else follower.failures++;
  }

  /** By member ID in hexadecimal. */
  followers(): Record<string, object> {
    return Object.fromEntries([...this.#followers].map(([peer, follower]) => [hex(peer), follower.view()]));
  }

  #follower(peer: MemberId): Follower {
    const known = this.#followers.get(peer);
    if (known !== undefined) return known;
    const follower = new Follower();
    this.#followers.set(peer, follower);
    return follower;
  }
}
