/**
 * The fence on a host without systemd. Units behind it run in groups below one control group, and a process of a few pages (the
 * launcher again) sleeps until the armed instant. Then it shuts the gate, asks the units to go, and soon after ends all that is left.
 * It needs no agent for that, and does not mind a frozen one:
 *
 *     gate     a file. Commands join their group, then look whether it is there, and only then begin. The fence removes it first and
 *              kills the group afterwards, so that of a command which begins at that moment one of the two is true.
 *     instant  absolute, on the clock that goes on while the host is suspended
 *
 * Arming starts the next such process before the former one is ended. A gate that was shut is never opened again: there is a new one.
 */
import { closeSync, existsSync, openSync } from "node:fs";
import { readdir, rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { Instant } from "../../../base/ids.ts";
import type { Clock, Timer } from "../../../base/ports.ts";
import { SerialQueue } from "../../../base/serial-queue.ts";
import { allPids, wordsOf } from "../../../host/processes/proc.ts";
import { sigkill } from "../core/directives/signals.ts";
import { fenceProgram } from "./fence-program.ts";
import type { Libc } from "./libc.ts";
import { signal } from "./processes.ts";
import type { ProgramRunner } from "./program-runner.ts";

export interface FenceOptions {
  /** Where gates lie. */
  readonly directory: string;
  /** cgroup.kill of the group of all units behind the fence; null: their process groups are all that is known of them. */
  readonly killFile: string | null;
  /** Time between asking and killing. */
  readonly graceMs: number;
}

export interface FenceModules {
  readonly libc: Libc;
  readonly clock: Clock;
  readonly runner: ProgramRunner;
  /** Main processes of the units behind the fence: each leads a process group. */
  readonly leaders: () => readonly number[];
  /** Called when the armed instant has passed and the gate is shut. */
  readonly fired: () => void;
}

/** The process of the fence has this long to shut the gate until we look again. */
const lookMs = 5;

export const fenceName = "argosy-fence";

export class Fence {
  readonly #options: FenceOptions;
  readonly #modules: FenceModules;
  /** Processes that sleep until an instant. */
  readonly #sleepers = new Set<number>();
  readonly #nothing = openSync("/dev/null", "r");
  #gate: string | null = null;
  #until: Instant | null = null;
  #timer: Timer | null = null;
  /** Of two concurrent changes, the earlier deadline might stay armed, and fire. */
  readonly #changes = new SerialQueue();
  #refreshing: Promise<void> | null = null;
  #closed = false;

  constructor(options: FenceOptions, modules: FenceModules) {
    this.#options = options;
    this.#modules = modules;
  }

  /** Finds what an earlier agent has armed; it stays armed. */
  async open(): Promise<void> {
    const { directory } = this.#options;
    const { libc, clock } = this.#modules;
    const guarded = new Set<string | undefined>();
    for (const pid of await allPids()) {
      const [word, place, at, gate] = await wordsOf(pid);
      if (word !== fenceName || place !== directory) continue;
      this.#sleepers.add(pid);
      guarded.add(gate);
      const until = Instant(clock.now() + Number(at) - libc.bootMs());
      if (this.#until === null || until > this.#until) this.#until = until;
    }
    // An agent that died while it armed leaves a gate that nobody would shut.
    for (const name of await readdir(directory)) {
      const path = join(directory, name);
      if (guarded.has(path)) this.#gate = path;
      else if (name.startsWith("gate-")) await rm(path, { force: true });
    }
    this.#setTimer();
  }

  /** The gate, while it is open. */
  get gate(): string | null {
    return this.#gate !== null && existsSync(this.#gate) ? this.#gate : null;
  }

  /** Resolves when the instant counts. Rejects if it cannot be guarded; the former one then stands. */
  arm(until: Instant): Promise<void> {
    return this.#changes.run(() => this.#arm(until));
  }

  /** Tells the fence of units that were started since it was armed: those it knows are asked to go before they are ended. */
  refresh(): Promise<void> {
    // Of many units that start at once, one refresh that has not begun tells of all.
    this.#refreshing ??= this.#changes.run(async () => {
      this.#refreshing = null;
      if (this.gate !== null && this.#until !== null) await this.#arm(this.#until);
    });
    return this.#refreshing;
  }

  async #arm(until: Instant): Promise<void> {
    const { clock, libc } = this.#modules;
    if (until <= clock.now()) {
      if (this.#gate !== null) await rm(this.#gate, { force: true });
      return;
    }
    const gate =
      this.gate ?? join(this.#options.directory, `gate-${libc.bootMs().toFixed(3).padStart(20, "0")}`);
    if (gate !== this.#gate) await writeFile(gate, "");
    const former = [...this.#sleepers];
    await this.#sleep(libc.bootMs() + (until - clock.now()), gate);
    for (const sleeper of former) {
      signal(sleeper, sigkill);
      this.#sleepers.delete(sleeper);
    }
    const shut = this.#gate;
    this.#gate = gate;
    this.#until = until;
    this.#setTimer();
    if (shut !== null && shut !== gate) await rm(shut, { force: true });
    // The former one fired while the next began.
    if (this.gate === null) await this.#arm(until);
  }

  /** The fence stays armed. Resolves once an arming that is under way has ended, since that writes to the directory. */
  async close(): Promise<void> {
    this.#closed = true;
    this.#timer?.cancel();
    await this.#changes.settled();
    closeSync(this.#nothing);
  }

  async #sleep(at: number, gate: string): Promise<void> {
    const { libc, runner, leaders } = this.#modules;
    const { directory, killFile, graceMs } = this.#options;
    const program = fenceProgram({ at, gate, killFile, graceMs, leaders: leaders() });
    const descriptors = [this.#nothing, this.#nothing, this.#nothing] as const;
    const pid = await runner.run(program, [fenceName, directory, String(at), gate], descriptors);
    this.#sleepers.add(pid);
    libc.onEnd(pid, () => {
      // Killed by somebody, not by us: then nobody would shut the gate.
      if (this.#sleepers.delete(pid) && this.#sleepers.size === 0 && !this.#closed)
        this.refresh().catch(() => {});
    });
  }

  /** So that this agent hears of it at once; the fence itself needs nobody. */
  #setTimer(): void {
    this.#timer?.cancel();
    if (this.#until === null || this.#closed) return;
    const at = Math.max(this.#until, this.#modules.clock.now());
    this.#timer = this.#modules.clock.at(Instant(at + lookMs), () => {
      if (this.gate === null) this.#modules.fired();
      else this.#setTimer();
    });
  }
}
