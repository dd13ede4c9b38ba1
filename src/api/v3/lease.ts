/** etcdserverpb.Lease, except for the stream in lease-keep-alive.ts. */
import type { KvClient } from "../../store/kv.ts";
import {
  LeaseGrantRequest,
  LeaseGrantResponse,
  LeaseLeasesRequest,
  LeaseLeasesResponse,
  LeaseRevokeRequest,
  LeaseRevokeResponse,
  LeaseTimeToLiveRequest,
  LeaseTimeToLiveResponse,
} from "../../store/wire/messages.ts";
import type { UnaryMethod } from "../transport/grpc-method.ts";
import type { Gate } from "./gate.ts";
import { unary } from "./unary.ts";

/** Lease.LeaseGrant (etcd.md 6). */
export function leaseGrant(kv: KvClient, gate: Gate): UnaryMethod {
  return unary(
    LeaseGrantRequest,
    LeaseGrantResponse,
    gate,
    (request, options) => kv.leaseGrant(request, options),
    { writes: true },
  );
}

/** Lease.LeaseRevoke (etcd.md 6). */
export function leaseRevoke(kv: KvClient, gate: Gate): UnaryMethod {
  return unary(
    LeaseRevokeRequest,
    LeaseRevokeResponse,
    gate,
    (request, options) => kv.leaseRevoke(request, options),
    { writes: true },
  );
}

/** Lease.LeaseTimeToLive (etcd.md 6). */
export function leaseTimeToLive(kv: KvClient, gate: Gate): UnaryMethod {
  return unary(LeaseTimeToLiveRequest, LeaseTimeToLiveResponse, gate, (request, options) =>
    kv.leaseTimeToLive(request, options),
  );
}

/** Lease.LeaseLeases (etcd.md 6). */
export function leaseLeases(kv: KvClient, gate: Gate): UnaryMethod {
  return unary(LeaseLeasesRequest, LeaseLeasesResponse, gate, (request, options) =>
    kv.leaseLeases(request, options),
  );
}
