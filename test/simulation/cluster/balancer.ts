/** A simulated host's balancer: it applies the real Directory after a delay, and its rules outlive the agent's process. */

import { Directory } from "../../../src/apps/rollout/controller/shell/directory.ts";
import { Instant } from "../../../src/base/ids.ts";
import type { UnitsModule } from "../../../src/units/shell/units.ts";
import type { SeededRandom } from "../../support/random.ts";
import type { SimProcess, Turns } from "./turns.ts";

export const drainForMs = 1000;

export class SimBalancer {
  readonly #turns: Turns;
  /** When each replica left the rules; infinite while it is in them. */
  readonly #leftAt = new Map<string, number>();

  constructor(turns: Turns) {
    this.#turns = turns;
  }

  /** Whether the host sent new connections to the replica within the last `ms`. */
  routedTo(unit: string, ms: number): boolean {
    return (this.#leftAt.get(unit) ?? Number.NEGATIVE_INFINITY) > this.#turns.now - ms;
  }

  get targets(): string[] {
    return [...this.#leftAt.keys()].filter((unit) => this.routedTo(unit, 0));
  }

  powerOff(): void {
    this.#leftAt.clear();
  }

  follow(units: UnitsModule, process: SimProcess, random: SeededRandom): void {
    const directory = new Directory(units.view);
    let isPending = false;
    const apply = (): void => {
      isPending = false;
      for (const unit of this.targets) this.#leftAt.set(unit, this.#turns.now);
      for (const { replicas } of directory.services.values())
        for (const { unit } of replicas) this.#leftAt.set(unit, Number.POSITIVE_INFINITY);
      units.describe({ balancer: { revision: directory.revision, busyPorts: [] } });
    };
    const changed = (): void => {
      if (!isPending) process.at(Instant(process.now() + random.pick([10, 10, 10, 2 * drainForMs])), apply);
      isPending = true;
    };
    directory.onChange(changed);
    if (directory.revision > 0) changed();
  }
}
