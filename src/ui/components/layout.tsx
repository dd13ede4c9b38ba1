/** The building blocks of a view. */
import type { ComponentChildren, JSX } from "preact";
import { useEffect } from "preact/hooks";
import type { Live } from "../live.ts";
import type { State, Tone } from "../model/states.ts";
import { visible } from "../model/text.ts";
import { Icon } from "./icon.tsx";

interface Titled {
  readonly title: string;
  readonly children?: ComponentChildren;
}

interface PageProps extends Titled {
  readonly parent?: readonly [title: string, href: string];
  readonly state?: State | undefined;
  readonly actions?: ComponentChildren;
}

export function Page({ title, parent, state, actions, children }: PageProps): JSX.Element {
  useEffect(() => {
    document.title = `${visible(title)} \u00b7 Argosy`;
  }, [title]);
  return (
    <>
      <div class="page-head">
        {parent && (
          <a class="parent" href={parent[1]}>
            {parent[0]}
          </a>
        )}
        <h1>
          <Name text={title} />
        </h1>
        {state && <Badge {...state} />}
        <div class="actions">{actions}</div>
      </div>
      {children}
    </>
  );
}

export function Card({ title, actions, children }: Titled & { actions?: ComponentChildren }): JSX.Element {
  return (
    <section class="card">
      <div class="card-head">
        <h2>{title}</h2>
        {actions && <div class="actions">{actions}</div>}
      </div>
      {children}
    </section>
  );
}

/** A name that wraps after its punctuation, and within a word only if that would not fit a phone's column. */
export function Name({ text }: { text: string }): JSX.Element {
  const parts = visible(text).match(/[^./:@_ -]{1,16}[./:@_ -]*|[./:@_ -]+/gu) ?? [];
  return <>{parts.flatMap((part, at) => (at === 0 ? part : [<wbr key={at} />, part]))}</>;
}

export function StrongName({ text }: { text: string }): JSX.Element {
  return (
    <strong>
      <Name text={text} />
    </strong>
  );
}

export function NameLink({ href, text }: { href: string; text: string }): JSX.Element {
  return (
    <a href={href}>
      <Name text={text} />
    </a>
  );
}

export function Badge({ label, tone }: State): JSX.Element {
  return <span class={`badge ${tone}`}>{label}</span>;
}

export function Notice({ tone, title, children }: Titled & { tone: Tone }): JSX.Element {
  return (
    <div class={`notice ${tone}`} role={tone === "bad" ? "alert" : "status"}>
      <Icon name={tone} />
      <div>
        <strong>{visible(title)}</strong>
        {children && <p>{children}</p>}
      </div>
    </div>
  );
}

export function Empty({ title, children }: Titled): JSX.Element {
  return (
    <div class="empty">
      <strong>{title}</strong>
      {children && <p>{children}</p>}
    </div>
  );
}

/** Renders the data, or why there is none. A lost connection is reported once, by the frame; `quiet` leaves all errors to it. */
export function Loaded<Data>({
  live: { data, error },
  quiet,
  children,
}: {
  live: Live<Data>;
  quiet?: boolean;
  children: (data: Data) => ComponentChildren;
}): JSX.Element {
  const isGone = error?.status === 404;
  const showsError = error && (data === undefined || !(quiet || error.isDisconnected));
  return (
    <>
      {showsError && (
        <Notice tone="bad" title={isGone ? "Not found" : "Cannot load this data"}>
          {visible(error.message)}
        </Notice>
      )}
      {data !== undefined && !isGone && children(data)}
      {data === undefined && !error && <div class="loading" role="status" aria-label="Loading" />}
    </>
  );
}

/** A row of labelled figures. Those without a value are left out. */
export function Facts({
  facts,
}: {
  facts: readonly (readonly [label: string, value: ComponentChildren])[];
}): JSX.Element {
  return (
    <dl class="facts">
      {facts
        .filter(([, value]) => value !== null && value !== undefined)
        .map(([label, value]) => (
          <div key={label}>
            <dt>{label}</dt>
            <dd>{value}</dd>
          </div>
        ))}
    </dl>
  );
}

/** A bar with a caption. The caption carries the information. */
export function Meter({
  share,
  tone,
  children,
}: {
  share: number;
  tone: Tone;
  children: ComponentChildren;
}): JSX.Element {
  return (
    <span class={`meter ${tone}`}>
      {children}
      <span class="track">
        <span style={{ width: `${Math.min(100, 100 * share || 0)}%` }} />
      </span>
    </span>
  );
}

/** Lines that start with `+` or `-` are marked as changes. */
export function Diff({ lines }: { lines: readonly string[] }): JSX.Element {
  return (
    <div class="code">
      {lines.map((line, at) => (
        <div key={at} class={line[0] === "+" ? "added" : line[0] === "-" ? "removed" : undefined}>
          {visible(line)}
        </div>
      ))}
    </div>
  );
}

/** Text in which `agent ...` between backticks is set as code. */
export function Advice({ text }: { text: string }): JSX.Element {
  return (
    <>
      {visible(text)
        .split("`")
        .map((part, at) => (at % 2 === 1 ? <code key={at}>{part}</code> : part))}
    </>
  );
}
