/** Makes what runs a unit, by its type, and gives it what it needs of the others. */
import { join } from "node:path";
import { assertNever } from "../../../base/assert.ts";
import type { ControlGroupTree } from "../../../host/processes/control-group-tree.ts";
import type { ServiceSettings } from "../core/directives/service-settings.ts";
import type { SpecifierHost } from "../core/directives/specifiers.ts";
import type { ServiceContext } from "../core/service/service.ts";
import type { PassedSockets } from "./launch.ts";
import type { Libc } from "./libc.ts";
import { ServiceRunner, type ServiceRunnerModules } from "./service-runner.ts";
import { SocketRunner } from "./socket-runner.ts";
import type { SupervisedUnit } from "./supervised-unit.ts";
import { TargetRunner } from "./target-runner.ts";
import { TimerRunner } from "./timer-runner.ts";
import type { TriggerModules } from "./trigger-runner.ts";
import { UnitGroup } from "./unit-group.ts";
import type { UnitRunner } from "./unit-runner.ts";

export interface RunnerMakerOptions {
  readonly logDirectory: string;
  /** Outlives the host's boot. */
  readonly timerDirectory: string;
}

export interface RunnerModules extends ServiceRunnerModules {
  readonly libc: Libc;
  readonly groups: ControlGroupTree;
  readonly host: SpecifierHost;
}

/** What runners hear of other units, and whom they tell. */
export interface Surroundings extends Pick<TriggerModules, "startUnit" | "runs"> {
  readonly units: () => Iterable<SupervisedUnit>;
  /** Of the fence, while it is open. */
  readonly gate: () => string | null;
  /** Whether the unit is to start, now or after its end. */
  readonly isToStart: (unit: string) => boolean;
  /** The state of the unit may have changed. */
  readonly changed: (unit: string) => void;
}

export class RunnerMaker {
  readonly #options: RunnerMakerOptions;
  readonly #modules: RunnerModules;
  readonly #surroundings: Surroundings;

  constructor(options: RunnerMakerOptions, modules: RunnerModules, surroundings: Surroundings) {
    this.#options = options;
    this.#modules = modules;
    this.#surroundings = surroundings;
  }

  groupOf(name: string, fenced: boolean): UnitGroup {
    // Names that begin with "cgroup." are the kernel's.
    return new UnitGroup(
      this.#modules.groups,
      join(fenced ? "fenced" : "free", name.replace(/^(?=cgroup\.|_)/, "_")),
    );
  }

  /** Null for a unit that cannot be used. */
  runnerOf(unit: SupervisedUnit): UnitRunner | null {
    const { loaded, name } = unit;
    if (loaded.load !== "loaded") return null;
    const { startUnit, runs } = this.#surroundings;
    const changed = (): void => this.#surroundings.changed(name);
    switch (loaded.body.type) {
      case "service":
        return this.#serviceRunnerOf(unit, {
          settings: loaded.body.service,
          startLimit: loaded.unit.startLimit,
        });
      case "timer": {
        const stampFile = join(this.#options.timerDirectory, name);
        const { machineId } = this.#modules.host;
        const options = { name, settings: loaded.body.timer, stampFile, machineId };
        return new TimerRunner(options, { ...this.#modules, changed, startUnit, runs });
      }
      case "socket":
        return new SocketRunner(name, loaded.body.socket, { ...this.#modules, changed, startUnit, runs });
      case "target":
        return new TargetRunner(name, { ...this.#modules, changed });
      default:
        return assertNever(loaded.body);
    }
  }

  #serviceRunnerOf(unit: SupervisedUnit, context: ServiceContext): ServiceRunner {
    const { name } = unit;
    const { gate, isToStart, changed } = this.#surroundings;
    return new ServiceRunner(
      {
        name,
        log: join(this.#options.logDirectory, name),
        place: () => ({
          group: unit.group,
          gate: unit.record.fenced ? (gate() ?? "/nonexistent") : null,
        }),
        sockets: () => this.#socketsFor(name, context.settings),
        isWantedAgain: () => isToStart(name),
        changed: () => changed(name),
      },
      this.#modules,
      { context, life: this.#modules.directory.life(name) },
    );
  }

  /** In the order of the units' names. */
  #socketsFor(service: string, { sockets, nonBlocking }: ServiceSettings): PassedSockets {
    const passed = [...this.#surroundings.units()]
      .filter(
        ({ runner, name }) =>
          runner instanceof SocketRunner && (runner.unit === service || sockets.includes(name)),
      )
      .sort((one, other) => (one.name < other.name ? -1 : 1))
      .map(({ runner }) => (runner as SocketRunner).passed);
    const descriptors = passed.flatMap((each) => each.descriptors);
    for (const descriptor of descriptors) this.#modules.libc.setNonBlocking(descriptor, nonBlocking);
    return { descriptors, names: passed.flatMap((each) => each.names) };
  }
}
