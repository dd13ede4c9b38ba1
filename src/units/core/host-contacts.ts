/** The leader's last contact with each joined host. Check-ins count here, because an agent with `--units off` sends no reports. */
import { hostTimings } from "./host-timings.ts";
import { stretchFor } from "./pace.ts";

export interface JoinedHost {
  /** Changes when a machine is removed and joins again. */
  readonly id: string;
  readonly machineId: string;
  /** For a server, the time of its last raft message. */
  readonly raftContactAt?: number | undefined;
  /** For a server, whether it has accepted entries of this leader. */
  readonly follows?: boolean;
}

export class HostContacts {
  /** Machine IDs. A new leader does not wait for these hosts. */
  storedAsGone: ReadonlySet<string> = new Set();
  readonly #checkedInAt = new Map<string, number>();
  #leadingSince: number;
  #stretch = 1;

  constructor(now: number) {
    this.#leadingSince = now;
  }

  /** A check-in from an earlier term would date a host's loss too early. */
  leaderChanged(now: number): void {
    this.#leadingSince = now;
    for (const [id, at] of this.#checkedInAt)
      if (now - at >= hostTimings.down * this.#stretch) this.#checkedInAt.delete(id);
  }

  setHosts(hosts: readonly JoinedHost[]): void {
    const ids = new Set(hosts.map(({ id }) => id));
    for (const id of this.#checkedInAt.keys()) if (!ids.has(id)) this.#checkedInAt.delete(id);
    this.#stretch = stretchFor(ids.size);
  }

  checkIn(id: string, now: number): void {
    this.#checkedInAt.set(id, now);
  }

  checkedInAt(id: string): number | undefined {
    return this.#checkedInAt.get(id);
  }

  /** A server that has checked in with this leader stays in contact through raft, until its next check-in is due. */
  contactAt({ id, raftContactAt }: JoinedHost): number | undefined {
    const at = this.#checkedInAt.get(id);
    if (at === undefined || at < this.#leadingSince || raftContactAt === undefined) return at;
    return Math.max(at, Math.min(raftContactAt, at + hostTimings.serverCheckIn));
  }

  /** The state in `agent status`. */
  listedState(host: JoinedHost, now: number): "up" | "down" | "unknown" {
    // A check-in that went to a lost leader has to time out first, so until then raft alone counts.
    const mayBeLate = host.follows && now < this.#leadingSince + hostTimings.serverCheckIn;
    const at = (mayBeLate ? host.raftContactAt : this.contactAt(host)) ?? Number.NEGATIVE_INFINITY;
    // The workers of a large cluster need time to find a new leader.
    const mayBeSearching = this.#awaits(host, hostTimings.down * (this.#stretch - 1), now);
    if (at < this.#leadingSince && mayBeSearching) return "unknown";
    return now - at < hostTimings.down * this.#stretch ? "up" : "down";
  }

  /** Whether a new leader should wait for the host before it lists it as down. */
  awaitsCheckIn(host: JoinedHost, now: number): boolean {
    return this.#awaits(host, hostTimings.firstCheckIn, now) && this.listedState(host, now) === "down";
  }

  /** Whether the host is down, although it has had the time to find this leader. */
  isOutOfContact(host: JoinedHost, now: number): boolean {
    const hadTime = now >= this.#leadingSince + hostTimings.firstCheckIn * this.#stretch;
    return hadTime && this.listedState(host, now) === "down";
  }

  #awaits({ machineId }: JoinedHost, ms: number, now: number): boolean {
    return !this.storedAsGone.has(machineId) && now < this.#leadingSince + ms;
  }
}
