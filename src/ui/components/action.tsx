/** A button that changes the cluster after a confirmation. */
import type { ComponentChildren, JSX } from "preact";
import { useId, useLayoutEffect, useRef, useState } from "preact/hooks";
import { asApiError } from "../api.ts";
import { refreshAll } from "../live.ts";
import { visible } from "../model/text.ts";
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
  // An update of the page must not turn an open "Drain" into "Undrain".
  const [fixed] = useState({ verb, question, children, run });
  const id = useId();
  useLayoutEffect(() => dialog.current?.showModal(), []);
  const submit = async (form: HTMLFormElement): Promise<void> => {
    setBusy(true);
    try {
      await fixed.run(new FormData(form));
      dialog.current?.close();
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
        {fixed.children}
        {problem && <Notice tone="bad" title={problem} />}
        <div class="actions">
          <button type="button" onClick={() => dialog.current?.close()}>
            Cancel
          </button>
          <button type="submit" class={look === "danger" ? "danger" : "primary"} disabled={isBusy}>
            {fixed.verb}
          </button>
        </div>
      </form>
    </dialog>
  );
}
