/** The HAProxy of one host. See ../DESIGN.md. */
import { messageOf } from "../../../../base/errors.ts";
import { Instant } from "../../../../base/ids.ts";
import type { Timer } from "../../../../base/ports.ts";
import type { ProxyPort, ProxyState, ProxyStatus, Tallies, TimedCounts } from "../core/state.ts";
import { type ProxyOptions, Reconciler, type ReconcilerModules } from "./reconciler.ts";
import { RunDirectory } from "./run-directory.ts";

export type ProxyModules = Omit<ReconcilerModules, "report" | "reportRequests">;

const stopped: ProxyStatus = { program: null, problem: null, routeProblems: new Map(), pendingRoutes: [] };
const removalRetryMs = 5000;

// biome-ignore lint/suspicious/noShadowRestrictedNames: nothing here uses the built-in Proxy
export class Proxy implements ProxyPort {
  readonly #options: ProxyOptions;
  readonly #modules: ProxyModules;
  #status = stopped;
  #reconciler: Reconciler | null = null;
  #removal: Promise<void> = Promise.resolve();
  #retry: Timer | null = null;
  #problemChanged: (() => void) | null = null;
  #requestsEnded: ((added: Tallies) => void) | null = null;
  #hasLeft = false;
  #isClosed = false;

  constructor(options: ProxyOptions, modules: ProxyModules) {
    this.#options = options;
    this.#modules = modules;
    modules.unit.onLeave(() => {
      this.#hasLeft = true;
      return this.apply(null);
    });
  }

  get status(): ProxyStatus {
    return this.#status;
  }

  onProblemChange(listener: () => void): void {
    this.#problemChanged = listener;
  }

  onRequests(listener: (added: Tallies) => void): void {
    this.#requestsEnded = listener;
  }

  async apply(state: ProxyState | null): Promise<void> {
    if (this.#isClosed) return;
    this.#retry?.cancel();
    if (state && !this.#hasLeft) {
      const report = (status: ProxyStatus): void => this.#report(status);
      const reportRequests = (added: Tallies): void => this.#requestsEnded?.(added);
      this.#reconciler ??= new Reconciler(
        this.#options,
        { ...this.#modules, report, reportRequests },
        this.#removal,
      );
      return this.#reconciler.apply(state);
    }
    const closed = this.#reconciler?.close();
    this.#reconciler = null;
    this.#removal = Promise.all([this.#removal, closed]).then(() => this.#remove());
    return this.#removal;
  }

  async busyAddresses(): Promise<string[]> {
    return this.#reconciler?.busyAddresses() ?? [];
  }

  async counts(): Promise<ReadonlyMap<string, TimedCounts>> {
    return this.#reconciler?.counts() ?? new Map();
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    this.#retry?.cancel();
    await Promise.all([this.#reconciler?.close(), this.#removal]);
  }

  async #remove(): Promise<void> {
    const { unit, clock } = this.#modules;
    try {
      await unit.remove();
      await new RunDirectory(this.#options.runDirectory).remove();
      this.#report(stopped);
    } catch (error) {
      this.#report({ ...this.#status, problem: `failed to stop HAProxy: ${messageOf(error)}` });
      if (this.#reconciler || this.#isClosed) return;
      this.#retry?.cancel();
      this.#retry = clock.at(Instant(clock.now() + removalRetryMs), () => void this.apply(null));
    }
  }

  #report(status: ProxyStatus): void {
    const { problem } = status;
    const isChanged = problem !== this.#status.problem;
    this.#status = status;
    if (isChanged && problem) this.#modules.logger.warn({ problem }, "proxy is not up to date");
    if (isChanged) this.#problemChanged?.();
  }
}
