/** The flags of a deployer's grant, and its text in a list. */

import { rejectionOf } from "../../apps/spec/formats/problems.ts";
import { bytes, cpuMillis, wholeNumber } from "../../apps/spec/formats/values.ts";
import { budgetText } from "../../apps/spec/model/grant.ts";
import type { GrantRequest } from "../../cluster/trust/core/grant.ts";
import type { Grant } from "../../host/routes/core/access.ts";
import type { Arguments } from "../command.ts";
import { usageError } from "../errors.ts";

export function grantRequestOf(given: Arguments): GrantRequest {
  const amountOf = (flag: string, parse: (text: string) => number): number | undefined => {
    const text = given.maybe(flag);
    if (text === undefined) return undefined;
    const problem = rejectionOf(() => parse(text));
    if (problem) throw usageError(`--${flag}: ${problem}`);
    return parse(text);
  };
  const size = (flag: string): number | undefined => {
    const amount = amountOf(flag, bytes);
    if (amount && amount < 2 ** 20) throw usageError(`--${flag} must be at least 1M; add a unit, as in 4G`);
    return amount;
  };
  return {
    projects: given.list("project"),
    deleteData: given.flag("delete-data"),
    domains: given.list("domain"),
    budget: {
      memoryBytes: size("max-memory"),
      cpuMillis: amountOf("max-cpus", cpuMillis),
      diskBytes: size("max-disk"),
      replicas: amountOf("max-replicas", wholeNumber),
    },
    lowPriority: given.flag("low-priority"),
    allowLinkLocal: given.flag("allow-link-local"),
  };
}

export function grantText({
  projects = [],
  deleteData,
  domains,
  budget,
  lowPriority,
}: Partial<Grant>): string {
  const parts = [
    projects.join(", "),
    deleteData && "deletes data",
    domains?.join(", "),
    budget && budgetText(budget),
    lowPriority && "low priority",
  ];
  return parts.filter(Boolean).join("; ");
}
