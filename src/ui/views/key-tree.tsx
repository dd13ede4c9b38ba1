/** The two ways to find a key. Both load only what they show, so the size of the store does not matter. */
import type { JSX } from "preact";
import { useEffect, useState } from "preact/hooks";
import { type ApiError, asApiError } from "../api.ts";
import { linkTo } from "../cluster.ts";
import { Icon } from "../components/icon.tsx";
import { Empty, Loaded } from "../components/layout.tsx";
import { sleep, usePoll } from "../live.ts";
import { keyText } from "../model/keys.ts";
import { plural } from "../model/text.ts";
import { listFolder, listKeys } from "../store.ts";

const pageEntries = 50;
const matchesMax = 100;
const scanKeys = 2000;

interface Props {
  readonly prefixes: readonly string[];
  readonly selected: string | null;
}

export function KeyTree({ prefixes, selected }: Props): JSX.Element {
  return (
    <ul>
      {prefixes.map((prefix) =>
        prefix === "" ? (
          <Entries key={prefix} prefix="" from="" selected={selected} />
        ) : (
          <Folder key={prefix} parent="" prefix={prefix} selected={selected} />
        ),
      )}
    </ul>
  );
}

function Folder({
  parent,
  prefix,
  selected,
}: {
  parent: string;
  prefix: string;
  selected: string | null;
}): JSX.Element {
  const holdsSelected = selected?.startsWith(prefix) ?? false;
  const [isOpen, setOpen] = useState(holdsSelected);
  useEffect(() => {
    if (holdsSelected) setOpen(true);
  }, [holdsSelected]);
  return (
    <li>
      <button type="button" aria-expanded={isOpen} onClick={() => setOpen(!isOpen)}>
        <Icon name="open" />
        {keyText(prefix.slice(parent.length))}
      </button>
      {isOpen && (
        <ul>
          <Entries prefix={prefix} from={prefix} selected={selected} />
        </ul>
      )}
    </li>
  );
}

/** One page of a folder, and a button for the next. */
function Entries({
  prefix,
  from,
  selected,
}: {
  prefix: string;
  from: string;
  selected: string | null;
}): JSX.Element {
  const live = usePoll(from, 2000, (signal) => listFolder(prefix, from, pageEntries, signal));
  const [showsNext, setShowsNext] = useState(false);
  if (!live.data)
    return (
      <li>
        <Loaded live={live}>{() => null}</Loaded>
      </li>
    );
  const { entries, next } = live.data;
  return (
    <>
      {entries.length === 0 && (
        <li>
          <Empty title="No keys" />
        </li>
      )}
      {entries.map(({ key, isFolder }) =>
        isFolder ? (
          <Folder key={`folder ${key}`} parent={prefix} prefix={key} selected={selected} />
        ) : (
          <Leaf key={key} name={key} label={key.slice(prefix.length) || key} selected={selected} />
        ),
      )}
      {next !== null &&
        (showsNext ? (
          <Entries prefix={prefix} from={next} selected={selected} />
        ) : (
          <li>
            <button type="button" class="more" onClick={() => setShowsNext(true)}>
              Show more
            </button>
          </li>
        ))}
    </>
  );
}

function Leaf({
  name,
  label,
  selected,
}: {
  name: string;
  label: string;
  selected: string | null;
}): JSX.Element {
  return (
    <li>
      <a href={linkTo("keys", name)} aria-current={name === selected ? "true" : undefined}>
        {keyText(label)}
      </a>
    </li>
  );
}

/** The store can only search by prefix. Those matches come first, and then a scan of all names finds the others. */
export function KeySearch({ prefixes, text, selected }: Props & { text: string }): JSX.Element {
  const [state, setState] = useState({ matches: [] as string[], scanned: 0, isDone: false });
  const [error, setError] = useState<ApiError | undefined>();
  // The parent replaces this component when the text changes.
  useEffect(() => {
    const ended = new AbortController();
    const { signal } = ended;
    const search = async (): Promise<void> => {
      await sleep(200);
      const isReadable = prefixes.some((prefix) => text.startsWith(prefix));
      const matches = new Set(isReadable ? (await listKeys(text, text, matchesMax, signal)).keys : []);
      let scanned = 0;
      for (const prefix of prefixes) {
        for (let from: string | null = prefix; from !== null && matches.size < matchesMax; ) {
          setState({ matches: [...matches], scanned, isDone: false });
          const { keys, more } = await listKeys(prefix, from, scanKeys, signal);
          for (const key of keys) if (matches.size < matchesMax && key.includes(text)) matches.add(key);
          scanned += keys.length;
          from = more ? `${keys.at(-1)}\0` : null;
        }
      }
      setState({ matches: [...matches], scanned, isDone: true });
    };
    search().catch((thrown) => signal.aborted || setError(asApiError(thrown)));
    return () => ended.abort();
  }, []);
  const { matches, scanned, isDone } = state;
  const result =
    matches.length === matchesMax
      ? `The first ${matchesMax} matches`
      : `${matches.length || "No"} ${matches.length === 1 ? "match" : "matches"}`;
  return (
    <>
      <p class="muted" role="status">
        {error
          ? `The search failed: ${error.message}`
          : isDone
            ? result
            : `Searched ${plural(scanned, "key")}\u2026`}
      </p>
      <ul>
        {matches.map((key) => (
          <Leaf key={key} name={key} label={key} selected={selected} />
        ))}
      </ul>
    </>
  );
}
