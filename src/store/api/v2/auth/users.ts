/** /v2/auth/users (etcd.md 14.8). */
import { ProblemError } from "../json-answer.ts";
import { type AccountCalls, guestName, rootName } from "./account-calls.ts";
import { getRole, type ShownRole } from "./roles.ts";

/** What a client sends to make or change one. */
export interface UserBody {
  readonly user: string;
  readonly password: string;
  readonly roles: readonly string[];
  readonly grant: readonly string[];
  readonly revoke: readonly string[];
}

/** With all that their roles allow. Of guest v2 knows the role only. */
export async function listUsers(calls: AccountCalls): Promise<object> {
  const { users } = await calls.call("UserList", {});
  const names = users.filter((name) => name !== guestName);
  const shown: object[] = [];
  for (const name of names) shown.push(await getUser(calls, name));
  return { users: shown.length === 0 ? null : shown };
}

export async function getUser(calls: AccountCalls, name: string): Promise<object> {
  // Which also refuses whoever may not see more than himself.
  const { users } = await calls.call("UserList", {});
  if (!users.includes(name)) throw new ProblemError(404, `auth: User ${name} does not exist.`);
  const { roles } = await calls.call("UserGet", { name });
  const shown: ShownRole[] = [];
  for (const role of roles) shown.push(await getRole(calls, role));
  return shown.length === 0 ? { user: name } : { user: name, roles: shown };
}

/** Answers the user with the names of its roles, and etcd's status for what was done. */
export async function putUser(
  calls: AccountCalls,
  body: UserBody,
): Promise<{ readonly status: 200 | 201; readonly user: object }> {
  const { user: name, password, roles, grant, revoke } = body;
  const isChange = grant.length > 0 || revoke.length > 0;
  if (isChange && roles.length > 0)
    throw new ProblemError(400, "User JSON contains both roles and grant/revoke");
  const before = await calls.find("UserGet", { name });
  if (isChange) {
    if (before === null) throw new ProblemError(404, `auth: User ${name} does not exist.`);
    return { status: 200, user: await changeUser(calls, body, before.roles) };
  }
  if (before !== null && roles.length === 0) {
    if (password === "") {
      const message = "auth: User not updated. Use grant/revoke/password to update the user.";
      throw new ProblemError(400, message);
    }
    return { status: 200, user: await changeUser(calls, body, before.roles) };
  }
  if (password === "") throw new ProblemError(400, `auth: Cannot create user ${name} with an empty password`);
  if (before !== null) throw new ProblemError(409, `auth: User ${name} already exists.`);
  const all = name === rootName ? [...new Set([rootName, ...roles])] : roles;
  await assertRoles(calls, all);
  await calls.call("UserAdd", { name, password, options: undefined, hashedPassword: "" });
  for (const role of all) await calls.call("UserGrantRole", { user: name, role });
  // etcd says 201 only where no roles were named.
  return { status: roles.length > 0 ? 200 : 201, user: { user: name, roles: all.length === 0 ? null : all } };
}

export async function deleteUser(calls: AccountCalls, name: string): Promise<void> {
  const { enabled } = await calls.call("AuthStatus", {});
  if (name === rootName && enabled)
    throw new ProblemError(403, "auth: Cannot delete root user while auth is enabled.");
  if ((await calls.find("UserGet", { name })) === null)
    throw new ProblemError(404, `auth: User ${name} does not exist`);
  await calls.call("UserDelete", { name });
}

async function changeUser(
  calls: AccountCalls,
  { user: name, password, grant, revoke }: UserBody,
  before: readonly string[],
): Promise<object> {
  const after = new Set(before);
  for (const role of grant) {
    if (after.has(role))
      throw new ProblemError(409, `auth: Granting duplicate role ${role} for user ${name}`);
    after.add(role);
  }
  for (const role of revoke) {
    if (!after.delete(role))
      throw new ProblemError(409, `auth: Revoking ungranted role ${role} for user ${name}`);
  }
  await assertRoles(calls, grant);
  // What he loses comes first: should one of these calls fail, he has less than was asked for, never more.
  for (const role of before) if (!after.has(role)) await calls.call("UserRevokeRole", { name, role });
  for (const role of after)
    if (!before.includes(role)) await calls.call("UserGrantRole", { user: name, role });
  // Last: the one who asks may be changing his own.
  if (password !== "") await calls.call("UserChangePassword", { name, password, hashedPassword: "" });
  return { user: name, roles: [...after].sort() };
}

/** Before anything is done: a user that was half made could not be made again. */
async function assertRoles(calls: AccountCalls, roles: readonly string[]): Promise<void> {
  for (const role of roles) await getRole(calls, role);
}
