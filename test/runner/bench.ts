/** `npm run bench -- [start] [memory] [put]`: measures dist/agent, brought up to date first, beside Debian's etcd. */
import process from "node:process";
import { bringUpToDate } from "../../build/up-to-date.ts";
import { runTask } from "./task.ts";

const usage = `
npm run bench -- [start memory put] [calls watch lease | etcd] [keys] [failover] [recovery] [replay] [newcomer] [loop] [backup] [v2] [--runs 50] [--mib 1024] [--phases ...]
    Measures dist/agent beside Debian's etcd in one run and prints one table with the ratio of the two; "start memory put" unless named.
    --runs N  how often the leader is killed (failover)
    --mib N   size of the store or the log (recovery, replay, newcomer, loop, backup)
    --phases puts,txns,ranges,watchers,fill,wide,hash,snapshots,compaction,lease,revoke,delete  of loop, instead of all
npm run bench -- scale
    1,000 machines and 50,000 units in one process, without dist/agent and etcd (docs/performance.md).
npm run bench -- network [repair] [newcomer] [throughput] [udp] [crowd] [containers] [--runs 20]
    The overlay on hosts of the lab, and with 1,000 hosts in one process (docs/performance.md). Needs root.
`;
await runTask(usage, async () => {
  if (process.argv[2] === "scale") {
    await import("../bench/scale.ts");
    return;
  }
  await bringUpToDate();
  if (process.argv[2] === "network") {
    await import("../bench/network/main.ts");
    return;
  }
  await import("../bench/main.ts");
});
