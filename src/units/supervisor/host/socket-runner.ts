/**
 * A socket unit: listens, and starts its service when somebody comes. While the service runs it has the descriptors, and nobody listens
 * here; when it has ended we do again.
 *
 *     dead -> listening <-> running            both -> dead by a stop, -> failed if nobody serves who comes
 */
import { messageOf } from "../../../base/errors.ts";
import type { Watched } from "../../../host/readable-watch.ts";
import type { SocketSettings } from "../core/directives/socket-keys.ts";
import type { PassedSockets } from "./launch.ts";
import type { Libc } from "./libc.ts";
import { openListeners, removeListeners } from "./listening-sockets.ts";
import type { TriggerModules, TriggerRunner } from "./trigger-runner.ts";

export interface SocketRunnerModules extends TriggerModules {
  readonly libc: Libc;
}

type Phase = "dead" | "start-pre" | "listening" | "running" | "failed";

const activeStates: Readonly<Record<Phase, string>> = {
  dead: "inactive",
  "start-pre": "activating",
  listening: "active",
  running: "active",
  failed: "failed",
};

export class SocketRunner implements TriggerRunner {
  readonly #name: string;
  readonly #settings: SocketSettings;
  readonly #modules: SocketRunnerModules;
  #phase: Phase;
  #descriptors: readonly number[] = [];
  #watched: Watched[] = [];
  /** Starts of the service within the trigger limit's interval. */
  #startedAt: number[] = [];

  constructor(name: string, settings: SocketSettings, modules: SocketRunnerModules) {
    this.#name = name;
    this.#settings = settings;
    this.#modules = modules;
    this.#phase = (modules.directory.memory(name) as Phase | null) ?? "dead";
  }

  get state(): { active: string; sub: string } {
    return { active: activeStates[this.#phase], sub: this.#phase };
  }

  get unit(): string {
    return this.#settings.unit;
  }

  /** For the service; empty while it does not listen. */
  get passed(): PassedSockets {
    return {
      descriptors: this.#descriptors,
      names: this.#descriptors.map(() => this.#settings.descriptorName),
    };
  }

  /** An earlier agent's sockets went with it, except those that its service has. */
  takeOver(): void {
    if (this.#phase === "running" && this.#modules.runs(this.unit)) return;
    if (this.state.active === "active" || this.state.active === "activating") void this.#open();
  }

  start(): void {
    if (this.#phase !== "dead" && this.#phase !== "failed") return;
    if (!this.#modules.runs(this.unit)) void this.#open();
    else this.#fail(`${this.unit} is already running without this socket`);
  }

  stop(): void {
    this.#release();
    if (this.#settings.removeOnStop) removeListeners(this.#settings);
    this.#become("dead");
  }

  unitChanged(): void {
    const runs = this.#modules.runs(this.unit);
    if (this.#phase === "listening" && runs) {
      this.#unwatch();
      this.#become("running");
    } else if (this.#phase === "running" && !runs) {
      if (this.#descriptors.length > 0) this.#listen();
      else void this.#open();
    }
  }

  close(): void {
    this.#release();
  }

  async #open(): Promise<void> {
    this.#become("start-pre");
    try {
      const descriptors = await openListeners(this.#settings, this.#modules.libc);
      this.#descriptors = descriptors;
      // It was stopped meanwhile.
      if (this.#phase === "start-pre") this.#listen();
      else this.#release();
    } catch (error) {
      this.#fail(messageOf(error));
    }
  }

  #listen(): void {
    const { libc } = this.#modules;
    this.#watched = this.#descriptors.map((descriptor) =>
      libc.onReadable(descriptor, () => this.#somebodyCame()),
    );
    this.#become("listening");
  }

  #somebodyCame(): void {
    if (this.#phase !== "listening") return;
    const { clock, startUnit } = this.#modules;
    const { intervalMs, burst } = this.#settings.triggerLimit;
    const now = clock.now();
    this.#startedAt = [...this.#startedAt.filter((at) => now - at < intervalMs), now];
    if (burst > 0 && this.#startedAt.length > burst) {
      this.#fail(`trigger limit hit: ${this.unit} was activated ${burst} times in quick succession`);
      return;
    }
    this.#unwatch();
    this.#become("running");
    try {
      startUnit(this.unit);
    } catch (error) {
      this.#fail(messageOf(error));
    }
  }

  #fail(problem: string): void {
    this.#modules.logger.warn({ unit: this.#name, problem }, "socket unit failed");
    this.#release();
    this.#become("failed");
  }

  #unwatch(): void {
    for (const watched of this.#watched) watched.close();
    this.#watched = [];
  }

  #release(): void {
    this.#unwatch();
    for (const descriptor of this.#descriptors) this.#modules.libc.close(descriptor);
    this.#descriptors = [];
  }

  #become(phase: Phase): void {
    if (phase === this.#phase) return;
    this.#phase = phase;
    this.#modules.directory.remember(this.#name, phase);
    this.#modules.changed();
  }
}
