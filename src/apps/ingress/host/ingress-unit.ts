/** The proxy's unit. It runs through the host's unit driver, but is in no registry, so the machine reconciler must not see it. */
import type { UnitDriver } from "../../../units/core/driver.ts";
import { UnitsError } from "../../../units/core/errors.ts";
import { ingressUnit } from "../../spec/ingress.ts";
import { ProxyError } from "./errors.ts";

/** Methods reject with AgentError. */
export interface ProxyUnit {
  /** The program has exited since the last `start`. */
  readonly hasExited: boolean;
  start(text: string): Promise<void>;
  /** Stops and unloads it. */
  remove(): Promise<void>;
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

  /** Uses `inner` from now on, and returns the driver for all other units. */
  share(inner: UnitDriver): UnitDriver {
    this.#driver = inner;
    const reject = async (step: "load" | "start" | "stop"): Promise<void> => {
      const detail = { code: "units.driver-failed", unit: ingressUnit, step } as const;
      throw new UnitsError(`the name ${ingressUnit} is reserved; rename your unit`, detail);
    };
    return {
      inventory: async () => (await inner.inventory()).filter(({ name }) => name !== ingressUnit),
      load: (unit, text, fenced) => (unit === ingressUnit ? reject("load") : inner.load(unit, text, fenced)),
      start: (unit, order) => (unit === ingressUnit ? reject("start") : inner.start(unit, order)),
      stop: (unit) => (unit === ingressUnit ? reject("stop") : inner.stop(unit)),
      unload: (unit) => (unit === ingressUnit ? Promise.resolve() : inner.unload(unit)),
      arm: (until) => inner.arm(until),
      listen: (listener) =>
        inner.listen((event) => {
          if (event.type !== "state" || event.unit !== ingressUnit) listener(event);
          else if (event.state.sub === "auto-restart" || event.state.active === "failed")
            this.hasExited = true;
        }),
      close: () => {
        if (this.#driver === inner) this.#driver = null;
        return inner.close();
      },
    };
  }

  async start(text: string): Promise<void> {
    if (this.#hasLeft)
      throw new ProxyError("this host has left the cluster; restart the agent to serve routes");
    if (!this.#driver)
      throw new ProxyError("cannot start HAProxy, because this host runs no units; see agent status on it");
    const driver = this.#driver;
    await driver.load(ingressUnit, text, false);
    this.hasExited = false;
    await driver.start(ingressUnit, 0);
  }

  async remove(): Promise<void> {
    await this.#driver?.unload(ingressUnit);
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
