/** `npm run sim`: the simulations of test/simulation, each kind behind its own first flag. */
import process from "node:process";
import { runTask } from "./task.ts";

const usage = `
npm run sim -- [--hours H] [--seed N] [--mutant NAME] [--jobs J]
    Whole agents under every fault, in virtual time, until H cluster-hours (100) have passed, from seed N (1) on.
    No run is cut short, and one may take about three cluster-hours; for a shorter one use --one --minutes M.
    --mutant breaks the code in one way (npm run mutants --help). A failure prints the line that replays it.

npm run sim -- --one --seed N [--count M] [--minutes M] [--story] [--verbose] [--digest] [--plan FILE]
    One run, or a few; --story tells the end of one that fails, --verbose all of it.

npm run sim -- --shrink --seed N [--minutes M] [--runs MAX] [--lines L] [--keep JSON]
    Leaves faults, clients, hosts and time out of a run that fails, as long as it still does.

npm run sim -- --core --seed N [--count M] [--story]
    The raft core alone: thousands of small clusters a minute.
`;
const scripts = {
  "--core": () => import("../simulation/run.ts"),
  "--one": () => import("../simulation/cluster/run.ts"),
  "--shrink": () => import("../simulation/shrink-run.ts"),
} as const;

await runTask(usage, () => {
  for (const [flag, script] of Object.entries(scripts)) {
    const at = process.argv.indexOf(flag);
    if (at < 0) continue;
    process.argv.splice(at, 1);
    return script();
  }
  return import("../simulation/sim.ts");
});
