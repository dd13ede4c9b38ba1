/** A project's primary on its host: it renews the lease, keeps the pairing true, and answers the gate. See ../FAILOVER.md. */
import { backoffMs } from "../../../../../base/backoff.ts";
import { AgentError, messageOf, unlessAgentError } from "../../../../../base/errors.ts";
import { Instant } from "../../../../../base/ids.ts";
import { SerialQueue } from "../../../../../base/serial-queue.ts";
import { SharedRun } from "../../../../../base/shared-run.ts";
import { TaskLoop } from "../../../../../base/task-loop.ts";
import { within } from "../../../../../base/within.ts";
import { conflict, unavailable } from "../../../../../cluster/records/core/service-error.ts";
import type { StandbyRecord } from "../../../../spec/model/volumes.ts";
import { Lease, leaseTimings, type Terms } from "../core/lease.ts";
import { standbyTimings } from "../core/plan.ts";
import { Gate } from "./gate.ts";
import { hashOfKey } from "./keys.ts";
import type { PairPorts, SavedPrimary } from "./pair-ports.ts";

interface PrimaryModules extends Omit<PairPorts, "save"> {
  /** `saved` has changed. */
  onChange(): void;
}

const never = Number.NEGATIVE_INFINITY;
const askMs = 2000;
const retryMs = { first: 100, max: 500 } as const;
const catchUpMs = 2000;
const leaderSilenceMs = 10_000;
/** A standby that keeps falling behind would otherwise delay responses again and again. */
const repairMs = { first: 2000, max: 15_000 } as const;
const steadyMs = 60_000;
/** A registry that disagrees for longer than this is that of a restored store. */
const registryLagMs = 5000;

export class Primary {
  readonly subvolume: number;
  readonly #project: string;
  readonly #key: string;
  readonly #modules: PrimaryModules;
  readonly #lease: Lease;
  readonly #gate: Gate;
  readonly #closed = new AbortController();
  readonly #loops: readonly TaskLoop[];
  readonly #pairing: TaskLoop;
  readonly #rounds = new SerialQueue();
  readonly #deadline = new SharedRun(() => this.#setDeadline());
  #round = new AbortController();
  /** Undefined until the registry has been read. */
  #record: StandbyRecord | undefined;
  /** What the freezer was last told. Until then it keeps the previous agent's deadline. */
  #allowedUntil = never;
  /** Since then the replicas have needed grants from the present standby. */
  #askingSince: number | undefined;
  /** `closed`: every response waits. `caught up`: and the standby has all that were confirmed before. */
  #preparation: "none" | "closed" | "caught up" = "none";
  #bypassUntil: number;
  #announcedBypassUntil = never;
  #confirmedAt: number;
  #acceptedAt = never;
  #pairsAt = never;
  #lapses = 0;

  constructor(project: string, saved: SavedPrimary, modules: PrimaryModules) {
    const { clock, logger } = modules;
    const { signal } = this.#closed;
    this.subvolume = saved.subvolume;
    this.#project = project;
    this.#key = saved.key;
    this.#modules = modules;
    this.#lease = new Lease(saved);
    this.#confirmedAt = clock.now();
    // The previous agent may have known of a connection past the gate.
    this.#bypassUntil = saved.possible.length > 0 ? clock.now() + leaseTimings.bypass / 2 : never;
    const loop = (action: string, step: () => Promise<number>): TaskLoop =>
      new TaskLoop({ action: `${action} of ${project}`, retryMs, step }, { clock, logger, signal });
    this.#pairing = loop("record the pairing", () => this.#keepPairing());
    this.#loops = [
      this.#pairing,
      loop("renew the lease", () => this.#renew()),
      loop("prepare the standby", () => this.#catchUp()),
    ];
    loop("copy the volumes", () => this.#copyWithoutLeader());
    this.#gate = new Gate({
      clock,
      signal,
      round: () => this.#copy(),
      onOverdue: () => this.#pairing.wake(),
    });
  }

  get saved(): SavedPrimary {
    return { subvolume: this.subvolume, key: this.#key, ...this.#lease.saved };
  }

  follow(record: StandbyRecord): void {
    const isSame = JSON.stringify(record) === JSON.stringify(this.#record);
    this.#record = record;
    if (isSame) return;
    if (record.pairing) this.#lease.observed(record.pairing);
    this.#changed();
  }

  /** Call it when the host's replicas may have changed. */
  replicasChanged(): void {
    if (this.#askingSince === undefined && this.#needsGrants) this.#wake();
  }

  confirmed(until: number): void {
    if (until > this.#lease.confirmedUntil) this.#confirmedAt = this.#now;
    this.#lease.confirmed(until);
    this.#moveDeadline();
  }

  /** Rejects with ServiceError. */
  async confirmWrites(isBypass: boolean): Promise<void> {
    if (isBypass) this.#bypassUntil = this.#now + leaseTimings.bypass;
    if (!this.#isGateOpen) await this.#gate.wait();
  }

  /** The replicas then outlast a restart of this agent. */
  async askForLongGrant(): Promise<void> {
    if (this.#needsGrants) await unlessAgentError(this.#ask(true).then(() => this.#deadline.run()));
  }

  close(): void {
    this.#closed.abort();
    this.#gate.release(conflict(`this host is no longer the primary of ${this.#project}`));
  }

  get #now(): number {
    return this.#modules.clock.now();
  }

  get #isGateOpen(): boolean {
    return this.#lease.isAlone && this.#preparation === "none";
  }

  get #needsGrants(): boolean {
    return this.#lease.standby !== null && this.#modules.hasLeasedReplicas(this.#project);
  }

  /** From then on, the standby counts as lost. */
  get #grantDueAt(): number {
    if (this.#askingSince === undefined) return Number.POSITIVE_INFINITY;
    return Math.max(this.#askingSince + askMs, this.#lease.grantedUntil - leaseTimings.reserve);
  }

  get #mayPair(): boolean {
    const { standby } = this.#lease;
    const isWanted = this.#record ? this.#record.isGated && this.#record.standby === standby : true;
    return Boolean(isWanted) && standby !== null && this.#now < this.#grantDueAt && !this.#gate.isOverdue;
  }

  #wake(): void {
    for (const loop of this.#loops) loop.wake();
  }

  #changed(): void {
    this.#modules.onChange();
    this.#moveDeadline();
    if (this.#isGateOpen) this.#gate.release(null);
    this.#wake();
  }

  #moveDeadline(): void {
    if (this.#lease.runsUntil === this.#allowedUntil) return;
    this.#deadline.run().catch((error: unknown) => {
      this.#modules.logger.warn(
        { project: this.#project, problem: messageOf(error) },
        "failed to move a lease",
      );
    });
  }

  async #setDeadline(): Promise<void> {
    if (this.#closed.signal.aborted) return;
    const until = this.#lease.runsUntil;
    this.#allowedUntil = until;
    await this.#modules.freezer.allow(this.#project, Instant(Math.max(0, until))).catch((error: unknown) => {
      this.#allowedUntil = Number.NaN;
      throw unavailable(messageOf(error));
    });
  }

  async #renew(): Promise<number> {
    if (!this.#needsGrants) {
      this.#askingSince = undefined;
      return Number.POSITIVE_INFINITY;
    }
    const askedAt = this.#now;
    if (this.#askingSince === undefined) this.#pairing.wake();
    this.#askingSince ??= askedAt;
    await this.#ask(false).finally(() => {
      // A round to a host that has lost power would take long to fail.
      if (this.#now >= this.#grantDueAt) this.#abortRound();
    });
    return askedAt + leaseTimings.renewal - this.#now;
  }

  async #ask(isLong: boolean): Promise<void> {
    const { clock, peers } = this.#modules;
    const standby = this.#lease.standby!;
    const askedAt = this.#now;
    const bypassUntil = this.#bypassUntil;
    const bypassMs = Math.ceil(Math.max(0, bypassUntil - askedAt));
    const request = { project: this.#project, key: this.#key, isLong, bypassMs };
    const grantMs = await within(clock, askMs, (limit) =>
      peers.grant(standby, request, limit).catch((error: unknown) => {
        throw limit.aborted ? unavailable("the standby did not respond in time") : error;
      }),
    );
    this.#announcedBypassUntil = bypassUntil;
    this.#lease.granted(standby, askedAt + Math.min(grantMs, leaseTimings.longGrant));
    this.#moveDeadline();
  }

  /** One round. The standby also learns of a new connection past the gate. */
  #copy(): Promise<boolean> {
    return this.#rounds.run(async () => {
      const { standby } = this.#lease;
      if (standby === null) throw unavailable("there is no standby");
      const announcedMs = this.#announcedBypassUntil - this.#now;
      if (this.#bypassUntil > this.#now && announcedMs < leaseTimings.bypass / 3) await this.#ask(false);
      const signal = AbortSignal.any([this.#closed.signal, this.#round.signal]);
      const request = { project: this.#project, subvolume: this.subvolume, key: this.#key };
      return this.#modules.peers.copy(standby, request, signal);
    });
  }

  /** The leader runs the regular rounds. While it is out of reach, the copy would otherwise get too old for a failover. */
  async #copyWithoutLeader(): Promise<number> {
    const dueInMs = this.#confirmedAt + leaderSilenceMs - this.#now;
    if (dueInMs <= 0 && this.#lease.standby !== null && this.#now < this.#grantDueAt)
      await unlessAgentError(this.#copy());
    return Math.max(dueInMs, standbyTimings.round);
  }

  /** Responses wait for the second round only if the first was short, so a standby that is far behind delays none. */
  async #catchUp(): Promise<number> {
    const lease = this.#lease;
    const { standby } = lease;
    const isDue = (): boolean => lease.has({ standby, isPaired: false }) && this.#mayPair;
    if (!this.#record?.isGated || this.#record.state !== "current" || !lease.isAlone)
      return Number.POSITIVE_INFINITY;
    if (!isDue() || this.#preparation !== "none") return catchUpMs;
    const startedAt = this.#now;
    if (startedAt < this.#pairsAt) return this.#pairsAt - startedAt;
    try {
      await this.#copy();
      if (this.#now - startedAt < leaseTimings.shortRound && isDue()) {
        this.#preparation = "closed";
        await this.#gate.wait();
        // If the standby fell behind meanwhile, the gate was opened again.
        if (this.#preparation === "closed") this.#preparation = "caught up";
      }
    } catch (error) {
      if (!(error instanceof AgentError)) throw error;
      this.#modules.logger.debug({ project: this.#project, problem: error.message }, "failed to pair");
      this.#preparation = "none";
    }
    this.#pairsAt = this.#now + catchUpMs;
    this.#changed();
    return catchUpMs;
  }

  async #keepPairing(): Promise<number> {
    const lease = this.#lease;
    const mayPair = this.#mayPair;
    if (!mayPair && this.#preparation !== "none") {
      this.#preparation = "none";
      this.#changed();
    }
    const terms = {
      standby: this.#record ? this.#record.standby : lease.standby,
      isPaired: mayPair && (lease.mayBePaired || this.#preparation === "caught up"),
    };
    const disagrees = this.#record !== undefined && this.#record.pairing?.turn !== lease.turn;
    const checkAt = disagrees ? this.#acceptedAt + registryLagMs : Number.POSITIVE_INFINITY;
    if (!lease.has(terms) || this.#now >= checkAt) {
      await this.#request(terms);
      return 0;
    }
    const isWatching = terms.isPaired || this.#preparation !== "none";
    return Math.min(checkAt, isWatching ? this.#grantDueAt : Number.POSITIVE_INFINITY) - this.#now;
  }

  #abortRound(): void {
    this.#round.abort(unavailable("the standby does not respond"));
    this.#round = new AbortController();
  }

  async #request(terms: Terms): Promise<void> {
    const { freezer, requestPairing, onChange } = this.#modules;
    const lease = this.#lease;
    const { standby: earlier, mayBePaired } = lease;
    lease.requests(terms);
    // From here on, the pairing keeps the gate closed.
    if (terms.isPaired) this.#preparation = "none";
    onChange();
    await this.#deadline.run();
    const { isAccepted, pairing } = await requestPairing({
      project: this.#project,
      subvolume: this.subvolume,
      turn: lease.turn,
      ...terms,
      keyHash: hashOfKey(this.#key),
      canFreeze: freezer.canFreeze,
    });
    if (this.#closed.signal.aborted) return;
    if (isAccepted) lease.accepted(pairing!);
    else lease.rejected(pairing);
    if (lease.standby !== earlier) {
      this.#askingSince = undefined;
      this.#abortRound();
    }
    if (mayBePaired && lease.isAlone) this.#delayPairing();
    if (isAccepted) this.#acceptedAt = this.#now;
    this.#changed();
    if (!isAccepted) throw conflict("the leader has another pairing");
  }

  #delayPairing(): void {
    this.#lapses = this.#now - this.#acceptedAt > steadyMs ? 1 : this.#lapses + 1;
    this.#pairsAt = this.#now + backoffMs(repairMs, this.#lapses);
  }
}
