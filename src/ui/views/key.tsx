/** One key: its value, lease and history. */
import type { JSX } from "preact";
import { useLayoutEffect, useRef, useState } from "preact/hooks";
import { binarySizeText } from "../../base/size-text.ts";
import { Action } from "../components/action.tsx";
import { Card, Diff, Empty, Facts, Hint, Loaded, Meter, Notice } from "../components/layout.tsx";
import { useIsUncertain } from "../freshness.ts";
import { useNow, usePoll } from "../live.ts";
import { bytesOf, isSecret, keyText, showValue } from "../model/keys.ts";
import { lineDiff } from "../model/line-diff.ts";
import { count, duration, visible } from "../model/text.ts";
import { changeKey, getKey, historyOf, type KeyValue, leaseOf } from "../store.ts";

const versionsMax = 10;

export function Key({ name, mayEdit }: { name: string; mayEdit: boolean }): JSX.Element {
  const live = usePoll<readonly KeyValue[]>(
    name,
    1000,
    async (signal, previous) => {
      const latest = await getKey(name, 0, signal);
      if (latest === null) return [];
      if (latest.modRevision === previous?.[0]?.modRevision) return previous;
      return isSecret(name) ? [latest] : historyOf(latest, versionsMax + 1, signal);
    },
    { isLocal: true },
  );
  /** The edit, and the version that it replaces. That is null if the key has been deleted. */
  const [draft, setDraft] = useState<{ text: string; base: KeyValue | null } | null>(null);
  const isUncertain = useIsUncertain();
  const editor = useRef<HTMLTextAreaElement>(null);
  const editButton = useRef<HTMLButtonElement>(null);
  const hasEdited = useRef(false);
  useLayoutEffect(() => {
    hasEdited.current ||= draft !== null;
    if (hasEdited.current) (draft ? editor : editButton).current?.focus();
  }, [draft === null, draft?.base]);
  const current = live.data?.[0];
  const shown = current && showValue(name, current.value);
  const save = async (): Promise<void> => {
    await changeKey(name, draft!.base, bytesOf(draft!.text));
    setDraft(null);
  };
  const original = draft?.base ? showValue(name, draft.base.value).text : "";
  const hasConflict = draft !== null && draft.base?.modRevision !== current?.modRevision;
  const actions = draft ? (
    <>
      <button key="discard" type="button" onClick={() => setDraft(null)}>
        Discard
      </button>
      <Action
        label="Save"
        question={`Change ${keyText(name)}?`}
        look="primary"
        disabled={hasConflict || (draft.base !== null && draft.text === original)}
        run={save}
      >
        <Diff lines={lineDiff(original, draft.text)} />
      </Action>
    </>
  ) : (
    current &&
    mayEdit &&
    !isSecret(name) && (
      <>
        <Action
          key="delete"
          label="Delete"
          question={`Delete ${keyText(name)}?`}
          look="danger"
          run={() => changeKey(name, current, null)}
        >
          <p>Clients that watch this key see the deletion at once.</p>
        </Action>
        {shown!.note === null && (
          <button
            key="edit"
            ref={editButton}
            type="button"
            onClick={() => setDraft({ text: shown!.text, base: current })}
          >
            Edit
          </button>
        )}
      </>
    )
  );
  return (
    <>
      <Card title={keyText(name)} actions={actions}>
        {isUncertain && current && (
          <Notice tone="warn" title="This value may be outdated">
            The connected server cannot confirm that its copy is current.
          </Notice>
        )}
        {hasConflict && (
          <div class="conflict">
            <Notice tone="warn" title={`Another client has ${current ? "changed" : "deleted"} this key`}>
              Your draft is kept. Add what you need from this change, and continue.
            </Notice>
            <Diff lines={lineDiff(original, shown?.text ?? "")} />
            <button type="button" onClick={() => setDraft({ ...draft, base: current ?? null })}>
              Continue with my draft
            </button>
          </div>
        )}
        {draft && (
          <textarea
            ref={editor}
            aria-label="Value"
            rows={10}
            spellcheck={false}
            value={draft.text}
            onInput={({ currentTarget }) => setDraft({ ...draft, text: currentTarget.value })}
          />
        )}
        <Loaded live={live}>
          {() =>
            current && shown ? (
              <>
                {!draft && shown.text !== "" && <div class="code">{visible(shown.text)}</div>}
                {shown.note && <Notice tone="idle" title={shown.note} />}
                <Facts
                  facts={[
                    ["Size", isSecret(name) ? null : binarySizeText(current.value.length)],
                    ["Version", count(current.version)],
                    ["Changed at revision", count(current.modRevision)],
                    ["Lease", current.lease && <Lease id={current.lease} />],
                  ]}
                />
              </>
            ) : (
              <Empty title="This key does not exist">
                It may have been deleted, or its lease may have expired.
              </Empty>
            )
          }
        </Loaded>
      </Card>
      {current && current.version > 1 && !isSecret(name) && <History versions={live.data!} />}
    </>
  );
}

function Lease({ id }: { id: string }): JSX.Element {
  const { data } = usePoll(id, 3000, (signal) => leaseOf(id, signal));
  const now = useNow();
  if (!data) return <span class="muted">unknown</span>;
  const leftMs = data.endsAt - now;
  return (
    <Meter share={leftMs / data.grantedMs} tone={leftMs < 10_000 ? "warn" : "busy"}>
      expires in {duration(leftMs)}
    </Meter>
  );
}

function History({ versions }: { versions: readonly KeyValue[] }): JSX.Element {
  const textOf = ({ key, value }: KeyValue): string => showValue(key, value).text;
  const [open, setOpen] = useState<number | null>(null);
  return (
    <Card title="History">
      {versions.slice(0, -1).map((version, at) => {
        const isOpen = open === null ? at === 0 : open === version.modRevision;
        return (
          <div key={version.modRevision} class="version">
            <button
              type="button"
              class="disclosure"
              aria-expanded={isOpen}
              onClick={() => setOpen(isOpen ? 0 : version.modRevision)}
            >
              <strong>Version {count(version.version)}</strong>{" "}
              <span class="muted">revision {count(version.modRevision)}</span>
            </button>
            {isOpen && <Diff lines={lineDiff(textOf(versions[at + 1]!), textOf(version))} />}
          </div>
        );
      })}
      {versions.length <= versionsMax && versions.at(-1)!.version > 1 && (
        <Hint title="Earlier versions have been compacted" />
      )}
      {versions.length > versionsMax && versions.at(-1)!.version > 1 && (
        <Hint title={`Only the last ${versionsMax} changes are shown`} />
      )}
    </Card>
  );
}
