/**
 * v2's patterns and v3's permissions (etcd.md 14.8): two ways to write the same intervals of keys.
 *
 *     /a     <->  key /a             /a/*   <->  [/a/, /a0)            what v3 has beyond that   ->   [/a, /c)
 */
import { emptyBytes, equalBytes, prefixEnd, utf8 } from "../../../../base/bytes.ts";
import { type Permission, PermissionType, type Role } from "../../../state/wire/admin-messages.ts";

export interface Patterns {
  readonly read: readonly string[];
  readonly write: readonly string[];
}

/** The interval of a pattern. */
export function keysOf(pattern: string): Pick<Permission, "key" | "range_end"> {
  if (!pattern.endsWith("*")) return { key: utf8.encode(pattern), range_end: emptyBytes };
  const key = utf8.encode(pattern.slice(0, -1));
  return { key, range_end: prefixEnd(key) };
}

export function patternsOf({ keyPermission }: Pick<Role, "keyPermission">): Patterns {
  const those = (without: number): string[] =>
    keyPermission.filter(({ permType }) => permType !== without).map(patternOf);
  return { read: those(PermissionType.WRITE), write: those(PermissionType.READ) };
}

function patternOf({ key, range_end }: Permission): string {
  const name = utf8.decode(key);
  if (range_end.length === 0) return name;
  return equalBytes(range_end, prefixEnd(key)) ? `${name}*` : `[${name}, ${utf8.decode(range_end)})`;
}
