/** A registry with the standby of the project `shop`, and a primary whose calls the test ends. */
import type { GateRequest } from "../../../../../src/apps/data/volumes/standby/shell/peer-ports.ts";
import { Registry, type RegistryDelta, recordsPrefix } from "../../../../../src/units/core/registry.ts";

export interface Call extends GateRequest {
  readonly primary: string;
  readonly signal: AbortSignal;
  resolve(): void;
  reject(error: Error): void;
}

export class FakePrimaries {
  readonly calls: Call[] = [];
  confirmsAtOnce = false;

  confirmWrites = (primary: string, request: GateRequest, signal: AbortSignal): Promise<void> => {
    const { promise, resolve, reject } = Promise.withResolvers<void>();
    signal.addEventListener("abort", () => reject(signal.reason));
    this.calls.push({ ...request, primary, signal, resolve, reject });
    if (this.confirmsAtOnce) resolve();
    return promise;
  };
}

export class FakeView {
  readonly registry = new Registry();
  readonly #listeners: ((delta: RegistryDelta) => void)[] = [];

  onChange(listener: (delta: RegistryDelta) => void): void {
    this.#listeners.push(listener);
  }

  setStandby({ primary = "h1", subvolume = 1, failoverTime = 0, isPooled = true } = {}): void {
    const volume = { owner: "db.shop", name: "data", machine: primary, generation: 1, instance: 1 };
    const volumes = [{ ...volume, services: [], copies: [], ...(isPooled && { subvolume }) }];
    const standby = { primary, subvolume, failover: failoverTime ? { time: failoverTime } : null };
    const revision = this.registry.revision + 1;
    const change = (owner: string, record: object) => ({
      key: `${recordsPrefix}volumes/${owner}`,
      value: JSON.stringify({ format: 1, lastGeneration: 1, ...record }),
      revision,
    });
    const delta = this.registry.apply(
      [change("db.shop", { volumes }), change("argosy-standby.shop", { volumes: [], standby })],
      revision,
    );
    for (const listener of this.#listeners) listener(delta);
  }
}
