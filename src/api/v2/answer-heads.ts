/** Status lines and headers of answers on the short way to /v2/keys (etcd.md 14.3). Most of one is the same as of the one before. */
import { STATUS_CODES } from "node:http";
import type { Clock } from "../../base/ports.ts";
import type { AnswerPosition } from "./keys-answer.ts";
import { phrase, type TextWriter } from "./text-writer.ts";

const said = {
  raftIndex: phrase("\r\nX-Raft-Index: "),
  raftTerm: phrase("\r\nX-Raft-Term: "),
  length: phrase("\r\nContent-Length: "),
  chunked: phrase("\r\nTransfer-Encoding: chunked"),
  end: phrase("\r\n\r\n"),
};

export class AnswerHeads {
  readonly #lines: string;
  readonly #clock: Clock;
  /** By status: all that stands before the first number. Of this second. */
  #fronts = new Map<number, Buffer>();
  #second = 0;

  /** `lines` are headers of every answer, each with its end. */
  constructor(options: { readonly lines: string }, modules: { readonly clock: Clock }) {
    this.#lines = options.lines;
    this.#clock = modules.clock;
  }

  /** With the empty line. `bodyBytes` null: the body comes in chunks. */
  write(to: TextWriter, status: number, position: AnswerPosition, bodyBytes: number | null): void {
    const { etcdIndex, raftIndex, raftTerm } = position;
    to.bytes(this.#front(status)).integer(etcdIndex);
    if (raftIndex !== undefined) to.phrase(said.raftIndex).integer(raftIndex);
    if (raftTerm !== undefined) to.phrase(said.raftTerm).integer(raftTerm);
    if (bodyBytes === null) to.phrase(said.chunked);
    else to.phrase(said.length).integer(bodyBytes);
    to.phrase(said.end);
  }

  #front(status: number): Buffer {
    const second = Math.floor(this.#clock.wallMs() / 1000);
    if (second !== this.#second) {
      this.#second = second;
      this.#fronts = new Map();
    }
    let front = this.#fronts.get(status);
    if (front === undefined) {
      const date = new Date(second * 1000).toUTCString();
      front = Buffer.from(
        `HTTP/1.1 ${status} ${STATUS_CODES[status]}\r\n${this.#lines}Date: ${date}\r\nX-Etcd-Index: `,
      );
      this.#fronts.set(status, front);
    }
    return front;
  }
}
