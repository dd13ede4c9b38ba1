/** Prepares the kernel for passing new connections to published ports through the host's input rules. See ../DESIGN.md. */
import { messageOf } from "../../../../base/errors.ts";
import type { Clock } from "../../../../base/ports.ts";
import { NetlinkError } from "../../../../network/host/netlink/errors.ts";
import type { Libc } from "../../../../network/host/netlink/libc.ts";
import { NftError } from "../../../../network/host/nft/errors.ts";
import type { Nft } from "../../../../network/host/nft/nft.ts";
import { ensureReinjection } from "../../../../network/host/reinjection.ts";
import { type CheckedInterfaces, copyProbe } from "../core/table.ts";

/** Each attempt makes the kernel look for its missing module. */
const retryMs = 10_000;

export interface InputCheckModules {
  readonly libc: Libc;
  readonly clock: Clock;
  readonly nft: Pick<Nft, "applyScript">;
}

export class InputCheck {
  readonly #modules: InputCheckModules;
  #canCopy = false;
  #failure: { readonly problem: string; readonly at: number } | null = null;

  constructor(modules: InputCheckModules) {
    this.#modules = modules;
  }

  /** Rejects with NftError if nft does not run. */
  async prepare(overlay: string): Promise<CheckedInterfaces> {
    const { libc, clock, nft } = this.#modules;
    if (this.#failure && clock.now() < this.#failure.at + retryMs) return { problem: this.#failure.problem };
    try {
      if (!this.#canCopy) await nft.applyScript("add a dup rule", copyProbe);
      this.#canCopy = true;
      return { names: ensureReinjection(libc, overlay) };
    } catch (error) {
      const isRefusal =
        error instanceof NftError ? error.code === "nft.refused" : error instanceof NetlinkError;
      if (!isRefusal) throw error;
      this.#failure = { problem: messageOf(error), at: clock.now() };
      return { problem: this.#failure.problem };
    }
  }
}
