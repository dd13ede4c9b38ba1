/** Keeps this host's proxy in step with the registry, and tells the leader when a withdrawn replica has nothing left to do. */

import { isDeepStrictEqual } from "node:util";
import { Instant } from "../../../../base/ids.ts";
import type { Clock, Timer } from "../../../../base/ports.ts";
import { SharedRun } from "../../../../base/shared-run.ts";
import type { IngressReport, RouteCheck, TrafficReport } from "../../../../units/core/report.ts";
import { reportLimits } from "../../../../units/core/report-validation.ts";
import type { RouteHistory } from "../../../../units/core/route-history.ts";
import type { RegistryView } from "../../../../units/shell/registry-view.ts";
import { refreshedImage, toolKey } from "../../../replicas/images/core/tools.ts";
import type { Directory, DirectoryChange } from "../../../rollout/controller/shell/directory.ts";
import { defaultProxyImage, ingressSettingsIn, ingressSettingsKey } from "../../../spec/model/ingress.ts";
import { type Route, routeId } from "../../../spec/model/route.ts";
import { ofRollout, routesToReach } from "../../../spec/model/route-check.ts";
import { type ActiveWatch, activeWatchIn } from "../../../spec/model/route-watch.ts";
import { certificatesPrefix, servedCertificates, thumbprintIn } from "../../certificates/core/served.ts";
import { bypassedProjects, lacksGateProblem } from "../core/gate.ts";
import { checkRoutes } from "../core/route-check.ts";
import { RouteHistoryLog } from "../core/route-history.ts";
import type { ProxyPort, ProxyState, ResponseTimes, Target } from "../core/state.ts";
import { RouteTable, runsProxy } from "../core/table.ts";
import { hasNewFailure, TrafficLog } from "../core/traffic.ts";
import type { HostStatus } from "../core/views.ts";
import type { HostGate } from "./host-gate.ts";
import { RouteProber, type RouteProberModules } from "./route-prober.ts";

export interface HostIngressModules {
  readonly proxy: ProxyPort;
  readonly gate: Pick<HostGate, "start" | "stop" | "setBypassed" | "problem">;
  readonly view: Pick<RegistryView, "registry" | "onChange">;
  readonly directory: Directory;
  /** The host's own metadata, without that in the registry. */
  readonly metadata: () => Readonly<Record<string, string>>;
  readonly gateway: () => string | null;
  /** The revision that this host's balancer routes by, if it has one. */
  readonly balancedRevision: () => number | undefined;
  /** Those of the addresses to which this host has TCP connections, other than the proxy's. */
  readonly connected: (addresses: ReadonlySet<string>) => Promise<readonly string[]>;
  /** Opens a TCP connection as the proxy would. */
  readonly connects: (target: Target) => Promise<boolean>;
  readonly sendProbe: RouteProberModules["send"];
  readonly report: (report: IngressReport, isUrgent: boolean) => void;
  readonly clock: Clock;
}

const pollMs = { balancer: 20, requests: 100, connections: 500, routes: 100 } as const;
/** Certificates expire, and metadata and the subnet change, without a change of the records. */
const refreshMs = 30_000;

type TimerName = "apply" | "check" | "rollouts";

export class HostIngress {
  readonly table: RouteTable;
  readonly #machine: string;
  readonly #modules: HostIngressModules;
  readonly #applies = new SharedRun(() => this.#apply());
  readonly #checks = new SharedRun(() => this.#check());
  /** By address, the withdrawn replicas that may still have connections. */
  readonly #withdrawn = new Map<string, string>();
  readonly #rolloutChecks = new SharedRun(() => this.#checkRollouts());
  /** By service, the rollouts that have routes to reach. */
  readonly #rollouts = new Map<string, { version: number; routes: readonly Route[] }>();
  /** By the service that has it. */
  readonly #watches = new Map<string, ActiveWatch>();
  readonly #prober: RouteProber;
  readonly #timers = new Map<TimerName, Timer>();
  #routeChecks: readonly RouteCheck[] = [];
  #certificates: ProxyState["certificates"] | null = null;
  #routesChanged = true;
  /** The proxy has the endpoints of this revision. */
  #revision = 0;
  #scannedAt = Number.NEGATIVE_INFINITY;
  #report: IngressReport | undefined;
  #trafficLog = new TrafficLog();
  #traffic: TrafficReport | undefined;
  #historyLog = new RouteHistoryLog();
  #history: RouteHistory | undefined;
  #isClosed = false;

  constructor(machine: string, modules: HostIngressModules) {
    const { directory, view } = modules;
    this.#machine = machine;
    this.#modules = modules;
    this.table = new RouteTable(machine);
    this.#prober = new RouteProber({
      send: modules.sendProbe,
      onChange: () => this.#report && this.#send(this.#report),
      clock: modules.clock,
    });
    for (const [name, endpoints] of directory.services) this.table.set(name, endpoints);
    directory.onChange((changes) => this.#take(changes));
    modules.proxy.onProblemChange(() => this.#report && this.#send(this.#report));
    modules.proxy.onRequests((added) => {
      modules.gate.setBypassed(bypassedProjects(this.table.routes, modules.proxy.status));
      this.#traffic = this.#trafficLog.update(added, this.table.routes, modules.clock.now());
      this.#history = this.#historyLog.update(added, this.table.routes, modules.clock.wallMs());
      const isAwaited = [...this.#watches.values()].some(({ step }) => step === "after");
      if (this.#report)
        this.#send(this.#report, isAwaited || hasNewFailure(this.#report.traffic, this.#traffic));
    });
    view.onChange(({ records, metadata, everywhere }) => {
      const isOwn = (key: string): boolean =>
        key === ingressSettingsKey || key === toolKey("haproxy") || key.startsWith(certificatesPrefix);
      if (everywhere || metadata.size > 0 || [...records].some(isOwn)) this.refresh();
      this.#noteRollouts(everywhere ? [...view.registry.records.keys(), ...records] : records);
    });
    this.#noteRollouts(view.registry.records.keys());
    this.refresh();
  }

  /** Call it when the host's metadata or subnet may have changed. */
  refresh(): void {
    this.#certificates = null;
    this.#routesChanged = true;
    void this.#applies.run();
    this.#noteRollouts([]);
  }

  /** Resolves when the proxy has the replicas that this host knows now. */
  updated(): Promise<void> {
    return this.#applies.run();
  }

  get #gateProblem(): string | null {
    const { gate, proxy } = this.#modules;
    return gate.problem ?? (proxy.status.lacksGate ? lacksGateProblem : null);
  }

  get proxyStatus(): ProxyPort["status"] {
    return this.#modules.proxy.status;
  }

  async status(): Promise<HostStatus> {
    const { proxy, view } = this.#modules;
    const counts = [...(await proxy.counts())].filter(([, { requests }]) => requests > 0);
    const { problem, routeProblems } = proxy.status;
    const unreadable = ingressSettingsIn(view.registry.records)
      ? null
      : "it cannot read the ingress settings, and ignores all changes; upgrade it, or run agent ingress set --reset";
    return {
      ...proxy.status,
      problem: unreadable ?? problem,
      ...(this.#gateProblem && { gateProblem: this.#gateProblem }),
      routeProblems: [...routeProblems],
      counts,
    };
  }

  /** By route ID, the counts of the routes that the proxy knows. */
  async traffic(): Promise<
    Map<string, { service: string; requests: number; errors: number } & ResponseTimes>
  > {
    const counts = await this.#modules.proxy.counts();
    return new Map(
      this.table.routes.flatMap(({ service, route }) => {
        const own = counts.get(routeId(route));
        if (!own) return [];
        const { requests, serverErrors: errors, waitedMs = 0, timed = 0 } = own;
        return [[routeId(route), { service, requests, errors, waitedMs, timed }] as const];
      }),
    );
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    this.#prober.update([], []);
    for (const timer of this.#timers.values()) timer.cancel();
    await this.#modules.proxy.close();
  }

  #take(changes: readonly DirectoryChange[]): void {
    for (const { before, after } of changes) {
      const name = (after ?? before)?.name;
      if (name === undefined) continue;
      const isRouted = this.table.set(name, after);
      // A watched deploy waits until no service in front is connected to an old replica.
      if (!isRouted && this.#watches.size === 0) continue;
      this.#routesChanged ||= isRouted;
      if (!isDeepStrictEqual(before?.routes, after?.routes)) this.#certificates = null;
      for (const { unit, addresses } of before?.replicas ?? []) {
        if (after?.replicas.some((each) => each.unit === unit) || !addresses[0]) continue;
        this.#withdrawn.set(addresses[0], unit);
        this.#scannedAt = Number.NEGATIVE_INFINITY;
      }
    }
    void this.#applies.run();
  }

  async #apply(): Promise<void> {
    const { directory, proxy, gate } = this.#modules;
    const { revision } = directory;
    // Until the registry has been read, the proxy of the previous agent goes on with what it has.
    if (revision === 0 || this.#isClosed) return;
    if (this.#routesChanged) {
      this.#routesChanged = false;
      const state = this.#desired();
      if (state === null) await gate.stop();
      else if (state?.routes.some(({ route }) => route.gate)) await gate.start();
      if (state !== undefined) await proxy.apply(state);
      if (state === null) [this.#trafficLog, this.#traffic] = [new TrafficLog(), undefined];
      if (state === null) [this.#historyLog, this.#history] = [new RouteHistoryLog(), undefined];
      if (this.table.routes.length > 0) this.#after("apply", refreshMs, () => this.refresh());
    }
    this.#revision = revision;
    this.#probeRoutes();
    void this.#checks.run();
  }

  /** Undefined if it is not known. */
  #desired(): ProxyState | null | undefined {
    const { view, gateway, clock } = this.#modules;
    const { registry } = view;
    const { routes } = this.table;
    const settings = ingressSettingsIn(registry.records);
    if (routes.length === 0) return null;
    if (!settings) return undefined;
    if (!this.#runsProxy()) return null;
    this.#certificates ??= servedCertificates(registry.records, this.table.secureHosts, clock.wallMs());
    const thumbprint = thumbprintIn(registry.records);
    const refreshedAt =
      refreshedImage(registry, "haproxy", settings.image ?? defaultProxyImage)?.refreshedAt ?? 0;
    return { routes, certificates: this.#certificates, thumbprint, settings, refreshedAt, source: gateway() };
  }

  /** Counts only once the proxy and the balancer open nothing new to the withdrawn replicas. */
  async #check(): Promise<void> {
    const { proxy, view, balancedRevision, connected, clock } = this.#modules;
    const revision = this.#revision;
    const again = (ms: number): void => this.#after("check", ms, () => void this.#checks.run());
    if (this.#isClosed) return;
    if (this.#withdrawn.size > 0 && (balancedRevision() ?? revision) < revision)
      return again(pollMs.balancer);
    const withdrawn = [...this.#withdrawn].filter(([, unit]) => view.registry.units.has(unit));
    const isCurrent = revision === this.#modules.directory.revision;
    if (isCurrent && this.#withdrawn.size > 0 && clock.now() - this.#scannedAt >= pollMs.connections) {
      const known = [...this.#withdrawn.keys()];
      this.#scannedAt = clock.now();
      const open = await connected(new Set(withdrawn.map(([address]) => address)));
      for (const address of known) if (!open.includes(address)) this.#withdrawn.delete(address);
    }
    const next = {
      revision,
      requests: await proxy.busyAddresses(),
      connections: [...this.#withdrawn.keys()],
    };
    this.#send(next);
    if (next.requests.length + next.connections.length > 0) again(pollMs.requests);
  }

  #noteRollouts(keys: Iterable<string>): void {
    for (const key of keys) {
      if (!key.startsWith("state/")) continue;
      const service = key.slice("state/".length);
      const rollout = ofRollout(this.#modules.view.registry.records, service, (target, stable) => ({
        version: target.version,
        routes: routesToReach(target, stable),
      }));
      if (rollout?.routes.length) this.#rollouts.set(service, rollout);
      else this.#rollouts.delete(service);
      const watch = activeWatchIn(this.#modules.view.registry.records.get(key)?.value);
      if (watch) this.#watches.set(service, watch);
      else this.#watches.delete(service);
    }
    this.#probeRoutes();
    if (this.#rollouts.size + this.#routeChecks.length > 0) void this.#rolloutChecks.run();
  }

  #probeRoutes(): void {
    if (this.#isClosed) return;
    const own = [...this.#watches.values()].filter(({ machines }) => machines.includes(this.#machine));
    this.#prober.update(own, own.length > 0 ? this.table.routes : []);
    if (this.#report) this.#send(this.#report);
  }

  /** A rollout that has been reached is not checked again. */
  async #checkRollouts(): Promise<void> {
    const { proxy, directory, connects } = this.#modules;
    const isApplied = this.#revision === directory.revision;
    const proxyNow = { served: isApplied ? this.table.routes : [], status: proxy.status };
    const rollouts = this.#runsProxy() ? [...this.#rollouts] : [];
    this.#routeChecks = await Promise.all(
      rollouts.map(async ([service, { version, routes }]) => {
        const last = this.#routeChecks.find((each) => each.service === service && each.version === version);
        if (last?.isReached || (last && !isApplied)) return last;
        return { service, version, ...(await checkRoutes({ service, routes }, proxyNow, connects)) };
      }),
    );
    if (this.#report) this.#send(this.#report);
    if (this.#routeChecks.some(({ isReached }) => !isReached))
      this.#after("rollouts", pollMs.routes, () => void this.#rolloutChecks.run());
  }

  #runsProxy(): boolean {
    const { view, metadata } = this.#modules;
    const settings = ingressSettingsIn(view.registry.records);
    const all = view.registry.metadataOf({ id: this.#machine, metadata: metadata() });
    return Boolean(settings) && runsProxy(settings!, all);
  }

  #send({ revision, requests, connections }: IngressReport, isUrgent = true): void {
    const { status } = this.#modules.proxy;
    const { program, routeProblems } = status;
    const problem = status.problem ?? this.#gateProblem;
    const rejectedRoutes = [...routeProblems.keys()].slice(0, reportLimits.trafficEntries);
    const next = {
      revision,
      requests,
      connections,
      ...(problem && { problem }),
      ...(rejectedRoutes.length > 0 && { rejectedRoutes }),
      ...(this.#traffic && { traffic: this.#traffic }),
      ...(this.#history && { history: this.#history }),
      ...(this.#routeChecks.length > 0 && { routeChecks: this.#routeChecks }),
      ...(program && { probes: this.#prober.results }),
    };
    if (!isDeepStrictEqual(next, this.#report) && !this.#isClosed) this.#modules.report(next, isUrgent);
    this.#report = next;
  }

  #after(name: TimerName, ms: number, work: () => void): void {
    const { clock } = this.#modules;
    this.#timers.get(name)?.cancel();
    if (!this.#isClosed) this.#timers.set(name, clock.at(Instant(clock.now() + ms), work));
  }
}
