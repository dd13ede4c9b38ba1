/** The response to a request for /v2/keys, whole or streamed. */

import type { ServerResponse } from "node:http";
import type { Claim } from "../../../base/memory-account.ts";
import { claimOf } from "../../../host/connections/http-memory.ts";

/** The headers that differ between responses (etcd.md 14.3). */
export interface AnswerPosition {
  readonly etcdIndex: number;
  /** Absent from errors. */
  readonly raftIndex?: number;
  readonly raftTerm?: number;
}

export class KeysAnswer {
  onDrain: () => void = () => {};
  /** Called when the client has disconnected or the response has been sent. */
  onClose: () => void = () => {};
  readonly memory: Claim;
  private readonly clusterId: string;
  private readonly response: ServerResponse;

  constructor(options: { readonly clusterId: string }, modules: { readonly response: ServerResponse }) {
    this.clusterId = options.clusterId;
    this.response = modules.response;
    this.memory = claimOf(modules.response.req);
    this.response.on("drain", () => this.memory.holdUnsent(0));
    this.response.on("drain", () => this.onDrain()).on("close", () => this.onClose());
  }

  /** The caller may overwrite `body` afterwards. */
  whole(status: number, position: AnswerPosition, body: Uint8Array): void {
    this.head(status, position, body.length);
    // With the other responses of this iteration: waking a client for each one costs more than the rest of a get.
    setImmediate(send, this.response, Buffer.from(body));
  }

  /** Starts a streamed response and sends its headers immediately. */
  begin(position: AnswerPosition): void {
    this.head(200, position, null);
    this.response.flushHeaders();
  }

  /** Returns false if the caller should wait for `onDrain`. */
  write(text: string): boolean {
    const isReady = this.response.write(text);
    if (!isReady) this.memory.holdUnsent(this.response.writableLength);
    return isReady;
  }

  end(text: string): void {
    this.response.end(text);
  }

  /** Aborts the response, so that the client does not take it for complete. */
  break(): void {
    this.response.destroy();
  }

  private head(
    status: number,
    { etcdIndex, raftIndex, raftTerm }: AnswerPosition,
    length: number | null,
  ): void {
    const response = this.response;
    if (response.destroyed) return;
    response.setHeader("Content-Type", "application/json");
    response.setHeader("X-Etcd-Cluster-Id", this.clusterId);
    response.setHeader("X-Etcd-Index", etcdIndex);
    if (raftIndex !== undefined) response.setHeader("X-Raft-Index", raftIndex);
    if (raftTerm !== undefined) response.setHeader("X-Raft-Term", raftTerm);
    if (length !== null) response.setHeader("Content-Length", length);
    // etcd omits the header where keep-alive is the default.
    if (response.shouldKeepAlive && response.req.httpVersion === "1.1") response.removeHeader("Connection");
    response.writeHead(status);
  }
}

function send(response: ServerResponse, body: Buffer): void {
  response.end(body);
}
