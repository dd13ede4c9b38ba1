/** The live log of a service, a replica or a unit, merged from all hosts. */

import type { JSX } from "preact";
import { useLayoutEffect, useRef, useState } from "preact/hooks";
import type { LogRecord } from "../../apps/logs/core/records.ts";
import { withoutColors } from "../../base/printable.ts";
import { stream } from "../api.ts";
import { type Cluster, linkTo } from "../cluster.ts";
import { Empty, NameLink, Notice, Page } from "../components/layout.tsx";
import { Table } from "../components/table.tsx";
import { sleep, useStream } from "../live.ts";
import { plainUnits } from "../model/states.ts";
import { sentence, visible } from "../model/text.ts";

const firstLines = 200;
const linesMax = 500;
/** A program that prints without pause gets this much time between two updates of the page. */
const updateMs = 100;

type Line = Extract<LogRecord, { text: string }> & { readonly id: number };

export function Logs({ name, status, services, mayOperate }: Cluster & { name: string | null }): JSX.Element {
  if (!mayOperate)
    return (
      <Page title="Logs">
        <Empty title="Your role may not read logs">
          Programs can print secrets, so logs need the operator or admin role.
        </Empty>
      </Page>
    );
  if (name !== null)
    return (
      <Page title={name} parent={["Logs", linkTo("logs")]}>
        <LogStream name={name} />
      </Page>
    );
  const sources = [
    ...(services.data ?? []).map(({ name, mode }) => ({ name, kind: mode })),
    ...plainUnits(status, services.data).map(({ name }) => ({ name, kind: "unit" })),
  ];
  return (
    <Page title="Logs">
      <div class="card">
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

function LogStream({ name }: { name: string }): JSX.Element {
  const [lines, setLines] = useState<readonly Line[] | null>(null);
  const [warning, setWarning] = useState<string | null>(null);
  const [frozen, setFrozen] = useState<readonly Line[] | null>(null);
  const [filter, setFilter] = useState("");
  const lastId = useRef(0);
  const error = useStream(name, async (signal, connected) => {
    // Each connection starts with the recent lines, which replace those of the previous one.
    let kept: readonly Line[] = [];
    const input = { params: { name }, query: { follow: true, lines: firstLines }, signal };
    for await (const batch of stream("GET /argosy/v1/logs/:name", input)) {
      connected();
      for (const record of batch) if ("warning" in record) setWarning(record.warning);
      const added = batch
        .filter((record) => "text" in record)
        .slice(-linesMax)
        .map((line) => ({ ...line, id: ++lastId.current }));
      if (added.length > 0) kept = [...kept, ...added].slice(-linesMax);
      setLines(kept);
      await sleep(updateMs);
    }
  });
  const needle = filter.toLowerCase();
  const shown = (frozen ?? lines ?? []).filter(
    ({ text, host, unit }) =>
      needle === "" || `${host} ${unit} ${withoutColors(text)}`.toLowerCase().includes(needle),
  );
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
      {warning && <Notice tone="warn" title={sentence(warning)} />}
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
            <button type="button" onClick={() => setFrozen(frozen ? null : (lines ?? []))}>
              {frozen ? "Resume" : "Pause"}
            </button>
          </div>
        </div>
        <LogLines
          lines={shown}
          empty={
            error
              ? ""
              : filter
                ? "No line matches the filter."
                : lines
                  ? "No output yet. New lines appear as they are written."
                  : "Waiting for the log\u2026"
          }
        />
      </div>
    </>
  );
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
