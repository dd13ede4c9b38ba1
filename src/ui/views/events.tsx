/** The recent events of one service, or of the cluster. */
import type { JSX } from "preact";
import type { EventPage, ServiceEvent } from "../../apps/rollout/controller/core/views/views.ts";
import { call } from "../api.ts";
import { linkTo } from "../cluster.ts";
import { Card, Empty, Loaded, Name } from "../components/layout.tsx";
import { usePoll } from "../live.ts";
import { ago, serverText } from "../model/text.ts";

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
            <EventList
              events={events.toSorted((a, b) => a.time - b.time).reverse()}
              showsSubject={!service}
              timeText={(time) => ago(time, Date.now())}
            />
          )
        }
      </Loaded>
    </Card>
  );
}

interface ListProps {
  readonly events: readonly ServiceEvent[];
  readonly showsSubject: boolean;
  readonly timeText: (time: number) => string;
}

const tones = { change: "busy", problem: "bad", failover: "bad", outage: "bad", resolved: "good" } as const;

export function EventList({ events, showsSubject, timeText }: ListProps): JSX.Element {
  return (
    <ul class="feed">
      {events.map(({ time, service, project, message, kind }, at) => (
        <li key={at} class={kind && `kept ${tones[kind]}`}>
          {showsSubject && (service || project) && (
            <a href={service ? linkTo("services", service) : linkTo("projects", project)}>
              <Name text={service || project!} />
            </a>
          )}
          <span>{serverText(message)}</span>
          <time class="muted" title={new Date(time).toLocaleString()}>
            {timeText(time)}
          </time>
        </li>
      ))}
    </ul>
  );
}
