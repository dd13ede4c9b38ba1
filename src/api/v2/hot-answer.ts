/** An answer on the short way to /v2/keys: bytes for the socket, in one write where it can be. */

import type { Socket } from "node:net";
import { type Account, Claim } from "../../base/memory-account.ts";
import type { AnswerHeads } from "./answer-heads.ts";
import type { AnswerPosition, KeysAnswer } from "./keys-answer.ts";
import type { TextWriter } from "./text-writer.ts";

/** Shared by all connections of a port. */
export interface ResponseWriters {
  readonly heads: AnswerHeads;
  readonly output: TextWriter;
}

/** The connection. */
export interface AnswerOwner {
  readonly account: Account;
  /** Something was written to the socket. */
  wrote(): void;
  answered(): void;
}

const nothing = (): void => {};

export class HotAnswer extends Claim implements KeysAnswer {
  onDrain: () => void = nothing;
  onClose: () => void = nothing;
  readonly #hasBody: boolean;
  readonly #port: ResponseWriters;
  readonly #socket: Socket;
  readonly #owner: AnswerOwner;
  #isOver = false;

  /** One for each request: not in an object, which would be one more. */
  constructor(hasBody: boolean, port: ResponseWriters, socket: Socket, owner: AnswerOwner) {
    super(owner.account);
    this.#hasBody = hasBody;
    this.#port = port;
    this.#socket = socket;
    this.#owner = owner;
  }

  get memory(): Claim {
    return this;
  }

  whole(status: number, position: AnswerPosition, body: Uint8Array): void {
    const { heads, output } = this.#port;
    heads.write(output.begin(), status, position, body.length);
    if (this.#hasBody) output.bytes(body);
    this.#send(output);
    this.#finish();
  }

  begin(position: AnswerPosition): void {
    const { heads, output } = this.#port;
    heads.write(output.begin(), 200, position, null);
    this.#send(output);
  }

  write(text: string): boolean {
    if (this.#isOver || text === "" || !this.#hasBody) return true;
    this.#send(chunk(this.#port.output.begin(), text));
    return !this.#socket.writableNeedDrain;
  }

  end(text: string): void {
    if (this.#isOver) return;
    if (this.#hasBody) {
      const output = this.#port.output.begin();
      if (text !== "") chunk(output, text);
      this.#send(chunk(output, ""));
    }
    this.#finish();
  }

  break(): void {
    this.#isOver = true;
    this.#socket.destroy();
  }

  /** Copies the bytes: the socket may queue them, and the next response reuses the writer's buffer. */
  #send(output: TextWriter): void {
    this.#socket.write(Buffer.from(output.take()));
    this.#owner.wrote();
  }

  #finish(): void {
    this.#isOver = true;
    this.release();
    this.#owner.answered();
  }
}

/** An empty one is the last (RFC 9112, 7.1). */
function chunk(to: TextWriter, text: string): TextWriter {
  return to.ascii(Buffer.byteLength(text).toString(16)).ascii("\r\n").text(text).ascii("\r\n");
}
