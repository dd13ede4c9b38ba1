/** The shell of one service's state machine (supervisor/core/service): runs its commands, signals its processes, keeps its timers and its memory. */

import { randomBytes } from "node:crypto";
import { messageOf } from "../../../base/errors.ts";
import { Instant } from "../../../base/ids.ts";
import type { Clock, Logger, Timer } from "../../../base/ports.ts";
import { historyOf } from "../../core/state.ts";
import type { Command } from "../core/directives/command.ts";
import { sigcont, sighup, sigkill, signalName } from "../core/directives/signals.ts";
import { exitStatusOf } from "../core/service/process-end.ts";
import { Service } from "../core/service/service.ts";
import { activeStateOf, freshService, type Run } from "../core/service/service-data.ts";
import type { ServiceEffect, ServiceInput } from "../core/service/service-event.ts";
import { launchOf } from "./command-launch.ts";
import { removeRuntimeDirectories } from "./exec-directories.ts";
import { exitStatus, type PassedSockets } from "./launch.ts";
import { type Launches, type LaunchWatcher, newLaunchId } from "./launches.ts";
import type { NotifySockets } from "./notify-sockets.ts";
import type { Pace } from "./pace.ts";
import { descendsFrom, killAll, type ProcessTable, processesOf, signal } from "./processes.ts";
import { readBeginning } from "./read-beginning.ts";
import type { ServiceLife, UnitDirectory } from "./unit-directory.ts";
import type { HostCapacity, UnitGroup } from "./unit-group.ts";
import type { UnitRunner } from "./unit-runner.ts";

export interface ServiceRunnerModules {
  readonly launches: Launches;
  readonly table: ProcessTable;
  readonly directory: UnitDirectory;
  readonly sockets: NotifySockets;
  readonly clock: Clock;
  /** Milliseconds from the clock's instants to those that are kept: the latter last as long as the host is up. */
  readonly sinceBootMs: number;
  readonly capacity: HostCapacity;
  readonly pace: Pace;
  readonly logger: Logger;
}

export interface ServiceRunnerOptions {
  readonly name: string;
  readonly log: string;
  /** Where it runs, and behind which gate. Asked for each command: the unit may be put behind the fence while it runs. */
  readonly place: () => { readonly group: UnitGroup; readonly gate: string | null };
  /** Those that wait for it. */
  readonly sockets: () => PassedSockets;
  /** Whether somebody wants it to start once it has ended. */
  readonly isWantedAgain: () => boolean;
  /** Its state may have changed. */
  readonly changed: () => void;
}

/** A command that takes longer to begin is in its group already, and waits for something else, such as a reader of its output. */
const joiningMsMax = 5_000;

/** Lists whose commands come only while the gate is open; those that stop a service must run behind a shut one, too. */
const startLists = ["condition", "startPre", "start", "startPost"];

export class ServiceRunner implements UnitRunner {
  readonly #options: ServiceRunnerOptions;
  readonly #modules: ServiceRunnerModules;
  /** Settings for the next start. */
  #next: ServiceLife["context"];
  #service: Service;
  #context: ServiceLife["context"];
  #launches: Map<number, number>;
  #invocation: string;
  #timer: Timer | null = null;
  #wakeAt: Instant | null = null;
  #closed = false;
  #cleaned: Promise<void> = Promise.resolve();
  /** Runs whose commands are on their way to their group, each resolved once it has begun or came to nothing. */
  readonly #joining = new Map<number, PromiseWithResolvers<void>>();

  constructor(
    options: ServiceRunnerOptions,
    modules: ServiceRunnerModules,
    { context, life }: { context: ServiceLife["context"]; life: ServiceLife | null },
  ) {
    this.#options = options;
    this.#modules = modules;
    this.#next = context;
    this.#context = life?.context ?? context;
    this.#service = new Service(this.#context, life?.data ?? freshService());
    this.#launches = new Map(life?.launches);
    this.#invocation = life?.invocation ?? "";
  }

  get state(): UnitRunner["state"] {
    const { phase, restarts, lastEnd } = this.#service.data;
    const exitStatus = lastEnd ? exitStatusOf(lastEnd) : undefined;
    return { active: activeStateOf[phase], sub: phase, ...historyOf({ restarts, exitStatus }) };
  }

  get canReload(): boolean {
    return this.#context.settings.commands.reload.length > 0 && this.#service.data.phase === "running";
  }

  get shims(): number[] {
    return this.#modules.launches.keepersOf(this.#launches.values());
  }

  /** For whoever shows the unit. */
  get details(): Pick<ServiceLife, "data" | "invocation"> {
    return { data: this.#service.data, invocation: this.#invocation };
  }

  /** Resolves when nothing of a former activation is being removed any more. */
  get cleaned(): Promise<void> {
    return this.#cleaned;
  }

  /** Counts from the next start on. */
  configure(context: ServiceLife["context"]): void {
    this.#next = context;
  }

  /** Goes on with what an earlier agent has started. */
  async takeOver(): Promise<void> {
    if (this.#launches.size > 0)
      await this.#listenForNotifications().catch((error) => {
        const fields = { unit: this.#options.name, problem: messageOf(error) };
        this.#modules.logger.warn(fields, "sd_notify socket unavailable");
      });
    const watchers = new Map([...this.#launches].map(([run, launch]) => [launch, this.#watcher(run)]));
    const unbegun = await this.#modules.launches.adopt(watchers);
    const again = this.#service.data.runs.filter(({ id }) => unbegun.includes(this.#launches.get(id) ?? 0));
    for (const { id } of again) this.#launches.set(id, newLaunchId());
    if (again.length > 0) this.#save();
    for (const run of again) void this.#run(run, this.#context.settings.commands[run.list][run.index]!);
    this.#tell({ type: "taken-over" });
  }

  /** The unit has another place since, and what runs follows there. */
  async moveFrom(former: UnitGroup): Promise<void> {
    const { group } = this.#options.place();
    await group.prepare(this.#context.settings.resources, this.#modules.capacity);
    // A command that was sent to the former group would fail without it, or stay there alone.
    await this.#allJoined();
    await group.takeFrom(former);
  }

  async #allJoined(): Promise<void> {
    const { clock } = this.#modules;
    const tooLong = Promise.withResolvers<void>();
    const timer = clock.at(Instant(clock.now() + joiningMsMax), tooLong.resolve);
    const all = Promise.all([...this.#joining.values()].map(({ promise }) => promise));
    await Promise.race([all, tooLong.promise]);
    timer.cancel();
    if (this.#closed)
      throw new Error("the agent is shutting down; the unit will change cgroup after the agent restarts");
  }

  #hasJoined(run: number): void {
    this.#joining.get(run)?.resolve();
    this.#joining.delete(run);
  }

  start(): void {
    const { phase } = this.#service.data;
    if (phase === "dead" || phase === "failed") this.#renew();
    this.#tell({ type: "start" });
  }

  stop(): void {
    this.#catchUp();
    this.#tell({ type: "stop" });
  }

  reload(): void {
    this.#tell({ type: "reload" });
  }

  resetFailed(): void {
    this.#tell({ type: "reset-failed" });
  }

  close(): void {
    this.#closed = true;
    for (const { resolve } of this.#joining.values()) resolve();
    this.#timer?.cancel();
    this.#modules.sockets.close(this.#options.name);
  }

  /** New settings, same memory: how often it was started counts on. */
  #renew(): void {
    this.#context = this.#next;
    this.#service = new Service(this.#context, this.#service.data);
  }

  #now(): Instant {
    return Instant(this.#modules.clock.now() + this.#modules.sinceBootMs);
  }

  #tell(event: ServiceInput): void {
    if (this.#closed) return;
    const effects = this.#service.step({ now: this.#now(), ...event });
    for (const effect of effects) {
      if (effect.type === "activate") this.#invocation = randomBytes(16).toString("hex");
      if (effect.type === "run") this.#launches.set(effect.run.id, newLaunchId());
    }
    // Before anything of it is done: whoever comes after us must know of every process.
    this.#save();
    for (const effect of effects) this.#do(effect);
    this.#setTimer();
    this.#options.changed();
  }

  #save(): void {
    const launches = [...this.#launches];
    const life = { context: this.#context, data: this.#service.data, launches, invocation: this.#invocation };
    this.#modules.directory.saveLife(this.#options.name, life);
  }

  #setTimer(): void {
    const at = this.#service.wakeAt;
    if (at === this.#wakeAt) return;
    this.#wakeAt = at;
    this.#timer?.cancel();
    if (at === null) return;
    const { clock, sinceBootMs } = this.#modules;
    this.#timer = clock.at(Instant(at - sinceBootMs), () => {
      this.#wakeAt = null;
      this.#catchUp();
      // After a time in which we stood still, timers come first: the service may have said in time that it is well.
      this.#modules.sockets.read(this.#options.name);
      this.#tell({ type: "wake" });
    });
  }

  /** An agent that was frozen may have much to learn, and must not signal a pid that has become somebody else's. */
  #catchUp(): void {
    if (!this.#closed) this.#modules.launches.catchUp(this.#launches.values());
  }

  #do(effect: ServiceEffect): void {
    switch (effect.type) {
      case "run":
        void this.#run(effect.run, effect.command);
        break;
      case "signal":
        void this.#signal(effect);
        break;
      case "find-main":
        void this.#findMain(effect.pidFile);
        break;
      case "deactivated":
        this.#cleanUp(effect.restarting || this.#options.isWantedAgain());
        break;
      default:
    }
  }

  async #run(run: Run, command: Command): Promise<void> {
    const { launches, capacity, logger, pace } = this.#modules;
    const { name, log } = this.#options;
    const { settings } = this.#context;
    const id = this.#launches.get(run.id)!;
    try {
      await this.#cleaned;
      this.#joining.set(run.id, Promise.withResolvers());
      const { group, gate } = this.#options.place();
      await group.prepare(settings.resources, capacity);
      if (run.list === "start") await this.#listenForNotifications();
      const launch = await launchOf({
        id,
        exec: settings.exec,
        command,
        variables: this.#variables(run),
        groupFiles: group.entrances,
        gate: startLists.includes(run.list) ? gate : null,
        log,
        sockets: run.list === "start" ? this.#options.sockets() : { descriptors: [], names: [] },
        rooted: run.list === "start" || !settings.rootDirectoryStartOnly,
        warn: (fields, message) => logger.warn({ unit: name, ...fields }, message),
      });
      await pace.turn();
      await launches.start(launch, name, this.#watcher(run.id));
    } catch (error) {
      this.#hasJoined(run.id);
      // It is noted, and the next agent starts it.
      if (this.#closed) return;
      logger.warn({ unit: name, problem: messageOf(error) }, "failed to start command");
      this.#launches.delete(run.id);
      this.#tell({ type: "started", run: run.id, pid: -run.id, broken: true });
      const end = { type: "code", code: exitStatus.exec } as const;
      this.#tell({ type: "ended", run: run.id, pid: -run.id, end, last: true });
    }
  }

  #variables(run: Run): Map<string, string> {
    const { data } = this.#service;
    const variables = new Map([["INVOCATION_ID", this.#invocation]]);
    const socket = this.#modules.sockets.pathOf(this.#options.name);
    if (socket !== null) variables.set("NOTIFY_SOCKET", socket);
    if (data.watchdogMs !== null) variables.set("WATCHDOG_USEC", String(Math.round(data.watchdogMs * 1000)));
    if (run.list !== "start" && data.main?.pid) variables.set("MAINPID", String(data.main.pid));
    if (run.list !== "stop" && run.list !== "stopPost") return variables;
    variables.set("SERVICE_RESULT", data.result);
    const end = data.mainEnd;
    if (end?.type === "code") variables.set("EXIT_CODE", "exited").set("EXIT_STATUS", String(end.code));
    if (end?.type === "signal")
      variables
        .set("EXIT_CODE", end.core ? "dumped" : "killed")
        .set("EXIT_STATUS", signalName(end.signal).replace(/^SIG/, ""));
    return variables;
  }

  #watcher(run: number): LaunchWatcher {
    let broken = false;
    return (facts) => {
      if (facts.some(({ type }) => type !== "setup-failed")) this.#hasJoined(run);
      facts.forEach((fact, i) => {
        if (fact.type === "setup-failed") broken = true;
        else if (fact.type === "started") this.#tell({ type: "started", run, pid: fact.pid, broken });
        else if (fact.type === "ended") {
          const last = facts[i + 1]?.type === "empty";
          if (last) this.#launches.delete(run);
          this.#tell({ type: "ended", run, pid: fact.pid, end: fact.end, last });
        } else if (fact.type === "empty" && this.#launches.delete(run)) this.#tell({ type: "over", run });
      });
      return facts.at(-1)?.type === "lost" ? this.#lost(run) : undefined;
    };
  }

  /** Nobody would learn how its processes end, so they end now. */
  async #lost(run: number): Promise<void> {
    const { data } = this.#service;
    const known = [data.main, data.control].flatMap((watched) =>
      watched?.id === run ? (watched.pid ?? []) : [],
    );
    await killAll(this.#options.place().group, () => known, this.#modules.table);
    for (const pid of known) if (pid > 0) signal(pid, sigkill);
    if (this.#launches.delete(run)) this.#tell({ type: "over", run });
  }

  async #signal(effect: Extract<ServiceEffect, { type: "signal" }>): Promise<void> {
    const { table } = this.#modules;
    const { group } = this.#options.place();
    const send = (pid: number): void => {
      signal(pid, effect.signal);
      if (effect.hangup) signal(pid, sighup);
      if (effect.signal !== sigkill) signal(pid, sigcont);
    };
    for (const pid of effect.pids) if (pid > 0) send(pid);
    if (!effect.rest) return;
    if (effect.signal === sigkill) return killAll(group, () => this.shims, table);
    for (const pid of await processesOf(group, this.shims, table)) if (!effect.pids.includes(pid)) send(pid);
  }

  async #findMain(pidFile: string | null): Promise<void> {
    const { table } = this.#modules;
    const keepers = this.shims;
    const ours = await table.below(keepers);
    let pid: number | null = null;
    if (pidFile === null) {
      const orphans = ours.filter((candidate) => keepers.includes(table.parentOf(candidate)));
      if (orphans.length === 1) pid = orphans[0]!;
    } else {
      const written = Number.parseInt(readBeginning(pidFile), 10);
      // A file of an earlier life names somebody else, or nobody.
      if (ours.includes(written)) pid = written;
    }
    this.#tell({ type: "main-found", pid });
  }

  async #listenForNotifications(): Promise<void> {
    const { notifyAccess } = this.#context.settings;
    if (notifyAccess === "none") return;
    await this.#modules.sockets.open(this.#options.name, ({ pid, message }) => {
      // It may have spoken before we heard that it has begun.
      if (pid !== this.#service.data.main?.pid) this.#catchUp();
      if (this.#maySpeak(pid)) this.#tell({ type: "notified", message: this.#withOwnMain(message) });
    });
  }

  /** Every user of the host can write to the socket. */
  #maySpeak(pid: number): boolean {
    const { main, control } = this.#service.data;
    const { notifyAccess } = this.#context.settings;
    if (pid === main?.pid) return true;
    if (notifyAccess === "main") return false;
    return pid === control?.pid || (notifyAccess === "all" && this.#owns(pid));
  }

  /** Who is named the main process is signalled by us, who may signal anybody: so it has to be one of the service's own. */
  #withOwnMain(message: ReadonlyMap<string, string>): ReadonlyMap<string, string> {
    const named = message.get("MAINPID");
    if (named === undefined || this.#owns(Number(named))) return message;
    const problem = `MAINPID=${Number(named)} does not belong to the service`;
    this.#modules.logger.warn({ unit: this.#options.name, problem }, "ignoring MAINPID in sd_notify message");
    return new Map([...message].filter(([key]) => key !== "MAINPID"));
  }

  #owns(pid: number): boolean {
    const { main, control } = this.#service.data;
    const own = [main?.pid, control?.pid].filter((known) => typeof known === "number");
    return descendsFrom(pid, [...own, ...this.shims]);
  }

  #cleanUp(restarting: boolean): void {
    const { directories, runtimeDirectoryPreserve: preserve } = this.#context.settings.exec;
    this.#modules.sockets.close(this.#options.name);
    if (preserve === "no" || (preserve === "restart" && !restarting))
      this.#cleaned = removeRuntimeDirectories(directories);
  }
}
