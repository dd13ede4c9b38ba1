/** The two ways to find a key. Both load only what they show, so the size of the store does not matter. */
import type { JSX } from "preact";
import { useEffect, useState } from "preact/hooks";
import { linkToKey } from "../cluster.ts";
import { Icon } from "../components/icon.tsx";
import { Empty, Loaded } from "../components/layout.tsx";
import { pauseAfter, sleep, usePoll, useStream } from "../live.ts";
import { bytesOf, hasText, keyText } from "../model/keys.ts";
import { plural } from "../model/text.ts";
import { listFolder, listKeys } from "../store.ts";

const pageEntries = 50;
const matchesMax = 100;
const scanKeys = 2000;
const typingMs = 200;
const periodMs = 2000;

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
  const live = usePoll(from, 2000, (signal) => listFolder(prefix, from, pageEntries, signal), {
    isLocal: true,
  });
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
      <a href={linkToKey(name)} aria-current={name === selected ? "true" : undefined}>
        {keyText(label)}
      </a>
    </li>
  );
}

interface Found {
  readonly matches: readonly string[];
  readonly scanned: number;
  readonly isDone: boolean;
}

/** The store can only search by prefix. Those matches come first, and then a scan of all names finds the others. */
async function* search(
  prefixes: readonly string[],
  text: string,
  signal: AbortSignal,
): AsyncGenerator<Found> {
  const start = bytesOf(text);
  const isReadable = prefixes.some((prefix) => start.startsWith(prefix));
  const matches = new Set(isReadable ? (await listKeys(start, start, matchesMax, signal)).keys : []);
  let scanned = 0;
  for (const prefix of prefixes) {
    for (let from: string | null = prefix; from !== null && matches.size < matchesMax; ) {
      yield { matches: [...matches], scanned, isDone: false };
      const { keys, more } = await listKeys(prefix, from, scanKeys, signal);
      for (const key of keys) if (matches.size < matchesMax && hasText(key, text)) matches.add(key);
      scanned += keys.length;
      from = more ? `${keys.at(-1)}\0` : null;
    }
  }
  yield { matches: [...matches], scanned, isDone: true };
}

/** It repeats the search, so that the results follow the store. The parent replaces it when the text changes. */
export function KeySearch({ prefixes, text, selected }: Props & { text: string }): JSX.Element {
  const [found, setFound] = useState<Found>({ matches: [], scanned: 0, isDone: false });
  const error = useStream(text, async (signal, connected) => {
    await sleep(typingMs);
    for (;;) {
      const start = performance.now();
      for await (const next of search(prefixes, text, signal)) {
        // A complete result stays until the next one is complete.
        setFound((old) => (old.isDone && !next.isDone ? old : next));
        if (next.isDone) connected();
      }
      await sleep(pauseAfter(performance.now() - start, periodMs));
    }
  });
  return (
    <>
      <p class="muted" role="status">
        {error ? `The search failed, and is being repeated: ${error.message}` : resultText(found)}
      </p>
      <ul>
        {found.matches.map((key) => (
          <Leaf key={key} name={key} label={key} selected={selected} />
        ))}
      </ul>
    </>
  );
}

function resultText({ matches: { length }, scanned, isDone }: Found): string {
  if (!isDone) return `Searched ${plural(scanned, "key")}\u2026`;
  if (length === matchesMax) return `The first ${matchesMax} matches`;
  return length === 1 ? "1 match" : `${length || "No"} matches`;
}
