/** `npm run mutants`: the mutation proof; see test/mutation/run.ts. */
import { runTask } from "./task.ts";

const usage = `
npm run mutants -- [NAME...] [--judge core|wal|values|unit|cluster|services|failover|edits|standby] [--from SEED] [--seeds MAX] [--jobs 2] [--write]
    Apply each mutant to the source in a child process and check that the simulations detect it within
    its seed budget. --write updates the table in docs/internals/mutants.md.
`;
await runTask(usage, () => import("../mutation/run.ts"));
