/** Checks that whatever a slot has written is still served at the same path, unless a command has carried the user's word. */
import { type Start, Violation } from "./events.ts";
import type { Service } from "./steps.ts";

export class ServedModel {
  /** The process that last ran in each service and slot, while the cluster was settled. */
  readonly #last = new Map<string, Start>();
  readonly #latest = new Map<string, Start>();

  forget(mayLoseData: (last: Start) => boolean): void {
    for (const [key, last] of this.#last) if (mayLoseData(last)) this.#last.delete(key);
  }

  /** A mount may become read-only, or pass to another service, also before the cluster has settled. */
  observe(start: Start): void {
    this.#latest.set(`${start.service} ${start.slot}`, start);
    for (const [key, last] of this.#last) {
      const own = this.#latest.get(key)!;
      const isAt = ({ mounts }: Start, target: string, readOnly = false): boolean =>
        mounts.some(
          (each) => each.target === target && each.found.includes(last.id) && (each.readOnly || !readOnly),
        );
      const isHandedOver = (target: string): boolean =>
        !own.mounts.some((each) => each.target === target) &&
        this.#latest.values().some((other) => other.service !== last.service && isAt(other, target));
      const mounts = last.mounts.filter(({ target }) => !isAt(own, target, true) && !isHandedOver(target));
      this.#last.set(key, { ...last, mounts });
    }
  }

  /** `isShared` tells whether the remaining slots of a service have the same directory. */
  check(
    running: readonly Start[],
    services: ReadonlyMap<string, Service>,
    isShared: (service: string, source: string) => boolean,
  ): void {
    for (const [key, last] of this.#last) {
      const { replicas = 0, hasPrimary } = services.get(last.service) ?? {};
      const next = running.find(({ service, slot }) => service === last.service && slot === last.slot);
      if (next?.id === last.id) continue;
      const written = last.mounts.filter(({ readOnly }) => !readOnly);
      const isInOtherSlot = (target: string): boolean =>
        running.some(
          ({ service, mounts }) =>
            service === last.service &&
            mounts.some((mount) => mount.target === target && mount.found.includes(last.id)),
        );
      const lost = written.find(({ source, target }) =>
        next
          ? !next.mounts.some((mount) => mount.target === target && mount.found.includes(last.id))
          : replicas > 0 &&
            last.slot > replicas &&
            !hasPrimary &&
            !isShared(last.service, source) &&
            !isInOtherSlot(target),
      );
      if (lost)
        throw new Violation(
          "data not served",
          `what ${last.id} wrote to ${lost.source} is not at ${lost.target}`,
        );
      // A stop is the user's word for all slots, and a start may have fewer.
      if (!next && last.slot > Math.max(1, replicas)) this.#last.delete(key);
    }
    for (const start of running) this.#last.set(`${start.service} ${start.slot}`, start);
  }
}
