/**
 * Keeps HAProxy at the wanted state, from the first route until the proxy is removed or the agent stops. Targets have their own loop,
 * which waits only while HAProxy is being changed, and not for a fetch, a pull, a check or a slow reload. A HAProxy that is stuck is
 * restarted.
 */

import { isDeepStrictEqual } from "node:util";
import { backoffMs } from "../../../../base/backoff.ts";
import { messageOf } from "../../../../base/errors.ts";
import { Instant } from "../../../../base/ids.ts";
import type { Clock, Logger, Timer } from "../../../../base/ports.ts";
import { SerialQueue } from "../../../../base/serial-queue.ts";
import { SharedRun } from "../../../../base/shared-run.ts";
import { sleep } from "../../../../base/sleep.ts";
import { Commands } from "../../../../host/command/commands.ts";
import type { FetchTool } from "../../../replicas/images/core/tools.ts";
import { defaultProxyImage } from "../../../spec/model/ingress.ts";
import { routeId } from "../../../spec/model/route.ts";
import type { ProxyConfig } from "../core/config.ts";
import { addressOfServer, backendName } from "../core/names.ts";
import type { ServerUse } from "../core/output.ts";
import { Reachability } from "../core/reachability.ts";
import { type WantedServers, wantedServers } from "../core/servers.ts";
import type { ProxyState, ProxyStatus, Tallies, TimedCounts } from "../core/state.ts";
import { inheritedRoutes, pendingRoutes } from "../core/transition.ts";
import type { ProxyProgram } from "../core/unit.ts";
import { Checker } from "./checker.ts";
import { isDown, isStuck } from "./errors.ts";
import { Haproxy } from "./haproxy.ts";
import { ImageUpdater } from "./image-updater.ts";
import type { ProxyUnit } from "./ingress-unit.ts";
import { Planner, secretsOf } from "./planner.ts";
import { Prober } from "./prober.ts";
import { findProgram } from "./program.ts";
import { RunDirectory } from "./run-directory.ts";
import { type FetchSecrets, SecretCache } from "./secret-cache.ts";

export interface ProxyOptions {
  /** On tmpfs. It exists while a proxy may be running. */
  readonly runDirectory: string;
  readonly driver: "systemd" | "embedded";
}

export interface ReconcilerModules {
  readonly unit: ProxyUnit;
  readonly fetchSecrets: FetchSecrets;
  readonly fetchImage: FetchTool;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly commands?: Pick<Commands, "find" | "run">;
  readonly reportRequests: (added: Tallies) => void;
  readonly report: (status: ProxyStatus) => void;
}

const tickMs = 1000;
/** After a change, a proxy with traffic is read more often, so that even a short rollout learns of a new replica's failures. */
const fastTicks = { ms: 200, count: 8, trafficWithinMs: 5000 } as const;
const retryMs = { first: 500, max: 15_000 } as const;
/** Registries limit the rate of pulls. */
const pullRetryMs = { first: 500, max: 60_000 } as const;
const slowPullMs = 60_000;
/** A slower fetch continues in the background, while the routes that need it respond with 503. */
const fetchWaitMs = 2000;
/** The service manager gets this long to restart a crashed proxy. */
const restartWaitMs = 3000;
/** A slower reload is a problem, and changes of targets no longer wait for it. */
const slowReloadMs = 4000;
/** Commands then get the previous counts. */
const countsWaitMs = 1000;
const sweepMs = 150_000;

export class Reconciler {
  readonly #options: ProxyOptions;
  readonly #modules: ReconcilerModules;
  readonly #ended = new AbortController();
  readonly #commands: Pick<Commands, "find" | "run">;
  readonly #files: RunDirectory;
  readonly #secrets: SecretCache;
  readonly #planner: Planner;
  readonly #haproxy: Haproxy;
  readonly #updater: ImageUpdater;
  readonly #reachability = new Reachability();
  readonly #prober: Prober;
  readonly #targets = new SharedRun(() => this.#applyTargets());
  readonly #routes = new SharedRun(() => this.#processQueue.run(() => this.#applyRoutes()));
  readonly #counting = new SharedRun(() => this.#count());
  readonly #ending = new SharedRun(() => this.#endOldRequests());
  /** The backends with Primary= at the last `#endOldRequests`. Null if that failed. */
  #primaries: WantedServers | null = new Map();
  #state!: ProxyState;
  #wanted: WantedServers = new Map();
  /** The state without its targets. */
  #fingerprint = "";
  #queue: Promise<unknown>;
  /** A reload spans several calls of `#exclusive`, and its master must not be replaced in between. */
  readonly #processQueue = new SerialQueue();
  #isAdopted = false;
  /** Null while a tick runs. */
  #timer: Timer | null = null;
  #fastTicksLeft = 0;
  #lastRequestAt = Number.NEGATIVE_INFINITY;
  #failures = 0;
  #retryAt: number | null = null;
  #sweepAt = 0;
  #isPulling = false;
  #isFetching = false;
  #version: string | null = null;
  #problems: Record<"routes" | "targets", string | null> = { routes: null, targets: null };
  #routeProblems: ReadonlyMap<string, string> = new Map();
  #pendingRoutes: readonly string[] = [];
  #needsRestart = false;
  #lacksGate = false;
  /** What HAProxy has, apart from its targets. Null until the first attempt has succeeded. */
  #loaded: ProxyState | null = null;
  readonly #busy: Record<"current" | "old" | "replaced", ServerUse[]> = {
    current: [],
    old: [],
    replaced: [],
  };
  #counts: ReadonlyMap<string, TimedCounts> = new Map();

  /** It changes nothing before `after` has resolved. */
  constructor(options: ProxyOptions, modules: ReconcilerModules, after: Promise<void>) {
    this.#options = options;
    this.#modules = modules;
    this.#queue = after;
    this.#commands = modules.commands ?? new Commands();
    this.#files = new RunDirectory(options.runDirectory);
    this.#secrets = new SecretCache(this.#files, modules.fetchSecrets);
    this.#planner = new Planner(options.runDirectory, this.#secrets);
    const shared = { ...modules, files: this.#files, commands: this.#commands, signal: this.#ended.signal };
    this.#haproxy = new Haproxy(shared);
    this.#prober = new Prober(this.#reachability, { ...shared, onChange: () => void this.#targets.run() });
    this.#updater = new ImageUpdater({
      ...shared,
      haproxy: this.#haproxy,
      exclusive: (work) => this.#processQueue.run(() => this.#exclusive(work)),
    });
    this.#scheduleTick();
  }

  apply(state: ProxyState): Promise<void> {
    const earlier = this.#wanted;
    this.#state = state;
    this.#wanted = wantedServers([
      ...state.routes,
      ...inheritedRoutes(state.routes, this.#loaded?.routes ?? []),
    ]);
    const targets = this.#targets.run();
    const fingerprint = JSON.stringify({ ...state, routes: state.routes.map(({ route }) => route) });
    if (fingerprint !== this.#fingerprint) {
      void this.#routes.run();
      this.#findPending();
      this.#report();
    }
    this.#fingerprint = fingerprint;
    this.#tickFaster(earlier);
    return targets;
  }

  /** A process that runs but does not respond counts with its previous result. */
  async busyAddresses(): Promise<string[]> {
    const busy = this.#busy;
    busy.current = await this.#exclusive(() => this.#haproxy.busyServers()).catch((error) =>
      isDown(error) ? [] : busy.current,
    );
    // The current worker comes first, because a reload turns its requests into those of an earlier one.
    const held = [...this.#wanted].flatMap(([backend, { hold }]) => (hold ? backend : []));
    const open = await this.#exclusive(() => this.#haproxy.busyBackends(held)).catch(() => []);
    busy.old = await this.#haproxy.master.oldSessions().catch((error) => (isDown(error) ? [] : busy.old));
    busy.replaced =
      (await this.#haproxy.previousMaster
        ?.oldSessions()
        .catch((error) => (isDown(error) ? [] : busy.replaced))) ?? [];
    const isRemoved = ({ backend, server }: ServerUse): boolean =>
      !this.#wanted.get(backend)?.names.includes(server);
    const earlier = [...busy.old, ...busy.replaced].filter(
      (use) => isRemoved(use) || this.#wanted.get(use.backend)?.hold,
    );
    const removed = [...busy.current.filter(isRemoved), ...earlier].map(({ server }) => server);
    const waitedFor = open.flatMap((backend) => this.#wanted.get(backend)?.names ?? []);
    return [...new Set([...removed, ...waitedFor].map(addressOfServer))];
  }

  async counts(): Promise<Map<string, TimedCounts>> {
    await this.#endsWithin(countsWaitMs, this.#counting.run());
    return new Map(
      this.#state.routes.flatMap(({ route }) => {
        const own = this.#counts.get(backendName(route));
        return own ? [[routeId(route), own]] : [];
      }),
    );
  }

  /** Resolves when it no longer changes HAProxy. A pull or a check may still be running. */
  async close(): Promise<void> {
    this.#ended.abort();
    this.#timer?.cancel();
    await this.#queue;
  }

  get #usable(): WantedServers {
    return this.#reachability.usable(this.#wanted);
  }

  #exclusive<Result>(work: () => Promise<Result>): Promise<Result> {
    const result = this.#queue.then(async () => {
      this.#ended.signal.throwIfAborted();
      if (!this.#isAdopted) await this.#haproxy.adopt();
      this.#isAdopted = true;
      return work();
    });
    this.#queue = result.catch(() => {});
    return result;
  }

  async #count(): Promise<void> {
    if (this.#needsRestart) return;
    this.#counts = await this.#exclusive(() => this.#haproxy.counts()).catch(() => new Map());
  }

  async #applyTargets(): Promise<void> {
    this.#problems.targets = await this.#exclusive(() => this.#haproxy.setServers(this.#usable)).then(
      () => null,
      messageOf,
    );
    this.#report();
    void this.#ending.run();
  }

  /** Requests to a former primary that began before a reload are in earlier workers, which `setServers` does not reach. */
  async #endOldRequests(): Promise<void> {
    const primaries = new Map([...this.#wanted].filter(([, { primaryOnly }]) => primaryOnly));
    if (this.#ended.signal.aborted || isDeepStrictEqual(primaries, this.#primaries)) return;
    try {
      for (const master of [this.#haproxy.master, this.#haproxy.previousMaster])
        await master?.endOldSessions(
          ({ backend, server }) => primaries.get(backend)?.names.includes(server) === false,
        );
      this.#primaries = primaries;
    } catch (error) {
      this.#primaries = null;
      this.#modules.logger.debug(
        { problem: messageOf(error) },
        "failed to end requests to a former primary; retrying",
      );
    }
  }

  async #applyRoutes(): Promise<void> {
    this.#retryAt = null;
    let isComplete = false;
    try {
      isComplete = await this.#converge();
      this.#problems.routes = null;
    } catch (error) {
      this.#noteFailure(error);
    }
    const delayMs = backoffMs(this.#isPulling ? pullRetryMs : retryMs, this.#failures + 1);
    this.#failures = isComplete ? 0 : this.#failures + 1;
    if (!isComplete) this.#retryAt = this.#modules.clock.now() + delayMs;
    if (this.#problems.targets && !this.#needsRestart) await this.#targets.run();
    this.#report();
  }

  #noteFailure(error: unknown): void {
    this.#needsRestart ||= isStuck(error);
    const remedy = isStuck(error) ? ", and is being restarted; see agent logs argosy-ingress" : "";
    this.#problems.routes = messageOf(error) + remedy;
    this.#report();
  }

  /** False if a secret or the image is missing. */
  async #converge(): Promise<boolean> {
    const haproxy = this.#haproxy;
    const state = this.#state;
    await this.#exclusive(() => this.#secrets.store());
    const refs = secretsOf(state);
    await this.#endsWithin(fetchWaitMs, this.#secrets.fetch(refs));
    const isRunning = !this.#needsRestart && (await this.#isRunning());
    let isComplete = true;
    const program = await this.#program(state, isRunning).catch((error: unknown) => {
      // A wrong image in the settings must not prevent the repair. The next attempt reports it.
      if (!this.#needsRestart || !haproxy.saved.program) throw error;
      isComplete = false;
      return haproxy.saved.program;
    });
    await this.#exclusive(() => this.#secrets.store());
    const needsStart = !isRunning || program !== haproxy.saved.program;
    const checker = new Checker(program, { files: this.#files, commands: this.#commands });

    const checkedFrom = this.#modules.clock.now();
    const served = await this.#planner.certificates(state, haproxy.saved.certificates, checker);
    await this.#exclusive(() => haproxy.setCertificates(served.certificates, served.pems));
    const { config, problems } = await this.#planner.config(
      state,
      needsStart ? null : haproxy.config,
      checker,
    );
    if (needsStart) {
      await this.#exclusive(() => haproxy.start(program, config, this.#usable));
      this.#needsRestart = false;
    } else if (config.text !== haproxy.config || haproxy.saved.needsReload)
      await this.#reload(config, this.#modules.clock.now() - checkedFrom);
    await this.#exclusive(() => this.#secrets.keepOnly([...refs, ...served.certificates]));
    this.#loaded = state;
    this.#findPending();
    this.#version = await haproxy.version();
    this.#lacksGate = await haproxy.lacksGate();
    this.#routeProblems = new Map(
      state.routes.flatMap(({ route }) => {
        const problem = problems.get(routeId(route)) ?? served.problems.get(route.host);
        return problem ? [[routeId(route), problem]] : [];
      }),
    );
    return isComplete && refs.every((ref) => this.#secrets.has(ref));
  }

  /** A change of targets during a reload reaches only one of the two workers, so `finishReload` repeats it. */
  async #reload(config: ProxyConfig, checkMs: number): Promise<void> {
    const haproxy = this.#haproxy;
    const isPrompt = async (step: Promise<unknown>): Promise<boolean> => {
      if (await this.#endsWithin(slowReloadMs, step)) return true;
      this.#problems.routes = "HAProxy has not finished its reload, and is restarted if it stays stuck";
      this.#report();
      return false;
    };
    const finish = (isLoaded: boolean): Promise<void> => haproxy.finishReload(isLoaded, config, this.#usable);
    const listing = haproxy.master.processes();
    await isPrompt(listing);
    const before = await listing;
    const slow = await this.#exclusive(async () => {
      await haproxy.prepareReload(config, this.#usable);
      // The check did similar work, so it shows how slow this host is.
      const loading = haproxy.master.reload(before, haproxy.reloadLimitMs + 5 * checkMs);
      return (await isPrompt(loading)) ? finish(await loading) : { loading };
    });
    if (!slow) return;
    const isLoaded = await slow.loading;
    await this.#exclusive(() => finish(isLoaded));
  }

  /** Slower work continues in the background. */
  async #endsWithin(ms: number, work: Promise<unknown>): Promise<boolean> {
    const done = new AbortController();
    const timeout = sleep(this.#modules.clock, ms, AbortSignal.any([done.signal, this.#ended.signal]));
    return Promise.race([work.then(() => true), timeout.then(() => false)]).finally(() => done.abort());
  }

  #findPending(): void {
    this.#pendingRoutes = this.#loaded ? pendingRoutes(this.#state, this.#loaded) : [];
  }

  async #isRunning(): Promise<boolean> {
    const { clock } = this.#modules;
    const end = clock.now() + (this.#version === null ? 0 : restartWaitMs);
    for (;;) {
      this.#ended.signal.throwIfAborted();
      this.#version = await this.#haproxy.version();
      if (this.#version !== null || clock.now() >= end) return this.#version !== null;
      await sleep(clock, 100);
    }
  }

  /** A running proxy keeps its program, because a restart closes connections. `ImageUpdater` changes its image. */
  async #program({ settings }: ProxyState, isRunning: boolean): Promise<ProxyProgram> {
    const { image = defaultProxyImage } = settings;
    const current = isRunning ? this.#haproxy.saved.program : null;
    this.#isPulling = false;
    if (current) return current;
    const program = await findProgram({ ...this.#options, image }, this.#commands, async () => {
      this.#isPulling = true;
      const fetching = this.#modules.fetchImage(image, this.#ended.signal);
      this.#isFetching = !(await this.#endsWithin(slowPullMs, fetching));
      if (this.#isFetching) this.#problems.routes ??= `still pulling ${image}`;
      this.#report();
      return fetching.finally(() => {
        this.#isFetching = false;
      });
    });
    this.#isPulling = false;
    return program;
  }

  #tickFaster(earlier: WantedServers): void {
    if (this.#modules.clock.now() - this.#lastRequestAt > fastTicks.trafficWithinMs) return;
    if (isDeepStrictEqual(earlier, this.#wanted)) return;
    const wasSlow = this.#fastTicksLeft === 0;
    this.#fastTicksLeft = fastTicks.count;
    if (!wasSlow || !this.#timer) return;
    this.#timer.cancel();
    this.#scheduleTick();
  }

  #scheduleTick(): void {
    const { clock } = this.#modules;
    if (this.#ended.signal.aborted) return;
    this.#timer = clock.at(
      Instant(clock.now() + (this.#fastTicksLeft > 0 ? fastTicks.ms : tickMs)),
      () => void this.#tick().then(() => this.#scheduleTick()),
    );
  }

  async #tick(): Promise<void> {
    this.#timer = null;
    this.#fastTicksLeft = Math.max(0, this.#fastTicksLeft - 1);
    const now = this.#modules.clock.now();
    const added = this.#version !== null && !this.#needsRestart ? await this.#poll() : new Map();
    if (added?.size) this.#lastRequestAt = now;
    const hasStopped = added === null;
    if (!this.#ended.signal.aborted) this.#takeRequests(added ?? new Map());
    if (this.#problems.targets && this.#version !== null && !this.#needsRestart) await this.#targets.run();
    if (this.#primaries === null && this.#version !== null) void this.#ending.run();
    const isDue =
      this.#retryAt !== null &&
      (now >= this.#retryAt || (this.#secrets.hasArrivals && !this.#problems.routes));
    if (hasStopped || isDue) void this.#routes.run();
    if (!hasStopped && this.#version !== null && !this.#needsRestart)
      void this.#updater.step(this.#state).then(() => this.#report());
    if (now < this.#sweepAt) return;
    this.#sweepAt = now + sweepMs;
    await this.#exclusive(() => this.#haproxy.sweep()).catch(() => {});
  }

  #takeRequests(added: Tallies): void {
    this.#prober.probe(this.#reachability.suspects(added, this.#wanted), this.#state.source);
    this.#modules.reportRequests(this.#reachability.withMissed(added, this.#wanted));
  }

  /** Null if the worker is gone or stuck. */
  async #poll(): Promise<Tallies | null> {
    try {
      return await this.#haproxy.newRequests();
    } catch (error) {
      if (isStuck(error)) this.#noteFailure(error);
      return isStuck(error) || isDown(error) ? null : new Map();
    }
  }

  #report(): void {
    if (this.#ended.signal.aborted) return;
    const { program } = this.#haproxy.saved;
    const version = this.#version && (this.#haproxy.lastVersion ?? this.#version);
    this.#modules.report({
      ...this.#updater.status,
      version,
      program: version && (program?.type === "image" ? program.image : `haproxy ${version}`),
      problem: this.#problems.routes ?? this.#problems.targets,
      routeProblems: this.#routeProblems,
      pendingRoutes: this.#pendingRoutes,
      ...(this.#lacksGate && { lacksGate: true }),
      ...(this.#isFetching && { isFetching: true }),
    });
  }
}
