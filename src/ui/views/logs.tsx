/** The live log of a service, a replica or a unit, merged from all hosts. */

import type { JSX } from "preact";
import { useEffect, useLayoutEffect, useRef, useState } from "preact/hooks";
import type { LogQuery, LogRecord } from "../../apps/monitoring/logs/core/records.ts";
import { serviceOfName } from "../../apps/spec/model/replica-unit.ts";
import { withoutColors } from "../../base/printable.ts";
import { stream } from "../api.ts";
import { type Cluster, linkTo } from "../cluster.ts";
import { Empty, Hint, Loaded, NameLink, Notice, Notices, Page } from "../components/layout.tsx";
import { Table } from "../components/table.tsx";
import { type Live, sleep, usePoll, useStream } from "../live.ts";
import { plainUnits } from "../model/states.ts";
import { sentence, visible } from "../model/text.ts";

const firstLines = 200;
export const linesMax = 500;
/** A program that prints without pause gets this much time between two updates of the page. */
const updateMs = 100;
const typingMs = 300;
/** A search reads whole logs. New lines come from the stream meanwhile. */
const searchAgainMs = 60_000;

type Line = Extract<LogRecord, { text: string }> & { readonly id: number | string };

export interface Excerpt {
  readonly lines: readonly Line[];
  /** Such as the hosts whose lines are missing. */
  readonly warnings: readonly string[];
}

/** The lines that the hosts select, loaded again every `periodMs`. A null query loads nothing. */
export function useExcerpt(
  name: string,
  query: Partial<Pick<LogQuery, "lines" | "since" | "until" | "grep" | "system">> | null,
  periodMs: number,
): Live<Excerpt> {
  const load = async (signal: AbortSignal): Promise<Excerpt> => {
    const records: LogRecord[] = [];
    for await (const batch of stream("GET /argosy/v1/logs/:name", {
      params: { name },
      query: query!,
      signal,
    }))
      records.push(...batch);
    return {
      lines: records.flatMap((record, at) => ("text" in record ? { ...record, id: `found ${at}` } : [])),
      warnings: records.flatMap((record) => ("warning" in record ? record.warning : [])),
    };
  };
  return usePoll(query && JSON.stringify([name, query]), periodMs, load, { isLocal: true });
}

/** `text` says that there are no lines, which is known only if every host has responded. */
export function noLinesText(text: string, warnings: readonly string[]): string {
  return warnings.length > 0 ? "No lines have arrived, but a part of the log cannot be read." : text;
}

export function Logs({ name, status, services, mayOperate }: Cluster & { name: string | null }): JSX.Element {
  if (!mayOperate)
    return (
      <Page title="Logs">
        <Hint title="Your role may not read logs">
          Programs can print secrets, so logs need the operator or admin role.
        </Hint>
      </Page>
    );
  if (name !== null)
    return (
      <Page title={name} parent={["Logs", linkTo("logs")]}>
        <LogStream
          name={name}
          system={serviceOfName(name) === null && status.units.some((unit) => unit.name === name)}
        />
      </Page>
    );
  const sources = [
    ...(services.data ?? []).map(({ name, mode }) => ({ name, kind: mode })),
    ...plainUnits(status, services.data).map(({ name }) => ({ name, kind: "unit" })),
  ];
  return (
    <Page title="Logs">
      <div class="card">
        <Loaded live={services}>
          {() => (
            <Table
              label="services and units"
              rows={sources}
              keyOf={({ name }) => name}
              textOf={({ name }) => name}
              empty={<Empty title="Nothing runs yet">The logs of services and units appear here.</Empty>}
              columns={[
                { title: "Name", cell: ({ name }) => <NameLink href={linkTo("logs", name)} text={name} /> },
                { title: "Kind", cell: ({ kind }) => kind },
              ]}
            />
          )}
        </Loaded>
      </div>
    </Page>
  );
}

export function LogsLink({ unit }: { unit: string }): JSX.Element {
  return (
    <a href={linkTo("logs", unit)} aria-label={`Logs of ${unit}`}>
      Logs
    </a>
  );
}

/** `system` adds what systemd logs about a plain unit, whose program may not even have started. */
function LogStream({ name, system }: { name: string; system: boolean }): JSX.Element {
  const [lines, setLines] = useState<readonly Line[] | null>(null);
  const [warnings, setWarnings] = useState<readonly string[]>([]);
  const [frozen, setFrozen] = useState<readonly Line[] | null>(null);
  const [filter, setFilter] = useState("");
  const lastId = useRef(0);
  const error = useStream(name, async (signal, connected) => {
    // Each connection starts with the recent lines, which replace those of the previous one.
    let kept: readonly Line[] = [];
    const warned = new Set<string>();
    const input = {
      params: { name },
      query: { follow: true, lines: firstLines, ...(system && { system }) },
      signal,
    };
    for await (const batch of stream("GET /argosy/v1/logs/:name", input)) {
      connected();
      for (const record of batch)
        if ("warning" in record && warned.size < linesMax) warned.add(record.warning);
      setWarnings([...warned]);
      const added = batch
        .filter((record) => "text" in record)
        .slice(-linesMax)
        .map((line) => ({ ...line, id: ++lastId.current }));
      if (added.length > 0) kept = [...kept, ...added].slice(-linesMax);
      setLines(kept);
      await sleep(updateMs);
    }
  });
  const grep = useSettled(filter.trim());
  const found = useExcerpt(
    name,
    grep === "" ? null : { grep, lines: linesMax, ...(system && { system }) },
    searchAgainMs,
  );
  const recent = frozen ?? lines ?? [];
  const shown = grep === "" ? recent : withNewMatches(found.data?.lines ?? [], recent, grep);
  const allWarnings = [...warnings, ...(found.data?.warnings ?? [])];
  const emptyText = (): string => {
    if (error || found.error) return "";
    if (grep !== "")
      return found.data ? noLinesText("No line matches the filter.", allWarnings) : "Searching\u2026";
    if (lines === null) return "Waiting for the log\u2026";
    return noLinesText("No lines have arrived yet.", warnings);
  };
  return (
    <>
      {error && (
        <Notice
          tone={error.isDisconnected ? "warn" : "bad"}
          title={
            error.isDisconnected ? "The log stream was interrupted. Reconnecting." : sentence(error.message)
          }
        />
      )}
      {found.error && <Notice tone="bad" title={`The search failed: ${found.error.message}`} />}
      <Notices texts={allWarnings} />
      <div class="card">
        <div class="toolbar">
          <input
            type="search"
            aria-label="Filter lines"
            placeholder="Filter lines"
            value={filter}
            onInput={({ currentTarget }) => setFilter(currentTarget.value)}
          />
          <div class="actions">
            {shown.length >= (grep === "" ? firstLines : linesMax) && (
              <span class="muted">
                The last {shown.length} {grep === "" ? "lines" : "matches"}
              </span>
            )}
            <button type="button" onClick={() => setFrozen(frozen ? null : (lines ?? []))}>
              {frozen ? "Resume" : "Pause"}
            </button>
          </div>
        </div>
        <LogLines lines={shown} empty={emptyText()} />
      </div>
    </>
  );
}

/** `text`, once it has stopped changing. */
function useSettled(text: string): string {
  const [settled, setSettled] = useState(text);
  useEffect(() => {
    const timer = setTimeout(() => setSettled(text), typingMs);
    return () => clearTimeout(timer);
  }, [text]);
  return settled;
}

/** What the hosts have found, and the matching lines that have been written since. */
function withNewMatches(found: readonly Line[], recent: readonly Line[], grep: string): Line[] {
  const needle = grep.toLowerCase();
  const identity = ({ time, host, unit, text }: Line): string => `${time} ${host} ${unit} ${text}`;
  const known = new Set(found.map(identity));
  const added = recent.filter(
    (line) => withoutColors(line.text).toLowerCase().includes(needle) && !known.has(identity(line)),
  );
  return [...found, ...added].sort((a, b) => a.time - b.time).slice(-linesMax);
}

interface LinesProps {
  readonly lines: readonly Line[];
  readonly empty: string;
  readonly isShort?: boolean;
}

/** It stays scrolled to its end, unless the user has scrolled up. */
export function LogLines({ lines, empty, isShort }: LinesProps): JSX.Element {
  const box = useRef<HTMLDivElement>(null);
  const isAtEnd = useRef(true);
  useLayoutEffect(() => {
    if (isAtEnd.current) box.current?.scrollTo(0, box.current.scrollHeight);
  }, [lines]);
  return (
    <div
      ref={box}
      class={isShort ? "log short" : "log"}
      role="log"
      aria-label="Log lines"
      aria-live="off"
      // biome-ignore lint/a11y/noNoninteractiveTabindex: a region that scrolls must be reachable by keyboard
      tabIndex={0}
      onScroll={({ currentTarget: { scrollTop, scrollHeight, clientHeight } }) => {
        isAtEnd.current = scrollHeight - scrollTop - clientHeight < 40;
      }}
    >
      {lines.map(rowOf)}
      {lines.length === 0 && empty !== "" && <p>{empty}</p>}
    </div>
  );
}

const clock = new Intl.DateTimeFormat(undefined, { timeStyle: "medium", hourCycle: "h23" });
/** Preact skips an element that it has already rendered. */
const rows = new WeakMap<Line, JSX.Element>();

function rowOf(line: Line): JSX.Element {
  const row = rows.get(line) ?? (
    <div key={line.id}>
      <time title={new Date(line.time).toLocaleString()}>{clock.format(line.time)}</time>{" "}
      <span class="source">{visible(`${line.host} ${line.unit.replace(/\.service$/, "")}`)}</span>{" "}
      {visible(withoutColors(line.text))}
    </div>
  );
  rows.set(line, row);
  return row;
}
