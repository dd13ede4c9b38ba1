/** The store roles of a secured cluster, and the kind of caller that a user's roles make it. */

import { registryPrefix } from "../../../base/agent-keys.ts";
import type { Role } from "../../../host/routes/core/access.ts";
import { TrustError } from "./errors.ts";
import { type CredentialRecord, type HostRole, networkPrefix } from "./records.ts";

export type CallerKind = Role;

/** Highest first. */
const roleNames = {
  admin: "root",
  operator: "argosy:operator",
  viewer: "argosy:masked-viewer",
  worker: "argosy:worker",
  deployer: "argosy:deployer",
  metrics: "argosy:metrics",
} as const;

/** These roles may read `clusterPrefixes`, and write no key directly. The route declarations and policy.ts say what else they may do. */
export const readerRoles: readonly string[] = [roleNames.operator, roleNames.worker];
export const clusterPrefixes: readonly string[] = [registryPrefix, `${networkPrefix}/`];

/** A viewer cannot read the registry, because plain units have the values of their variables there. */
export const viewerRole: string = roleNames.viewer;
export const viewerPrefixes: readonly string[] = [`${networkPrefix}/`];

export function callerKindOf(roles: readonly string[]): CallerKind {
  for (const kind in roleNames)
    if (roles.includes(roleNames[kind as keyof typeof roleNames])) return kind as CallerKind;
  return "application";
}

export function roleOfHost(role: HostRole): string {
  return role === "server" ? roleNames.admin : roleNames.worker;
}

/** Null for an existing user, whose roles the administrator manages. */
export function roleOfCredential({ name, role }: Pick<CredentialRecord, "name" | "role">): string | null {
  if (role === "existing") return null;
  return role === "application" ? `argosy:application:${name}` : roleNames[role];
}

export const reservedPrefixes: readonly string[] = ["/_argosy/", "/_coreos.com/", `${networkPrefix}/`];
const prefixBytesMax = 1024;

/** Write access to a reserved prefix would be root on every host. Throws TrustError. */
export function checkedApplicationPrefix(prefix: unknown): string {
  if (typeof prefix !== "string" || prefix === "" || Buffer.byteLength(prefix) > prefixBytesMax)
    throw new TrustError("trust.invalid", `the prefix must have 1 to ${prefixBytesMax} bytes, such as /app/`);
  const reserved = reservedPrefixes.find((each) => each.startsWith(prefix) || prefix.startsWith(each));
  if (reserved === undefined) return prefix;
  throw new TrustError(
    "trust.invalid",
    `the prefix ${JSON.stringify(prefix)} overlaps ${reserved}, which holds the cluster's own keys; choose one such as /app/`,
  );
}
