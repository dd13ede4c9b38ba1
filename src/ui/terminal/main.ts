/** The entry point of terminal.js, which the page loads on demand: xterm.js, connected to a shell in a replica. */
import "./adopted-style.ts";
import { FitAddon } from "@xterm/addon-fit";
import { Terminal } from "@xterm/xterm";
import {
  costOf,
  decode,
  encode,
  type Message,
  ReceiveWindow,
  Stream,
  sessionLimits,
  sessionProtocol,
  tokenProtocolPrefix,
} from "../../apps/replicas/exec/core/protocol.ts";

export type SessionEvent = Extract<Message, { type: "note" | "ready" | "exit" | "error" }>;

export interface TerminalOptions {
  /** A service or a replica. */
  readonly target: string;
  /** Null unless `agent ui` serves the page. */
  readonly token: string | null;
  /** Ends the session and removes the terminal. */
  readonly signal: AbortSignal;
  readonly onEvent: (event: SessionEvent) => void;
}

/** Further input is dropped. */
const waitingMax = 4096;

export function openTerminal(parent: HTMLElement, { target, token, signal, onEvent }: TerminalOptions): void {
  const screen = openScreen(parent, signal);
  const url = new URL(`../argosy/v1/services/${encodeURIComponent(target)}/session`, location.href);
  url.protocol = url.protocol.replace("http", "ws");
  const socket = new WebSocket(url, [sessionProtocol, ...(token ? [tokenProtocolPrefix + token] : [])]);
  socket.binaryType = "arraybuffer";
  const send = (message: Message): void => {
    if (socket.readyState === WebSocket.OPEN) socket.send(encode(message));
  };
  const size = (): { rows: number; columns: number } => ({ rows: screen.rows, columns: screen.cols });
  const [input, output] = [new Input(send), new ReceiveWindow()];
  const listening = new AbortController();
  const on = { signal: AbortSignal.any([signal, listening.signal]) };
  const end = (event: SessionEvent): void => {
    listening.abort();
    socket.close();
    screen.options.disableStdin = true;
    onEvent(event);
  };
  const receive = (message: Message | null): void => {
    if (message === null || (message.type === "data" && !output.received(message.bytes)))
      end({ type: "error", text: "the server broke the session's protocol" });
    else if (message.type === "exit" || message.type === "error") end(message);
    else if (message.type === "ack") input.allow(message.bytes);
    else if (message.type === "note") onEvent(message);
    else if (message.type === "data") {
      // Acknowledging only what has been drawn slows down a program that prints without pause.
      screen.write(message.bytes, () => {
        const ack = output.consumed(message.bytes);
        if (ack) send(ack);
      });
    } else if (message.type === "ready") {
      input.allow(sessionLimits.windowBytes);
      screen.onResize(() => send({ type: "resize", ...size() }));
      send({ type: "resize", ...size() });
      onEvent(message);
    }
  };
  socket.addEventListener(
    "open",
    () => send({ type: "exec", command: [], terminal: size(), environment: ["TERM=xterm-256color"] }),
    on,
  );
  socket.addEventListener(
    "message",
    ({ data }) => receive(decode(typeof data === "string" ? data : new Uint8Array(data))),
    on,
  );
  socket.addEventListener(
    "close",
    () => end({ type: "error", text: "the connection was closed; check that agent ui is running" }),
    on,
  );
  signal.addEventListener("abort", () => socket.close());
  screen.onData((text) => input.write(new TextEncoder().encode(text)));
  screen.onBinary((text) => input.write(Uint8Array.from(text, (byte) => byte.charCodeAt(0))));
}

function openScreen(parent: HTMLElement, signal: AbortSignal): Terminal {
  const screen = new Terminal({
    fontFamily: getComputedStyle(parent).fontFamily,
    fontSize: 13,
    lineHeight: 1.2,
    scrollback: 5000,
    minimumContrastRatio: 4.5,
    theme: { background: "#0b0f16", foreground: "#dbe2ec" },
    // A program's output must not open pages.
    linkHandler: { activate: () => {} },
  });
  const fit = new FitAddon();
  screen.loadAddon(fit);
  screen.open(parent);
  // Tab belongs to the shell, so keyboard users leave with Shift+Tab.
  screen.attachCustomKeyEventHandler(({ key, shiftKey }) => !(key === "Tab" && shiftKey));
  fit.fit();
  screen.focus();
  const sizes = new ResizeObserver(() => fit.fit());
  sizes.observe(parent);
  signal.addEventListener("abort", () => {
    sizes.disconnect();
    screen.dispose();
  });
  return screen;
}

/** Holds keystrokes and pasted text until the window has space for them. */
class Input {
  readonly #send: (message: Message) => void;
  readonly #waiting: Uint8Array[] = [];
  #window = 0;

  constructor(send: (message: Message) => void) {
    this.#send = send;
  }

  write(bytes: Uint8Array): void {
    // A program can make the terminal respond to queries faster than it reads the responses.
    if (this.#waiting.length >= waitingMax) return;
    for (let at = 0; at < bytes.length; at += sessionLimits.dataBytes)
      this.#waiting.push(bytes.subarray(at, at + sessionLimits.dataBytes));
    this.allow(0);
  }

  allow(more: number): void {
    this.#window += more;
    while (this.#window > 0 && this.#waiting.length > 0) {
      const bytes = this.#waiting.shift()!;
      this.#window -= costOf(bytes);
      this.#send({ type: "data", stream: Stream.input, bytes });
    }
  }
}
