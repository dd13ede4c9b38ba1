/** The leader's watch over problems, and the commands about alerts as the leader performs them. */

import { utf8 } from "../../../../base/bytes.ts";
import { formats } from "../../../../base/format.ts";
import { SerialQueue } from "../../../../base/serial-queue.ts";
import { SharedRun } from "../../../../base/shared-run.ts";
import { TaskLoop } from "../../../../base/task-loop.ts";
import { runSliced } from "../../../../base/time-slice.ts";
import { conflict, ServiceError } from "../../../../cluster/records/core/service-error.ts";
import type { KvClient } from "../../../../store/state/kv.ts";
import type { Secrets } from "../../../replicas/secrets/shell/store.ts";
import { recordKeys } from "../../../rollout/controller/core/records.ts";
import { plannedOperations } from "../../../rollout/controller/core/views/planned-work.ts";
import type { Controller } from "../../../rollout/controller/shell/controller.ts";
import { operationTitle } from "../../../rollout/operations/core/records.ts";
import type { TimelineStore } from "../../../rollout/timeline/shell/store.ts";
import type { Facts } from "../core/facts.ts";
import type { Observation } from "../core/findings.ts";
import { OutageLog } from "../core/outages.ts";
import { ProblemLog } from "../core/problem-log.ts";
import { observe } from "../core/problems.ts";
import { RestartLog } from "../core/restarts.ts";
import {
  type AlertState,
  freeName,
  receiversOf,
  secretOf,
  type Target,
  targetNamed,
  withAcknowledged,
  withChange,
  withoutTarget,
  withTarget,
} from "../core/state.ts";
import { type Change, Tracker } from "../core/tracker.ts";
import type { AlertView, ClusterProblem, NewAlert, Overview, PlannedWork } from "../core/views.ts";
import { guessFormat, parseWebhookUrl } from "../core/webhooks.ts";
import { OutageRecorder, type OutageRecorderModules, type OutageSources } from "./outage-recorder.ts";
import { Sender, type SenderModules } from "./sender.ts";
import { AlertStore } from "./store.ts";

export interface AlertOperationModules
  extends Omit<SenderModules, "secrets" | "signal">,
    OutageRecorderModules {
  readonly kv: KvClient;
  readonly timeline: Pick<TimelineStore, "add" | "read" | "start" | "settle" | "writesOf">;
  /** Null on a cluster that cannot encrypt the URLs. */
  readonly secrets: Pick<Secrets, "readInternal" | "writeInternal" | "prune"> | null;
  /** Rejects with AgentError. */
  readonly facts: () => Promise<Omit<Facts, "cluster">>;
}

/** `idle` applies while the cluster has no alerts, and nothing has changed for that long. */
const periodMs = { alerting: 5000, idle: 30_000 } as const;
const retryMs = { first: periodMs.alerting, max: periodMs.alerting } as const;
const sliceMs = 3;
/** The least time between two messages that have only outages. */
const outageMessageMs = 5 * 60_000;

export class AlertOperations {
  readonly #controller: Pick<Controller, "cluster" | "signal">;
  readonly #modules: AlertOperationModules;
  readonly #store: AlertStore;
  readonly #sender: Sender | null;
  readonly #recorder: OutageRecorder;
  readonly #tracker = new Tracker();
  readonly #restarts = new RestartLog();
  readonly #outages = new OutageLog();
  readonly #observing = new SharedRun(() => this.#observe());
  readonly #additions = new SerialQueue();
  readonly #loop: TaskLoop;
  #findings: Observation["findings"] = [];
  #facts: Omit<Facts, "cluster"> = { hosts: [] };
  #outagesToldAt = Number.NEGATIVE_INFINITY;
  #isLoaded = false;
  #problemLog: ProblemLog | null = null;
  #changedAt = Number.NEGATIVE_INFINITY;

  /** Watches until the controller's signal aborts. */
  constructor(
    controller: Pick<Controller, "cluster" | "signal" | "onRecords">,
    modules: AlertOperationModules,
  ) {
    const { kv, secrets } = modules;
    this.#controller = controller;
    this.#modules = modules;
    this.#store = new AlertStore(kv, modules.clock);
    this.#recorder = new OutageRecorder(this.#store, modules);
    this.#sender = secrets && new Sender(this.#store, { ...modules, secrets, signal: controller.signal });
    controller.onRecords((keys) => {
      if (keys.size === 0) return;
      this.#dateOutages(keys);
      if (this.#isIdle) this.#loop.wake();
      this.#changedAt = modules.clock.now();
    });
    modules.timeline.start();
    this.#loop = new TaskLoop(
      { action: "update alerts", retryMs, step: () => this.#step() },
      { ...modules, signal: controller.signal },
    );
  }

  async problems(): Promise<ClusterProblem[]> {
    await this.#observing.run();
    return this.#tracker.problems;
  }

  async overview(): Promise<Overview> {
    const problems = await this.problems();
    return { problems, outages: await this.#recorder.recent(this.#sources()), planned: this.#plannedWork() };
  }

  /** It also ends what the same failure has caused, such as the other rollouts of a release. */
  async acknowledge({ id }: { readonly id: string }): Promise<ClusterProblem> {
    const problem = (await this.problems()).find((each) => each.id === id);
    if (!problem)
      throw new ServiceError("services.not-found", `there is no problem ${id}; see agent problem list`);
    if (!problem.canAcknowledge)
      throw conflict(`cannot acknowledge a problem that lasts: ${problem.message}; ${problem.advice}`);
    if (this.#controller.cluster.catalog.registry.format < formats.outages)
      throw conflict(
        "problems can be acknowledged once all hosts run this release; see agent upgrade --status",
      );
    const ended = this.#findings
      .filter((each) => each.id === id || each.causedBy === id)
      .flatMap(({ id, occurredAt }) => (occurredAt === undefined ? [] : { id, occurredAt }));
    await this.#store.update((state) => withAcknowledged(state, ended));
    this.#loop.wake();
    return problem;
  }

  #sources(): OutageSources {
    return { cluster: this.#controller.cluster, hosts: this.#facts.hosts, problems: this.#tracker.problems };
  }

  #plannedWork(): PlannedWork[] {
    const work = plannedOperations(this.#controller.cluster.catalog).map(
      (each): PlannedWork => ({ message: operationTitle(each), operation: each.id }),
    );
    return this.#facts.upgrade ? [...work, { message: "the upgrade of the cluster", operation: null }] : work;
  }

  async list(): Promise<AlertView[]> {
    const state = await this.#store.refresh();
    return state.targets.map((target) => this.#viewOf(target, state));
  }

  /** One at a time, because the name and the URL are checked before the write. */
  add(alert: NewAlert): Promise<AlertView> {
    return this.#additions.run(() => this.#add(alert));
  }

  async #add(alert: NewAlert): Promise<AlertView> {
    const { secrets, clock } = this.#modules;
    if (!secrets)
      throw new ServiceError(
        "services.invalid",
        "alerts need a cluster created by agent init, because their URLs are encrypted with its cluster key; use agent status --check-all instead",
      );
    const url = parseWebhookUrl(alert.url);
    const format = alert.format ?? guessFormat(url);
    const state = await this.#store.refresh();
    const name = freeName(state, alert.name, format);
    for (const { name, secretVersion } of state.targets.filter(({ origin }) => origin === url.origin)) {
      const stored = await secrets.readInternal(secretOf(name), secretVersion).catch(() => null);
      if (stored && utf8.decode(stored) === url.href)
        throw conflict(`the alert ${name} already has this URL; see agent alert list`);
    }
    const secretVersion = await secrets.writeInternal(secretOf(name), utf8.encode(url.href));
    const createdAt = Math.floor(clock.wallMs());
    const target = {
      name,
      format,
      origin: url.origin,
      createdAt,
      secretVersion,
      lastSentAt: null,
      lastError: null,
    };
    try {
      await this.#store.update((state) => withTarget(state, target, createdAt));
    } catch (error) {
      // After any other error, the target may have been stored.
      if (error instanceof ServiceError) await this.#deleteUrl(target);
      throw error;
    }
    this.#loop.wake();
    return this.#viewOf(target, this.#store.state);
  }

  async remove({ name }: { readonly name: string }): Promise<null> {
    const target = targetNamed(await this.#store.refresh(), name);
    await this.#store.update((state) => withoutTarget(state, name));
    await this.#deleteUrl(target);
    return null;
  }

  /** The view's `lastError` is the result. */
  async test({ name }: { readonly name: string }): Promise<AlertView> {
    const target = targetNamed(await this.#store.refresh(), name);
    const lastError = (await this.#sender?.test(target)) ?? null;
    return { ...this.#viewOf(targetNamed(this.#store.state, name), this.#store.state), lastError };
  }

  async #deleteUrl({ name, secretVersion }: Target): Promise<void> {
    const inUse = this.#store.state.targets.map((target) => target.secretVersion);
    await this.#modules.secrets?.prune({ name: secretOf(name), version: secretVersion + 1 }, inUse);
  }

  #viewOf(target: Target, { outbox }: AlertState): AlertView {
    const { name, format, origin, createdAt, lastError } = target;
    const pending = outbox.filter(({ to }) => to.includes(name)).length;
    const lastSentAt = this.#sender?.lastSentAt(target) ?? null;
    return { name, format, origin, createdAt, lastSentAt, lastError, pending };
  }

  #dateOutages(keys: ReadonlySet<string>): void {
    const prefix = recordKeys.endpoints("");
    for (const key of keys) {
      if (!key.startsWith(prefix)) continue;
      const { catalog, wallMs } = this.#controller.cluster;
      const name = key.slice(prefix.length);
      this.#outages.endpointsChanged(name, Boolean(catalog.endpoints(name)?.replicas.length), wallMs);
    }
  }

  async #step(): Promise<number> {
    try {
      await this.#observing.run();
      if (this.#sender) await this.#announce();
      this.#problemLog ??= await this.#readProblemLog();
      if (this.#isLoaded) await this.#recorder.record(() => this.#sources(), this.#controller.signal);
    } finally {
      if (!this.#controller.signal.aborted) this.#sender?.advance();
    }
    return this.#isIdle ? periodMs.idle : periodMs.alerting;
  }

  get #isIdle(): boolean {
    const isQuiet = this.#modules.clock.now() - this.#changedAt >= periodMs.idle;
    return (
      isQuiet &&
      this.#store.state.targets.length === 0 &&
      !this.#problemLog?.isWaiting &&
      !this.#recorder.hasTraffic
    );
  }

  async #readProblemLog(): Promise<ProblemLog> {
    const { timeline, clock } = this.#modules;
    await timeline.settle();
    const entries = await timeline.read({ isLinearizable: true }, ({ problem }) => Boolean(problem));
    this.#changedAt = clock.now();
    return new ProblemLog(entries);
  }

  async #observe(): Promise<void> {
    const { clock } = this.#modules;
    // The problems are listed also if the record cannot be read. `#announce` reports that.
    if (!this.#isLoaded)
      this.#isLoaded = await this.#store.refresh().then(
        () => true,
        () => false,
      );
    this.#facts = await this.#modules.facts();
    const facts = {
      ...this.#facts,
      acknowledged: this.#store.state.acknowledged,
      webhooks: this.#store.state.targets,
      announced: this.#store.state.announced,
      cluster: this.#controller.cluster,
    };
    const observation = await runSliced(observe(facts, this.#restarts, this.#outages), sliceMs, clock);
    this.#findings = observation.findings;
    this.#tracker.observe(observation, this.#store.state.announced, facts.cluster);
    if (this.#problemLog && !this.#controller.signal.aborted)
      this.#modules.timeline.add(this.#problemLog.update(observation, this.#tracker.problems, facts.cluster));
  }

  async #announce(): Promise<void> {
    const { signal } = this.#controller;
    const { clock } = this.#modules;
    const changeOf = (state: AlertState): Change | null => {
      if (receiversOf(state).length === 0 || signal.aborted) return null;
      const areOutagesDue = state.untold?.length && clock.now() - this.#outagesToldAt >= outageMessageMs;
      return (
        this.#tracker.change(state.announced, clock.now()) ??
        (areOutagesDue ? { firing: [], resolved: [] } : null)
      );
    };
    if (this.#isLoaded && !changeOf(this.#store.state)) return;
    let change: Change | null = null;
    await this.#store.update(
      (state) => {
        change = changeOf(state);
        if (change && state.untold?.length) this.#outagesToldAt = clock.now();
        return change ? withChange(state, change, Math.floor(clock.wallMs()), this.#recorder.ongoing) : state;
      },
      { survivesFullStore: true },
    );
    if (change) this.#tracker.announced(change, clock.now());
  }
}
