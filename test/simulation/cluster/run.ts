/**
 * Runs of the cluster simulation from the command line: `node test/simulation/cluster/run.ts --seed N [--count M]
 * [--hours H] [--minutes M] [--quiet] [--story] [--verbose] [--plan FILE]`. Exit code 0: all held; 1: a violation, told on stdout with the
 * line that replays it.
 */
import { readFileSync } from "node:fs";
import { parseArgs } from "node:util";
import { type Plan, planOf } from "./plan.ts";
import { type Outcome, runPlan } from "./world.ts";

const { values } = parseArgs({
  options: {
    seed: { type: "string", default: "1" },
    /** Seeds, from `seed` on. */
    count: { type: "string", default: "1" },
    /** Simulated cluster-hours; overrides `count`. */
    hours: { type: "string" },
    /** Simulated minutes of faults of each run; drawn from the seed unless given. */
    minutes: { type: "string" },
    /** Scales the drawn minutes. */
    fraction: { type: "string", default: "1" },
    /** A plan as JSON, in place of that of the seed. */
    plan: { type: "string" },
    /** Deploys services instead of running the store's clients. */
    services: { type: "boolean", default: false },
    /** As `services`, and orders certificates too. */
    certificates: { type: "boolean", default: false },
    /** As `services`, and starts one-off replicas and jobs too. */
    "one-offs": { type: "boolean", default: false },
    /** As `services`, after the scenarios of failover.ts, and with spares. */
    failover: { type: "boolean", default: false },
    /** As `services`, with faulty disks and links. */
    partial: { type: "boolean", default: false },
    /** Writes back to back around each fault. */
    bursts: { type: "boolean", default: false },
    /** The scenarios of disks.ts. */
    disks: { type: "boolean", default: false },
    /** The rounds of losses.ts. */
    losses: { type: "boolean", default: false },
    /** Short deadlines, and the retry rules of etcd's Go client. */
    "go-client": { type: "boolean", default: false },
    quiet: { type: "boolean", default: false },
    /** Prints the last lines of what happened, of a run that fails. */
    story: { type: "boolean", default: false },
    verbose: { type: "boolean", default: false },
    /** Prints a line of JSON at the end: what was done. */
    json: { type: "boolean", default: false },
    /** Prints the digest of each run. */
    digest: { type: "boolean", default: false },
  },
});

// The real ones: the world takes them over.
const nextTurn = setImmediate;
const now = performance.now.bind(performance);

// Many errors are made and few are looked at: a stack for each would cost a tenth of the time.
Error.stackTraceLimit = values.story ? 30 : 0;

const sum = { hours: 0, runs: 0, counts: {} as Record<string, number>, faults: {} as Record<string, number> };
const started = now();
const first = Number(values.seed);
const hoursMax = values.hours === undefined ? null : Number(values.hours);
const count = hoursMax === null ? Number(values.count) : Number.POSITIVE_INFINITY;

nextTurn(() => {
  for (let seed = first; seed < first + count && (hoursMax === null || sum.hours < hoursMax); seed++) {
    const plan: Plan =
      values.plan === undefined
        ? planOf(seed, {
            services: values.services,
            certificates: values.certificates,
            failover: values.failover,
            partial: values.partial,
            disks: values.disks,
            losses: values.losses,
            bursts: values.bursts,
            goClients: values["go-client"],
            fraction: Number(values.fraction),
            oneOffs: values["one-offs"],
            ...(values.minutes !== undefined && { minutes: Number(values.minutes) }),
          })
        : (JSON.parse(readFileSync(values.plan, "utf8")) as Plan);
    const outcome = runPlan(plan, {
      storyLines: values.story || values.verbose ? 40_000 : 0,
      verbose: values.verbose,
    });
    add(outcome);
    if (values.digest) process.stdout.write(`${seed} ${outcome.digest}\n`);
    if (!values.quiet) progress(outcome);
    if (outcome.violation === null) continue;
    fail(seed, outcome);
    return;
  }
  if (values.json) process.stdout.write(`${JSON.stringify(sum)}\n`);
  if (!values.quiet) process.stdout.write(`${summary()}\n`);
  process.exit(0);
});

function add(outcome: Outcome): void {
  sum.hours += outcome.atMs / 3_600_000;
  sum.runs++;
  for (const [into, from] of [
    [sum.counts, outcome.counts],
    [sum.faults, outcome.faults],
  ] as const) {
    for (const [name, value] of Object.entries(from)) into[name] = (into[name] ?? 0) + value;
  }
}

function progress({ plan, atMs, counts }: Outcome): void {
  const seconds = ((now() - started) / 1000).toFixed(1);
  process.stderr.write(
    `seed ${plan.seed}: ${plan.members} members, heartbeat ${plan.heartbeatMs} ms, ${(atMs / 3_600_000).toFixed(2)} h, ` +
      `${plan.faults.length} faults, ${counts.ok} ok ${counts.unknown} unknown; ${counts.items} items; ${seconds} s so far\n`,
  );
}

function summary(): string {
  const list = (counts: Record<string, number>): string =>
    Object.entries(counts)
      .map(([name, value]) => `${name} ${value}`)
      .join(", ");
  return (
    `${sum.runs} runs from seed ${first}, ${sum.hours.toFixed(1)} cluster-hours in ${((now() - started) / 1000).toFixed(0)} s\n` +
    `faults: ${list(sum.faults)}\ncounts: ${list(sum.counts)}`
  );
}

function fail(seed: number, { plan, violation, atMs, story }: Outcome): void {
  if (values.story || values.verbose) process.stdout.write(`${story.join("\n")}\n`);
  const minutes =
    (values.minutes === undefined && values.fraction === "1"
      ? ""
      : ` --minutes ${values.minutes ?? plan.durationMs / 60_000}`) +
    (values.failover ? " --failover" : "") +
    (values.partial ? " --partial" : "") +
    (values.losses ? " --losses" : "") +
    (values.bursts ? " --bursts" : "") +
    (values["go-client"] ? " --go-client" : "") +
    (values["one-offs"] ? " --one-offs" : "") +
    (values.certificates ? " --certificates" : values.services ? " --services" : "");
  process.stdout.write(
    `seed ${seed} at ${atMs} ms: ${violation}\nreplay: npm run sim -- --one --seed ${seed}${minutes} --story; smaller: npm run sim -- --shrink --seed ${seed}${minutes}\n`,
  );
  process.exit(1);
}
