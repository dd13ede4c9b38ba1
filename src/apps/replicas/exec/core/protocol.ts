/**
 * The messages of a session, over a WebSocket (docs/reference/sessions.md).
 *
 *     client: start ─────────► data, ack, end, resize, signal ...
 *     agent:  note ... ready ─► data, ack, end ... ─► exit or error
 *
 * A text message is JSON. A binary message is data, after one byte that names its stream. As in SSH, data has a window, so both ends always
 * read the socket: a signal or a lost connection is noticed even while the command reads no input.
 */
import { limitedJsonOrNull } from "../../../../base/json.ts";

export const sessionProtocol = "argosy.session.v1";
/** A browser cannot set headers, so the dashboard offers its token to `agent ui` as a second subprotocol with this prefix. */
export const tokenProtocolPrefix = "argosy.token.";

export const sessionLimits = {
  /** Per agent, for its clients and for its replicas each. */
  sessions: 256,
  messageBytes: 256 * 1024,
  /** Of one data message. */
  dataBytes: 128 * 1024,
  windowBytes: 2 * 2 ** 20,
  textLength: 1000,
} as const;

export const Stream = { input: 0, output: 1, errors: 2 } as const;
export type Stream = (typeof Stream)[keyof typeof Stream];

export const forwardedSignals = ["SIGINT", "SIGTERM", "SIGHUP", "SIGQUIT", "SIGUSR2"] as const;
export type ForwardedSignal = (typeof forwardedSignals)[number];

export interface Size {
  readonly rows: number;
  readonly columns: number;
}

export interface CommandStart {
  /** `exec` uses a running replica, and `run` starts one for the command. */
  readonly type: "exec" | "run";
  /** Empty: a shell for `exec`, and the service's own command for `run`. */
  readonly command: readonly string[];
  /** With a terminal, all output is on the stream `output`. */
  readonly terminal?: Size | undefined;
  /** Each as NAME=VALUE. */
  readonly environment?: readonly string[] | undefined;
  readonly user?: string | undefined;
  readonly directory?: string | undefined;
  readonly withoutVolumes?: boolean | undefined;
  /** Set by the server if the client is a deployer. */
  readonly confined?: boolean | undefined;
}

export type Start = CommandStart | { readonly type: "connect"; readonly port: number };

export type Message =
  | Start
  /** `frame` is the message as it was received, which saves a server a copy. */
  | {
      readonly type: "data";
      readonly stream: Stream;
      readonly bytes: Uint8Array;
      readonly frame?: Uint8Array;
    }
  /** Returns this much of the window. */
  | { readonly type: "ack"; readonly bytes: number }
  /** The sender has no more data. */
  | { readonly type: "end" }
  | ({ readonly type: "resize" } & Size)
  | { readonly type: "signal"; readonly name: ForwardedSignal }
  /** What the session waits for. */
  | { readonly type: "note"; readonly text: string }
  | { readonly type: "ready"; readonly replica: string; readonly host: string }
  /** After one of these two, the client closes the socket. */
  | { readonly type: "exit"; readonly status: number }
  | { readonly type: "error"; readonly text: string };

export function encode(message: Message): string | Uint8Array<ArrayBuffer> {
  if (message.type !== "data") return JSON.stringify(message);
  if (message.frame) return message.frame as Uint8Array<ArrayBuffer>;
  const frame = new Uint8Array(1 + message.bytes.length);
  frame[0] = message.stream;
  frame.set(message.bytes, 1);
  return frame;
}

type Check = (value: unknown) => boolean;

const between =
  (low: number, high: number): Check =>
  (value) =>
    Number.isInteger(value) && (value as number) >= low && (value as number) <= high;
const maybe =
  (check: Check): Check =>
  (value) =>
    value === undefined || check(value);
const listOf =
  (check: Check): Check =>
  (value) =>
    Array.isArray(value) && value.every(check);
const has =
  (fields: Readonly<Record<string, Check>>): Check =>
  (value) =>
    typeof value === "object" &&
    value !== null &&
    Object.entries(fields).every(([name, check]) => check(Reflect.get(value, name)));
const matches =
  (pattern: RegExp): Check =>
  (value) =>
    typeof value === "string" && !value.includes("\0") && value.isWellFormed() && pattern.test(value);

const shortText: Check = (value) => typeof value === "string" && value.length <= sessionLimits.textLength;
const size = has({ rows: between(0, 65_535), columns: between(0, 65_535) });
const command = has({
  command: listOf(matches(/^/)),
  terminal: maybe(size),
  environment: maybe(listOf(matches(/^[^=]+=/))),
  user: maybe(matches(/^[\w.-]+(:[\w.-]+)?$/)),
  directory: maybe(matches(/^\//)),
  withoutVolumes: maybe((value) => typeof value === "boolean"),
});

const checks = new Map<unknown, Check>([
  ["exec", command],
  ["run", command],
  ["connect", has({ port: between(1, 65_535) })],
  ["ack", has({ bytes: between(1, 2 * sessionLimits.windowBytes) })],
  ["end", () => true],
  ["resize", size],
  ["signal", has({ name: (name) => forwardedSignals.some((each) => each === name) })],
  ["note", has({ text: shortText })],
  ["ready", has({ replica: shortText, host: shortText })],
  ["exit", has({ status: between(0, 255) })],
  ["error", has({ text: shortText })],
]);

/** Null if it is malformed. */
export function decode(frame: string | Uint8Array): Message | null {
  if (typeof frame !== "string") {
    const isValid = frame.length > 1 && frame.length <= 1 + sessionLimits.dataBytes && frame[0]! <= 2;
    return isValid ? { type: "data", stream: frame[0] as Stream, bytes: frame.subarray(1), frame } : null;
  }
  const message = limitedJsonOrNull(frame);
  return checks.get(message?.type)?.(message) ? message : null;
}

export function isStart(message: Message): message is Start {
  return message.type === "exec" || message.type === "run" || message.type === "connect";
}

/** What a data message takes of the window. The constant bounds the memory for many small ones. */
export function costOf(bytes: Uint8Array): number {
  return bytes.length + 256;
}

/** The receiver's side of the window. */
export class ReceiveWindow {
  #open = 0;
  #consumed = 0;

  /** False if the sender has exceeded the window. */
  received(bytes: Uint8Array): boolean {
    const fits = this.#open < sessionLimits.windowBytes;
    this.#open += costOf(bytes);
    return fits;
  }

  /** Call it when the data has been passed on. Returns the `ack` to send, if one is due. */
  consumed(bytes: Uint8Array): Message | null {
    this.#consumed += costOf(bytes);
    if (this.#consumed < sessionLimits.windowBytes / 4) return null;
    const ack = { type: "ack", bytes: this.#consumed } as const;
    this.#open -= this.#consumed;
    this.#consumed = 0;
    return ack;
  }
}
