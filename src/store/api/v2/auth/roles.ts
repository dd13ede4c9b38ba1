/** /v2/auth/roles (etcd.md 14.8). */
import { PermissionType } from "../../../state/wire/admin-messages.ts";
import { ProblemError } from "../json-answer.ts";
import { type AccountCalls, guestName, rootName } from "./account-calls.ts";
import { keysOf, type Patterns, patternsOf } from "./patterns.ts";

export interface ShownRole {
  readonly role: string;
  /** An empty list where etcd may say null, which python-etcd does not understand. */
  readonly permissions: { readonly kv: Patterns };
}

/** What a client sends to make or change one. */
export interface RoleBody {
  readonly role: string;
  readonly permissions: Patterns;
  readonly grant: Patterns;
  readonly revoke: Patterns;
}

const everything: Patterns = { read: ["/*"], write: ["/*"] };

export async function listRoles(calls: AccountCalls): Promise<object> {
  const { roles } = await calls.call("RoleList", {});
  // v2 has it from the beginning.
  const names = roles.includes(rootName) ? roles : [...roles, rootName].sort();
  const shown: ShownRole[] = [];
  for (const name of names) shown.push(await getRole(calls, name));
  return { roles: shown };
}

export async function getRole(calls: AccountCalls, name: string): Promise<ShownRole> {
  const patterns = await patternsOfRole(calls, name);
  if (patterns === null) throw new ProblemError(404, `auth: Role ${name} does not exist.`);
  return shownRole(name, patterns);
}

/** Answers the role, and whether it is new. */
export async function putRole(
  calls: AccountCalls,
  { role: name, permissions, grant, revoke }: RoleBody,
): Promise<{ readonly role: ShownRole; readonly isNew: boolean }> {
  if (name === rootName) throw isRootRole();
  const isNew = isEmpty(grant) && isEmpty(revoke);
  if (!isNew && !isEmpty(permissions))
    throw new ProblemError(400, "Role JSON contains both permissions and grant/revoke");
  const before = await patternsOfRole(calls, name);
  if (isNew) {
    if (before !== null) throw new ProblemError(409, `auth: Role ${name} already exists.`);
    await calls.call("RoleAdd", { name });
    await replace(calls, name, { read: [], write: [] }, permissions);
    if (name === guestName) await makeGuest(calls);
    return { role: shownRole(name, permissions), isNew };
  }
  if (before === null) throw new ProblemError(404, `auth: Role ${name} does not exist.`);
  const after = {
    read: changed("read", before, grant, revoke),
    write: changed("write", before, grant, revoke),
  };
  if (isSame(before.read, after.read) && isSame(before.write, after.write))
    throw new ProblemError(400, "auth: Role not updated. Use grant/revoke to update the role.");
  await replace(calls, name, before, after);
  return { role: shownRole(name, after), isNew };
}

export async function deleteRole(calls: AccountCalls, name: string): Promise<void> {
  if (name === rootName) throw isRootRole();
  if ((await calls.find("RoleGet", { role: name })) === null)
    throw new ProblemError(404, `auth: Role ${name} doesn't exist.`);
  await calls.call("RoleDelete", { role: name });
}

/** Those who do not say who they are may do what role guest may: everything, unless somebody made it before. */
export async function makeGuest(calls: AccountCalls): Promise<void> {
  if ((await calls.find("RoleGet", { role: guestName })) === null) {
    await calls.call("RoleAdd", { name: guestName });
    await replace(calls, guestName, { read: [], write: [] }, everything);
  }
  const user = await calls.find("UserGet", { name: guestName });
  if (user === null) {
    const options = { no_password: true };
    await calls.call("UserAdd", { name: guestName, password: "", options, hashedPassword: "" });
  }
  if (!user?.roles.includes(guestName))
    await calls.call("UserGrantRole", { user: guestName, role: guestName });
}

async function patternsOfRole(calls: AccountCalls, name: string): Promise<Patterns | null> {
  if (name === rootName) {
    // Only who may see roles sees that there is this one.
    await calls.call("RoleList", {});
    return everything;
  }
  const role = await calls.find("RoleGet", { role: name });
  return role && patternsOf({ keyPermission: role.perm });
}

function changed(
  kind: keyof Patterns,
  before: Patterns,
  grant: Patterns,
  revoke: Patterns,
): readonly string[] {
  const patterns = [...before[kind]];
  for (const pattern of grant[kind]) {
    if (patterns.includes(pattern))
      throw new ProblemError(409, `auth: Granting duplicate ${kind} permission ${pattern}`);
    patterns.push(pattern);
  }
  return patterns.filter((pattern) => !revoke[kind].includes(pattern)).sort();
}

/**
 * v3 has one permission for an interval, of either kind or both. What is taken away altogether comes first: should a call fail, less is
 * allowed rather than more.
 */
async function replace(calls: AccountCalls, role: string, before: Patterns, after: Patterns): Promise<void> {
  const all = new Set([...before.read, ...before.write, ...after.read, ...after.write]);
  const changes = [...all]
    .map((pattern) => ({ ...keysOf(pattern), was: typeOf(before, pattern), is: typeOf(after, pattern) }))
    .filter(({ was, is }) => was !== is);
  for (const { key, range_end, is } of changes)
    if (is === null) await calls.call("RoleRevokePermission", { role, key, range_end });
  for (const { key, range_end, is } of changes)
    if (is !== null)
      await calls.call("RoleGrantPermission", { name: role, perm: { permType: is, key, range_end } });
}

function typeOf({ read, write }: Patterns, pattern: string): number | null {
  const [reads, writes] = [read.includes(pattern), write.includes(pattern)];
  if (reads) return writes ? PermissionType.READWRITE : PermissionType.READ;
  return writes ? PermissionType.WRITE : null;
}

function shownRole(role: string, { read, write }: Patterns): ShownRole {
  return { role, permissions: { kv: { read, write } } };
}

function isRootRole(): ProblemError {
  return new ProblemError(403, "auth: Cannot modify role root: is root role.");
}

function isEmpty({ read, write }: Patterns): boolean {
  return read.length === 0 && write.length === 0;
}

function isSame(left: readonly string[], right: readonly string[]): boolean {
  return left.length === right.length && left.every((pattern) => right.includes(pattern));
}
