/** A button that changes the cluster after a confirmation. */
import type { ComponentChildren, JSX, RefObject } from "preact";
import { useEffect, useId, useLayoutEffect, useRef, useState } from "preact/hooks";
import type { DeployResponse } from "../../apps/rollout/controller/core/views/views.ts";
import { type ApiError, asApiError } from "../api.ts";
import { noLeaderText, useHasLeader } from "../freshness.ts";
import { type Live, refreshAll, sleep } from "../live.ts";
import { sentence, visible } from "../model/text.ts";
import { Notice } from "./layout.tsx";
import { Plan } from "./plan.tsx";

interface ActionProps {
  readonly label: string;
  readonly question: string;
  /** The text of the confirming button. Default: `label`. */
  readonly verb?: string;
  readonly look?: "primary" | "danger";
  readonly disabled?: boolean;
  /** The consequences, and the form's fields. */
  readonly children: ComponentChildren;
  /** A dry run. The dialog shows its plan before the change can be confirmed, and again after each input. */
  readonly plan?: (form: FormData) => Promise<DeployResponse>;
  /** If there was no dry run and the response has warnings, the dialog stays open to show them. */
  readonly run: (form: FormData) => Promise<unknown>;
}

/** Typing a number does not ask for a plan of each digit. */
const typingMs = 150;

export function Action(props: ActionProps): JSX.Element {
  const [isOpen, setOpen] = useState(false);
  const button = useRef<HTMLButtonElement>(null);
  useFocusKeptNear(button);
  return (
    <>
      <button
        ref={button}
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

/** A change often removes its own button. The focus then moves to the card around it, instead of to the top of the page. */
function useFocusKeptNear(button: RefObject<HTMLElement | null>): void {
  useLayoutEffect(() => {
    const element = button.current!;
    const card = element.closest<HTMLElement>(".card");
    return () => {
      const active = document.activeElement;
      if (active !== element && !element.nextElementSibling?.contains(active)) return;
      setTimeout(() => {
        if (document.activeElement !== document.body) return;
        const home = card?.isConnected ? card : document.querySelector("main")!;
        home.tabIndex = -1;
        home.focus({ preventScroll: true });
      });
    };
  }, []);
}

/** The plan for the form as it is now. `inputs` counts its changes. */
function usePlan(
  plan: ActionProps["plan"],
  form: RefObject<HTMLFormElement | null>,
  inputs: number,
): Live<DeployResponse> & { isPending: boolean } {
  const [state, setState] = useState<Live<DeployResponse> & { inputs?: number }>({});
  useEffect(() => {
    if (!plan) return;
    let isCurrent = true;
    const load = async (): Promise<Live<DeployResponse>> => {
      await sleep(inputs === 0 ? 0 : typingMs);
      return isCurrent && form.current?.checkValidity()
        ? { data: await plan(new FormData(form.current)) }
        : {};
    };
    void load()
      .catch((thrown) => ({ error: asApiError(thrown) }))
      .then((result) => isCurrent && setState({ ...result, inputs }));
    return () => {
      isCurrent = false;
    };
  }, [inputs]);
  return { ...state, isPending: plan !== undefined && state.inputs !== inputs };
}

function Confirmation({ closed, ...props }: ActionProps & { closed: () => void }): JSX.Element {
  // An update of the page must not turn an open "Drain" into "Undrain".
  const [{ label, verb = label, question, look, children, plan, run }] = useState(props);
  const dialog = useRef<HTMLDialogElement>(null);
  const form = useRef<HTMLFormElement>(null);
  const hasLeader = useHasLeader();
  const [inputs, setInputs] = useState(0);
  const planned = usePlan(plan, form, inputs);
  const [isBusy, setBusy] = useState(false);
  const [error, setError] = useState<ApiError | null>(null);
  const [accepted, setAccepted] = useState<DeployResponse | null>(null);
  const id = useId();
  useLayoutEffect(() => dialog.current?.showModal(), []);
  const submit = async (): Promise<void> => {
    setBusy(true);
    setError(null);
    try {
      const response = (await run(new FormData(form.current!))) as Partial<DeployResponse> | undefined;
      const { changes = [] } = response ?? {};
      if (!planned.data && changes.some(({ warnings }) => warnings?.length)) setAccepted({ changes });
      else dialog.current?.close();
    } catch (thrown) {
      setError(asApiError(thrown));
    }
    setBusy(false);
    refreshAll();
  };
  const mayConfirm = hasLeader && !isBusy && !planned.isPending && !planned.error?.isRejection;
  return (
    <dialog ref={dialog} aria-labelledby={id} onClose={closed}>
      <form
        ref={form}
        onInput={() => setInputs((count) => count + 1)}
        onSubmit={(event) => {
          event.preventDefault();
          void submit();
        }}
      >
        <h2 id={id}>{visible(question)}</h2>
        {accepted ? <p role="status">The change has started.</p> : children}
        {accepted && <Plan {...accepted} />}
        {planned.data && <Plan {...planned.data} />}
        {hasLeader && planned.error && (
          <Notice
            tone="bad"
            title={planned.error.isRejection ? "This is not possible" : "The plan is unknown"}
          >
            {visible(sentence(planned.error.message))}
          </Notice>
        )}
        {!hasLeader && (
          <Notice tone="bad" title={`${noLeaderText} It accepts no changes until it has one.`} />
        )}
        {hasLeader && error && <Notice tone="bad" title={sentence(error.message)} />}
        {error && !error.isRejection && (
          <Notice tone="warn" title="The change may still have been made. Check before you repeat it." />
        )}
        <div class="actions">
          <button type="button" onClick={() => dialog.current?.close()}>
            {accepted ? "Close" : "Cancel"}
          </button>
          {!accepted && (
            <button type="submit" class={look === "danger" ? "danger" : "primary"} disabled={!mayConfirm}>
              {verb}
            </button>
          )}
        </div>
      </form>
    </dialog>
  );
}
