/** While this server's disk is almost full or stalled, polls the other voters about theirs, and acts on disk-verdict.ts. */
import { emptyBytes } from "../../../base/bytes.ts";
import { hex, Instant, type MemberId } from "../../../base/ids.ts";
import type { Clock, Logger, Timer } from "../../../base/ports.ts";
import { Listeners } from "../../../base/short-lived-map.ts";
import { within } from "../../../base/within.ts";
import { configurationOf, type Raft } from "../../raft/raft.ts";
import { decodeAnswer, encodeResult } from "../forward/peer-calls.ts";
import type { CallPeer } from "../maintenance/peer-hash.ts";
import type { RaftShell } from "../replication/raft-shell.ts";
import { pendingBytesMax } from "../replication/state-machine.ts";
import type { DiskWatch } from "./disk-space.ts";
import { diskVerdict, hasQuorum, type PeerDisk } from "./disk-verdict.ts";
import type { StorageSlot } from "./storage-slot.ts";

export interface DiskMonitorModules {
  readonly raft: Raft;
  readonly shell: RaftShell;
  readonly disk: DiskWatch | undefined;
  readonly storage: Pick<StorageSlot, "current">;
  readonly call: CallPeer;
  readonly clock: Clock;
  readonly logger: Logger;
}

/** The response to the `disk` call (docs/internals/format-peer.md). */
interface DiskReport {
  readonly isSound: boolean;
  readonly isFast: boolean;
  readonly applied: number;
}

const method = "disk";

/** In election timeouts. */
const timings = {
  poll: 0.5,
  response: 1,
  stuck: 2,
  /** A peer that restarts must not cause an alarm. */
  silence: 10,
  /** A transfer that fails holds up writes for one timeout. */
  betweenTransfers: 10,
} as const;

export class DiskMonitor {
  readonly #electionMs: number;
  readonly #modules: DiskMonitorModules;
  readonly #listeners = new Listeners();
  /** A peer that has not been polled yet counts as sound. */
  readonly #soundUntil = new Map<MemberId, number>();
  readonly #tried = new Set<MemberId>();
  /** Set while this server is known to lack committed entries. */
  #lag: { readonly applied: number; readonly target: number; readonly since: Instant } | null = null;
  #nextTransferAt: number = Number.NEGATIVE_INFINITY;
  /** Also set during a poll. */
  #timer: Timer | null = null;
  #closed = false;
  #isBehind = false;
  /** Called at each poll while `isFull`. */
  onFull: () => void = () => {};

  constructor(options: { readonly electionMs: number }, modules: DiskMonitorModules) {
    this.#electionMs = options.electionMs;
    this.#modules = modules;
    modules.disk?.onLook(() => this.#schedule(0));
    modules.shell.onStall = () => this.#schedule(0);
  }

  /** This disk is almost full, and there is no quorum without it. */
  get blocksWrites(): boolean {
    return this.#isLow && !this.#othersHaveQuorum;
  }

  /** The cluster goes on without this server, which therefore rejects its clients. */
  get isBehind(): boolean {
    return this.#isBehind || this.#stepsAside;
  }

  /** This server can apply nothing more until it has disk space. */
  get isFull(): boolean {
    return this.#hasQueued(pendingBytesMax);
  }

  /** Calls `listener` once, when `isBehind` becomes true. Returns the function that removes it. */
  onBehind(listener: () => void): () => void {
    return this.#listeners.add(listener);
  }

  /** Null for any other method. */
  answerPeer(called: string): Promise<Uint8Array> | null {
    if (called !== method) return null;
    const { shell } = this.#modules;
    const body = Buffer.alloc(10);
    body[0] = Number(!this.#isLow && !this.isBehind);
    body[1] = Number(!shell.isSlow && !this.isBehind);
    body.writeBigUInt64LE(BigInt(shell.applied), 2);
    return Promise.resolve(encodeResult(body));
  }

  close(): void {
    this.#closed = true;
    this.#timer?.cancel();
  }

  get #isLow(): boolean {
    return this.#modules.disk?.isLow === true;
  }

  get #hasFault(): boolean {
    return this.#isLow || this.#modules.shell.isStalled || this.#hasQueued(0);
  }

  /** Clients are sent away while half of the database's queue is still free, so that their open requests can finish. */
  get #stepsAside(): boolean {
    return this.#hasQueued(pendingBytesMax / 2) && this.#othersHaveQuorum;
  }

  /** Whether more than `bytes` wait for disk space. The log has no queue. */
  #hasQueued(bytes: number): boolean {
    const { disk, storage } = this.#modules;
    return (
      disk?.isBlocking === true ||
      (storage.current.needsSpace === true && storage.current.pendingBytes > bytes)
    );
  }

  get #othersHaveQuorum(): boolean {
    const { raft } = this.#modules;
    return hasQuorum(configurationOf(raft), (id) => id !== raft.id && this.#isSound(id));
  }

  #isSound(peer: MemberId): boolean {
    return this.#modules.clock.now() < (this.#soundUntil.get(peer) ?? Number.POSITIVE_INFINITY);
  }

  #after(timeouts: number): Instant {
    return Instant(this.#modules.clock.now() + timeouts * this.#electionMs);
  }

  #schedule(timeouts: number): void {
    if (this.#closed || this.#timer) return;
    if (this.#hasFault || this.#lag || this.#isBehind)
      this.#timer = this.#modules.clock.at(this.#after(timeouts), () => void this.#poll());
    else {
      this.#soundUntil.clear();
      this.#tried.clear();
    }
  }

  async #poll(): Promise<void> {
    const { raft } = this.#modules;
    if (this.isFull) this.onFull();
    const { voters, votersOutgoing } = configurationOf(raft);
    const ids = [...new Set([...voters, ...votersOutgoing])].filter((id) => id !== raft.id);
    const reports = await Promise.all(ids.map((id) => this.#reportOf(id)));
    if (this.#closed) return;
    this.#trackLag(Math.max(raft.commit, ...reports.map((report) => report?.applied ?? 0)));
    const { isBehind, successor } = diskVerdict({
      configuration: configurationOf(raft),
      isLow: this.#isLow,
      isStuck: this.isFull || (this.#lag !== null && this.#lag.since <= this.#after(-timings.stuck)),
      isLagging: this.#lag !== null,
      wasBehind: this.#isBehind,
      peers: ids.map((id, index) => this.#updatePeer(id, reports[index]!)),
    });
    this.#setBehind(isBehind || this.#stepsAside);
    if (successor !== null) this.#transferTo(successor);
    this.#timer = null;
    this.#schedule(timings.poll);
  }

  /** Null if the peer does not respond. */
  async #reportOf(peer: MemberId): Promise<DiskReport | null> {
    const { call, clock } = this.#modules;
    const timeoutMs = timings.response * this.#electionMs;
    try {
      const answer = await within(clock, timeoutMs, (signal) => call(peer, method, emptyBytes, signal));
      const body = Buffer.from(decodeAnswer(answer));
      return { isSound: body[0] === 1, isFast: body[1] === 1, applied: Number(body.readBigUInt64LE(2)) };
    } catch {
      return null;
    }
  }

  #updatePeer(id: MemberId, report: DiskReport | null): PeerDisk {
    if (report || !this.#soundUntil.has(id))
      this.#soundUntil.set(id, this.#after(report?.isSound === false ? 0 : timings.silence));
    const progress = this.#modules.raft.progress.get(id);
    const match = progress?.state === "replicate" ? progress.match : null;
    return {
      id,
      isSound: this.#isSound(id),
      isFast: report?.isFast === true,
      wasTried: this.#tried.has(id),
      match,
    };
  }

  /** After the fault, the lag lasts until the missed entries are applied, which may take a snapshot. */
  #trackLag(committed: number): void {
    const { shell, clock } = this.#modules;
    const { applied } = shell;
    const target = Math.max(this.#lag?.target ?? 0, this.#hasFault ? committed : 0);
    const since = this.#lag?.applied === applied ? this.#lag.since : clock.now();
    this.#lag = applied < target ? { applied, target, since } : null;
  }

  #setBehind(isBehind: boolean): void {
    if (isBehind === this.#isBehind) return;
    const { logger } = this.#modules;
    this.#isBehind = isBehind;
    if (isBehind) {
      logger.error({}, "disk stalled or full; sending clients to the other servers");
      this.#listeners.callOnce();
    } else logger.info({}, "disk is writing again; accepting clients");
  }

  #transferTo(to: MemberId): void {
    const { shell, clock, logger } = this.#modules;
    if (clock.now() < this.#nextTransferAt) return;
    this.#nextTransferAt = this.#after(timings.betweenTransfers);
    this.#tried.add(to);
    logger.warn({ peer: hex(to) }, "disk stalled or full; transferring leadership");
    shell.post({ type: "transfer-leadership", now: clock.now(), to });
  }
}
