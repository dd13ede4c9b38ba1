/** `npm run chaos`: real processes under every fault; see test/chaos/run.ts. */
import { runTask } from "./task.ts";

const usage = `
npm run chaos -- [--minutes 10] [--seed N] [--site lab|processes] [--voters 3] [--clients 16] [--only LINES] [--keep DIR] [--mutant NAME]
    Run clients that write, read, watch and hold leases while a seeded fault plan kills and pauses processes, cuts links,
    fills disks and replaces members. Then check the recorded history for consistency.
    --site lab        Run on lab hosts with systemd (requires root; the default for root)
    --site processes  Run as processes on loopback (does not require root)
    --only LINES      Inject only the faults with these numbers in the plan
    --keep DIR        Keep the logs and history in DIR, even if the run passes
`;
await runTask(usage, () => import("../chaos/run.ts"));
