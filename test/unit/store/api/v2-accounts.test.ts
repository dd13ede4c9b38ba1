/** Changes of v2's users and roles are several calls: what a failure in between leaves allows less than was asked for, not more. */
import { test } from "tap";
import { AccountCalls } from "../../../../src/store/api/v2/auth/account-calls.ts";
import { putRole } from "../../../../src/store/api/v2/auth/roles.ts";
import { putUser } from "../../../../src/store/api/v2/auth/users.ts";
import type { AdminClient } from "../../../../src/store/state/admin.ts";
import { KvError } from "../../../../src/store/state/errors.ts";
import { PermissionType } from "../../../../src/store/state/wire/admin-messages.ts";

const none = { read: [], write: [] };

/** Every grant fails, as without a leader. Returns the calls that changed something. */
function withoutGrants(): { readonly calls: AccountCalls; readonly done: string[] } {
  const done: string[] = [];
  const perm = [{ permType: PermissionType.READ, key: Buffer.from("/a"), range_end: Buffer.alloc(0) }];
  const call = async (name: string): Promise<object> => {
    if (name.includes("Grant")) throw new KvError("kv.timeout");
    if (name === "UserGet") return { roles: ["old"] };
    if (name === "RoleGet") return { perm };
    done.push(name);
    return {};
  };
  const admin = { call } as unknown as AdminClient;
  return { calls: new AccountCalls({ admin, identify: () => ({ user: "root", authRevision: 1 }) }), done };
}

test("a user loses roles before he gets others", async (t) => {
  const { calls, done } = withoutGrants();
  const body = { user: "u", password: "new", roles: [], grant: ["new"], revoke: ["old"] };
  await t.rejects(putUser(calls, body), { code: "kv.timeout" });
  t.same(done, ["UserRevokeRole"]);
});

test("a role loses permissions before it gets others", async (t) => {
  const { calls, done } = withoutGrants();
  const [grant, revoke] = [
    { read: ["/b"], write: [] },
    { read: ["/a"], write: [] },
  ];
  await t.rejects(putRole(calls, { role: "r", permissions: none, grant, revoke }), { code: "kv.timeout" });
  t.same(done, ["RoleRevokePermission"]);
});

test("a role that allows nothing has empty lists, since python-etcd does not take null", async (t) => {
  const call = async (name: string): Promise<object> => {
    if (name === "RoleGet") throw new KvError("auth.role-not-found");
    return {};
  };
  const admin = { call } as unknown as AdminClient;
  const calls = new AccountCalls({ admin, identify: () => ({ user: "root", authRevision: 1 }) });
  const { role } = await putRole(calls, { role: "r", permissions: none, grant: none, revoke: none });
  t.same(role, { role: "r", permissions: { kv: { read: [], write: [] } } });
});
