/** The store's users and roles behind hosts and credentials. Every operation can be repeated. */
import { prefixEnd, utf8 } from "../../../base/bytes.ts";
import type { AdminClient } from "../../../store/state/admin.ts";
import { KvError, type KvErrorCode } from "../../../store/state/kv.ts";
import { PermissionType } from "../../../store/state/wire/admin-messages.ts";

/** Resolves to false if the call fails with `code`. */
async function unless(code: KvErrorCode, call: Promise<unknown>): Promise<boolean> {
  try {
    await call;
    return true;
  } catch (error) {
    if (error instanceof KvError && error.code === code) return false;
    throw error;
  }
}

export function hasUser(admin: AdminClient, name: string): Promise<boolean> {
  return unless("auth.user-not-found", admin.call("UserGet", { name }));
}

/** A user without a password, who can log in only with a certificate. */
export async function addUser(admin: AdminClient, name: string, role: string): Promise<void> {
  const user = { name, password: "", hashedPassword: "", options: { no_password: true } };
  await unless("auth.user-exists", admin.call("UserAdd", user));
  await admin.call("UserGrantRole", { user: name, role });
}

export async function revokeRole(admin: AdminClient, name: string, role: string): Promise<void> {
  await unless("auth.role-not-granted", admin.call("UserRevokeRole", { name, role }));
}

export async function deleteUser(admin: AdminClient, name: string): Promise<void> {
  await unless("auth.user-not-found", admin.call("UserDelete", { name }));
}

export async function addRole(
  admin: AdminClient,
  name: string,
  access: keyof typeof PermissionType,
  prefixes: readonly string[],
): Promise<void> {
  await unless("auth.role-exists", admin.call("RoleAdd", { name }));
  for (const key of prefixes.map((prefix) => utf8.encode(prefix))) {
    const perm = { permType: PermissionType[access], key, range_end: prefixEnd(key) };
    await admin.call("RoleGrantPermission", { name, perm });
  }
}

export async function deleteRole(admin: AdminClient, role: string): Promise<void> {
  await unless("auth.role-not-found", admin.call("RoleDelete", { role }));
}
