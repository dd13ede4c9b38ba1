/** Unary gRPC methods in promise form. */

import { promised, replyWith } from "../../src/base/reply.ts";
import type { UnaryCall, UnaryMethod } from "../../src/store/api/transport/grpc-method.ts";

export function unaryOf(handle: (call: UnaryCall) => Promise<Uint8Array> | Uint8Array): UnaryMethod {
  return { kind: "unary", handle: (call, reply) => replyWith(reply, (async () => handle(call))()) };
}

export async function callUnary(method: UnaryMethod, call: UnaryCall): Promise<Uint8Array> {
  const response = await promised((reply) => method.handle(call, reply));
  return Array.isArray(response) ? Buffer.concat(response) : response;
}
