/** Runs this host's checks, and puts their results into its reports. */
import type { Clock, Logger } from "../../../../base/ports.ts";
import { TaskLoop } from "../../../../base/task-loop.ts";
import type { HostChecks, HostProblem } from "../../../../units/core/host-checks.ts";
import type { HostStates } from "../../../../units/core/host-record.ts";
import { hostTimings } from "../../../../units/core/host-timings.ts";
import { type LinkRound, LinkWatch, peersToCheck } from "../core/links.ts";

/** Hosts are named by their public IP. No method rejects. */
export interface Overlay {
  readonly self: string;
  readonly peers: readonly string[];
  /** Whether a few full-size packets all get a response. */
  passes(peer: string): Promise<boolean>;
  measure(peer: string, losesAll: boolean): Promise<LinkRound>;
}

export interface CheckerModules {
  /** Null while this host has no subnet. */
  readonly overlay: () => Overlay | null;
  /** Starts a check of each disk, and returns at once with what is known. */
  readonly checkDisks: () => HostChecks["disk"];
  readonly problems?: () => readonly HostProblem[];
  readonly states: () => HostStates;
  /** On the leader, the hosts that it cannot reach. */
  readonly unreachable: () => readonly string[];
  readonly report: (checks: HostChecks) => void;
  readonly signal: AbortSignal;
  readonly clock: Clock;
  readonly logger: Logger;
}

/** Besides the neighbours and the partner. */
const suspectsMax = 2;
/** A part that is starting has a problem for a moment. */
const problemChecksMin = 3;

export class Checker {
  readonly #modules: CheckerModules;
  readonly #links = new LinkWatch();
  #checkAt = Number.NEGATIVE_INFINITY;
  #neighbours: readonly string[] = [];
  #disk: HostChecks["disk"];
  /** By kind and cause, with the number of checks that have found it. */
  #problems = new Map<string, readonly [HostProblem, number]>();
  #reported = "";

  constructor(modules: CheckerModules) {
    this.#modules = modules;
    new TaskLoop({ action: "check this host", step: () => this.#step() }, modules);
  }

  get disk(): HostChecks["disk"] {
    return this.#disk;
  }

  async #step(): Promise<number> {
    const { clock, checkDisks, states, report } = this.#modules;
    const [startedAt, overlay, links] = [clock.now(), this.#modules.overlay(), this.#links];
    const { hosts } = states();
    // Either end of a broken link may be gone only because the leader cannot hear it.
    const involved = hosts.flatMap(({ address, fault }) => (fault ? [address, ...fault.peers] : []));
    const dead = hosts.flatMap(({ address, gone }) => (gone && !involved.includes(address) ? address : []));
    const peers = overlay?.peers.filter((peer) => !dead.includes(peer)) ?? [];
    links.keepOnly(peers);
    if (startedAt >= this.#checkAt) {
      this.#checkAt = startedAt + hostTimings.check;
      this.#disk = checkDisks();
      this.#problems = new Map(
        this.#modules.problems?.().map((each) => {
          const key = `${each.kind} ${each.cause}`;
          return [key, [each, 1 + (this.#problems.get(key)?.[1] ?? 0)]];
        }),
      );
      this.#neighbours = overlay ? await this.#screen(overlay, peers) : [];
    }
    await Promise.all(
      links.watched.map(async (peer) =>
        links.record(peer, await overlay!.measure(peer, links.losesAll(peer))),
      ),
    );
    const reached = this.#neighbours.filter((peer) => links.answers(peer));
    const problems = [...this.#problems.values()].flatMap(([each, n]) => (n >= problemChecksMin ? each : []));
    const checks = {
      disk: this.#disk,
      links: links.failing,
      reached,
      ...(problems.length > 0 && { problems }),
    };
    if (JSON.stringify(checks) !== this.#reported) report(checks);
    this.#reported = JSON.stringify(checks);
    return (links.watched.length > 0 ? startedAt + hostTimings.linkRound : this.#checkAt) - clock.now();
  }

  /** After one lost packet all chosen peers are watched, because this host may be the cause. Returns the neighbours that may be up. */
  async #screen(overlay: Overlay, peers: readonly string[]): Promise<readonly string[]> {
    const turn = Math.floor(this.#modules.clock.wallMs() / hostTimings.check);
    const { neighbours, partner = [] } = peersToCheck(overlay.self, peers, turn);
    const suspects = this.#suspects(overlay.self).filter((peer) => peers.includes(peer));
    const chosen = new Set([...neighbours, ...suspects.slice(0, suspectsMax)].concat(partner));
    for (const peer of this.#links.watched) chosen.delete(peer);
    const results = await Promise.all(
      [...chosen].map(async (peer) => ((await overlay.passes(peer)) ? [] : peer)),
    );
    const missed = results.flat();
    if (missed.length > 0) for (const peer of [...missed, ...chosen]) this.#links.watch(peer);
    return neighbours.filter((peer) => !missed.includes(peer) || this.#links.watched.includes(peer));
  }

  /** A link that is known to fail does not wait for its turn. */
  #suspects(self: string): string[] {
    const ends = this.#modules.states().hosts.flatMap(({ address, fault }) => {
      if (address === self) return fault?.peers ?? [];
      return fault?.peers.includes(self) ? address : [];
    });
    return [...ends, ...this.#modules.unreachable()];
  }
}
