/** Checks the table under "Secrets" in docs/reference/services.md: what runs has the current value, unless its user was told. */
import { type Result, type Start, Violation } from "./events.ts";

export class SecretModel {
  current = 1;
  /** By service, the value that was current at the warning or the fault. The next update must reach the service again. */
  readonly #excused = new Map<string, number>();

  /** A rollout can fail on a lost host. */
  recordFault(services: Iterable<string>): void {
    for (const name of services) this.#excused.set(name, this.current);
  }

  recordWarnings({ changes = [] }: Result): void {
    for (const { name, warnings = [] } of changes)
      if (warnings.some((text) => text.includes("returns to an old value")))
        this.#excused.set(name, this.current);
  }

  /** A service with a primary cannot roll while a member is on a drained host. */
  check({ id, service, isMember, secret = this.current }: Start, hasDrainedHost: boolean): void {
    if (
      secret === this.current ||
      this.#excused.get(service) === this.current ||
      (isMember && hasDrainedHost)
    )
      return;
    throw new Violation("old secret", `${id} has value ${secret} and not ${this.current}`);
  }
}
