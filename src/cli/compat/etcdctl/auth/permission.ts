/** `etcdctl role grant-permission | revoke-permission`. */
import { emptyBytes, prefixEnd } from "../../../../base/bytes.ts";
import { PermissionType } from "../../../../store/state/wire/admin-messages.ts";
import type { Handler } from "../command.ts";
import { badArguments } from "../exit.ts";
import type { Given } from "../given.ts";
import { intervalText } from "../print/interval.ts";
import { joined } from "../print/pieces.ts";
import { bytesOf, wordOf } from "../words.ts";
import { changed } from "./user.ts";

const types: ReadonlyMap<string, number> = new Map([
  ["read", PermissionType.READ],
  ["write", PermissionType.WRITE],
  ["readwrite", PermissionType.READWRITE],
]);
const openEnd = Buffer.of(0);

export const handleGrant: Handler = async (call) => {
  const [name, type, first, end] = call.given.words;
  if (name === undefined || type === undefined || first === undefined)
    throw badArguments(
      "role grant command requires role name, permission type, and key [endkey] as its argument",
    );
  const permType = types.get(type.toLowerCase());
  if (permType === undefined) throw badArguments(`invalid permission type: ${type}`);
  const perm = { permType, ...keysOf(call.given, first, end) };
  return changed(call, `Role ${name} updated`, "RoleGrantPermission", { name, perm });
};

export const handleRevoke: Handler = async (call) => {
  const [role, first, end] = call.given.words;
  if (role === undefined || first === undefined)
    throw badArguments("role revoke-permission command requires role name and key [endkey] as its argument");
  const { key, range_end } = keysOf(call.given, first, end);
  // The key as it was given: of all keys that is no key, not the lowest one.
  const what =
    range_end.length === 0
      ? `key ${first}`
      : `range ${wordOf(joined(intervalText(bytesOf(first), range_end)))}`;
  const text = `Permission of ${what} is revoked from role ${role}`;
  return changed(call, text, "RoleRevokePermission", { role, key, range_end });
};

/** Throws CtlError. */
function keysOf(
  given: Given,
  first: string,
  end: string | undefined,
): { key: Uint8Array; range_end: Uint8Array } {
  const [prefix, fromKey] = [given.yes("prefix"), given.yes("from-key")];
  if (prefix && fromKey) throw badArguments("--from-key and --prefix flags are mutually exclusive");
  if (end !== undefined && (prefix || fromKey))
    throw badArguments(`unexpected endkey argument with --${prefix ? "prefix" : "from-key"} flag`);
  const key = bytesOf(first);
  if (end !== undefined) return { key, range_end: bytesOf(end) };
  if (!prefix && !fromKey) return { key, range_end: emptyBytes };
  if (key.length === 0) return { key: openEnd, range_end: openEnd };
  return { key, range_end: prefix ? prefixEnd(key) : openEnd };
}
