/** Serves the timeline from this agent's copy, and holds a request until there are new ones. */

import { Instant } from "../../../../base/ids.ts";
import type { Clock } from "../../../../base/ports.ts";
import { ServiceError } from "../../../../cluster/records/core/service-error.ts";
import { defaultProject } from "../../../../cluster/trust/core/project-patterns.ts";
import type { Grant } from "../../../../host/routes/core/access.ts";
import type { RegistryView } from "../../../../units/shell/registry-view.ts";
import { serviceNames } from "../../../rollout/controller/core/catalog.ts";
import type { EventPage } from "../../../rollout/controller/core/views/views.ts";
import { timelineHeadKey } from "../../../rollout/timeline/core/entries.ts";
import type { TimelineStore } from "../../../rollout/timeline/shell/store.ts";
import { hasProject, resolveGranted } from "../../../spec/model/grant.ts";
import { projectOf } from "../../../spec/model/names.ts";
import { eventsOf } from "../core/events.ts";

const waitMsMax = 30_000;
const waitersMax = 256;

/** Besides the routine ones, for a request that names neither a time nor a cursor. */
const defaultEntries = 500;

export interface EventQuery {
  readonly after: number;
  readonly waitMs: number;
  readonly service?: string | undefined;
  readonly project?: string | undefined;
  readonly since?: number | undefined;
  readonly until?: number | undefined;
  readonly isAdmin?: boolean;
}

export class EventFeed {
  readonly #view: RegistryView;
  readonly #timeline: Pick<TimelineStore, "read" | "settle">;
  readonly #clock: Clock;
  readonly #waiters = new Set<() => void>();

  constructor(view: RegistryView, timeline: Pick<TimelineStore, "read" | "settle">, clock: Clock) {
    this.#view = view;
    this.#timeline = timeline;
    this.#clock = clock;
    view.onChange(({ records }) => records.size > 0 && this.release());
  }

  async page(query: EventQuery, grant?: Grant): Promise<EventPage> {
    await this.#view.reached(Math.max(1, await this.#timeline.settle()));
    const service = query.service && resolveGranted(grant, query.service, serviceNames(this.#view.registry));
    const pageAfter = (after: number): Promise<EventPage> => this.#read({ ...query, after, service }, grant);
    const { revision } = this.#view.registry;
    const page = await pageAfter(query.after);
    if (page.events.length > 0 || query.waitMs === 0) return page;
    // An event that came during the read would not end the wait.
    if (this.#view.registry.revision !== revision) return pageAfter(page.cursor);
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

  async #read(query: EventQuery, grant: Grant | undefined): Promise<EventPage> {
    const {
      after,
      service,
      project = service && projectOf(service),
      since = 0,
      until = Number.POSITIVE_INFINITY,
    } = query;
    const { registry } = this.#view;
    const isShown = (time: number, own: string | undefined): boolean =>
      time >= since &&
      time <= until &&
      (project === undefined || own === project) &&
      hasProject(grant, own ?? defaultProject);
    const through = registry.records.get(timelineHeadKey)?.revision ?? 0;
    if (through <= after) return { events: [], cursor: after };
    const entries = await this.#timeline.read(
      { since, after, through },
      (entry) =>
        isShown(entry.time, entry.project) &&
        (service === undefined || (entry.service ?? service) === service) &&
        (!entry.adminsOnly || query.isAdmin === true),
    );
    // Without this, a misspelt name would get the events of its project instead of an error.
    const isKnown =
      service === undefined ||
      serviceNames(registry).has(service) ||
      entries.some((entry) => entry.service === service);
    const isOpenEnded = after === 0 && query.since === undefined;
    const omitted = new Set(isOpenEnded ? entries.filter(({ kind }) => kind).slice(0, -defaultEntries) : []);
    return {
      events: isKnown ? eventsOf(entries.filter((entry) => !omitted.has(entry))) : [],
      cursor: through,
    };
  }

  /** Ends every wait. */
  release(): void {
    for (const wake of this.#waiters) wake();
  }
}
