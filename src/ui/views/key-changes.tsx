/** The latest changes of keys. Changes that the page has missed are loaded later, or marked as a gap. */
import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { linkToKey } from "../cluster.ts";
import { Badge, Card, Empty, Hint, Notice } from "../components/layout.tsx";
import { useHasLeader } from "../freshness.ts";
import { sleep, useStream } from "../live.ts";
import { keyText } from "../model/keys.ts";
import { count, sentence } from "../model/text.ts";
import { type Change, KeyWatch } from "../store.ts";

const entriesMax = 12;
/** A watch carries every value. Beyond this rate it is closed for a while, to spare the browser and the server. */
const changesPerSecondMax = 500;
const restMs = 3000;
const tones = { created: "good", changed: "busy", deleted: "bad" } as const;

interface Gap {
  readonly kind: "gap";
  readonly reason: string;
}

/** `revision` is the store's when the page is opened. */
export function KeyChanges({
  prefixes,
  revision,
}: {
  prefixes: readonly string[];
  revision: number;
}): JSX.Element {
  const [watch] = useState(() => new KeyWatch(prefixes, revision));
  const [entries, setEntries] = useState<readonly (Change | Gap)[] | null>(null);
  const hasLeader = useHasLeader();
  const add = (added: readonly (Change | Gap)[]): void =>
    setEntries((old) => [...added.slice(-entriesMax).reverse(), ...(old ?? [])].slice(0, entriesMax));
  /** Resolves with the reason for a gap, or with null if the stream has ended. */
  const follow = async (signal: AbortSignal, connected: () => void): Promise<string | null> => {
    let windowStart = 0;
    let seen = 0;
    for await (const batch of watch.connect(signal)) {
      if (batch === "compacted") return "the store has compacted them";
      connected();
      add(batch);
      if (performance.now() - windowStart > 1000) {
        windowStart = performance.now();
        seen = 0;
      }
      seen += batch.length;
      if (seen > changesPerSecondMax) return "there were too many";
    }
    return null;
  };
  const error = useStream(prefixes.join(), async (signal, connected) => {
    for (
      let reason = await follow(signal, connected);
      reason !== null;
      reason = await follow(signal, connected)
    ) {
      add([{ kind: "gap", reason }]);
      watch.skipToPresent();
      await sleep(restMs);
    }
  });
  const isLive = !error && entries !== null;
  return (
    <Card
      title="Live changes"
      actions={
        <>
          {entries?.length === entriesMax && <span class="muted">The last {entriesMax}</span>}
          <Badge label={isLive ? "live" : "connecting"} tone={isLive ? "good" : "warn"} />
        </>
      }
    >
      {hasLeader && error && !error.isDisconnected && <Notice tone="bad" title={sentence(error.message)} />}
      {!entries?.length &&
        (isLive ? (
          <Empty title="No changes since this page was opened" />
        ) : (
          <Hint title="Waiting for the store" />
        ))}
      <ul class="feed">
        {entries?.map((entry, at) =>
          entry.kind === "gap" ? (
            <li key={at} class="kept warn">
              Changes are missing here, because {entry.reason}.
            </li>
          ) : (
            <li key={`${entry.revision}/${entry.key}`}>
              <Badge label={entry.kind} tone={tones[entry.kind]} isFinal />
              <span>
                <a class="mono" href={linkToKey(entry.key)}>
                  {keyText(entry.key)}
                </a>
              </span>
              <small>revision {count(entry.revision)}</small>
            </li>
          ),
        )}
      </ul>
    </Card>
  );
}
