/** A button that changes the cluster after a confirmation. */
import type { ComponentChildren, JSX } from "preact";
import { useId, useLayoutEffect, useRef, useState } from "preact/hooks";
import { dataLines } from "../../apps/services/core/data-text.ts";
import type { DeployResponse, ServiceChange } from "../../apps/services/core/views.ts";
import { asApiError } from "../api.ts";
import { refreshAll } from "../live.ts";
import { sentence, visible } from "../model/text.ts";
import { Notice } from "./layout.tsx";

interface ActionProps {
  readonly label: string;
  readonly question: string;
  /** The text of the confirming button. Default: `label`. */
  readonly verb?: string;
  readonly look?: "primary" | "danger";
  readonly disabled?: boolean;
  /** The consequences, and the form's fields. */
  readonly children: ComponentChildren;
  /** If the response has changes to data or warnings, the dialog stays open to show them. */
  readonly run: (form: FormData) => Promise<unknown>;
}

export function Action(props: ActionProps): JSX.Element {
  const [isOpen, setOpen] = useState(false);
  return (
    <>
      <button
        type="button"
        class={props.look === "primary" ? "primary" : undefined}
        disabled={props.disabled}
        onClick={() => setOpen(true)}
      >
        {props.label}
      </button>
      {isOpen && <Confirmation {...props} closed={() => setOpen(false)} />}
    </>
  );
}

function Confirmation({
  label,
  verb = label,
  question,
  look,
  children,
  run,
  closed,
}: ActionProps & { closed: () => void }): JSX.Element {
  const dialog = useRef<HTMLDialogElement>(null);
  const [isBusy, setBusy] = useState(false);
  const [problem, setProblem] = useState<string | null>(null);
  const [changes, setChanges] = useState<readonly ServiceChange[]>([]);
  // An update of the page must not turn an open "Drain" into "Undrain".
  const [fixed] = useState({ verb, question, children, run });
  const isDone = changes.length > 0;
  const id = useId();
  useLayoutEffect(() => dialog.current?.showModal(), []);
  const submit = async (form: HTMLFormElement): Promise<void> => {
    setBusy(true);
    try {
      const response = (await fixed.run(new FormData(form))) as Partial<DeployResponse> | undefined;
      const notable =
        response?.changes?.filter((each) => each.warnings?.length || dataLines(each).length) ?? [];
      setProblem(null);
      setChanges(notable);
      if (notable.length === 0) dialog.current?.close();
    } catch (error) {
      const { message, isDisconnected } = asApiError(error);
      setProblem(
        isDisconnected
          ? `${message} The change may still have been made; check before you repeat it.`
          : message,
      );
    }
    setBusy(false);
    refreshAll();
  };
  return (
    <dialog ref={dialog} aria-labelledby={id} onClose={closed}>
      <form
        onSubmit={(event) => {
          event.preventDefault();
          void submit(event.currentTarget);
        }}
      >
        <h2 id={id}>{visible(fixed.question)}</h2>
        {isDone ? <Accepted changes={changes} /> : fixed.children}
        {problem && <Notice tone="bad" title={problem} />}
        <div class="actions">
          <button type="button" onClick={() => dialog.current?.close()}>
            {isDone ? "Close" : "Cancel"}
          </button>
          {!isDone && (
            <button type="submit" class={look === "danger" ? "danger" : "primary"} disabled={isBusy}>
              {fixed.verb}
            </button>
          )}
        </div>
      </form>
    </dialog>
  );
}

function Accepted({ changes }: { changes: readonly ServiceChange[] }): JSX.Element {
  return (
    <>
      <p role="status">The change has started.</p>
      {changes.flatMap(dataLines).map((line) => (
        <p key={line}>{visible(sentence(line))}</p>
      ))}
      {changes
        .flatMap(({ warnings = [] }) => warnings)
        .map((text) => (
          <Notice key={text} tone="warn" title={sentence(text)} />
        ))}
    </>
  );
}
