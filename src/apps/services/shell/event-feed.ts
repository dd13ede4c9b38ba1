/** Serves events from this agent's copy of the registry, and holds a request until there are new ones. */
import { Instant } from "../../../base/ids.ts";
import type { Clock } from "../../../base/ports.ts";
import type { RegistryView } from "../../../units/shell/registry-view.ts";
import { ServiceError } from "../../spec/errors.ts";
import { resolveName } from "../../spec/names.ts";
import { serviceNames } from "../core/catalog.ts";
import { eventsAfter } from "../core/events.ts";
import type { EventPage } from "../core/views.ts";

const waitMsMax = 30_000;
const waitersMax = 256;

export class EventFeed {
  readonly #view: RegistryView;
  readonly #clock: Clock;
  readonly #waiters = new Set<() => void>();

  constructor(view: RegistryView, clock: Clock) {
    this.#view = view;
    this.#clock = clock;
    view.onChange(({ records }) => records.size > 0 && this.release());
  }

  async page(query: { after: number; waitMs: number; service: string | undefined }): Promise<EventPage> {
    await this.#view.reached(1);
    const service = query.service && resolveName(query.service, serviceNames(this.#view.registry));
    const page = eventsAfter(this.#view.registry, query.after, service);
    if (page.events.length > 0 || query.waitMs === 0) return page;
    if (this.#waiters.size >= waitersMax)
      throw new ServiceError(
        "services.busy",
        `${waitersMax} clients are already following events on this agent`,
      );
    const { promise, resolve } = Promise.withResolvers<void>();
    const timer = this.#clock.at(Instant(this.#clock.now() + Math.min(query.waitMs, waitMsMax)), resolve);
    this.#waiters.add(resolve);
    await promise;
    this.#waiters.delete(resolve);
    timer.cancel();
    return eventsAfter(this.#view.registry, page.cursor, service);
  }

  /** Ends every wait. */
  release(): void {
    for (const wake of this.#waiters) wake();
  }
}
