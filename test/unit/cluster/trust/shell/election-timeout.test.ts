import { test } from "tap";
import { silent } from "../../../../../src/base/ports.ts";
import { trustPrefix } from "../../../../../src/cluster/trust/core/records.ts";
import { stretchElections } from "../../../../../src/cluster/trust/shell/election-timeout.ts";
import { MemoryKv } from "../../../../support/memory-kv.ts";
import { VirtualClock } from "../../../../support/virtual-clock.ts";

for (const [configuredMs, largeMs] of [
  [500, 3000],
  [4000, 4000],
])
  test(`an election timeout of ${configuredMs} ms is ${largeMs} ms with 100 hosts`, async (t) => {
    const [clock, kv, limits] = [new VirtualClock(), new MemoryKv(), { electionMs: configuredMs }];
    const server = {
      kv,
      raft: { limits },
      shell: { post: ({ electionMs }) => Object.assign(limits, { electionMs }) },
    };
    stretchElections({ server, clock, logger: silent, scope: { defer: (close) => t.teardown(close) } });
    const after = async (method, hosts) => {
      for (let at = 0; at < hosts; at++) await kv[method]({ key: Buffer.from(`${trustPrefix}hosts/h${at}`) });
      await clock.pass(100, 10);
      return limits.electionMs;
    };
    t.equal(await after("put", 30), configuredMs);
    t.equal(await after("put", 30), configuredMs, "an update adds no host");
    t.equal(await after("put", 100), largeMs);
    t.equal(await after("deleteRange", 90), configuredMs);
  });
