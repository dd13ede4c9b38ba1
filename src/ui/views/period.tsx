/** What happened in a period that is selected in the charts: its events, and its logs. */
import type { JSX } from "preact";
import { useState } from "preact/hooks";
import type { ServiceEvent } from "../../apps/rollout/controller/core/views/views.ts";
import { exactName } from "../../apps/spec/model/names.ts";
import { localTimeText } from "../../base/duration.ts";
import { defaultProject } from "../../cluster/trust/core/project-patterns.ts";
import { call } from "../api.ts";
import type { Mark } from "../components/chart.tsx";
import { Card, Empty, Loaded, Notice, Notices } from "../components/layout.tsx";
import { usePoll, useRoute } from "../live.ts";
import type { Period } from "../model/chart.ts";
import type { Subject } from "../model/usage.ts";
import { EventList } from "./events.tsx";
import { LogLines, linesMax, noLinesText, useExcerpt } from "./logs.tsx";

const eventsMax = 200;
const marksMax = 5000;
/** A period may end in the future, and a host may have been unreachable. */
const reloadMs = 60_000;

export function useMarks({ project, service }: Subject, rangeSeconds: number): readonly Mark[] {
  const query = { project, service: service && exactName(service), since: Date.now() - 1000 * rangeSeconds };
  const key = JSON.stringify([project, service, rangeSeconds]);
  const { data } = usePoll<{ marks: Mark[]; cursor: number }>(key, 5000, async (signal, previous) => {
    const page = await call("GET /argosy/v1/events", {
      query: { ...query, after: previous?.cursor ?? 0 },
      signal,
    });
    const added = page.events.flatMap(({ time, kind }): Mark | [] =>
      kind === undefined || kind === "resolved" ? [] : { time, tone: kind === "change" ? "busy" : "bad" },
    );
    return { marks: [...(previous?.marks ?? []), ...added].slice(-marksMax), cursor: page.cursor };
  });
  return data?.marks ?? [];
}

interface PeriodProps {
  readonly of: Subject;
  readonly period: Period;
  readonly services: readonly { readonly name: string; readonly project: string }[];
  readonly mayOperate: boolean;
  /** Null closes it. */
  readonly onChange: (period: Period | null) => void;
}

export function PeriodCard({ of, period, services, mayOperate, onChange }: PeriodProps): JSX.Element {
  const query = { ...period, project: of.project, service: of.service && exactName(of.service) };
  const live = useRoute("GET /argosy/v1/events", reloadMs, { query });
  const field = (label: string, name: keyof Period): JSX.Element => (
    <input
      type="datetime-local"
      aria-label={label}
      value={localTimeText(period[name]).slice(0, 16).replace(" ", "T")}
      onChange={({ currentTarget: { value } }) =>
        Date.parse(value) >= 0 && onChange({ ...period, [name]: Date.parse(value) })
      }
    />
  );
  const own = services.filter(
    ({ name, project }) => name === (of.service ?? name) && project === (of.project ?? project),
  );
  const projects = of.service
    ? []
    : [...new Set(own.map(({ project }) => project))].filter((each) => each !== defaultProject);
  const sources = [...projects.map((project) => `project:${project}`), ...own.map(({ name }) => name)];
  return (
    <Card
      title={of.host ? "Selected period, on all hosts" : "Selected period"}
      actions={
        <>
          {field("From", "since")}
          {field("Until", "until")}
          <button type="button" onClick={() => onChange(null)}>
            Close
          </button>
        </>
      }
    >
      {period.since > period.until && (
        <Notice tone="bad" title="From is later than Until. Change one of them." />
      )}
      <Loaded live={live}>
        {({ events }) => <PeriodEvents events={events} showsSubject={!of.service} />}
      </Loaded>
      {mayOperate && sources.length > 0 && <PeriodLogs period={period} sources={sources} />}
    </Card>
  );
}

export function PeriodEvents({
  events,
  showsSubject,
}: {
  events: readonly ServiceEvent[];
  showsSubject: boolean;
}): JSX.Element {
  if (events.length === 0) return <Empty title="No events in this period" />;
  const shown = (events.length > eventsMax ? events.filter(({ kind }) => kind) : events).slice(-eventsMax);
  return (
    <>
      {shown.length < events.length && (
        <Notice
          tone="warn"
          title={`${events.length - shown.length} routine or older events are left out. Select a shorter period.`}
        />
      )}
      {/* biome-ignore lint/a11y/noNoninteractiveTabindex: a region that scrolls must be reachable by keyboard */}
      <section class="period-events" aria-label="Events of the period" tabIndex={0}>
        <EventList events={shown} showsSubject={showsSubject} timeText={localTimeText} />
      </section>
    </>
  );
}

export function PeriodLogs({ period, sources }: { period: Period; sources: readonly string[] }): JSX.Element {
  const [chosen, setChosen] = useState("");
  const [grep, setGrep] = useState("");
  const name = sources.includes(chosen) ? chosen : sources[0]!;
  const live = useExcerpt(name, { ...period, lines: linesMax, ...(grep && { grep }) }, reloadMs);
  return (
    <>
      <div class="toolbar period-logs">
        <select
          aria-label="Logs of"
          value={name}
          onChange={({ currentTarget }) => setChosen(currentTarget.value)}
        >
          {sources.map((source) => (
            <option key={source} value={source}>
              {source.replace(/^project:/, "All of ")}
            </option>
          ))}
        </select>
        <input
          type="search"
          aria-label="Search the logs"
          placeholder="Search, and press Enter"
          onChange={({ currentTarget }) => setGrep(currentTarget.value.trim())}
        />
        {live.data?.lines.length === linesMax && <span class="muted">The last {linesMax} lines</span>}
      </div>
      <Loaded live={live}>
        {({ warnings, lines }) => (
          <>
            <Notices texts={warnings} />
            <LogLines lines={lines} isShort empty={noLinesText("No lines in this period.", warnings)} />
          </>
        )}
      </Loaded>
    </>
  );
}
