/** Does what a user of this host asks of the supervisor (unit-facts.ts), and waits until it is done. */
import { messageOf } from "../../../base/errors.ts";
import { ServiceRunner } from "./service-runner.ts";
import type { SupervisedUnit } from "./supervised-unit.ts";
import type { Supervisor } from "./supervisor.ts";
import { TimerRunner } from "./timer-runner.ts";
import type { ControlAnswer, ControlRequest, UnitFacts } from "./unit-facts.ts";

export class Control {
  readonly #supervisor: Supervisor;
  readonly #unitDirectory: string;

  /** `unitDirectory` is where unit files are said to lie. */
  constructor(supervisor: Supervisor, unitDirectory: string) {
    this.#supervisor = supervisor;
    this.#unitDirectory = unitDirectory;
  }

  async answer(request: ControlRequest): Promise<ControlAnswer> {
    if (request.unit === null)
      return { ok: true, units: [...this.#supervisor.units()].map((unit) => this.#factsOf(unit)) };
    const unit = this.#supervisor.unit(request.unit);
    if (!unit) return { ok: false, missing: true, problem: `Unit ${request.unit} not found.` };
    try {
      if (request.verb !== "facts") await this.#act(request.verb, unit);
    } catch (error) {
      return { ok: false, missing: false, problem: messageOf(error) };
    }
    return { ok: true, units: [this.#factsOf(unit)] };
  }

  async #act(verb: Exclude<ControlRequest["verb"], "facts">, unit: SupervisedUnit): Promise<void> {
    const { name, runner, record, loaded } = unit;
    const settings = loaded.load === "loaded" ? loaded.unit : null;
    const starts = verb === "start" || verb === "restart";
    if ((starts && settings?.refuseManualStart) || (verb === "stop" && settings?.refuseManualStop))
      throw new Error(`Operation refused, unit ${name} may be requested by dependency only`);
    const service = runner instanceof ServiceRunner ? runner : null;
    switch (verb) {
      case "start":
        this.#supervisor.start(name, record.order);
        break;
      case "stop":
        await this.#supervisor.stop(name);
        break;
      case "restart":
        this.#supervisor.restart(name);
        break;
      case "reload":
        if (!service?.canReload) throw new Error(`Job type reload is not applicable for unit ${name}.`);
        service.reload();
        for (const other of this.#reloadedWith(unit)) if (other.canReload) other.reload();
        break;
      default:
        service?.resetFailed();
    }
    await this.#supervisor.settled(name);
  }

  #reloadedWith({ name, loaded }: SupervisedUnit): ServiceRunner[] {
    const named = loaded.load === "loaded" ? loaded.unit.dependencies.propagatesReloadTo : [];
    const along = [...this.#supervisor.units()].filter((other) => {
      const from = other.loaded.load === "loaded" ? other.loaded.unit.dependencies.reloadPropagatedFrom : [];
      return named.includes(other.name) || from.includes(name);
    });
    return along.flatMap(({ runner }) => (runner instanceof ServiceRunner ? [runner] : []));
  }

  #factsOf({ name, loaded, runner, record, sinceMs }: SupervisedUnit): UnitFacts {
    const service = runner instanceof ServiceRunner ? runner.details : null;
    return {
      name,
      ...this.#supervisor.stateOf(name),
      description: loaded.load === "loaded" ? loaded.unit.description : name,
      problem: loaded.load === "loaded" ? "" : loaded.problem,
      path: `${this.#unitDirectory}/${name}`,
      text: record.text,
      sinceMs,
      job: this.#supervisor.jobOf(name),
      service: service && {
        result: service.data.result,
        mainPid: service.data.main?.pid ?? null,
        mainEnd: service.data.mainEnd,
        restarts: service.data.restarts,
        statusText: service.data.statusText,
        invocation: service.invocation,
      },
      timer: runner instanceof TimerRunner ? runner.facts : null,
    };
  }
}
