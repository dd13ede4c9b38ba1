/** etcdserverpb.Lease (etcd.md 6). */

import type { KvClient } from "../../state/kv.ts";
import {
  LeaseGrantRequest,
  LeaseGrantResponse,
  LeaseLeasesRequest,
  LeaseLeasesResponse,
  LeaseRevokeRequest,
  LeaseRevokeResponse,
  LeaseTimeToLiveRequest,
  LeaseTimeToLiveResponse,
} from "../../state/wire/messages.ts";
import type { GrpcMethod } from "../transport/grpc-method.ts";
import type { Gate } from "./gate.ts";
import { leaseKeepAlive } from "./lease-keep-alive.ts";
import { unary } from "./unary.ts";

export function leaseMethods(kv: KvClient, gate: Gate): Record<string, GrpcMethod> {
  return {
    LeaseGrant: unary(
      LeaseGrantRequest,
      LeaseGrantResponse,
      gate,
      (request, options) => kv.leaseGrant(request, options),
      { writes: true },
    ),
    LeaseRevoke: unary(
      LeaseRevokeRequest,
      LeaseRevokeResponse,
      gate,
      (request, options) => kv.leaseRevoke(request, options),
      { writes: true },
    ),
    LeaseKeepAlive: leaseKeepAlive(kv, gate),
    LeaseTimeToLive: unary(LeaseTimeToLiveRequest, LeaseTimeToLiveResponse, gate, (request, options) =>
      kv.leaseTimeToLive(request, options),
    ),
    LeaseLeases: unary(LeaseLeasesRequest, LeaseLeasesResponse, gate, (request, options) =>
      kv.leaseLeases(request, options),
    ),
  };
}
