/**
 * Shrinks a failing seed of the cluster simulation, or replays what came of it:
 *
 *     node test/simulation/shrink-run.ts --seed N [--minutes M] [--runs MAX] [--lines L]
 *     node test/simulation/shrink-run.ts --seed N [--minutes M] --keep '{"faults":[3],...}'
 *
 * The first prints the second as its one line of result. Works on mutants as every run does: `ARGOSY_MUTANT=NAME node --import
 * ./test/mutation/hooks.ts test/simulation/shrink-run.ts ...`. Exit code 1: it failed, as was to be shown; 0: all held.
 */
import { parseArgs } from "node:util";
import { type Plan, planOf } from "./cluster/plan.ts";
import { type Outcome, runPlan } from "./cluster/world.ts";
import { applyCut, type Cut, type Failure, shrink } from "./shrink.ts";
import { shrunkStory } from "./story-of-plan.ts";

const { values } = parseArgs({
  options: {
    seed: { type: "string", default: "1" },
    minutes: { type: "string" },
    services: { type: "boolean", default: false },
    certificates: { type: "boolean", default: false },
    bursts: { type: "boolean", default: false },
    failover: { type: "boolean", default: false },
    "go-client": { type: "boolean", default: false },
    keep: { type: "string" },
    /** Runs that the shrinking may take. */
    runs: { type: "string", default: "200" },
    /** Lines of the story to print. */
    lines: { type: "string", default: "40" },
  },
});

const seed = Number(values.seed);
const plan = planOf(seed, {
  services: values.services,
  certificates: values.certificates,
  bursts: values.bursts,
  failover: values.failover,
  goClients: values["go-client"],
  ...(values.minutes !== undefined && { minutes: Number(values.minutes) }),
});

// From a turn of the real loop, as runPlan wants it.
setImmediate(() =>
  process.exit(values.keep === undefined ? shrinkSeed() : replay(JSON.parse(values.keep) as Cut)),
);

function shrinkSeed(): number {
  const whole = runPlan(plan);
  if (whole.violation === null) return held();
  say(`seed ${seed}: ${whole.violation}`);
  const failure = { violation: whole.violation, atMs: whole.atMs };
  const { cut, runs } = shrink(plan, failure, failureOf, Number(values.runs));
  say(
    `${runs} runs: ${plan.faults.length} faults -> ${cut.faults.length}, ${plan.clients} clients -> ${cut.clients.length}`,
  );
  const code = replay(cut);
  const minutes =
    (values.minutes === undefined ? "" : ` --minutes ${values.minutes}`) +
    (values.bursts ? " --bursts" : "") +
    (values["go-client"] ? " --go-client" : "") +
    (values.failover ? " --failover" : "") +
    (values.certificates ? " --certificates" : values.services ? " --services" : "");
  say(`replay: npm run sim -- --shrink --seed ${seed}${minutes} --keep '${JSON.stringify(cut)}'`);
  return code;
}

function failureOf(smaller: Plan): Failure | null {
  const { violation, atMs } = runPlan(smaller);
  return violation === null ? null : { violation, atMs };
}

function replay(cut: Cut): number {
  const smaller = applyCut(plan, cut);
  const outcome: Outcome = runPlan(smaller, { storyLines: Number(values.lines) });
  if (outcome.violation === null) return held();
  for (const line of shrunkStory(smaller, cut, outcome.story, outcome.violation)) say(line);
  return 1;
}

function held(): number {
  say(`seed ${seed} holds`);
  return 0;
}

function say(line: string): void {
  process.stdout.write(`${line}\n`);
}
