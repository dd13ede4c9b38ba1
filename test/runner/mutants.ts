/** `npm run mutants`: the mutation proof; see test/mutation/run.ts. */
import { runTask } from "./task.ts";

const usage = `
npm run mutants -- [NAME...] [--judge core|wal|cluster] [--from SEED] [--seeds MAX] [--jobs 2] [--write]
    Breaks the source on purpose, in a child process, one mutant after the other, and shows that the simulations notice each within
    its stated number of seeds. --write puts the table into docs/internals/mutants.md, which also says what each mutant is.
`;
await runTask(usage, () => import("../mutation/run.ts"));
