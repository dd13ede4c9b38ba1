/** A recorded call as KvClient takes it, and its answer as the history keeps it. */
import { utf8 } from "../../src/base/bytes.ts";
import { hex } from "../../src/base/ids.ts";
import type { CallOptions, Init, KeyValue, KvClient } from "../../src/store/state/kv.ts";
import type * as wire from "../../src/store/state/wire/messages.ts";
import type { Call, Comparison, Pair, Reply, Step, StepReply } from "../checker/operation.ts";

/** Makes the call. Rejects with KvError. */
export async function makeCall(
  kv: KvClient,
  call: Call,
  options: CallOptions,
): Promise<{ revision: number; reply: Reply }> {
  switch (call.type) {
    case "range": {
      const response = await kv.range(rangeRequest(call), options);
      return answered(response, { type: "range", pairs: response.kvs.map(pairOf) });
    }
    case "put": {
      const response = await kv.put(putRequest(call), options);
      return answered(response, putReply(response, call.previous));
    }
    case "delete": {
      const response = await kv.deleteRange(interval(call), options);
      return answered(response, { type: "delete", deleted: response.deleted });
    }
    case "txn": {
      const response = await kv.txn(
        {
          compare: call.compare.map(compareRequest),
          success: call.success.map(stepRequest),
          failure: call.failure.map(stepRequest),
        },
        options,
      );
      const steps = response.succeeded ? call.success : call.failure;
      const replies = response.responses.map((each, at) => stepReply(each, steps[at]));
      return answered(response, { type: "txn", succeeded: response.succeeded, replies });
    }
    case "compact":
      return answered(await kv.compact({ revision: call.revision }, options), { type: "done" });
    case "lease-grant": {
      const response = await kv.leaseGrant({ TTL: call.ttl }, options);
      return answered(response, { type: "lease", lease: hex(response.ID), ttl: response.TTL });
    }
    case "lease-renew": {
      const response = await kv.leaseKeepAlive({ ID: BigInt(`0x${call.lease}`) }, options);
      return answered(response, { type: "lease", lease: call.lease, ttl: response.TTL });
    }
    case "lease-revoke":
      return answered(await kv.leaseRevoke({ ID: BigInt(`0x${call.lease}`) }, options), { type: "done" });
  }
}

/** A key-value of the wire. */
export function pairOf(kv: KeyValue): Pair {
  return {
    key: utf8.decode(kv.key),
    value: utf8.decode(kv.value),
    create: kv.create_revision,
    mod: kv.mod_revision,
    version: kv.version,
    lease: kv.lease === 0n ? "" : hex(kv.lease),
  };
}

function answered<Answer extends Reply>(
  response: { header: wire.ResponseHeader | undefined },
  reply: Answer,
): { revision: number; reply: Answer } {
  return { revision: response.header?.revision ?? 0, reply };
}

function interval(call: { key: string; end: string }): { key: Uint8Array; range_end: Uint8Array } {
  return { key: utf8.encode(call.key), range_end: utf8.encode(call.end) };
}

function rangeRequest(call: Extract<Step, { type: "range" }>): Init<wire.RangeRequest> {
  return { ...interval(call), serializable: call.serializable ?? false, revision: call.revision ?? 0 };
}

function putRequest(call: Extract<Step, { type: "put" }>): Init<wire.PutRequest> {
  return {
    key: utf8.encode(call.key),
    value: utf8.encode(call.value),
    lease: call.lease ? BigInt(`0x${call.lease}`) : 0n,
    prev_kv: call.previous ?? false,
  };
}

function putReply(response: wire.PutResponse, previous: boolean | undefined): StepReply {
  if (!previous) return { type: "put" };
  return { type: "put", previous: response.prev_kv ? pairOf(response.prev_kv) : null };
}

const results = { "=": 0, ">": 1, "<": 2, "!=": 3 } as const;
const targets = { version: 0, create: 1, mod: 2, value: 3 } as const;

function compareRequest({ key, target, result, to }: Comparison): Init<wire.Compare> {
  const common = { key: utf8.encode(key), result: results[result], target: targets[target] };
  switch (target) {
    case "version":
      return { ...common, version: Number(to) };
    case "create":
      return { ...common, create_revision: Number(to) };
    case "mod":
      return { ...common, mod_revision: Number(to) };
    case "value":
      return { ...common, value: utf8.encode(String(to)) };
  }
}

function stepRequest(step: Step): Init<wire.RequestOp> {
  switch (step.type) {
    case "range":
      return { request_range: rangeRequest(step) };
    case "put":
      return { request_put: putRequest(step) };
    case "delete":
      return { request_delete_range: interval(step) };
  }
}

function stepReply(response: wire.ResponseOp, step: Step | undefined): StepReply {
  if (response.response_range) return { type: "range", pairs: response.response_range.kvs.map(pairOf) };
  if (response.response_delete_range)
    return { type: "delete", deleted: response.response_delete_range.deleted };
  const previous = step?.type === "put" && step.previous;
  return response.response_put ? putReply(response.response_put, previous) : { type: "put" };
}
