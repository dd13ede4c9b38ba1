/**
 * The short way to /v2/keys: requests in their usual form are read and answered without node's HTTP server, which takes longer for
 * one than the store does. What has another form, or is for somebody else, goes to that server with its connection
 * (http/http1/connection.ts), and is answered there by the same code.
 */
import type { Socket } from "node:net";
import type { Clock } from "../../base/ports.ts";
import type { TurnBudget } from "../../base/turn-budget.ts";
import type { Access } from "../gateway/access.ts";
import type { HotHttp } from "../listener.ts";
import { InputTurns } from "../transport/input-turns.ts";
import { AnswerHeads } from "./answer-heads.ts";
import type { Keys } from "./keys.ts";
import { type ConnectionOwner, KeysConnection } from "./keys-connection.ts";
import { TextWriter } from "./text-writer.ts";

export interface KeysPortModules {
  readonly keys: Keys;
  readonly access: Access;
  readonly clock: Clock;
  readonly turn: TurnBudget;
}

/** Paths that etcd redirects to a cleaner one. */
const unclean = /^[^?]*(?:\/\/|\/\.|%2[EeFf])/;

export class KeysPort implements HotHttp, ConnectionOwner {
  readonly keys: Keys;
  readonly clock: Clock;
  readonly input: InputTurns;
  readonly heads: AnswerHeads;
  /** Where one answer after the other is put together. */
  readonly output: TextWriter = new TextWriter();
  readonly #access: Access;
  readonly #connections = new Set<KeysConnection>();
  #isClosing = false;

  /** `clusterId` in hex, as the header has it. */
  constructor(options: { readonly clusterId: string }, modules: KeysPortModules) {
    this.keys = modules.keys;
    this.clock = modules.clock;
    const lines = `${modules.access.lines}Content-Type: application/json\r\nX-Etcd-Cluster-Id: ${options.clusterId}\r\n`;
    this.heads = new AnswerHeads({ lines }, modules);
    this.#access = modules.access;
    const now = (): number => modules.clock.now();
    this.input = new InputTurns({ now, turn: modules.turn, pieceBytes: Number.POSITIVE_INFINITY });
  }

  get isClosing(): boolean {
    return this.#isClosing;
  }

  accept(socket: Socket, user: string | null, giveAway: () => void): void {
    const connection = new KeysConnection({ user }, { port: this, socket, giveAway });
    this.#connections.add(connection);
    connection.start();
  }

  close(): void {
    this.#isClosing = true;
    for (const connection of this.#connections) connection.closeIfIdle();
  }

  left(connection: KeysConnection): void {
    this.#connections.delete(connection);
  }

  takes(target: string): boolean {
    return !this.#isClosing && !unclean.test(target);
  }

  /** Whether requests with this Host header are answered here. */
  serves(host: string): boolean {
    return this.#access.serves(host);
  }
}
