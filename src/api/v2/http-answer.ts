/** An answer about keys by node's HTTP server. */

import type { ServerResponse } from "node:http";
import type { Claim } from "../../base/memory-account.ts";
import { claimOf } from "../http-memory.ts";
import type { AnswerPosition, KeysAnswer } from "./keys-answer.ts";

export class HttpAnswer implements KeysAnswer {
  onDrain: () => void = () => {};
  onClose: () => void = () => {};
  readonly memory: Claim;
  readonly #clusterId: string;
  readonly #response: ServerResponse;

  constructor(options: { readonly clusterId: string }, modules: { readonly response: ServerResponse }) {
    this.#clusterId = options.clusterId;
    this.#response = modules.response;
    this.memory = claimOf(modules.response.req);
    this.#response.on("drain", () => this.memory.holdUnsent(0));
    this.#response.on("drain", () => this.onDrain()).on("close", () => this.onClose());
  }

  whole(status: number, position: AnswerPosition, body: Uint8Array): void {
    this.#head(status, position, body.length);
    this.#response.end(Buffer.from(body));
  }

  begin(position: AnswerPosition): void {
    this.#head(200, position, null);
    this.#response.flushHeaders();
  }

  write(text: string): boolean {
    const isReady = this.#response.write(text);
    if (!isReady) this.memory.holdUnsent(this.#response.writableLength);
    return isReady;
  }

  end(text: string): void {
    this.#response.end(text);
  }

  break(): void {
    this.#response.destroy();
  }

  #head(status: number, { etcdIndex, raftIndex, raftTerm }: AnswerPosition, length: number | null): void {
    const response = this.#response;
    if (response.destroyed) return;
    response.setHeader("Content-Type", "application/json");
    response.setHeader("X-Etcd-Cluster-Id", this.#clusterId);
    response.setHeader("X-Etcd-Index", etcdIndex);
    if (raftIndex !== undefined) response.setHeader("X-Raft-Index", raftIndex);
    if (raftTerm !== undefined) response.setHeader("X-Raft-Term", raftTerm);
    if (length !== null) response.setHeader("Content-Length", length);
    response.writeHead(status);
  }
}
