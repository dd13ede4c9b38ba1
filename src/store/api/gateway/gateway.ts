/**
 * The JSON gateway (etcd.md 12): JSON to protobuf, the very methods that gRPC clients call, and back. So identity, the gate and
 * every error come from one place. It knows neither HTTP nor WebSocket; those are carriers.
 */

import type { IncomingHttpHeaders } from "node:http";
import type { Socket } from "node:net";
import { Instant } from "../../../base/ids.ts";
import type { Clock, Logger, Timer } from "../../../base/ports.ts";
import { ShortLivedMap } from "../../../base/short-lived-map.ts";
import { ownTurn, type TurnBudget } from "../../../base/turn-budget.ts";
import { connectionUser } from "../../../host/connections/connection-user.ts";
import { GrpcCode } from "../../state/wire/grpc-code.ts";
import { statusTable } from "../../state/wire/status.ts";
import { grpcReceiveBytesMax } from "../transport/direct-grpc-server.ts";
import { type GrpcMethods, type GrpcObserver, noObserver } from "../transport/grpc-method.ts";
import { parseGrpcTimeout } from "../transport/grpc-timeout.ts";
import { InputTurns } from "../transport/input-turns.ts";
import { connectionClosing, deadlineStatus } from "../transport/retry-rules.ts";
import type { CallContext, GatewayCall } from "./call-context.ts";
import type { Carrier } from "./carrier.ts";
import { JsonReader } from "./json-reader.ts";
import type { JsonValuesOptions } from "./json-values.ts";
import { JsonWriter } from "./json-writer.ts";
import { metadataOf } from "./metadata.ts";
import type { Route } from "./routes.ts";
import { StreamCall } from "./stream-call.ts";
import { UnaryCall } from "./unary-call.ts";

/** JSON is larger than the message in it: base64 takes a third more, and there are names. */
const jsonPerMessage = 2;
/**
 * A body of nothing but `{},` would keep the parser, and so the event loop, busy for a second. Requests have a dozen fields,
 * and room for some that we do not know; except for transactions: compares and operations of two branches, each with a few
 * fields, and transactions within.
 */
const elementsMax = 1000;
const txnElementsMin = 25_000;
const elementsPerOperation = 40;
const txnRpc = "/etcdserverpb.KV/Txn";

export class Gateway implements CallContext {
  readonly receiveBytesMax: number;
  /** Longest JSON value of a request. */
  readonly jsonBytesMax: number;
  readonly reader: JsonReader = new JsonReader();
  readonly writer: JsonWriter = new JsonWriter();
  readonly observer: GrpcObserver;
  readonly logger: Logger;
  /** What all its clients send is read through here. */
  readonly input: InputTurns;
  readonly #knowsUsers: boolean;
  readonly #methods: GrpcMethods;
  readonly #clock: Clock;
  readonly #txnElementsMax: number;
  readonly #calls = new ShortLivedMap<number, { call: GatewayCall; deadline: Timer | undefined }>();
  #callCount = 0;

  constructor(
    options: {
      methods: GrpcMethods;
      receiveBytesMax?: number;
      txnOperationsMax?: number;
      /** Identifies callers by their connection, as gRPC does. etcd's gateway does not. */
      knowsUsers?: boolean;
    },
    modules: {
      clock: Clock;
      /** What clients' work shares; reading has its own unless given. */
      turn?: TurnBudget;
      logger: Logger;
      observer?: GrpcObserver;
    },
  ) {
    this.receiveBytesMax = options.receiveBytesMax ?? grpcReceiveBytesMax;
    this.jsonBytesMax = jsonPerMessage * this.receiveBytesMax;
    this.#txnElementsMax = Math.max(txnElementsMin, elementsPerOperation * (options.txnOperationsMax ?? 0));
    this.observer = modules.observer ?? noObserver;
    this.logger = modules.logger;
    this.#methods = options.methods;
    this.#knowsUsers = options.knowsUsers ?? false;
    this.#clock = modules.clock;
    const now = (): number => modules.clock.now();
    const turn = modules.turn ?? ownTurn(() => modules.clock.now());
    this.input = new InputTurns({ now, turn, pieceBytes: Number.POSITIVE_INFINITY });
  }

  /** Serves one call; the carrier is told everything from here on. */
  open(route: Route, headers: IncomingHttpHeaders, carrier: Carrier, socket?: Socket): void {
    const certificateUser = socket && this.#knowsUsers ? connectionUser(socket) : undefined;
    const metadata = metadataOf(headers, { address: socket?.remoteAddress, certificateUser });
    const method = this.#methods.get(route.rpc);
    const modules = { carrier, context: this };
    if (method === undefined) {
      const message = `method ${route.rpc} not implemented`;
      carrier.fail({ code: GrpcCode.UNIMPLEMENTED, message }, "call");
      return;
    }
    const timeout = headers["grpc-timeout"];
    const timeoutMs = parseGrpcTimeout(Array.isArray(timeout) ? timeout[0] : timeout);
    if (typeof timeoutMs === "object") {
      carrier.fail({ code: GrpcCode.INVALID_ARGUMENT, message: `invalid grpc-timeout: ${timeout}` }, "call");
      return;
    }
    const id = ++this.#callCount;
    const call =
      method.kind === "unary"
        ? new UnaryCall({ id, route, method, metadata }, modules)
        : new StreamCall({ id, route, method, metadata }, modules);
    const deadline = timeoutMs === undefined ? undefined : this.#expire(call, timeoutMs);
    this.#calls.set(id, { call, deadline });
    carrier.start(call);
    if (call instanceof StreamCall) call.begin();
  }

  jsonLimits({ rpc }: Route): JsonValuesOptions {
    return { bytesMax: this.jsonBytesMax, elementsMax: rpc === txnRpc ? this.#txnElementsMax : elementsMax };
  }

  done(id: number): void {
    this.#calls.get(id)?.deadline?.cancel();
    this.#calls.delete(id);
  }

  /** Ends all streams, since a server that stops does not wait for them; unary calls may finish. */
  close(): void {
    const { grpc, text } = statusTable["kv.stopped"];
    for (const { call } of this.#calls.values()) call.stop({ code: grpc, message: text ?? "" });
  }

  /** Ends the open writes, because their connections are about to be closed. */
  force(): void {
    for (const { call } of this.#calls.values()) if (call.mayHaveWritten) call.end(connectionClosing);
  }

  #expire(call: GatewayCall, timeoutMs: number): Timer {
    return this.#clock.at(Instant(this.#clock.now() + timeoutMs), () => {
      call.end(deadlineStatus(call.mayHaveWritten === true));
    });
  }
}
