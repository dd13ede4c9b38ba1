/** The key browser: a tree or search results on one side, and the selected key and the live changes on the other. */
import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { type Cluster, linkToKey } from "../cluster.ts";
import { Action } from "../components/action.tsx";
import { Hint, Page } from "../components/layout.tsx";
import { bytesOf } from "../model/keys.ts";
import { changeKey } from "../store.ts";
import { Key } from "./key.tsx";
import { KeyChanges } from "./key-changes.tsx";
import { KeySearch, KeyTree } from "./key-tree.tsx";

export function Keys({ caller, status, selected: key }: Cluster & { selected: string | null }): JSX.Element {
  const [search, setSearch] = useState("");
  const text = search.trim();
  const prefixes = caller.keyPrefixes.map(bytesOf);
  const mayEdit = caller.role === "admin";
  return (
    <Page title="Keys" actions={mayEdit && <NewKey />}>
      <div class="browser">
        <div class="card">
          <div class="toolbar">
            <input
              type="search"
              aria-label="Search keys"
              placeholder="Search keys"
              value={search}
              onInput={({ currentTarget }) => setSearch(currentTarget.value)}
            />
          </div>
          <div class="tree">
            {text === "" ? (
              <KeyTree prefixes={prefixes} selected={key} />
            ) : (
              <KeySearch key={text} prefixes={prefixes} text={text} selected={key} />
            )}
          </div>
        </div>
        <div class="stack">
          {key === null ? (
            <div class="card">
              <Hint title="Select a key">Its value, lease and history appear here.</Hint>
            </div>
          ) : !prefixes.some((prefix) => key.startsWith(prefix)) ? (
            <div class="card">
              <Hint title="Your role may not read this key" />
            </div>
          ) : (
            <Key key={key} name={key} mayEdit={mayEdit} />
          )}
          <KeyChanges prefixes={prefixes} revision={status.cluster.revision} />
        </div>
      </div>
    </Page>
  );
}

function NewKey(): JSX.Element {
  const create = async (form: FormData): Promise<void> => {
    const key = bytesOf(String(form.get("key")));
    await changeKey(key, null, bytesOf(String(form.get("value"))));
    location.hash = linkToKey(key);
  };
  return (
    <Action label="New key" verb="Create" question="Create a key" look="primary" run={create}>
      <label>
        Key
        <input
          name="key"
          class="mono"
          required
          placeholder="/app/config"
          autocomplete="off"
          spellcheck={false}
        />
      </label>
      <label>
        Value
        <textarea name="value" rows={6} spellcheck={false} />
      </label>
    </Action>
  );
}
