/** A kernel for the network module: it takes every change and shows it again. */
import type { Steps } from "../../../src/base/steps.ts";
import type { ExternalVerdict, FailedChange, KernelPort } from "../../../src/network/core/kernel-port.ts";
import type { ActualState, Change } from "../../../src/network/core/kernel-state.ts";
import { applied, emptyState } from "../../unit/network/shell/memory-kernel.ts";

export class FakeKernel implements KernelPort {
  readonly #host: number;
  #state: ActualState = emptyState;

  constructor(host: number) {
    this.#host = host;
  }

  *externalSteps(): Steps<ExternalVerdict> {
    yield;
    return this.external();
  }

  external(): ExternalVerdict {
    const addresses = { ipv4: `10.0.0.${this.#host + 1}`, ipv6: `fd00::${this.#host + 1}` };
    return { ok: true, external: { name: "eth0", index: 2, mtu: 1500, addresses, neighbourhood: [] } };
  }

  lacks(): null {
    return null;
  }

  routeTo(): null {
    return null;
  }

  read(): ActualState {
    return this.#state;
  }

  *readSteps(): Steps<ActualState> {
    yield;
    return this.#state;
  }

  apply(changes: readonly Change[]): FailedChange[] {
    return changes.flatMap((change) => {
      const next = applied(this.#state, change);
      if (typeof next === "string") return [{ change, problem: next }];
      this.#state = next;
      return [];
    });
  }

  onChange(): { close(): void } {
    return { close() {} };
  }

  async close(): Promise<void> {}
}
