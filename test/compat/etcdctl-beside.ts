/** Comparing our etcdctl with Debian's: three servers, and what may differ in what was printed. */
import type { Test } from "tap";
import { startOracle, startOurs } from "./suite/target.ts";

/** Steps that may differ, by how they begin, and why. */
const exempt: ReadonlyArray<readonly [start: string, reason: string]> = [
  ["$ etcdctl version", "each says its own version"],
  ["$ etcdctl lease list", "Debian's leaves the leases of its locks behind, ours gives them back"],
  ["$ etcdctl --cert=/nowhere", "ours names the flag and the file"],
];

/** Of one step, what both have to print. */
function common(step: string): string {
  return (
    step
      // The help is our own; that it comes is what counts.
      .replace(/^NAME:\n.*?\(fields, json, protobuf, simple, table\)\n+/ms, "HELP\n")
      .replace(/^etcdctl.*?^Global options.*?--debug[^\n]*\n+/ms, "HELP\n")
      // A line of the log of etcd's client library, before each refusal; ours says why nobody answered, and only then.
      .replace(/^(warn|warning): .*\n/gm, "")
      // Fields that etcd 3.4 does not know yet, and an agent answers.
      .replace(/,"(storageVersion|dbSizeQuota|downgradeInfo|hash_revision)":("[^"]*"|\d+|\{\})/g, "")
  );
}

export function compare(
  t: Test,
  expected: readonly string[],
  others: Readonly<Record<string, readonly string[]>>,
): void {
  for (const [i, step] of expected.entries()) {
    if (exempt.some(([start]) => step.startsWith(start))) continue;
    for (const [name, story] of Object.entries(others))
      t.equal(common(story[i]!), common(step), `${name}: ${step.split("\n")[0]}`);
  }
}

/** Two fresh etcds, and an agent. */
export async function startTargets(t: Test): Promise<[string, string, string]> {
  const options = { members: 1, flags: {} };
  const targets = await Promise.all([startOracle(options), startOracle(options), startOurs(options)]);
  t.teardown(() => Promise.all(targets.map((target) => target.stop())));
  const [first, second, agent] = targets.map(({ endpoints }) => endpoints[0]!);
  return [first!, second!, agent!];
}
