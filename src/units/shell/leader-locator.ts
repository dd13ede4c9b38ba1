/**
 * Where the unit engine runs, for the machines that report to it: at the raft leader, whichever way this agent knows it;
 * with an external etcd at the holder of an election (kv-election.ts). The interface is units/shell/ports.ts.
 */
import { Instant, type MemberId } from "../../base/ids.ts";
import type { Clock, Logger, Timer } from "../../base/ports.ts";
import { storeProblem } from "../../store/client/store-problem.ts";
import { type KvClient, KvError } from "../../store/state/kv.ts";
import type { LeaderLocator } from "./ports.ts";

type Leader = NonNullable<Awaited<ReturnType<LeaderLocator["leader"]>>>;

/** What the locator reads of a server. */
export interface LeaderKnowledge {
  readonly identity: { readonly memberId: MemberId };
  readonly shell: { readonly leader: MemberId | null; onLeaderChange(listener: () => void): () => void };
  readonly store: {
    readonly members: { get(id: MemberId): { readonly clientURLs: readonly string[] } | undefined };
  };
}

/** A server knows its leader, and where its members serve clients. */
export class MemberLeaderLocator implements LeaderLocator {
  readonly #server: LeaderKnowledge;

  constructor(server: LeaderKnowledge) {
    this.#server = server;
  }

  async leader(): Promise<Leader | null> {
    const { leader } = this.#server.shell;
    if (leader === null) return null;
    const url = this.#server.store.members.get(leader)?.clientURLs[0];
    const self = leader === this.#server.identity.memberId;
    // The leader need not know its own URL to know that it leads.
    return url === undefined && !self ? null : { url: url ?? "", self };
  }

  onChange(listener: () => void): () => void {
    return this.#server.shell.onLeaderChange(listener);
  }
}

/** A worker asks a server who leads when its knowledge is older than this. */
const knowledgeMs = 1000;
/** Pings would take up to 11 s to find a server that has lost power, and this host's balancer would be out of date for that long. */
const stallMs = 1500;
/** While the leader stays the same and the log grows, the members are listed this often. */
const membersMs = 5000;

/** The server that a worker is connected to. */
export interface CurrentServer {
  /** See PeerHttp. */
  isUnreachable(timeoutMs: number): Promise<boolean>;
  replace(): void;
}

/** What a worker knows of the leader: the last answer of a server, renewed in the background while it is asked for or listened to. */
export class RemoteLeaderLocator implements LeaderLocator {
  readonly #kv: KvClient;
  readonly #clock: Clock;
  readonly #logger: Logger;
  readonly #server: CurrentServer | undefined;
  #isLockedOut = false;
  stretch = 1;
  readonly #listeners = new Set<() => void>();
  #renewal: Timer | null = null;
  #known: Leader | null = null;
  /** The leader and the log index for which the members were last listed, and when. */
  #listed = { leader: 0n, index: "", at: 0 };
  #asking: Promise<void> | null = null;
  #freshUntil = Number.NEGATIVE_INFINITY;

  /** With `server`, one that does not respond in time is replaced, and the question is asked again. */
  constructor(modules: { kv: KvClient; clock: Clock; logger: Logger; server?: CurrentServer }) {
    this.#server = modules.server;
    this.#kv = modules.kv;
    this.#clock = modules.clock;
    this.#logger = modules.logger;
  }

  async leader(): Promise<Leader | null> {
    if (this.#clock.now() >= this.#freshUntil) {
      this.#renew();
      if (this.#known === null) await this.#asking;
    }
    return this.#known;
  }

  onChange(listener: () => void): () => void {
    this.#listeners.add(listener);
    this.#renew();
    return () => {
      this.#listeners.delete(listener);
      if (this.#listeners.size === 0) this.#renewal?.cancel();
    };
  }

  #renew(): void {
    const before = this.#known?.url;
    this.#renewal?.cancel();
    this.#asking ??= this.#ask().finally(() => {
      this.#asking = null;
      if (this.#listeners.size === 0) return;
      this.#renewal = this.#clock.at(Instant(Math.max(this.#clock.now(), this.#freshUntil)), () =>
        this.#renew(),
      );
      if (this.#known?.url !== before) for (const listener of this.#listeners) listener();
    });
  }

  /** In a large cluster, a server whose kernel answers gets much longer: if all its workers left it, they would overload the next one. */
  #abortOnStall(server: CurrentServer, abort: AbortController): () => void {
    let isWaiting = true;
    const after = (ms: number, act: () => void): Timer =>
      this.#clock.at(Instant(this.#clock.now() + ms), act);
    const giveUp = (): void => {
      if (!isWaiting) return;
      server.replace();
      abort.abort();
    };
    const probe = (): void => void server.isUnreachable(stallMs).then((isDown) => isDown && giveUp());
    const timers = [
      after(stallMs * this.stretch ** 2, giveUp),
      ...(this.stretch > 1 ? [after(stallMs, probe)] : []),
    ];
    return () => {
      isWaiting = false;
      for (const timer of timers) timer.cancel();
    };
  }

  async #ask(): Promise<void> {
    const abort = new AbortController();
    const { signal } = abort;
    const stopWaiting = this.#server && this.#abortOnStall(this.#server, abort);
    try {
      const status = await this.#kv.status({}, { signal });
      // A member publishes its URL through the log.
      const current = { leader: status.leader, index: `${status.raftAppliedIndex}`, at: this.#clock.now() };
      const mayHaveMoved = current.index !== this.#listed.index && current.at >= this.#listed.at + membersMs;
      if (this.#known === null || current.leader !== this.#listed.leader || mayHaveMoved) {
        const { members } = await this.#kv.memberList({}, { signal });
        const url = members.find((member) => member.ID === status.leader)?.clientURLs[0];
        this.#known = url === undefined ? null : { url, self: false };
        this.#listed = current;
      }
      this.#isLockedOut = false;
    } catch (error) {
      // A slow server says nothing about the leader, and reports must go on.
      if (!signal.aborted) this.#known = null;
      // The first call to fail when auth is enabled while this worker runs.
      if (error instanceof KvError && error.code === "auth.user-empty" && !this.#isLockedOut) {
        this.#isLockedOut = true;
        this.#logger.warn({ problem: storeProblem(error) }, "the servers denied access to this worker");
      }
    }
    stopWaiting?.();
    if (!signal.aborted)
      this.#freshUntil = this.#clock.now() + knowledgeMs * (this.#known ? this.stretch : 1);
  }
}
