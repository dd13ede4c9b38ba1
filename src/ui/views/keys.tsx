/** The key browser: a tree or search results on one side, and the selected key and the live changes on the other. */
import type { JSX } from "preact";
import { useRef, useState } from "preact/hooks";
import type { Caller } from "../../api/dashboard.ts";
import { linkTo } from "../cluster.ts";
import { Action } from "../components/action.tsx";
import { Badge, Card, Empty, Notice, Page } from "../components/layout.tsx";
import { sleep, useStream } from "../live.ts";
import { bytesOf, keyText, valueBytesMax } from "../model/keys.ts";
import { count, sentence } from "../model/text.ts";
import { type Change, changeKey, watchKeys } from "../store.ts";
import { Key } from "./key.tsx";
import { KeySearch, KeyTree } from "./key-tree.tsx";

const changesMax = 8;
/** A watch carries every value. Beyond this rate it is closed for a while, to spare the browser and the server. */
const changesPerSecondMax = 500;
const restMs = 3000;

export function Keys({ caller, selected }: { caller: Caller; selected: string | null }): JSX.Element {
  const [search, setSearch] = useState("");
  const prefixes = caller.keyPrefixes.map(bytesOf);
  const mayEdit = caller.role === "admin";
  // A link that was typed has text where the page's own links have bytes.
  const key = selected !== null && /[^\0-\xff]/.test(selected) ? bytesOf(selected) : selected;
  return (
    <Page title="Keys" actions={mayEdit && <NewKey />}>
      <div class="browser">
        <div class="card">
          <div class="toolbar">
            <input
              type="search"
              aria-label="Search keys"
              placeholder="Search keys"
              maxLength={1024}
              value={search}
              onInput={({ currentTarget }) => setSearch(currentTarget.value)}
            />
          </div>
          <div class="tree">
            {search === "" ? (
              <KeyTree prefixes={prefixes} selected={key} />
            ) : (
              <KeySearch key={search} prefixes={prefixes} text={bytesOf(search)} selected={key} />
            )}
          </div>
        </div>
        <div class="stack">
          {key === null ? (
            <div class="card">
              <Empty title="Select a key">Its value, lease and history appear here.</Empty>
            </div>
          ) : !prefixes.some((prefix) => key.startsWith(prefix)) ? (
            <div class="card">
              <Empty title="Your role may not read this key" />
            </div>
          ) : (
            <Key key={key} name={key} mayEdit={mayEdit} />
          )}
          <Changes prefixes={prefixes} />
        </div>
      </div>
    </Page>
  );
}

function NewKey(): JSX.Element {
  const create = async (form: FormData): Promise<void> => {
    const key = bytesOf(String(form.get("key")));
    await changeKey(key, null, bytesOf(String(form.get("value"))));
    location.hash = linkTo("keys", key);
  };
  return (
    <Action label="New key" verb="Create" question="Create a key" look="primary" run={create}>
      <label>
        Key
        <input
          name="key"
          class="mono"
          required
          maxLength={1024}
          placeholder="/app/config"
          autocomplete="off"
          spellcheck={false}
        />
      </label>
      <label>
        Value
        <textarea name="value" rows={6} maxLength={valueBytesMax} spellcheck={false} />
      </label>
    </Action>
  );
}

function Changes({ prefixes }: { prefixes: readonly string[] }): JSX.Element {
  const [changes, setChanges] = useState<readonly Change[]>([]);
  const [mode, setMode] = useState<"connecting" | "live" | "sampled">("connecting");
  const floodedAt = useRef(Number.NEGATIVE_INFINITY);
  const error = useStream(prefixes.join(), async (signal, connected) => {
    for (;;) {
      let [second, seen] = [0, 0];
      for await (const batch of watchKeys(prefixes, signal)) {
        connected();
        const now = performance.now();
        if (now - second > 1000) [second, seen] = [now, 0];
        seen += batch.length;
        if (seen > changesPerSecondMax) floodedAt.current = now;
        setMode(now - floodedAt.current < 2 * restMs ? "sampled" : "live");
        if (batch.length > 0)
          setChanges((old) => [...batch.slice(-changesMax).reverse(), ...old].slice(0, changesMax));
        if (seen > changesPerSecondMax) break;
      }
      if (seen <= changesPerSecondMax) return;
      await sleep(restMs);
    }
  });
  const tones = { created: "good", changed: "busy", deleted: "bad" } as const;
  return (
    <Card
      title="Live changes"
      actions={
        <Badge label={error ? "reconnecting" : mode} tone={!error && mode === "live" ? "good" : "warn"} />
      }
    >
      {error && !error.isDisconnected && <Notice tone="bad" title={sentence(error.message)} />}
      {changes.length === 0 ? (
        <Empty title="No changes since this page was opened" />
      ) : (
        <ul class="feed">
          {changes.map(({ key, revision, kind }) => (
            <li key={`${revision}/${key}`}>
              <Badge label={kind} tone={tones[kind]} />
              <span>
                <a class="mono" href={linkTo("keys", key)}>
                  {keyText(key)}
                </a>
              </span>
              <small>revision {count(revision)}</small>
            </li>
          ))}
        </ul>
      )}
    </Card>
  );
}
