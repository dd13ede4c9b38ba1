/** `npm run sim`: the simulations of test/simulation, each kind behind its own first flag. */
import process from "node:process";
import { runTask } from "./task.ts";

const usage = `
npm run sim -- [--hours H] [--seed N] [--mutant NAME] [--jobs J]
    Simulate clusters with fault injection in virtual time for H cluster-hours (default 100), starting at seed N (default 1).
    Each run completes and can take about three cluster-hours; for a shorter run, use --one --minutes M.
    --mutant applies one mutant (see npm run mutants -- --help). A failure prints the command that reproduces it.

npm run sim -- --one --seed N [--count M] [--services] [--minutes M] [--story] [--verbose] [--digest] [--plan FILE]
    Run one seed, or M seeds with --count. --story prints the last events of a failed run; --verbose prints all events.
    --services deploys services during the faults, and checks the rollouts and jobs.

npm run sim -- --shrink --seed N [--minutes M] [--runs MAX] [--lines L] [--keep JSON]
    Minimize a failing run by removing faults, clients, hosts and time for as long as it still fails.

npm run sim -- --releases [--seed N] [--count M]
    Random builds, deploys and rollbacks of two projects that share an image name.
npm run sim -- --edits [--seed N] [--count M] [--verbose]
    Edit and deploy Compose files, and check that no data is harmed. Prints the first failure of each kind, minimized.

npm run sim -- --core --seed N [--count M] [--story]
    Simulate only the Raft core, at thousands of small clusters per minute.
`;
const scripts = {
  "--core": () => import("../simulation/run.ts"),
  "--releases": () => import("../simulation/edits/run-releases.ts"),
  "--edits": () => import("../simulation/edits/run.ts"),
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
