/** The paths of the JSON gateway and the rpc behind each (etcd.md 12.1). */
import { type AdminRpc, adminPath, adminRpcs } from "../../state/admin.ts";
import { SnapshotRequest, SnapshotResponse } from "../../state/wire/admin-messages.ts";
import * as concurrency from "../../state/wire/concurrency-messages.ts";
import * as wire from "../../state/wire/messages.ts";
import type { Codec } from "../../state/wire/protobuf.ts";

export interface Route {
  /** Full gRPC path. */
  readonly rpc: string;
  readonly request: Codec<object>;
  readonly response: Codec<object>;
}

const messages = { ...wire, ...concurrency, SnapshotRequest, SnapshotResponse };
type WithSuffix<Suffix extends string, Name = keyof typeof messages> = Name extends `${infer Stem}${Suffix}`
  ? Stem
  : never;
type MessageName = WithSuffix<"Request"> & WithSuffix<"Response">;

/** What etcd has called its gateway over the years; all are served alike. */
export const prefixes: readonly string[] = ["/v3", "/v3beta", "/v3alpha"];

/** By the path below the prefix. */
export const routes: ReadonlyMap<string, Route> = new Map([
  ["/kv/range", route("etcdserverpb.KV", "Range")],
  ["/kv/put", route("etcdserverpb.KV", "Put")],
  ["/kv/deleterange", route("etcdserverpb.KV", "DeleteRange")],
  ["/kv/txn", route("etcdserverpb.KV", "Txn")],
  ["/kv/compaction", route("etcdserverpb.KV", "Compaction", "Compact")],
  ["/watch", route("etcdserverpb.Watch", "Watch")],
  ["/lease/grant", route("etcdserverpb.Lease", "LeaseGrant")],
  ...["/lease", "/kv/lease"].flatMap((prefix): [string, Route][] => [
    [`${prefix}/revoke`, route("etcdserverpb.Lease", "LeaseRevoke")],
    [`${prefix}/timetolive`, route("etcdserverpb.Lease", "LeaseTimeToLive")],
    [`${prefix}/leases`, route("etcdserverpb.Lease", "LeaseLeases")],
  ]),
  ["/lease/keepalive", route("etcdserverpb.Lease", "LeaseKeepAlive")],
  ["/cluster/member/add", admin("MemberAdd")],
  ["/cluster/member/remove", admin("MemberRemove")],
  ["/cluster/member/update", admin("MemberUpdate")],
  ["/cluster/member/promote", admin("MemberPromote")],
  ["/cluster/member/list", route("etcdserverpb.Cluster", "MemberList")],
  ["/maintenance/alarm", admin("Alarm")],
  ["/maintenance/status", route("etcdserverpb.Maintenance", "Status")],
  ["/maintenance/defragment", admin("Defragment")],
  ["/maintenance/hash", admin("Hash")],
  ["/maintenance/hashkv", admin("HashKV")],
  ["/maintenance/snapshot", route("etcdserverpb.Maintenance", "Snapshot")],
  ["/maintenance/transfer-leadership", admin("MoveLeader")],
  ["/maintenance/downgrade", admin("Downgrade")],
  ["/auth/enable", admin("AuthEnable")],
  ["/auth/disable", admin("AuthDisable")],
  ["/auth/status", admin("AuthStatus")],
  ["/auth/authenticate", admin("Authenticate")],
  ["/auth/user/add", admin("UserAdd")],
  ["/auth/user/get", admin("UserGet")],
  ["/auth/user/list", admin("UserList")],
  ["/auth/user/delete", admin("UserDelete")],
  ["/auth/user/changepw", admin("UserChangePassword")],
  ["/auth/user/grant", admin("UserGrantRole")],
  ["/auth/user/revoke", admin("UserRevokeRole")],
  ["/auth/role/add", admin("RoleAdd")],
  ["/auth/role/get", admin("RoleGet")],
  ["/auth/role/list", admin("RoleList")],
  ["/auth/role/delete", admin("RoleDelete")],
  ["/auth/role/grant", admin("RoleGrantPermission")],
  ["/auth/role/revoke", admin("RoleRevokePermission")],
  ["/lock/lock", route("v3lockpb.Lock", "Lock")],
  ["/lock/unlock", route("v3lockpb.Lock", "Unlock")],
  ["/election/campaign", route("v3electionpb.Election", "Campaign")],
  ["/election/proclaim", route("v3electionpb.Election", "Proclaim")],
  ["/election/leader", route("v3electionpb.Election", "Leader")],
  ["/election/observe", route("v3electionpb.Election", "Leader", "Observe")],
  ["/election/resign", route("v3electionpb.Election", "Resign")],
]);

/** The route of a URL's path, without its query; undefined if there is none. */
export function routeOf(path: string): Route | undefined {
  const below = path.indexOf("/", 1);
  return prefixes.includes(path.slice(0, below)) ? routes.get(path.slice(below)) : undefined;
}

/**
 * Whether the stream lives on when the request's body has ended: a watch given as one body is answered until the client
 * goes (etcd does not end a half-closed watch), while keepalive answers what was sent and ends.
 */
export function staysOpen(route: Route): boolean {
  return route.rpc === "/etcdserverpb.Watch/Watch";
}

/** The messages are `${message}Request` and `${message}Response`. */
function route(service: string, message: MessageName, method: string = message): Route {
  // The gateway goes from bytes to JSON by the tables alone; the shapes are of no interest to it.
  return {
    rpc: `/${service}/${method}`,
    request: messages[`${message}Request`] as unknown as Codec<object>,
    response: messages[`${message}Response`] as unknown as Codec<object>,
  };
}

function admin(name: AdminRpc): Route {
  const { request, response } = adminRpcs[name] as { request: Codec<object>; response: Codec<object> };
  return { rpc: adminPath(name), request, response };
}
