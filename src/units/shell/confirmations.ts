/** Passes the leader's confirmations of this host's reports to leases other than the fence. */
import { unlessAgentError } from "../../base/errors.ts";
import type { Instant } from "../../base/ids.ts";
import type { RegistryView } from "./registry-view.ts";

export class Confirmations {
  readonly #view: Pick<RegistryView, "registry" | "reached">;
  readonly #listeners: ((until: Instant) => void)[] = [];
  #until: Instant | undefined;

  constructor(view: Pick<RegistryView, "registry" | "reached">) {
    this.#view = view;
  }

  /** The leader will not declare this host gone before `until`. It calls `listener` at once if there has been a confirmation. */
  listen(listener: (until: Instant) => void): void {
    this.#listeners.push(listener);
    if (this.#until !== undefined) listener(this.#until);
  }

  /** A confirmation counts only once this host has seen what the leader had, such as a revocation. */
  async add(until: Instant, leaderRevision: number): Promise<void> {
    await unlessAgentError(this.#view.reached(leaderRevision));
    if (this.#view.registry.revision < leaderRevision) return;
    this.#until = until;
    for (const listener of this.#listeners) listener(until);
  }
}
