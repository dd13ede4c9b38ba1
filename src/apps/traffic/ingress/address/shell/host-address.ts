/** Holds and announces the ingress address while this host has a claim to it, and reports whether the host could serve it. */
import { isDeepStrictEqual } from "node:util";
import { AgentError } from "../../../../../base/errors.ts";
import type { Clock, Logger } from "../../../../../base/ports.ts";
import { sleep } from "../../../../../base/sleep.ts";
import { TaskLoop } from "../../../../../base/task-loop.ts";
import type { StoredRecord } from "../../../../../units/core/registry.ts";
import type { AddressReport } from "../../../../../units/core/report.ts";
import { type AddressSettings, readAddressRecord } from "../../../../spec/model/ingress.ts";
import type { ArpSender } from "../core/arp.ts";
import { graceMs } from "../core/choice.ts";
import { type Claim, type ClaimEvent, needsRead, nextClaim } from "../core/claim.ts";

export type Health = Pick<AddressReport, "state" | "problem">;

/** The ingress address in this host's kernel. Methods throw AgentError. */
export interface AddressDevice {
  held(): string | null;
  /** Why the host cannot hold it. With `isRouted`, the address may be outside the host's subnets. */
  problemWith(address: string, isRouted: boolean): string | null;
  /** Adds or renews it, in place of any other. The kernel removes it after `lifetimeMs`, which may be infinite. */
  hold(address: string, lifetimeMs: number): void;
  release(): void;
  announce(address: string, term: number): void;
  /** Makes any other machine with the address respond. */
  probe(address: string): void;
  /** For the packets of other machines that use the held address. */
  onRival(listener: (sender: ArpSender, ownMac: string) => void): void;
}

export interface HostAddressModules {
  readonly device: AddressDevice;
  /** The record in this host's copy of the registry. */
  readonly cached: () => StoredRecord | undefined;
  /** A linearizable read of it. Rejects with AgentError. */
  readonly read: () => Promise<StoredRecord | undefined>;
  readonly health: () => Health;
  readonly reachesLeader: () => boolean;
  /** True if the cluster has no quorum without this agent, and so could not move the address. */
  readonly isIndispensable: () => boolean;
  readonly report: (report: AddressReport | undefined) => void;
  readonly signal: AbortSignal;
  readonly clock: Clock;
  readonly logger: Logger;
}

const stepMs = 1000;
/** After a new claim or a packet of a rival, a holder announces for this long even without a leader. */
const announceMs = 2000;
const renewMs = 5000;
/** A stopped agent cannot release the address, so it expires once the leader has had time to move it. */
export const lifetimeMs: number = graceMs.unknown + 3 * renewMs;
/** A conflict or a failure is reported for this long. */
const memoryMs = 12_000;
const leaveMs = { poll: 50, total: 2000 } as const;

export class HostAddress {
  readonly #machine: string;
  readonly #modules: HostAddressModules;
  readonly #loop: TaskLoop;
  #claim: Claim | null;
  #renewAt = 0;
  #announceUntil = 0;
  #isReading = false;
  #hasLeft = false;
  #report: AddressReport | undefined;
  #failure: { readonly problem: string; readonly at: number } | null = null;
  #rival: { readonly mac: string; readonly since: number; readonly at: number } | null = null;

  constructor(machine: string, modules: HostAddressModules) {
    this.#machine = machine;
    this.#modules = modules;
    const address = modules.device.held();
    this.#claim = address ? { address, term: 0 } : null;
    this.#loop = new TaskLoop(
      { action: "update the ingress address", gapMs: 50, step: () => this.#step() },
      modules,
    );
    modules.device.onRival((sender, ownMac) => this.#heard(sender, ownMac));
  }

  /** Call it when the record has changed. */
  refresh(): void {
    this.#loop.wake();
  }

  /** Gives a successor a moment to take over, and then releases the address for good. */
  async leave(): Promise<void> {
    const { clock } = this.#modules;
    for (const end = clock.now() + leaveMs.total; this.#claim && clock.now() < end; )
      await sleep(clock, leaveMs.poll);
    this.#hasLeft = true;
    this.#claim = null;
    this.#apply();
  }

  #step(): number {
    const { cached, clock } = this.#modules;
    const stored = cached();
    const record = readAddressRecord(stored);
    this.#take({ type: "time", now: clock.now() });
    const isApplied = this.#apply();
    const report = record && this.#reportOn(record.settings, isApplied);
    if (!isDeepStrictEqual(report, this.#report)) this.#modules.report(report);
    this.#report = report;
    const isNamed = record?.settings.address && record.holder?.id === this.#machine;
    if (needsRead(this.#claim, isNamed ? stored!.revision : null) && !this.#isReading) void this.#read();
    return record || this.#claim || !isApplied ? stepMs : Number.POSITIVE_INFINITY;
  }

  /** False if it failed. */
  #apply(): boolean {
    const { device, isIndispensable, clock, logger } = this.#modules;
    const [claim, now] = [this.#claim, clock.now()];
    try {
      if (!claim) device.release();
      else if (now >= this.#renewAt || device.held() !== claim.address) {
        device.hold(claim.address, isIndispensable() ? Number.POSITIVE_INFINITY : lifetimeMs);
        device.probe(claim.address);
        this.#renewAt = now + renewMs;
      }
      if (claim && claim.endsAt === undefined) this.#announce(claim, now);
      return true;
    } catch (error) {
      if (!(error instanceof AgentError)) throw error;
      const problem = error.message;
      if (problem !== this.#failure?.problem)
        logger.warn({ problem }, "failed to update the ingress address");
      this.#failure = { problem, at: now };
      return false;
    }
  }

  /**
   * Repeated, because a host cannot know when a partition heals. Without a leader it only probes for a rival, since announcements would take
   * clients away from a successor that this host cannot hear.
   */
  #announce({ address, term }: Claim, now: number): void {
    const { device, reachesLeader } = this.#modules;
    if (reachesLeader() || now < this.#announceUntil) device.announce(address, term);
    else device.probe(address);
  }

  async #read(): Promise<void> {
    const { read, clock, signal } = this.#modules;
    this.#isReading = true;
    try {
      const stored = await read();
      const record = stored ? readAddressRecord(stored) : { settings: {} };
      if (!record || signal.aborted) return;
      const mayStart = ["ready", "failed"].includes(this.#health(record.settings).state);
      this.#take({
        type: "read",
        record,
        revision: stored?.revision ?? 0,
        machine: this.#machine,
        mayStart,
        now: clock.now(),
      });
    } catch (error) {
      if (!(error instanceof AgentError)) throw error;
    } finally {
      this.#isReading = false;
    }
  }

  #heard({ mac, term }: ArpSender, ownMac: string): void {
    const at = this.#modules.clock.now();
    const since = this.#rival?.mac === mac && at - this.#rival.at < memoryMs ? this.#rival.since : at;
    this.#rival = { mac, since, at };
    this.#announceUntil = at + announceMs;
    if (term !== undefined) this.#take({ type: "announced", term, winsTie: mac > ownMac });
    // Clients may have just learned the rival's MAC address.
    if (since === at) this.#loop.wake();
  }

  #take(event: ClaimEvent): void {
    const { clock, logger } = this.#modules;
    const [before, claim] = [this.#claim, nextClaim(this.#claim, event)];
    if (isDeepStrictEqual(before, claim)) return;
    this.#claim = claim;
    this.#announceUntil = clock.now() + announceMs;
    this.#loop.wake();
    if (before?.address === claim?.address) return;
    this.#rival = null;
    if (before) logger.info({ address: before.address }, "releasing the ingress address");
    if (claim) logger.info({ address: claim.address }, "taking the ingress address");
  }

  #health({ address, addressCommand }: AddressSettings): Health {
    const { device, health, clock } = this.#modules;
    const problem =
      (this.#hasLeft && "it has left the cluster") ||
      (address && device.problemWith(address, addressCommand !== undefined)) ||
      (address && this.#failure && clock.now() - this.#failure.at < memoryMs && this.#failure.problem);
    return problem ? { state: "unfit", problem } : health();
  }

  #reportOn(settings: AddressSettings, isApplied: boolean): AddressReport {
    const { address = "", addressCommand } = settings;
    const rival = this.#rival;
    // A handover overlaps for a moment, and a cloud's router may respond for every address.
    const isConflict =
      rival &&
      !addressCommand &&
      rival.at - rival.since > renewMs / 2 &&
      this.#modules.clock.now() - rival.at < memoryMs;
    return {
      address,
      isHeld: isApplied && this.#claim?.address === address,
      ...this.#health(settings),
      ...(isConflict && { conflict: rival.mac }),
    };
  }
}
