/**
 * The roles that may call each RPC of a secured cluster. An RPC without a rule is denied to all, and the store's key permissions apply as
 * well. HTTP routes declare their own roles.
 */
import { admins, everyone, nobody, type Roles, users } from "../../../host/routes/core/access.ts";

const writers: Roles = [...admins, "application", "service"];
const readers: Roles = [...everyone, "service"];

function rpcs(service: string, roles: Roles, names: string): Array<[string, Roles]> {
  return names.split(" ").map((name) => [`/${service}/${name}`, roles]);
}

export const rpcRules: ReadonlyMap<string, Roles> = new Map([
  ...rpcs("etcdserverpb.KV", readers, "Range RangeStream Txn"),
  ...rpcs("etcdserverpb.KV", writers, "Put DeleteRange"),
  ...rpcs("etcdserverpb.KV", admins, "Compact"),
  ...rpcs("etcdserverpb.Watch", readers, "Watch"),
  // A worker's transactions and leases are limited further by shell/guarded-kv.ts, and a service's by shell/service-kv.ts.
  ...rpcs("etcdserverpb.Lease", [...writers, "worker"], "LeaseGrant LeaseRevoke"),
  ...rpcs("etcdserverpb.Lease", writers, "LeaseKeepAlive"),
  ...rpcs("etcdserverpb.Lease", [...users, "service"], "LeaseTimeToLive"),
  ...rpcs("etcdserverpb.Lease", users, "LeaseLeases"),
  ...rpcs("etcdserverpb.Cluster", readers, "MemberList"),
  ...rpcs("etcdserverpb.Cluster", admins, "MemberAdd MemberRemove MemberUpdate MemberPromote"),
  ...rpcs("etcdserverpb.Maintenance", everyone, "Status"),
  ...rpcs("etcdserverpb.Maintenance", users, "Alarm"),
  ...rpcs("etcdserverpb.Maintenance", admins, "Snapshot Defragment Hash HashKV MoveLeader Downgrade"),
  ...rpcs("etcdserverpb.Auth", users, "AuthStatus UserGet RoleGet"),
  ...rpcs(
    "etcdserverpb.Auth",
    admins,
    "AuthEnable Authenticate UserAdd UserList UserDelete UserChangePassword",
  ),
  ...rpcs("etcdserverpb.Auth", admins, "UserGrantRole UserRevokeRole RoleAdd RoleList RoleDelete"),
  ...rpcs("etcdserverpb.Auth", admins, "RoleGrantPermission RoleRevokePermission"),
  // Without authentication every worker and application would be an admin.
  ...rpcs("etcdserverpb.Auth", nobody, "AuthDisable"),
  ...rpcs("v3lockpb.Lock", writers, "Lock Unlock"),
  ...rpcs("v3electionpb.Election", writers, "Campaign Proclaim Resign"),
  ...rpcs("v3electionpb.Election", [...users, "service"], "Leader Observe"),
  ...rpcs("grpc.health.v1.Health", readers, "Check List Watch"),
]);
