/** What the store holds of an operation. See docs/internals/format-services.md. */

import { type RecordKey, recordIn } from "../../../../cluster/records/core/record.ts";
import type { Grant } from "../../../../host/routes/core/access.ts";
import type { Registry } from "../../../../units/core/registry.ts";

export const backupKinds = ["backup", "restore", "set-up-backups", "verify", "remove-backups"] as const;

export const operationKinds = [
  "deploy",
  "rollback",
  "stop",
  "start",
  "remove",
  "drain",
  "move",
  "reset",
  "revert",
  "import",
  "promote",
  "remove-volume",
  ...backupKinds,
  "failover",
  "handover",
  "return",
  "pool-move",
  "remount",
  "drill",
  "reboot",
] as const;
export type OperationKind = (typeof operationKinds)[number];

export const operationLimits = {
  running: 1000,
  /** A deployer cannot use up the rest. */
  runningForDeployers: 500,
  finished: 100,
  logLines: 500,
  textLength: 1000,
  resumeWithinMs: 24 * 3_600_000,
  /** Of a client's request. An agent that shuts down waits for it. */
  waitMs: 5000,
  waitingClients: 256,
} as const;

export const operationKeyPrefix = "operations/";

export function operationKey(id: number): RecordKey<Operation> {
  return operationKeyPrefix + id;
}

export interface Intent<Request = unknown, Result = unknown> {
  readonly kind: OperationKind;
  /** The project, volume or host, for display. */
  readonly subject: string;
  /** Its deployers can see the operation. Null unless it concerns exactly one project. */
  readonly project: string | null;
  readonly user?: string | undefined;
  /** A deployer started it, and every step stays within this grant. */
  readonly grant?: Grant | undefined;
  /** The services whose replicas no other command may change meanwhile. */
  readonly holds?: readonly string[];
  readonly request: Request;
  /** What has been done so far. */
  readonly result: Result;
}

export interface Operation<Request = unknown, Result = unknown> extends Intent<Request, Result> {
  readonly format: 1;
  readonly id: number;
  readonly state: "running" | "cancelling" | "succeeded" | "failed" | "cancelled";
  readonly startedAt: number;
  readonly finishedAt: number | null;
  readonly problem: string | null;
  /** One line for each finished step. */
  readonly log: readonly string[];
  /** The raft cluster ID. */
  readonly storeId: string;
}

export interface OperationSummary
  extends Pick<
    Operation,
    "id" | "kind" | "subject" | "project" | "user" | "state" | "startedAt" | "finishedAt" | "problem"
  > {
  /** What it does now, and how much it has copied. */
  readonly step: string | null;
  readonly bytes: number | null;
}

export interface OperationView<Result = unknown> extends OperationSummary {
  readonly log: readonly string[];
  readonly result: Result;
  readonly cursor: number;
}

export function isActive({ state }: Pick<Operation, "state">): boolean {
  return state === "running" || state === "cancelling";
}

export function isOperation(value: Partial<Operation> | undefined, key: string): value is Operation {
  return Number.isSafeInteger(value?.id) && key === operationKey(value!.id!) && Array.isArray(value!.log);
}

/** Oldest first. */
export function operationsIn(records: Registry["records"]): Operation[] {
  return [...records.keys()]
    .filter((key) => key.startsWith(operationKeyPrefix))
    .flatMap((key) => {
      const { value } = recordIn<Operation>(records, key);
      return isOperation(value, key) ? value : [];
    })
    .sort((a, b) => a.id - b.id);
}

const nouns: Partial<Record<OperationKind, string>> = {
  remove: "removal",
  "remove-volume": "removal",
  revert: "restore",
  promote: "promotion",
  "pool-move": "move",
  "set-up-backups": "setup",
  verify: "verification",
  "remove-backups": "cleanup",
};

export function operationNoun(kind: OperationKind): string {
  return nouns[kind] ?? kind;
}

/** Such as `the removal of shop`. */
export function operationTitle({ kind, subject }: Pick<Operation, "kind" | "subject">): string {
  return `the ${operationNoun(kind)} of ${subject}`;
}

/** Why a new leader must not continue the operation; null if it may. */
export function staleReason(operation: Operation, storeId: string, wallMs: number): string | null {
  if (operation.storeId !== storeId) return "the store was restored from a snapshot";
  if (wallMs - operation.startedAt > operationLimits.resumeWithinMs)
    return "the leader changed more than a day after it began";
  return null;
}

/**
 * The finished operations that must go when one more finishes. `all` is oldest first. The newest stays, so that no ID is used twice.
 * So does an unsuccessful one that held services, until it is repeated, because only its record says how it left them.
 */
export function expiredOperations(all: readonly Operation[]): Operation[] {
  const newest = Math.max(...all.map(({ id }) => id));
  const lastHolders = new Map(all.filter(({ holds }) => holds).map((each) => [each.subject, each]));
  return all
    .filter((each) => !isActive(each) && each.id !== newest)
    .filter((each) => each.state === "succeeded" || lastHolders.get(each.subject) !== each)
    .sort((a, b) => b.finishedAt! - a.finishedAt!)
    .slice(operationLimits.finished - 1);
}
