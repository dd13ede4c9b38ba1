/** What a start reads of the log is held by the log alone, which forgets it in time. */
import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { test } from "tap";
import { startCluster } from "../../../support/agents.ts";
import { until } from "../../../support/until.ts";

const mib = 1024 * 1024;

test("entries that a start has read go when the log is cut", async (t) => {
  setFlagsFromString("--expose-gc");
  const collect = runInNewContext("gc") as () => void;
  const buffers = (): number => {
    collect();
    return process.memoryUsage().arrayBuffers;
  };
  const cluster = await startCluster(1);
  t.teardown(() => cluster.close());
  const [member] = cluster.agents;
  const put = (i: number): Promise<unknown> =>
    member!.agent.server!.kv.put({ key: Buffer.from(`${i}`), value: Buffer.alloc(mib, i) });
  for (let i = 0; i < 16; i++) await put(i);
  await member!.stop();
  const before = buffers();
  await member!.start({ "snapshot-bytes": "65536" });
  await member!.agent.server!.published;
  await put(16);
  await until("they are gone", () => buffers() - before < 8 * mib);
});
