/** Migrates the viewers whose role could read the registry, and so the values of variables (docs/internals/format-trust.md). */

import { registryPrefix } from "../../../base/agent-keys.ts";
import { prefixEnd, utf8 } from "../../../base/bytes.ts";
import type { AdminClient } from "../../../store/state/admin.ts";
import type { AuthTable } from "../../../store/state/auth/auth-table.ts";
import { viewerPrefixes, viewerRole } from "../core/roles.ts";
import { addRole } from "./accounts.ts";

const oldRole = "argosy:viewer";

/** It can be repeated, and can run on several servers at once. The old role stays, because an admin may have given it further keys. */
export async function migrateOldViewers(table: AuthTable, admin: AdminClient): Promise<void> {
  const key = utf8.encode(registryPrefix);
  if (!table.role(oldRole)?.keyPermission.some((each) => key.equals(each.key))) return;
  await addRole(admin, viewerRole, "READ", viewerPrefixes);
  for (const user of table.userNames())
    if (table.user(user)?.roles.includes(oldRole))
      await admin.call("UserGrantRole", { user, role: viewerRole });
  await admin.call("RoleRevokePermission", { role: oldRole, key, range_end: prefixEnd(key) });
}
