/** `npm run chaos`: real processes under every fault; see test/chaos/run.ts. */
import { runTask } from "./task.ts";

const usage = `
npm run chaos -- [--minutes 10] [--seed N] [--site lab|processes] [--voters 3] [--clients 16] [--only LINES] [--keep DIR] [--mutant NAME]
    Clients write, read, watch and hold leases while processes are killed and stopped, links cut, disks filled and members
    replaced, as the plan of the seed says; then everything that they were told is judged.
    --site lab        hosts of the lab with systemd (root; the default there)
    --site processes  processes on loopback, for any user
    --only LINES      of the plan, the faults with these numbers
    --keep DIR        keeps logs and history there, whatever the end
`;
await runTask(usage, () => import("../chaos/run.ts"));
