/** A command may have been detached or interrupted, so that no client has shown its failure. */

import type { Cluster } from "../../../rollout/controller/core/observe.ts";
import {
  type OperationKind,
  operationsIn,
  operationTitle,
} from "../../../rollout/operations/core/records.ts";
import { acknowledgement } from "../../../spec/model/remedy.ts";
import type { Finding } from "./findings.ts";

const listedMs = 86_400_000;
/** Rollouts, backups and standbys have problems of their own, and an import cannot outlast its client. */
const unreported: readonly OperationKind[] = [
  "deploy",
  "rollback",
  "backup",
  "set-up-backups",
  "verify",
  "import",
  "failover",
  "pool-move",
  "drill",
];

export function operationFindings({ catalog, wallMs }: Cluster): Finding[] {
  const all = operationsIn(catalog.registry.records).filter(({ kind }) => kind !== "backup");
  const newest = new Map(all.map((each) => [each.subject, each]));
  return [...newest.values()]
    .filter(({ state, kind }) => state === "failed" && !unreported.includes(kind))
    .filter(({ finishedAt }) => wallMs - finishedAt! < listedMs)
    .map((operation) => ({
      id: `operation:${operation.subject}`,
      kind: "operation-failed",
      severity: "warning",
      subject: operation.subject,
      project: operation.project,
      // Its problem may quote restic, or name the services of another project.
      message: `${operationTitle(operation)} failed`,
      ...acknowledgement(
        `operation:${operation.subject}`,
        operation.finishedAt!,
        `see agent operation status ${operation.id}; then repeat the command, or`,
      ),
      since: operation.finishedAt!,
      holdMs: 60_000,
    }));
}
