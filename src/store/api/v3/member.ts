/** The calls that describe this member and its cluster. Those that change them are in admin.ts. */
import type { KvClient } from "../../state/kv.ts";
import {
  MemberListRequest,
  MemberListResponse,
  StatusRequest,
  StatusResponse,
} from "../../state/wire/messages.ts";
import type { UnaryMethod } from "../transport/grpc-method.ts";
import type { Gate } from "./gate.ts";
import { unary } from "./unary.ts";

/** Cluster.MemberList (etcd.md 7). */
export function clusterMemberList(kv: Pick<KvClient, "memberList">, gate: Gate): UnaryMethod {
  return unary(MemberListRequest, MemberListResponse, gate, (request, options) =>
    kv.memberList(request, options),
  );
}

/** Maintenance.Status (etcd.md 8.1): answered by this member, with or without a leader. */
export function maintenanceStatus(kv: KvClient, gate: Gate): UnaryMethod {
  return unary(StatusRequest, StatusResponse, gate, (request, options) => kv.status(request, options));
}
