/** What all views share: the caller, the cluster's status, and the links between views. */

import type { ServiceSummary } from "../apps/rollout/controller/core/views/views.ts";
import type { AgentStatus } from "../cluster/status/document.ts";
import type { Caller } from "../store/api/dashboard.ts";
import type { Live } from "./live.ts";
import { bytesOf } from "./model/keys.ts";

export interface Cluster {
  readonly caller: Caller;
  /** True if the caller may change services, units and machines, and read logs. */
  readonly mayOperate: boolean;
  readonly status: AgentStatus;
  readonly services: Live<readonly ServiceSummary[]>;
}

export type Section =
  | "projects"
  | "operations"
  | "services"
  | "routes"
  | "volumes"
  | "terminal"
  | "units"
  | "logs"
  | "machines"
  | "network";

export function linkTo(section: Section, name?: string): string {
  return name === undefined ? `#/${section}` : `#/${section}/${encodeURIComponent(name)}`;
}

/** The inverse of `linkTo`. */
export function parseLink(hash: string): { section: string; name: string | null } {
  const [, section = "", name] = /^#\/([a-z]*)(?:\/(.+))?$/s.exec(hash) ?? [];
  try {
    return { section, name: name === undefined ? null : decodeURIComponent(name) };
  } catch {
    return { section, name: name ?? null };
  }
}

/** Escapes each byte of the key, as a browser does with the text of a typed link. */
export function linkToKey(bytes: string): string {
  const escaped = (byte: string): string => `%${byte.charCodeAt(0).toString(16).padStart(2, "0")}`;
  return `#/keys/${bytes.replace(/[^\w/.-]/g, escaped)}`;
}

/** The inverse of `linkToKey`. Null if the link names no key. */
export function keyOfLink(hash: string): string | null {
  const escaped = /^#\/keys\/(.+)$/s.exec(hash)?.[1];
  if (escaped === undefined) return null;
  return bytesOf(escaped).replace(/%([\da-f]{2})/gi, (_, hex: string) =>
    String.fromCharCode(Number.parseInt(hex, 16)),
  );
}
