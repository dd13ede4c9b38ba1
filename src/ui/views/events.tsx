/** What the service controller did recently, for one service or for all. */
import type { JSX } from "preact";
import type { EventPage } from "../../apps/services/core/views.ts";
import { call } from "../api.ts";
import { linkTo } from "../cluster.ts";
import { Card, Empty, Loaded, Name } from "../components/layout.tsx";
import { usePoll } from "../live.ts";
import { ago, visible } from "../model/text.ts";

const eventsMax = 6;

export function Events({ service }: { service?: string }): JSX.Element {
  const live = usePoll<EventPage>(`events/${service}`, 2000, async (signal, previous) => {
    const query = { after: previous?.cursor ?? 0, service };
    const { events, cursor } = await call("GET /argosy/v1/events", { query, signal });
    return { events: [...(previous?.events ?? []), ...events].slice(-eventsMax), cursor };
  });
  return (
    <Card title="Recent events">
      <Loaded live={live}>
        {({ events }) =>
          events.length === 0 ? (
            <Empty title="No events yet">Deploys and rollouts appear here.</Empty>
          ) : (
            <ul class="feed">
              {events.toReversed().map((event, at) => (
                <li key={at}>
                  {!service && (
                    <a href={linkTo("services", event.service)}>
                      <Name text={event.service} />
                    </a>
                  )}
                  <span>{visible(event.message)}</span>
                  <time class="muted" title={new Date(event.time).toLocaleString()}>
                    {ago(event.time, Date.now())}
                  </time>
                </li>
              ))}
            </ul>
          )
        }
      </Loaded>
    </Card>
  );
}
