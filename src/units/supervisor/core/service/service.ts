/**
 * The life of one service with systemd's semantics (fleet.md 11.3), as a state machine: an event in, effects out. The shell is
 * supervisor/host. The usual way, with the command lists that are run in each phase:
 *
 *     dead -> condition -> start-pre -> start -> start-post -> running -> stop -> stop-sigterm -> stop-post -> final-sigterm -> dead
 *
 * Phases without commands are passed over, and those that signal somebody where nobody is left. Every failure goes straight to
 * stop-sigterm: ExecStop= is only for what runs, or has ended well. ExecStopPost= is run in any case.
 */
import { assertNever } from "../../../../base/assert.ts";
import { Instant } from "../../../../base/ids.ts";
import type { ServiceSettings, TimeoutMode } from "../directives/service-settings.ts";
import type { StartLimit } from "../directives/unit-settings.ts";
import { contains, type ProcessEnd, restarts, resultOf, type ServiceResult } from "./process-end.ts";
import {
  type CommandList,
  listOf,
  type Run,
  type ServiceData,
  type ServicePhase,
  stoppingPhases,
  type Watched,
} from "./service-data.ts";
import type { ServiceEffect, ServiceEvent } from "./service-event.ts";

export interface ServiceContext {
  readonly settings: ServiceSettings;
  readonly startLimit: StartLimit;
}

type SignalPhase = "stop-watchdog" | "stop-sigterm" | "stop-sigkill" | "final-sigterm" | "final-sigkill";

/** Whose silence is a failure. A service that shuts down has better things to do than to say that it is alive. */
const watchedPhases: readonly ServicePhase[] = ["start-post", "running", "reload"];

/** How often a pid file is looked for that is not there yet. */
const pidFileMs = 50;

export class Service {
  /** Plain data, for whoever goes on with this service in another process. */
  readonly data: ServiceData;
  readonly #context: ServiceContext;
  #effects: ServiceEffect[] = [];
  #now = Instant(0);

  constructor(context: ServiceContext, data: ServiceData) {
    this.#context = context;
    this.data = data;
  }

  /** When it wants to be woken; null: never. */
  get wakeAt(): Instant | null {
    const { deadline, watchdogAt, lookAt } = this.data;
    const instants = [deadline, watchdogAt, lookAt].filter((at) => at !== null);
    return instants.length === 0 ? null : Instant(Math.min(...instants));
  }

  step(event: ServiceEvent): ServiceEffect[] {
    this.#effects = [];
    this.#now = event.now;
    this.#take(event);
    return this.#effects;
  }

  get #settings(): ServiceSettings {
    return this.#context.settings;
  }

  #take(event: ServiceEvent): void {
    switch (event.type) {
      case "start":
        this.#askedToStart();
        break;
      case "stop":
        this.#askedToStop();
        break;
      case "reload":
        this.#askedToReload();
        break;
      case "reset-failed":
        this.#resetFailed();
        break;
      case "started":
        this.#started(event);
        break;
      case "ended":
        if (event.last) this.#forget(event.run);
        this.#ended(event.pid, event.end);
        break;
      case "over":
        this.#over(event.run);
        break;
      case "main-found":
        this.#mainFound(event.pid);
        break;
      case "notified":
        this.#notified(event.message);
        break;
      case "wake":
        this.#woken();
        break;
      case "taken-over":
        this.#takenOver();
        break;
      default:
        assertNever(event);
    }
  }

  #askedToStart(): void {
    const { data } = this;
    if (stoppingPhases.includes(data.phase)) data.startAsked = true;
    if (data.phase === "dead" || data.phase === "failed") Object.assign(data, { restarts: 0, lastEnd: null });
    else if (data.phase !== "auto-restart") return;
    this.#activate();
  }

  #askedToStop(): void {
    const { data } = this;
    data.startAsked = false;
    data.stopAsked = true;
    if (data.phase === "running" || data.phase === "exited") this.#begin("stop");
    else if (data.phase === "auto-restart") this.#rest("dead");
    else if (data.phase in listOf && !stoppingPhases.includes(data.phase)) this.#signal("stop-sigterm");
  }

  #askedToReload(): void {
    const possible = this.data.phase === "running" && this.#settings.commands.reload.length > 0;
    if (possible) this.#begin("reload");
    else this.#effects.push({ type: "reloaded", ok: false });
  }

  #resetFailed(): void {
    this.data.startedAt = [];
    if (this.data.phase !== "failed") return;
    this.data.result = "success";
    this.#rest("dead");
  }

  #activate(): void {
    const { data } = this;
    data.startAsked = false;
    data.stopAsked = false;
    if (!this.#withinStartLimit()) {
      this.#note("start-limit-hit");
      this.#rest("failed");
      return;
    }
    Object.assign(data, { result: "success", main: null, control: null, mainEnd: null, statusText: "" });
    data.runsUntil = null;
    data.watchdogMs = this.#settings.watchdogMs;
    this.#effects.push({ type: "activate" });
    this.#begin("condition");
  }

  #withinStartLimit(): boolean {
    const { intervalMs, burst } = this.#context.startLimit;
    if (intervalMs === 0 || burst === 0) return true;
    const recent = this.data.startedAt.filter((at) => intervalMs === null || this.#now - at < intervalMs);
    this.data.startedAt = recent;
    return recent.length < burst && recent.push(this.#now) > 0;
  }

  /** Enters the phase and runs its commands, or passes it over if it has none. */
  #begin(phase: keyof typeof listOf): void {
    this.data.control = null;
    this.#enter(phase);
    if (this.#settings.commands[listOf[phase]].length > 0) this.#run(listOf[phase], 0);
    else this.#listDone();
  }

  #enter(phase: ServicePhase, timeoutMs: number | null = null): void {
    this.data.phase = phase;
    if (!watchedPhases.includes(phase)) this.data.watchdogAt = null;
    this.data.lookAt = null;
    this.data.deadline = this.#after(timeoutMs);
  }

  #run(list: CommandList, index: number): void {
    const { data } = this;
    const run: Run = { id: ++data.runsSoFar, list, index };
    data.runs.push(run);
    const watched: Watched = { ...run, pid: null };
    if (list === "start" && this.#settings.type !== "forking") data.main = watched;
    else data.control = watched;
    // Each command has the whole time, as in systemd.
    const { startTimeoutMs, stopTimeoutMs } = this.#settings;
    data.deadline = this.#after(stoppingPhases.includes(data.phase) ? stopTimeoutMs : startTimeoutMs);
    this.#effects.push({ type: "run", run, command: this.#settings.commands[list][index]! });
  }

  /** All commands of the phase have done well. */
  #listDone(): void {
    switch (this.data.phase) {
      case "condition":
        this.#begin("start-pre");
        break;
      case "start-pre":
        this.#begin("start");
        break;
      case "start":
        if (this.#settings.type === "forking") this.#findMain();
        else this.#goodStart();
        break;
      case "start-post":
        if (this.#settings.pidFile !== null && this.data.main === null) this.#findMain();
        else this.#settle();
        break;
      case "reload":
        this.#effects.push({ type: "reloaded", ok: true });
        this.#settle();
        break;
      case "stop":
        this.#signal("stop-sigterm");
        break;
      case "stop-post":
        this.#signal("final-sigterm");
        break;
      default:
    }
  }

  #started({ run, pid, broken }: { run: number; pid: number; broken: boolean }): void {
    const { data } = this;
    const watched = [data.main, data.control].find((known) => known?.id === run);
    if (!watched) return;
    watched.pid = pid;
    if (watched === data.main && data.phase === "start") {
      const { type } = this.#settings;
      // A simple service has started as soon as it has a process, even if that ends for want of a program.
      if (type === "simple" || type === "idle" || ((type === "exec" || type === "dbus") && !broken))
        this.#goodStart();
    } else if (data.phase in signalOf) this.#signalLate(pid);
  }

  /** It was asked to go before its pid was known. */
  #signalLate(pid: number): void {
    const { kill } = this.#settings;
    if (kill.mode === "none") return;
    const signal = this.#signalNumber(this.data.phase as SignalPhase);
    this.#effects.push({ type: "signal", signal, pids: [pid], rest: false, hangup: kill.sendSighup });
  }

  #goodStart(): void {
    this.#feedWatchdog();
    this.#begin("start-post");
  }

  #findMain(): void {
    const { pidFile, guessMainPid } = this.#settings;
    if (pidFile === null && !guessMainPid) this.#mainFound(null);
    else this.#effects.push({ type: "find-main", pidFile });
  }

  #mainFound(pid: number | null): void {
    const { data } = this;
    if ((data.phase !== "start" && data.phase !== "start-post") || data.control !== null) return;
    if (pid !== null) {
      const id = data.runs.findLast(({ list }) => list === "start")?.id ?? 0;
      data.main = { id, list: "start", index: 0, pid };
    }
    const postponed = data.phase === "start" && this.#settings.commands.startPost.length > 0;
    if (pid !== null || this.#settings.pidFile === null || postponed) {
      if (data.phase === "start") this.#goodStart();
      else this.#settle();
    } else if (data.runs.length > 0) data.lookAt = this.#after(pidFileMs);
    else this.#fail("protocol");
  }

  #takenOver(): void {
    // What it said while nobody listened is lost.
    if (this.data.watchdogAt !== null) this.#feedWatchdog();
    const { phase, main, control, lookAt } = this.data;
    const looking = phase === "start" || phase === "start-post";
    if (looking && main === null && control === null && lookAt === null) this.#findMain();
  }

  /** Whatever was under way is done: it runs, or it has ended. */
  #settle(): void {
    const { data } = this;
    data.control = null;
    if (data.result !== "success") this.#signal("stop-sigterm");
    else if (this.#alive()) this.#goOnRunning();
    else if (this.#settings.remainAfterExit) this.#rest("exited");
    else this.#begin("stop");
  }

  #goOnRunning(): void {
    const { data } = this;
    data.runsUntil ??= this.#after(this.#settings.runtimeMaxMs);
    this.#enter("running");
    data.deadline = data.runsUntil;
  }

  #alive(): boolean {
    const { main, mainEnd, runs } = this.data;
    if (main !== null) return true;
    const anyCounts = mainEnd === null || this.#settings.exitType === "cgroup";
    return anyCounts && runs.length > 0;
  }

  #ended(pid: number, end: ProcessEnd): void {
    const { data } = this;
    if (data.main?.pid === pid) this.#mainEnded(data.main, end);
    else if (data.control?.pid === pid) this.#controlEnded(data.control, end);
    else if (data.runs.length === 0 && data.main === null && data.control === null) this.#nobodyWaitedFor();
  }

  #mainEnded(main: Watched, end: ProcessEnd): void {
    const { data } = this;
    const oneshot = this.#settings.type === "oneshot";
    data.main = null;
    data.mainEnd = end;
    data.lastEnd = end;
    const command = this.#settings.commands.start[main.index];
    const result = command?.ignoreFailure ? "success" : this.#resultOf(end, !oneshot);
    this.#note(result);
    switch (data.phase) {
      case "start":
        if (oneshot && result === "success") this.#next(main);
        else if (this.#settings.type === "notify" && result === "success") this.#fail("protocol");
        else this.#settle();
        break;
      case "running":
        this.#settle();
        break;
      default:
        // While a command of the phase runs, that decides how it goes on.
        if (data.control === null) this.#nobodyWaitedFor();
    }
  }

  #controlEnded(control: Watched, end: ProcessEnd): void {
    const { data } = this;
    data.control = null;
    const { ignoreFailure } = this.#settings.commands[control.list][control.index]!;
    let result = ignoreFailure ? "success" : this.#resultOf(end, false);
    if (data.phase === "condition" && end.type === "code" && end.code < 255 && result === "exit-code")
      result = "exec-condition";
    if (data.phase in signalOf) {
      this.#note(result);
      if (data.main === null) this.#nobodyWaitedFor();
    } else if (result === "success") this.#next(control);
    else if (data.phase === "reload") {
      this.#effects.push({ type: "reloaded", ok: false });
      this.#settle();
    } else if (data.phase === "stop-post") {
      this.#note(result);
      this.#signal("final-sigterm");
    } else this.#fail(result);
  }

  #next({ list, index }: Run): void {
    if (index + 1 < this.#settings.commands[list].length) this.#run(list, index + 1);
    else this.#listDone();
  }

  #forget(run: number): void {
    this.data.runs = this.data.runs.filter((known) => known.id !== run);
  }

  #over(run: number): void {
    const { data } = this;
    this.#forget(run);
    // Its keeper was killed: nobody will say how these ended.
    const lost = [data.main, data.control].find((known) => known?.id === run);
    if (lost) {
      lost.pid ??= -1;
      this.#ended(lost.pid, { type: "unknown" });
    } else if (data.runs.length === 0 && data.main === null && data.control === null) this.#nobodyWaitedFor();
  }

  /** Neither a main process nor a command of the phase is there; others may be. */
  #nobodyWaitedFor(): void {
    const { data } = this;
    switch (data.phase) {
      case "start":
        // Without a pid file a daemon may have left nobody behind; with one, nobody is left to write it.
        if (this.#settings.pidFile !== null) this.#fail("protocol");
        break;
      case "running":
      case "start-post":
      case "reload":
        this.#settle();
        break;
      case "stop":
      case "stop-watchdog":
      case "stop-sigterm":
      case "stop-sigkill":
        this.#begin("stop-post");
        break;
      case "stop-post":
        this.#signal("final-sigterm");
        break;
      case "final-sigterm":
      case "final-sigkill":
        this.#dead();
        break;
      default:
    }
  }

  #fail(result: ServiceResult, mode: TimeoutMode = "terminate"): void {
    this.#note(result);
    this.#signal(
      ({ terminate: "stop-sigterm", abort: "stop-watchdog", kill: "stop-sigkill" } as const)[mode],
    );
  }

  /** The first thing that went wrong is the one that is told. */
  #note(result: ServiceResult): void {
    if (this.data.result === "success") this.data.result = result;
  }

  /** Signals those whom KillMode= names and waits for their end; with nobody to wait for it goes on at once. */
  #signal(phase: SignalPhase): void {
    const { data } = this;
    const { kill, stopTimeoutMs, abortTimeoutMs } = this.#settings;
    this.#enter(phase, phase === "stop-watchdog" ? abortTimeoutMs : stopTimeoutMs);
    const hard = phase === "stop-sigkill" || phase === "final-sigkill";
    const watched = [data.main, data.control].filter((known) => known !== null);
    const pids = watched.flatMap(({ pid }) => (pid === null ? [] : [pid]));
    const rest = kill.mode === "control-group" || (kill.mode === "mixed" && hard);
    if (kill.mode !== "none" && (watched.length > 0 || (rest && data.runs.length > 0))) {
      const hangup = kill.sendSighup && !hard;
      this.#effects.push({ type: "signal", signal: this.#signalNumber(phase), pids, rest, hangup });
    } else this.#escalate(phase);
  }

  /** Nobody was there to be signalled, or they do not go. What survives SIGKILL hangs in the kernel; the rest of the way does not wait for it. */
  #escalate(phase: SignalPhase): void {
    const final = phase === "final-sigterm" || phase === "final-sigkill";
    const hard = phase === "stop-sigkill" || phase === "final-sigkill";
    if (this.#settings.kill.sendSigkill && !hard) this.#signal(final ? "final-sigkill" : "stop-sigkill");
    else if (final) this.#dead();
    else this.#begin("stop-post");
  }

  #signalNumber(phase: SignalPhase): number {
    const { kill } = this.#settings;
    const name = signalOf[phase];
    return name === "signal" && this.data.startAsked ? kill.restartSignal : kill[name];
  }

  #dead(): void {
    const { data } = this;
    data.main = null;
    data.control = null;
    const restarting = !data.startAsked && this.#shallRestart();
    this.#effects.push({ type: "deactivated", restarting: restarting || data.startAsked });
    if (restarting) {
      this.#enter("auto-restart", this.#settings.restartDelayMs);
      return;
    }
    const fine = data.result === "success" || data.result === "exec-condition";
    this.#rest(fine ? "dead" : "failed");
    if (data.startAsked) this.#activate();
  }

  #shallRestart(): boolean {
    const { data } = this;
    if (data.stopAsked) return false;
    const { restart, restartPreventExitStatus, restartForceExitStatus } = this.#settings;
    if (data.mainEnd && contains(restartPreventExitStatus, data.mainEnd)) return false;
    if (data.mainEnd && contains(restartForceExitStatus, data.mainEnd)) return true;
    return restarts(restart, data.result);
  }

  /** A phase that lasts until somebody asks for something else. */
  #rest(phase: "dead" | "failed" | "exited"): void {
    this.#enter(phase);
    // systemd forgets a unit that has ended well, and with it how often it was started.
    if (phase === "dead") this.data.startedAt = [];
  }

  #woken(): void {
    const { data } = this;
    const due = (at: Instant | null): boolean => at !== null && this.#now >= at;
    if (due(data.deadline)) this.#tooLate();
    else if (due(data.watchdogAt)) {
      this.#note("watchdog");
      this.#signal("stop-watchdog");
    } else if (due(data.lookAt)) {
      data.lookAt = null;
      this.#findMain();
    }
  }

  #tooLate(): void {
    const { data } = this;
    const { startTimeoutMode, stopTimeoutMode } = this.#settings;
    data.deadline = null;
    switch (data.phase) {
      case "auto-restart":
        data.restarts++;
        this.#activate();
        break;
      case "running":
        this.#note("timeout");
        this.#begin("stop");
        break;
      case "reload":
        this.#effects.push({ type: "reloaded", ok: false });
        this.#abandonReload();
        break;
      case "stop":
        this.#fail("timeout", stopTimeoutMode);
        break;
      case "stop-post":
        this.#note("timeout");
        this.#signal("final-sigterm");
        break;
      case "stop-watchdog":
      case "stop-sigterm":
      case "stop-sigkill":
      case "final-sigterm":
      case "final-sigkill":
        this.#note("timeout");
        this.#escalate(data.phase);
        break;
      default:
        this.#fail("timeout", startTimeoutMode);
    }
  }

  /** The service itself is not to suffer from a reload that hangs. */
  #abandonReload(): void {
    const pid = this.data.control?.pid ?? null;
    if (pid !== null)
      this.#effects.push({
        type: "signal",
        signal: this.#settings.kill.finalSignal,
        pids: [pid],
        rest: false,
        hangup: false,
      });
    this.#settle();
  }

  #notified(message: ReadonlyMap<string, string>): void {
    const { data } = this;
    data.statusText = message.get("STATUS") ?? data.statusText;
    const mainPid = Number(message.get("MAINPID"));
    if (mainPid > 0 && data.main) data.main.pid = mainPid;
    const more = Number(message.get("EXTEND_TIMEOUT_USEC")) / 1000;
    if (more > 0 && data.deadline !== null)
      data.deadline = Instant(Math.max(data.deadline, this.#now + more));
    const watchdogMs = Number(message.get("WATCHDOG_USEC")) / 1000;
    if (watchdogMs > 0) data.watchdogMs = watchdogMs;
    if (message.get("WATCHDOG") === "1" && data.watchdogAt !== null) this.#feedWatchdog();
    if (message.get("WATCHDOG") === "trigger" && data.watchdogAt !== null) data.watchdogAt = this.#now;
    if (message.get("READY") === "1" && data.phase === "start" && this.#settings.type === "notify")
      this.#goodStart();
  }

  #feedWatchdog(): void {
    this.data.watchdogAt = this.#after(this.data.watchdogMs);
  }

  #resultOf(end: ProcessEnd, daemon: boolean): ServiceResult {
    return resultOf(end, { successExitStatus: this.#settings.successExitStatus, daemon });
  }

  #after(ms: number | null): Instant | null {
    return ms === null ? null : Instant(this.#now + ms);
  }
}

/** Which setting of KillSettings names the signal of a phase. */
const signalOf = {
  "stop-watchdog": "watchdogSignal",
  "stop-sigterm": "signal",
  "stop-sigkill": "finalSignal",
  "final-sigterm": "signal",
  "final-sigkill": "finalSignal",
} as const;
