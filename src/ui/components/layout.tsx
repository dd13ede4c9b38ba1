/** The building blocks of a view. */
import type { ComponentChildren, JSX } from "preact";
import { useContext, useEffect, useState } from "preact/hooks";
import { FreshnessContext, noLeaderText, useHasLeader, useIsUncertain } from "../freshness.ts";
import type { Live } from "../live.ts";
import type { State, Tone } from "../model/states.ts";
import { count, sentence, serverText, visible } from "../model/text.ts";
import { Icon } from "./icon.tsx";

interface Titled {
  readonly title: string;
  readonly children?: ComponentChildren;
}

interface PageProps extends Titled {
  readonly parent?: readonly [title: string, href: string];
  readonly state?: BadgeProps | undefined;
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

export interface BadgeProps extends State {
  /** It describes the past, or the page itself, so it cannot become outdated. */
  readonly isFinal?: boolean;
  /** The connected server knows it without a leader. */
  readonly isLocal?: boolean;
}

/** A state. It reads "unknown" while the page's data is not current. */
export function Badge({ label, tone, isFinal, isLocal }: BadgeProps): JSX.Element {
  const { hasLeader, isOutdated } = useContext(FreshnessContext);
  const isUnknown = isOutdated || (!hasLeader && !isLocal);
  if (isFinal || !isUnknown) return <span class={`badge ${tone}`}>{label}</span>;
  return (
    <span class="badge idle" title={`Last known: ${label}`}>
      unknown
    </span>
  );
}

/** A state that is a sentence, and too long for a badge. */
export function StateText({ tone, text }: { tone: Tone; text: string }): JSX.Element {
  return (
    <Current>
      <span class={`state-text ${tone}`}>{serverText(text)}</span>
    </Current>
  );
}

/** A figure that holds only while the page's data is current. */
export function Current({ children }: { children: ComponentChildren }): ComponentChildren {
  return useIsUncertain() ? <span class="muted">unknown</span> : children;
}

export function Notice({ tone, title, children }: Titled & { tone: Tone }): JSX.Element {
  return (
    <div class={`notice ${tone}`} role={tone === "bad" ? "alert" : "status"}>
      <Icon name={tone} />
      <div>
        <strong>{serverText(title)}</strong>
        {children && <p>{children}</p>}
      </div>
    </div>
  );
}

const noticesMax = 5;

/** One warning for each text. Those beyond the first few are behind a button. */
export function Notices({ texts }: { texts: readonly string[] }): JSX.Element {
  const [shown, showAll] = useFirst([...new Set(texts)], noticesMax);
  return (
    <>
      {shown.map((text) => (
        <Notice key={text} tone="warn" title={sentence(text)} />
      ))}
      {showAll}
    </>
  );
}

/** The first `limit` items, and a button for the rest if there are more. */
export function useFirst<Item>(items: readonly Item[], limit: number): [readonly Item[], JSX.Element | null] {
  const [showsAll, setShowsAll] = useState(false);
  if (items.length <= limit) return [items, null];
  return [
    showsAll ? items : items.slice(0, limit),
    <button
      key="all"
      type="button"
      class="show-all"
      aria-expanded={showsAll}
      onClick={() => setShowsAll(!showsAll)}
    >
      {showsAll ? "Show fewer" : `Show all ${count(items.length)}`}
    </button>,
  ];
}

/** Says that there is nothing. That needs current data, so it says "unknown" otherwise. */
export function Empty(props: Titled): JSX.Element {
  return useIsUncertain() ? <Unknown /> : <Hint {...props} />;
}

export function Unknown(): JSX.Element {
  return <Hint title="Unknown">{useHasLeader() ? "The current data cannot be loaded." : noLeaderText}</Hint>;
}

/** Takes the place of content, without a claim about the cluster. */
export function Hint({ title, children }: Titled): JSX.Element {
  return (
    <div class="empty">
      <strong>{title}</strong>
      {children && <p>{children}</p>}
    </div>
  );
}

/** Renders the data, or why there is none. The frame reports data that is outdated. */
export function Loaded<Data>({
  live: { data, error },
  children,
}: {
  live: Live<Data>;
  children: (data: Data) => ComponentChildren;
}): JSX.Element {
  const hasLeader = useHasLeader();
  if (error?.status === 404)
    return (
      <Notice tone="bad" title="Not found">
        {visible(error.message)}
      </Notice>
    );
  if (data !== undefined) return <>{children(data)}</>;
  if (!error) return <div class="loading" role="status" aria-label="Loading" />;
  if (!hasLeader) return <Unknown />;
  return (
    <Notice tone="bad" title="Cannot load this data">
      {visible(error.message)}
    </Notice>
  );
}

/** In the place of a card that is left out if it has no content, while it is not known whether it has any. */
export function UnknownCard({ title, live }: { title: string; live: Live<unknown> }): JSX.Element | null {
  if (live.data !== undefined || !live.error || live.error.status === 404) return null;
  return (
    <Card title={title}>
      <Loaded live={live}>{() => null}</Loaded>
    </Card>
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
    <Current>
      <span class={`meter ${tone}`}>
        {children}
        <span class="track">
          <span style={{ width: `${Math.min(100, 100 * share || 0)}%` }} />
        </span>
      </span>
    </Current>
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
      {serverText(text)
        .split("`")
        .map((part, at) => (at % 2 === 1 ? <code key={at}>{part}</code> : part))}
    </>
  );
}
