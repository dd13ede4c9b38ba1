/** Deletes stale conntrack entries in the background. Changes that arrive during one pass over the table share the next. */
import { networkInterfaces } from "node:os";
import { setImmediate } from "node:timers/promises";
import { messageOf } from "../../../../base/errors.ts";
import type { Clock, Logger } from "../../../../base/ports.ts";
import { SharedRun } from "../../../../base/shared-run.ts";
import type { Libc } from "../../../../network/host/netlink/libc.ts";
import { type FrontendChange, type Frontends, idOf } from "../core/frontends.ts";
import { type Flow, isStale, missedMasquerade, strandsFlows } from "../core/stale-flows.ts";
import { deleteFlows } from "./conntrack.ts";

const sliceMs = 2;

interface CleanerModules {
  readonly libc: Libc;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly signal: AbortSignal;
}

export class FlowCleaner {
  readonly #modules: CleanerModules;
  readonly #passes = new SharedRun(() => this.#pass());
  #suspects = new Set<string>();
  #primaryOnly = new Set<string>();
  #frontends: Frontends | null = null;
  #checksOutbound = false;
  #hasWarned = false;

  constructor(modules: CleanerModules) {
    this.#modules = modules;
  }

  /** Call it when the kernel has the changes. */
  clean(frontends: Frontends, changes: readonly FrontendChange[]): void {
    this.#frontends = frontends;
    for (const { before, after } of changes.filter(strandsFlows)) {
      const frontend = (after ?? before)!;
      this.#suspects.add(idOf(frontend));
      if (frontend.primaryOnly) this.#primaryOnly.add(idOf(frontend));
    }
    if (this.#suspects.size > 0) void this.#passes.run();
  }

  /** Call it when the masquerade rules have been restored. */
  cleanOutbound(): void {
    this.#checksOutbound = true;
    if (this.#frontends) void this.#passes.run();
  }

  async #pass(): Promise<void> {
    const { libc, clock, logger, signal } = this.#modules;
    const { active, host } = this.#frontends!;
    const suspects = this.#suspects;
    const checksOutbound = this.#checksOutbound;
    const primaryOnly = this.#primaryOnly;
    this.#suspects = new Set();
    this.#primaryOnly = new Set();
    this.#checksOutbound = false;
    try {
      const addresses = Object.values(networkInterfaces()).flatMap((list) => list ?? []);
      const localAddresses = new Set([host.gateway, ...addresses.map(({ address }) => address)]);
      const isDns = ({ address, port }: Flow): boolean => address === host.gateway && port === 53;
      const scope = { suspects, primaryOnly, active, localAddresses };
      const isWrong = (flow: Flow): boolean =>
        (isStale(flow, scope) && !isDns(flow)) || (checksOutbound && missedMasquerade(flow, host));
      let deadline = 0;
      for (const _ of deleteFlows(libc, isWrong)) {
        if (signal.aborted) return;
        if (clock.now() < deadline) continue;
        await setImmediate();
        deadline = clock.now() + sliceMs;
      }
    } catch (error) {
      if (!this.#hasWarned)
        logger.warn(
          { problem: messageOf(error) },
          "failed to delete stale conntrack entries; UDP clients may keep sending to stopped replicas",
        );
      this.#hasWarned = true;
    }
  }
}
