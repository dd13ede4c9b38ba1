/** What all views share: the caller, the cluster's status, and the links between views. */

import type { Caller } from "../api/dashboard.ts";
import type { ServiceSummary } from "../apps/services/core/views.ts";
import type { AgentStatus } from "../status/document.ts";
import type { Live } from "./live.ts";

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
  | "network"
  | "keys";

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
