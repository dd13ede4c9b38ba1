/** Pings all peers now and then, for the metrics: a small packet each, some at a time, in rounds that begin when somebody asks. */

import { AgentError } from "../../../base/errors.ts";
import { Instant } from "../../../base/ids.ts";
import type { Clock, Logger, Random } from "../../../base/ports.ts";
import type { OverlayFacts, PeerPulse } from "../../api/network-metrics.ts";
import { openProbes, type Probes } from "../../host/probe/probes.ts";
import type { NetworkModule, NetworkStatus } from "../module.ts";
import { peerAddresses } from "./peer-checker.ts";
import { allowedPorts, type PeerAddresses, persist, pingPeer, smallBytes } from "./probe-peer.ts";

/** However often the metrics are asked for, and by however many. */
const roundEveryMs = 10_000;
/** Peers that are waited for at once. */
const atOnceMax = 50;
const patienceMs = 1_000;
const triesMax = 2;
const lossWindow = 20;

export interface PeerPingsModules {
  readonly network: () => NetworkModule | null;
  /** Where round trips are observed, in seconds. */
  readonly roundTrips: { observe(seconds: number): void };
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
  readonly openProbes?: typeof openProbes;
}

export class PeerPings implements OverlayFacts {
  readonly #modules: PeerPingsModules;
  #pulses: readonly PeerPulse[] = [];
  /** By subnet: whether each of the recent pings was lost. */
  #recent = new Map<string, boolean[]>();
  #startedAt = Instant(Number.NEGATIVE_INFINITY);
  #isUnderway = false;

  constructor(modules: PeerPingsModules) {
    this.#modules = modules;
  }

  isWell(): boolean | null {
    const statuses = this.#statuses();
    const isOff = ({ subnet, problem }: NetworkStatus): boolean => subnet === null && problem === null;
    if (statuses.every(isOff)) return null;
    return statuses.every(({ subnet, problem }) => subnet !== null && problem === null);
  }

  pulses(): readonly PeerPulse[] {
    return this.#pulses;
  }

  refresh(): void {
    const now = this.#modules.clock.now();
    if (this.#isUnderway || now - this.#startedAt < roundEveryMs) return;
    this.#startedAt = now;
    this.#isUnderway = true;
    void this.#round().finally(() => {
      this.#isUnderway = false;
    });
  }

  #statuses(): readonly NetworkStatus[] {
    const network = this.#modules.network();
    return network ? [network.status(), ...network.others()] : [];
  }

  async #round(): Promise<void> {
    const peers = this.#statuses().flatMap((status) =>
      status.peers.map((peer) => ({ ...peer, addresses: peerAddresses(peer, status) })),
    );
    this.#recent = new Map(peers.map(({ subnet }) => [subnet, this.#recent.get(subnet) ?? []]));
    if (peers.length === 0) {
      this.#pulses = [];
      return;
    }
    try {
      const probes = await (this.#modules.openProbes ?? openProbes)(this.#modules);
      const waiting = peers.values();
      const pulses: PeerPulse[] = [];
      // Each worker takes the next peer when its last one has answered.
      const work = async (): Promise<void> => {
        for (const { subnet, publicIp, addresses } of waiting) {
          const lost = this.#recent.get(subnet)!;
          const roundTripMs = await this.#ping(addresses, probes, lost);
          lost.splice(0, lost.length - lossWindow);
          pulses.push({ subnet, publicIp, roundTripMs, loss: lost.filter(Boolean).length / lost.length });
        }
      };
      try {
        await Promise.all(Array.from({ length: atOnceMax }, work));
      } finally {
        probes.close();
      }
      this.#pulses = pulses;
    } catch (error) {
      if (!(error instanceof AgentError)) throw error;
      // A process without the right to ping is no news every time.
      this.#modules.logger.debug({ error: error.message }, "failed to ping peers for metrics");
    }
  }

  async #ping(peer: PeerAddresses, probes: Probes, lost: boolean[]): Promise<number | null> {
    let outcome = await persist(triesMax, async () => {
      const attempt = await pingPeer(peer, probes, patienceMs);
      lost.push(attempt.type !== "answered");
      return attempt;
    });
    if (outcome.type === "silent" && !peer.isDirect) {
      outcome = await probes.synByHand(peer.inside, allowedPorts.dns, smallBytes, patienceMs);
      // Pings that a firewall drops are no loss.
      if (outcome.type === "answered") lost.splice(-triesMax, triesMax, false);
    }
    if (outcome.type !== "answered") return null;
    this.#modules.roundTrips.observe(outcome.ms / 1000);
    return outcome.ms;
  }
}
