/** The stored record of an upgrade, and the messages between the leader and the hosts (docs/internals/format-upgrade.md). */

import type { RecordKey } from "../../../cluster/records/core/record.ts";
import type { HostRole } from "../../../cluster/trust/core/records.ts";
import type { Architecture, Executable } from "./executable.ts";

export const upgradeKey: RecordKey<Upgrade> = "/_argosy/upgrade";

export interface Upgrade {
  readonly format: 1;
  /** Stays when a stopped upgrade gets other executables, so that the hosts keep their original ones. */
  readonly id: string;
  /** The raft cluster ID. A store that is restored from a snapshot has another, and ignores the record. */
  readonly storeId: string;
  readonly state: "running" | "stopped" | "succeeded" | "cancelled";
  /** The hosts are returning to their original executables. */
  readonly isCancelling: boolean;
  readonly startedBy: string;
  readonly startedAt: number;
  readonly executables: readonly Executable[];
  /** Null until a host has run the executable. */
  readonly version: string | null;
  /** Time for a restarted agent to become healthy. */
  readonly timeoutMs: number;
  /** Counts starts and continuations, so that a host does not report an earlier failure again. */
  readonly attempt: number;
  /** Counts the restarts of hosts, and so identifies the current one. */
  readonly switches: number;
  readonly snapshot: { readonly host: string; readonly path: string } | null;
  readonly hosts: readonly UpgradeHost[];
  /** The one host that may restart. `working` lists its parts that worked before. */
  readonly current: { readonly host: string; readonly working: readonly string[] } | null;
  /** Why it stopped, or what it has been waiting for. */
  readonly problem: string | null;
}

export interface UpgradeHost {
  readonly name: string;
  readonly role: HostRole;
  /** `ready` means that the host has the executable, and has run it on trial. */
  readonly state: "waiting" | "ready" | "upgraded" | "restored" | "skipped";
  /** It runs another executable than before the upgrade. */
  readonly isChanged: boolean;
}

export const actions = ["stage", "switch", "accept", "finish"] as const;
export type Action = (typeof actions)[number];

export interface HostReport {
  readonly architecture: Architecture;
  /** Of the running executable. */
  readonly sha256: string;
  readonly isChanged: boolean;
  readonly uptimeMs: number;
  /** Why this host cannot replace its executable, and what to do instead. */
  readonly obstacle: string | null;
  /** Its parts that work now, such as `store`. */
  readonly working: readonly string[];
  readonly staging: Staging | null;
  readonly trial: Trial | null;
}

export interface Staging {
  readonly id: string;
  /** An `interrupted` download can be repeated. */
  readonly state: "working" | "ready" | "interrupted" | "failed";
  /** The executable's version if it is ready, and otherwise the problem. */
  readonly detail: string;
}

export const trialStates = ["running", "accepted", "reverting", "reverted"] as const;

export interface Trial {
  readonly id: string;
  readonly state: (typeof trialStates)[number];
  /** Why it was reverted. */
  readonly detail: string;
}

/** What the store lets the hosts do. A host reads it itself before it acts. */
export type Mandate = Pick<
  Upgrade,
  "id" | "state" | "isCancelling" | "executables" | "timeoutMs" | "attempt" | "switches" | "current"
>;

export const stagingId = ({ id, attempt }: Mandate): string => `${id}.${attempt}`;
export const trialId = ({ id, switches }: Mandate): string => `${id}.${switches}`;

export function isUnfinished<Record extends Mandate>(upgrade: Record | null): upgrade is Record {
  return upgrade?.state === "running" || upgrade?.state === "stopped";
}

/** A stopped upgrade still learns what became of the host that was restarting. */
export function needsLeader({ state, current }: Upgrade): boolean {
  return state === "running" || current !== null;
}

export function mandateOf(upgrade: Upgrade): Mandate {
  const { id, state, isCancelling, executables, timeoutMs, attempt, switches, current } = upgrade;
  return { id, state, isCancelling, executables, timeoutMs, attempt, switches, current };
}

export function permits(mandate: Mandate | null, host: string, action: Action): boolean {
  if (action === "finish") return !isUnfinished(mandate);
  if (mandate?.state !== "running") return false;
  return action === "stage" ? !mandate.isCancelling : mandate.current?.host === host;
}

const textMax = 600;
const partsMax = 16;

/** Null unless the value is a report. Texts are cut, because they end up in the store. */
export function parseReport(value: unknown): HostReport | null {
  const fields = (each: unknown): Record<string, unknown> => Object(each);
  const text = (each: unknown, max = textMax): string => (typeof each === "string" ? each.slice(0, max) : "");
  const job = <State>(each: unknown, states: readonly State[]) => {
    const state = states.find((known) => known === fields(each).state);
    return state ? { id: text(fields(each).id), state, detail: text(fields(each).detail) } : null;
  };
  const { architecture, sha256, isChanged, uptimeMs, obstacle, working, staging, trial } = fields(value);
  if (architecture !== "x64" && architecture !== "arm64") return null;
  if (typeof uptimeMs !== "number" || !Array.isArray(working)) return null;
  return {
    architecture,
    sha256: text(sha256),
    isChanged: isChanged === true,
    uptimeMs,
    obstacle: text(obstacle) || null,
    working: working.slice(0, partsMax).map((part) => text(part, 32)),
    staging: job(staging, ["working", "ready", "interrupted", "failed"] as const),
    trial: job(trial, trialStates),
  };
}
