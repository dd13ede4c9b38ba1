/**
 * Keeps the host's firewall as the overlay needs it: looks, mends, and looks again when the kernel tells of a change. Closing leaves everything in
 * place, since containers go on without the agent (flannel.md 4.8).
 */

import { Appointment } from "../../base/appointment.ts";
import { backoffMs } from "../../base/backoff.ts";
import type { Instant } from "../../base/ids.ts";
import type { Clock, Logger } from "../../base/ports.ts";
import { type Ingress, ingressRules } from "../core/firewall/ingress.ts";
import { plaintextRules, type Tunnel } from "../core/firewall/plaintext.ts";
import type { FirewallPort, FirewallVerdict } from "../core/firewall/port.ts";
import { desiredRules, type FirewallOptions, type OverlayNetwork } from "../core/firewall/rules.ts";

const firstRetryMs = 1000;
/** Interval of checks while another firewall may drop overlay traffic. Its tables are not watched. */
const obstacleMs = 5_000;
/** Repairs within `contestMs` after which somebody works against us; then one in `truceMs`. */
const repairsMax = 50;
const contestMs = 60_000;
const truceMs = 10_000;

const contested = "overlay firewall rules keep being changed; check for another firewall manager";

export interface FirewallModules {
  readonly firewall: FirewallPort;
  readonly clock: Clock;
  readonly logger: Logger;
}

/** A network's part of this host. */
export interface Coverage {
  /** One for each family. */
  readonly networks: readonly OverlayNetwork[];
  /** One for each family of an encrypted network. */
  readonly tunnels?: readonly Tunnel[];
  /** One for each family, in a secured cluster. */
  readonly ingress?: readonly Ingress[];
  /** Told when `masquerades` has another answer. */
  readonly changed: () => void;
  /** Called after a check that gave `enforcement` a new result. */
  readonly checked?: () => void;
}

/** The state of the rules against unencrypted packets. */
export interface Enforcement {
  /** Null if they are installed. */
  readonly problem: string | null;
  /** The number of consecutive checks that failed. */
  readonly failures: number;
}

export class Firewall {
  readonly #options: FirewallOptions;
  readonly #modules: FirewallModules;
  readonly #nextCheck: Appointment;
  readonly #coverage = new Map<string, Coverage>();
  readonly #checked = new WeakSet<Coverage>();
  #enforcement: Enforcement = { problem: null, failures: 0 };
  #subscription: { close(): void } | null = null;
  #looking = false;
  /** Something changed during a look. */
  #stale = false;
  #closed = false;
  #problem: string | null = null;
  #failures = 0;
  #masquerades: boolean | null = null;
  /** The times of the recent repairs, oldest first. */
  readonly #repairs: Instant[] = [];

  constructor(options: FirewallOptions, modules: FirewallModules) {
    this.#options = options;
    this.#modules = modules;
    this.#nextCheck = new Appointment({ act: () => void this.#look() }, modules);
  }

  /** Adds a network of the overlay; replaces what was said for that name before. */
  cover(name: string, coverage: Coverage): void {
    this.#coverage.set(name, coverage);
    this.#wake(0);
  }

  /** Null until the latest coverage of that network has been checked. */
  enforcement(name: string): Enforcement | null {
    const coverage = this.#coverage.get(name);
    return coverage && this.#checked.has(coverage) ? this.#enforcement : null;
  }

  /** Whether packets to the outside get this host's address; null until that is known. A look that fails leaves the last answer. */
  get masquerades(): boolean | null {
    return this.#masquerades;
  }

  /** What is not as wanted, in one line. */
  get problem(): string | null {
    return this.#problem;
  }

  close(): void {
    this.#closed = true;
    this.#nextCheck.cancel();
    this.#subscription?.close();
  }

  /** An earlier appointment stays; a later one gives way. */
  #wake(ms: number): void {
    if (this.#looking) this.#stale = true;
    else if (!this.#closed) this.#nextCheck.within(ms);
  }

  #notified(): void {
    this.#wake(this.#isContested() ? truceMs : 0);
  }

  async #look(): Promise<void> {
    const { firewall } = this.#modules;
    this.#looking = true;
    this.#stale = false;
    this.#subscription ??= firewall.onChange(() => this.#notified());
    const covered = [...this.#coverage.values()];
    const networks = covered.flatMap((coverage) => coverage.networks);
    const tunnels = covered.flatMap((coverage) => coverage.tunnels ?? []);
    const ingress = covered.flatMap((coverage) => coverage.ingress ?? []);
    const verdict = await firewall.keep({
      ...desiredRules(networks, this.#options),
      ...(tunnels.length > 0 && { plaintext: plaintextRules(tunnels) }),
      ...(ingress.length > 0 && { ingress: ingressRules(ingress) }),
    });
    this.#looking = false;
    if (this.#closed) return;
    this.#recordVerdict(
      verdict,
      covered.every((coverage) => this.#checked.has(coverage)),
    );
    // An encrypted network is covered before it has a subnet, which says nothing about its masquerade yet.
    if (networks.length > 0) this.#setMasquerades(verdict.masquerades ?? this.#masquerades ?? false);
    if (this.#stale) this.#notified();
    else if (verdict.problem === null && verdict.obstacle !== null) this.#wake(obstacleMs);
    else if (verdict.problem === null) this.#wake(firewall.checkMs);
    else this.#wake(backoffMs({ first: firstRetryMs, max: firewall.checkMs }, this.#failures));
    this.#noteEnforcement(covered, verdict.plaintextProblem ?? null);
  }

  #noteEnforcement(covered: readonly Coverage[], problem: string | null): void {
    const isSame = problem === null && this.#enforcement.problem === null;
    this.#enforcement = { problem, failures: problem === null ? 0 : this.#enforcement.failures + 1 };
    const affected = covered.filter((coverage) => !isSame || !this.#checked.has(coverage));
    for (const coverage of covered) this.#checked.add(coverage);
    for (const { checked } of affected) checked?.();
  }

  /** A change counts as a repair only if the wanted rules are the same as at the last check. */
  #recordVerdict({ repaired, problem, obstacle }: FirewallVerdict, isSameRules: boolean): void {
    const { logger, clock } = this.#modules;
    for (const change of repaired) logger.info({ change }, "updated overlay firewall rules");
    if (repaired.length > 0 && isSameRules) this.#repairs.push(clock.now());
    if (this.#repairs.length > repairsMax) this.#repairs.shift();
    this.#failures = problem === null ? 0 : this.#failures + 1;
    this.#report(problem ?? (this.#isContested() ? contested : obstacle));
  }

  #report(problem: string | null): void {
    if (problem !== null && problem !== this.#problem)
      this.#modules.logger.warn({ problem }, "firewall problem detected");
    this.#problem = problem;
  }

  #setMasquerades(masquerades: boolean): void {
    if (masquerades === this.#masquerades) return;
    this.#masquerades = masquerades;
    for (const { changed } of this.#coverage.values()) changed();
  }

  #isContested(): boolean {
    const [first] = this.#repairs;
    return this.#repairs.length >= repairsMax && first! > this.#modules.clock.now() - contestMs;
  }
}
