/** How an answer about keys leaves, whoever has the connection: node's HTTP server or our own (keys-connection.ts). */
import type { Claim } from "../../base/memory-account.ts";

/** Of the headers, those that differ from answer to answer (etcd.md 14.3). */
export interface AnswerPosition {
  readonly etcdIndex: number;
  /** Absent from refusals. */
  readonly raftIndex?: number;
  readonly raftTerm?: number;
}

export interface KeysAnswer {
  /** What the request holds of the memory budget. */
  readonly memory: Claim;
  /** All of it. The caller may overwrite `body` afterwards. */
  whole(status: number, position: AnswerPosition, body: Uint8Array): void;
  /** An answer whose end is not known: its headers leave at once. */
  begin(position: AnswerPosition): void;
  /** A part of its body. False: the client takes no more for now, `onDrain` follows. */
  write(text: string): boolean;
  /** `text` is the last part, if there is one more. */
  end(text: string): void;
  /** It cannot be finished: the client must not take what it has for whole. */
  break(): void;
  onDrain: () => void;
  /** The client is gone, or the answer has left. */
  onClose: () => void;
}
