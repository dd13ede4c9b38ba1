/** Serves events from this agent's copy of the registry, and holds a request until there are new ones. */

import type { Grant } from "../../../api/core/access.ts";
import { Instant } from "../../../base/ids.ts";
import type { Clock } from "../../../base/ports.ts";
import type { RegistryView } from "../../../units/shell/registry-view.ts";
import { ServiceError } from "../../spec/errors.ts";
import { hasProject, resolveGranted } from "../../spec/grant.ts";
import { projectOf } from "../../spec/names.ts";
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

  async page(
    query: { after: number; waitMs: number; service: string | undefined },
    grant?: Grant,
  ): Promise<EventPage> {
    await this.#view.reached(1);
    const service = query.service && resolveGranted(grant, query.service, serviceNames(this.#view.registry));
    const pageAfter = (after: number): EventPage => {
      const { events, cursor } = eventsAfter(this.#view.registry, after, service);
      return { events: events.filter((event) => hasProject(grant, projectOf(event.service))), cursor };
    };
    const page = pageAfter(query.after);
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
    return pageAfter(page.cursor);
  }

  /** Ends every wait. */
  release(): void {
    for (const wake of this.#waiters) wake();
  }
}
