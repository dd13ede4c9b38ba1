/** A unary rpc through the gateway: the first JSON value of the body is the request, as for etcd; the rest is not read. */

import { AssertionFailure } from "../../../base/assert.ts";
import { Cancellation } from "../../../base/cancel.ts";
import { messageOf } from "../../../base/errors.ts";
import { promised } from "../../../base/reply.ts";
import { GrpcCode } from "../../state/wire/grpc-code.ts";
import type { GrpcStatus } from "../../state/wire/status.ts";
import { GrpcError } from "../transport/errors.ts";
import type { UnaryCall as HandlerCall, Metadata, UnaryMethod } from "../transport/grpc-method.ts";
import { statusOfFailure } from "../transport/status-of-failure.ts";
import { type CallContext, emptyObject, encodeRequest, type GatewayCall } from "./call-context.ts";
import type { Carrier, CarrierListener } from "./carrier.ts";
import { JsonError } from "./errors.ts";
import { jsonPieces } from "./json-pieces.ts";
import { type JsonText, JsonValues } from "./json-values.ts";
import type { Route } from "./routes.ts";

const rangeRpc = "/etcdserverpb.KV/Range";

export interface UnaryOptions {
  readonly id: number;
  readonly route: Route;
  readonly method: UnaryMethod;
  readonly metadata: Metadata;
}

export class UnaryCall implements CarrierListener, GatewayCall {
  private readonly options: UnaryOptions;
  private readonly carrier: Carrier;
  private readonly context: CallContext;
  private readonly values: JsonValues;
  private readonly cancellation = new Cancellation();
  /** reading -> called (the observer knows of it) -> done. */
  private state: "reading" | "called" | "done" = "reading";
  private startedAt = 0;
  private request: HandlerCall | null = null;

  constructor(options: UnaryOptions, modules: { carrier: Carrier; context: CallContext }) {
    this.options = options;
    this.carrier = modules.carrier;
    this.context = modules.context;
    this.values = new JsonValues(modules.context.jsonLimits(options.route));
  }

  get mayHaveWritten(): boolean {
    return this.request?.mayHaveWritten === true;
  }

  input(chunk: Buffer): void {
    if (this.state !== "reading") return;
    this.values.push(chunk);
    this.read(null);
  }

  inputEnded(): void {
    if (this.state !== "reading") return;
    this.values.end();
    this.read(emptyObject);
  }

  drained(): void {}

  aborted(): void {
    if (this.state === "done") return;
    this.over(GrpcCode.CANCELED);
    this.cancellation.abort();
  }

  end(status: GrpcStatus): void {
    if (this.state === "done") return;
    this.over(status.code);
    this.carrier.fail(status, "call");
    this.cancellation.abort();
  }

  stop(): void {
    this.carrier.last();
  }

  private read(otherwise: JsonText | null): void {
    try {
      const json = this.values.next() ?? otherwise;
      if (json) this.call(encodeRequest(this.context, this.options.route, json));
    } catch (error) {
      if (!(error instanceof JsonError)) throw error;
      this.end(error.status);
    }
  }

  private call(message: Buffer): void {
    const { route, method, metadata } = this.options;
    const { observer } = this.context;
    this.state = "called";
    this.startedAt = observer.started(route.rpc, metadata);
    observer.received(route.rpc);
    const call = {
      path: route.rpc,
      message,
      metadata,
      signal: this.cancellation,
      memory: this.carrier.memory,
    };
    this.request = call;
    promised<Uint8Array | readonly Uint8Array[]>((reply) => method.handle(call, reply))
      .then((response) => this.answer(response))
      .catch((error: unknown) => this.fail(error));
  }

  private answer(response: Uint8Array | readonly Uint8Array[]): void {
    if (this.state === "done") return;
    const { route } = this.options;
    this.context.observer.sent(route.rpc);
    this.over(GrpcCode.OK);
    // Only the pieces of a range consist of whole fields.
    const isJoined = route.rpc !== rangeRpc && !(response instanceof Uint8Array) && response.length > 1;
    const message = isJoined ? Buffer.concat(response) : response;
    this.carrier.answer(jsonPieces(this.context.writer, route.response, message));
  }

  private fail(error: unknown): void {
    if (error instanceof AssertionFailure) throw error;
    if (!(error instanceof GrpcError)) {
      const method = this.options.route.rpc;
      this.context.logger.error({ method, error: messageOf(error) }, "gateway handler failed");
    }
    this.end(statusOfFailure(error));
  }

  private over(code: number): void {
    if (this.state === "called") {
      this.context.observer.handled(this.options.route.rpc, code, this.startedAt);
    }
    this.state = "done";
    this.context.done(this.options.id);
  }
}
