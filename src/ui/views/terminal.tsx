/** A shell in a replica. Leaving the page ends it. */
import type { JSX } from "preact";
import { useEffect, useRef, useState } from "preact/hooks";
import { sessionToken } from "../api.ts";
import { type Cluster, linkTo } from "../cluster.ts";
import { Hint, Notice, Page } from "../components/layout.tsx";
import type { State } from "../model/states.ts";
import { sentence, visible } from "../model/text.ts";
import type { SessionEvent } from "../terminal/main.ts";

const states: Readonly<Record<SessionEvent["type"], State>> = {
  note: { label: "connecting", tone: "busy" },
  ready: { label: "connected", tone: "good" },
  exit: { label: "ended", tone: "idle" },
  error: { label: "failed", tone: "bad" },
};
const connecting: SessionEvent = { type: "note", text: "" };

export function Terminal({ name, mayOperate }: Cluster & { name: string }): JSX.Element {
  if (mayOperate) return <Session target={name} />;
  return (
    <Page title="Terminal">
      <Hint title="Your role may not open a terminal">It needs the operator or admin role.</Hint>
    </Page>
  );
}

function Session({ target }: { target: string }): JSX.Element {
  const box = useRef<HTMLDivElement>(null);
  const [attempt, setAttempt] = useState(0);
  const [event, onEvent] = useState(connecting);
  useEffect(() => {
    const left = new AbortController();
    const { signal } = left;
    onEvent(connecting);
    const loading: Promise<typeof import("../terminal/main.ts")> = import(
      new URL("terminal.js", location.href).href
    );
    loading.then(
      ({ openTerminal }) =>
        signal.aborted || openTerminal(box.current!, { target, token: sessionToken(), signal, onEvent }),
      () => onEvent({ type: "error", text: "the terminal cannot be loaded; reload the page" }),
    );
    return () => left.abort();
  }, [target, attempt]);
  const service = target.split("@")[0]!;
  const again = (event.type === "exit" || event.type === "error") && (
    <button type="button" class="primary" onClick={() => setAttempt(attempt + 1)}>
      Reconnect
    </button>
  );
  return (
    <Page
      title="Terminal"
      parent={[visible(service), linkTo("services", service)]}
      state={{ ...states[event.type], isFinal: true }}
      actions={again}
    >
      {event.type === "error" && <Notice tone="bad" title={sentence(event.text)} />}
      <div class="card">
        <p class="toolbar muted" role="status">
          {visible(caption(event))}
        </p>
        <div class="screen">
          <div ref={box} />
        </div>
      </div>
    </Page>
  );
}

function caption(event: SessionEvent): string {
  if (event.type === "ready")
    return `${event.replica} on ${event.host}. Shift+Tab moves the focus out of the terminal.`;
  if (event.type === "exit") return `The shell exited with status ${event.status}.`;
  return event.type === "note" ? sentence(event.text) || "Connecting\u2026" : "Not connected.";
}
