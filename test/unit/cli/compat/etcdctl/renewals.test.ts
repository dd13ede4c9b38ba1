import { test } from "tap";
import { renewals } from "../../../../../src/cli/compat/etcdctl/lease/renewals.ts";
import { KvError } from "../../../../../src/store/state/errors.ts";

/** Counts the renewals. Each response is a TTL, or null for an outage, which also follows the last one. */
async function renewed(TTL: number, responses: (number | null)[]): Promise<number> {
  const leaseKeepAlive = async () => {
    const next = responses.shift() ?? null;
    if (next === null) throw new KvError("kv.unavailable");
    return { header: undefined, ID: 1n, TTL: next };
  };
  return (await Array.fromAsync(renewals({ leaseKeepAlive }, { ID: 1n, TTL }))).length;
}

test("renewals outlast an outage, but not the lease", async (t) => {
  const counts = await Promise.all([renewed(4, [null, 0.1]), renewed(0.1, []), renewed(1, [0, 1])]);
  t.strictSame(counts, [1, 0, 0]);
});
