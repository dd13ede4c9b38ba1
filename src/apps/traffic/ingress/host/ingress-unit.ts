/** The proxy's unit. It runs through the host's unit driver, but is in no registry, so the machine reconciler must not see it. */
import type { UnitDriver } from "../../../../units/core/driver.ts";
import { UnitsError } from "../../../../units/core/errors.ts";
import { ingressUnit, ingressUnits } from "../../../spec/model/ingress.ts";
import { ProxyError } from "./errors.ts";

/** Methods reject with AgentError. */
export interface ProxyUnit {
  /** The program has exited since the last `start`. */
  readonly hasExited: boolean;
  start(text: string, name?: string): Promise<void>;
  /** Replaces the file of a unit, which keeps running. */
  redefine(text: string, name: string): Promise<void>;
  /** Stops and unloads one unit, or both. */
  remove(name?: string): Promise<void>;
  /** Sets the function that stops the proxy when this host leaves the cluster. */
  onLeave(stop: () => Promise<void>): void;
}

export class IngressUnit implements ProxyUnit {
  hasExited = false;
  /** Hands over the ingress address while the proxy still runs. */
  beforeLeave: (() => Promise<void>) | null = null;
  #driver: UnitDriver | null = null;
  #stop: (() => Promise<void>) | null = null;
  #hasLeft = false;
  #lastStarted: string = ingressUnit;

  /** Uses `inner` from now on, and returns the driver for all other units. */
  share(inner: UnitDriver): UnitDriver {
    this.#driver = inner;
    const reject = async (unit: string, step: "load" | "start" | "stop"): Promise<void> => {
      const detail = { code: "units.driver-failed", unit, step } as const;
      throw new UnitsError(`the name ${unit} is reserved; rename your unit`, detail);
    };
    return {
      inventory: async () => (await inner.inventory()).filter(({ name }) => !ingressUnits.includes(name)),
      load: (unit, text, fenced) =>
        ingressUnits.includes(unit) ? reject(unit, "load") : inner.load(unit, text, fenced),
      start: (unit, order) =>
        ingressUnits.includes(unit) ? reject(unit, "start") : inner.start(unit, order),
      stop: (unit) => (ingressUnits.includes(unit) ? reject(unit, "stop") : inner.stop(unit)),
      unload: (unit) => (ingressUnits.includes(unit) ? Promise.resolve() : inner.unload(unit)),
      arm: (until) => inner.arm(until),
      listen: (listener) =>
        inner.listen((event) => {
          if (event.type !== "state" || !ingressUnits.includes(event.unit)) listener(event);
          else if (event.state.sub === "auto-restart" || event.state.active === "failed")
            this.hasExited ||= event.unit === this.#lastStarted;
        }),
      close: () => {
        if (this.#driver === inner) this.#driver = null;
        return inner.close();
      },
    };
  }

  async start(text: string, name: string = ingressUnit): Promise<void> {
    if (this.#hasLeft)
      throw new ProxyError("this host has left the cluster; restart the agent to serve routes");
    if (!this.#driver)
      throw new ProxyError("cannot start HAProxy, because this host runs no units; see agent status on it");
    const driver = this.#driver;
    await driver.load(name, text, false);
    this.#lastStarted = name;
    this.hasExited = false;
    await driver.start(name, 0);
  }

  async redefine(text: string, name: string): Promise<void> {
    if (!this.#driver)
      throw new ProxyError(`cannot change ${name}, because this host runs no units; see agent status on it`);
    await this.#driver.load(name, text, false);
  }

  async remove(name?: string): Promise<void> {
    for (const each of name ? [name] : ingressUnits) await this.#driver?.unload(each);
  }

  onLeave(stop: () => Promise<void>): void {
    this.#stop = stop;
  }

  async leave(): Promise<void> {
    this.#hasLeft = true;
    await this.beforeLeave?.();
    await this.#stop?.();
  }
}
