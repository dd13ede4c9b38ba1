/**
 * The hot part of HTTP/1.1 on one connection (RFC 9112), as a state machine: received bytes in, whole requests out, one at a time. It
 * knows the requests that most clients send most of the time, below one path; everything else, also what is malformed, it gives
 * back with all that follows, for a server that knows the whole protocol. So nothing is refused here, and nothing is read more
 * loosely than there, but for one thing: a target with letters as they were typed, as curl sends it, is escaped for both.
 *
 *   reading --request--> answering --answered--> reading        reading --something else--> given away
 */
import { emptyBytes } from "../../base/bytes.ts";
import { type BodyPlace, KnownHead } from "./known-head.ts";
import type { RequestHead } from "./request-head.ts";

export interface Http1Request {
  readonly method: string;
  /** As it was sent: path and query. */
  readonly target: string;
  readonly head: RequestHead;
  /** Valid until `request` returns. */
  readonly body: Buffer;
}

export interface Http1Sink {
  /** Whether a request is answered here; asked before its body is there. */
  takes(target: string, head: RequestHead): boolean;
  /** Nothing more is read until `answered` is called. */
  request(request: Http1Request): void;
  /** `bytes`, and all that comes, is for somebody else. Called once, and nothing after it. */
  giveAway(bytes: Buffer): void;
}

export interface Http1Options {
  /** Requests are for this path, or below it. */
  readonly path: string;
  /** Longer ones are given away. */
  readonly headBytesMax: number;
  readonly bodyBytesMax: number;
}

const methods = ["GET", "PUT", "POST", "DELETE", "HEAD"];
const headEnd = "\r\n\r\n";
const lineFeed = 0x0a;
const bareLineFeed = /(?:^|[^\r])\n/;
const beyondAscii = /[\x80-\xff]/g;
/** As far as its last byte that is no ASCII. */
const unescapedLine = /^[^\r\n]*[\x80-\xff]/;
const noBytes = Buffer.from(emptyBytes);

export class Http1Connection {
  readonly #options: Http1Options;
  readonly #sink: Http1Sink;
  readonly #line: RegExp;
  /** Not read yet. */
  #rest: Buffer = noBytes;
  #state: "reading" | "answering" | "gone" = "reading";
  /** `#read` is at work: an answer that is there at once need not call it again. */
  #isReading = false;
  #known: KnownHead | null = null;

  constructor(options: Http1Options, sink: Http1Sink) {
    this.#options = options;
    this.#sink = sink;
    this.#line = requestLine(options.path);
  }

  /** Bytes that are held: part of a request, or requests behind the one that is being answered. */
  get held(): number {
    return this.#rest.length;
  }

  get isAnswering(): boolean {
    return this.#state === "answering";
  }

  receive(chunk: Buffer): void {
    this.#rest = this.#rest.length === 0 ? chunk : Buffer.concat([this.#rest, chunk]);
    this.#read();
  }

  /** The request has its whole answer: the next one may come. */
  answered(): void {
    this.#state = "reading";
    this.#read();
  }

  #read(): void {
    if (this.#isReading) return;
    this.#isReading = true;
    while (this.#state === "reading" && this.#rest.length > 0 && this.#next());
    this.#isReading = false;
  }

  /** One request. False: it is not whole yet. */
  #next(): boolean {
    const { headBytesMax, path } = this.#options;
    const rest = this.#rest;
    const fieldsAt = rest.indexOf(lineFeed) + 1;
    const body = this.#known?.bodyIn(rest, fieldsAt);
    if (body && body.from <= headBytesMax) return this.#request(fieldsAt, body);
    const text = rest.toString("latin1", 0, Math.min(rest.length, headBytesMax));
    const end = text.indexOf(headEnd);
    if (end < 0) {
      if (text.length < headBytesMax && mayBecome(text, path)) return false;
      return this.#giveAway();
    }
    this.#known = KnownHead.read(text.slice(fieldsAt, end + 2));
    return this.#request(fieldsAt, this.#known?.bodyIn(rest, fieldsAt) ?? null);
  }

  /** The head is whole; `place` is null if its fields are not for us. */
  #request(fieldsAt: number, place: BodyPlace | null): boolean {
    const text = this.#rest.toString("latin1", 0, fieldsAt);
    const line = this.#line.exec(text);
    if (line === null) return this.#escapeTarget(text) || this.#giveAway();
    if (place === null || this.#known === null) return this.#giveAway();
    const { from, to } = place;
    const { head } = this.#known;
    if (to - from > this.#options.bodyBytesMax || !this.#sink.takes(line[2]!, head)) return this.#giveAway();
    if (this.#rest.length < to) return false;
    const body = from === to ? noBytes : this.#rest.subarray(from, to);
    this.#rest = this.#rest.length === to ? noBytes : this.#rest.subarray(to);
    this.#state = "answering";
    this.#sink.request({ method: line[1]!, target: line[2]!, head, body });
    return true;
  }

  /** False: there is nothing to escape in the first line. */
  #escapeTarget(text: string): boolean {
    const line = unescapedLine.exec(text)?.[0];
    if (line === undefined) return false;
    const escaped = line.replace(beyondAscii, (byte) => `%${byte.charCodeAt(0).toString(16)}`);
    this.#rest = Buffer.concat([Buffer.from(escaped, "latin1"), this.#rest.subarray(line.length)]);
    return true;
  }

  #giveAway(): false {
    const bytes = Buffer.from(this.#rest);
    this.#rest = noBytes;
    this.#state = "gone";
    this.#sink.giveAway(bytes);
    return false;
  }
}

/** Visible ASCII without a fragment, one blank between the parts. */
function requestLine(path: string): RegExp {
  return new RegExp(`^(${methods.join("|")}) (${path}(?:[/?][!"$-~]*)?) HTTP/1\\.1\\r\\n`);
}

/** Whether a request that begins so may be for us: as far as the path is there, it is ours. One with bare line feeds has no end that we know. */
function mayBecome(text: string, path: string): boolean {
  if (bareLineFeed.test(text)) return false;
  return methods.some((method) => {
    const start = `${method} ${path}`;
    return text.length < start.length ? start.startsWith(text) : text.startsWith(start);
  });
}
