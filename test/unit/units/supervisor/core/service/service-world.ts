/**
 * A host without processes for the service's state machine. The words of a command say how it behaves:
 *
 *     ok, exit 3, signal 9    ends after 10 ms        run           runs until it is signalled
 *     missing                 there is no program     deaf          runs until SIGKILL
 *     fork                    leaves a daemon behind and ends well (`fork nothing`: without one)
 *     leave                   like ok, and a helper of it stays until it is signalled
 */
import { Instant } from "../../../../../../src/base/ids.ts";
import type { ServiceSettings } from "../../../../../../src/units/supervisor/core/directives/service-settings.ts";
import type { ProcessEnd } from "../../../../../../src/units/supervisor/core/service/process-end.ts";
import { Service } from "../../../../../../src/units/supervisor/core/service/service.ts";
import {
  freshService,
  type Run,
  type ServiceData,
} from "../../../../../../src/units/supervisor/core/service/service-data.ts";
import type {
  ServiceEffect,
  ServiceEvent,
} from "../../../../../../src/units/supervisor/core/service/service-event.ts";
import { Agenda } from "../../../../../support/agenda.ts";

type Event = ServiceEvent extends infer Each
  ? Each extends ServiceEvent
    ? Omit<Each, "now">
    : never
  : never;

interface Process {
  readonly run: Run;
  readonly deaf: boolean;
}

export class ServiceWorld {
  /** What happened: a command by its list, a signal, a phase in brackets. */
  readonly story: string[] = [];
  readonly agenda = new Agenda();
  readonly processes = new Map<number, Process>();
  /** What a pid file names. */
  pidFile: number | null = null;
  service: Service;
  readonly #context: ConstructorParameters<typeof Service>[0];
  #pids = 100;

  constructor(settings: ServiceSettings, startLimit = { intervalMs: 10_000, burst: 5 }) {
    this.#context = { settings, startLimit };
    this.service = new Service(this.#context, freshService());
  }

  get data(): ServiceData {
    return this.service.data;
  }

  /** Another process goes on with what this one knew. */
  takeOver(): void {
    this.service = new Service(this.#context, JSON.parse(JSON.stringify(this.data)));
    this.tell({ type: "taken-over" });
  }

  tell(event: Event): void {
    const before = this.data.phase;
    const effects = this.service.step({ now: Instant(this.agenda.now), ...event } as ServiceEvent);
    for (const effect of effects) this.#do(effect);
    if (this.data.phase !== before) this.story.push(`[${this.data.phase}]`);
    const { wakeAt } = this.service;
    if (wakeAt !== null)
      this.agenda.at(
        wakeAt,
        () => this.data && this.service.wakeAt === wakeAt && this.tell({ type: "wake" }),
      );
  }

  pass(ms: number): void {
    this.agenda.runUntil(this.agenda.now + ms);
  }

  /** A process ends by itself. */
  end(pid: number, end: ProcessEnd): void {
    const process = this.processes.get(pid);
    if (!process) return;
    this.processes.delete(pid);
    const run = process.run.id;
    const last = ![...this.processes.values()].some((other) => other.run.id === run);
    this.tell({ type: "ended", run, pid, end, last });
  }

  #do(effect: ServiceEffect): void {
    if (effect.type === "run") this.#run(effect.run, effect.command.words);
    else if (effect.type === "signal") this.#signal(effect);
    else if (effect.type === "find-main")
      this.agenda.after(1, () => this.tell({ type: "main-found", pid: this.#main(effect.pidFile) }));
    else if (effect.type === "reloaded") this.story.push(effect.ok ? "reloaded" : "not reloaded");
  }

  #main(pidFile: string | null): number | null {
    if (pidFile !== null) return this.pidFile;
    const left = [...this.processes.keys()];
    return left.length === 1 ? left[0]! : null;
  }

  #run(run: Run, [word, argument]: readonly string[]): void {
    this.story.push(run.list);
    const pid = ++this.#pids;
    this.processes.set(pid, { run, deaf: word === "deaf" });
    this.agenda.after(1, () => this.tell({ type: "started", run: run.id, pid, broken: word === "missing" }));
    if (word === "run" || word === "deaf") return;
    this.agenda.after(10, () => {
      if (word === "leave" || (word === "fork" && argument === undefined))
        this.processes.set(++this.#pids, { run, deaf: false });
      this.end(pid, endOf(word!, Number(argument)));
    });
  }

  #signal({ signal, pids, rest }: Extract<ServiceEffect, { type: "signal" }>): void {
    this.story.push(`signal ${signal}${rest ? " to all" : ""}`);
    const targets = rest ? [...this.processes.keys()] : pids;
    this.agenda.after(5, () => {
      for (const pid of targets)
        if (signal === 9 || !this.processes.get(pid)?.deaf)
          this.end(pid, { type: "signal", signal, core: false });
    });
  }
}

function endOf(word: string, argument: number): ProcessEnd {
  if (word === "signal") return { type: "signal", signal: argument, core: false };
  return { type: "code", code: word === "missing" ? 203 : word === "exit" ? argument : 0 };
}
