/**
 * The table of the v3 gRPC surface (etcd.md section 2): every rpc of etcd, by its path.
 */
import type { AdminClient } from "../../state/admin.ts";
import type { KvClient } from "../../state/kv.ts";
import type { GrpcMethod, GrpcMethods } from "../transport/grpc-method.ts";
import { adminMethods, maintenanceSnapshot } from "./admin.ts";
import { electionMethods } from "./election.ts";
import type { Gate } from "./gate.ts";
import { Health } from "./health.ts";
import { kvMethods } from "./kv.ts";
import { leaseMethods } from "./lease.ts";
import { lockMethods } from "./lock.ts";
import { clusterMemberList, maintenanceStatus } from "./member.ts";
import { watch } from "./watch.ts";

export interface V3Modules {
  readonly kv: KvClient;
  readonly admin: AdminClient;
  readonly gate: Gate;
  /** Where the server tells that it serves, or stops to; without one it always serves. */
  readonly health?: Health;
}

/** All methods, over one store: this member's, or one at the other end of a connection. */
export function v3Methods({ kv, admin, gate, health = new Health() }: V3Modules): GrpcMethods {
  return new Map<string, GrpcMethod>([
    ...service("etcdserverpb.KV", kvMethods(kv, gate)),
    ["/etcdserverpb.Watch/Watch", watch(kv, gate)],
    ...service("etcdserverpb.Lease", leaseMethods(kv, gate)),
    ["/etcdserverpb.Cluster/MemberList", clusterMemberList(kv, gate)],
    ["/etcdserverpb.Maintenance/Status", maintenanceStatus(kv, gate)],
    ["/etcdserverpb.Maintenance/Snapshot", maintenanceSnapshot(admin, gate)],
    ...adminMethods(admin, gate),
    ...service("v3lockpb.Lock", lockMethods(kv, gate)),
    ...service("v3electionpb.Election", electionMethods(kv, gate)),
    ...health.methods(gate),
  ]);
}

function service(name: string, methods: Record<string, GrpcMethod>): [path: string, GrpcMethod][] {
  return Object.entries(methods).map(([rpc, method]) => [`/${name}/${rpc}`, method]);
}
