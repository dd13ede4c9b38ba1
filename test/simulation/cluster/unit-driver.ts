/** The way from a simulated process to its host's service manager: answers and news come back as the process's own work. */
import type { UnitDriver } from "../../../src/units/core/driver.ts";
import type { SimProcess, Turns } from "./turns.ts";

export function processDriver(inner: UnitDriver, process: SimProcess, turns: Turns): UnitDriver {
  const back = <Result>(work: Promise<Result>): Promise<Result> =>
    new Promise((resolve, reject) => {
      work.then(
        (result) => turns.after(0, process, () => resolve(result)),
        (error: unknown) => turns.after(0, process, () => reject(error as Error)),
      );
    });
  return {
    inventory: () => back(inner.inventory()),
    load: (unit, text, fenced) => back(inner.load(unit, text, fenced)),
    start: (unit, order) => back(inner.start(unit, order)),
    stop: (unit) => back(inner.stop(unit)),
    unload: (unit) => back(inner.unload(unit)),
    arm: (until) => back(inner.arm(until)),
    listen: (listener) => inner.listen((event) => turns.after(0, process, () => listener(event))),
    close: () => back(inner.close()),
  };
}
