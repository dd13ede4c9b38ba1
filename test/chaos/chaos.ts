/**
 * One run: a cluster, clients, the plan of the seed, and at the end the judgement. The same on every site; what differs is
 * which faults a site can make.
 */
import { mkdir, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { type Logger, silent } from "../../src/base/ports.ts";
import { systemClock } from "../../src/host/clock.ts";
import { RemoteKv } from "../../src/store/client/remote-kv.ts";
import { type History, linesOf } from "../checker/history.ts";
import { until } from "../support/until.ts";
import {
  startWorkload,
  type Workload,
  type WorkloadModules,
  type WorkloadOptions,
} from "../workload/workload.ts";
import { Injector } from "./injector.ts";
import { Meter } from "./meter.ts";
import { Operator } from "./operator.ts";
import { describePlanned, makePlan, type PlannedFault } from "./plan.ts";
import type { Companions, Site } from "./site.ts";
import { judge, type Verdict } from "./verdict.ts";

export interface ChaosOptions {
  readonly seed: number;
  readonly durationMs: number;
  /** Voters at the start; the site has one slot more. */
  readonly voters: number;
  readonly clients: number;
  /** Where a failed run's history, plan, logs and data go. */
  readonly keepIn: string;
  /** How the run is called again; for the report. */
  readonly again: string;
  /** Lines of the plan that are carried out, by number; absent: all. For finding the few that a failure needs. */
  readonly only?: readonly number[];
}

/** Clients to use instead of the project's own. The watcher and the final reads still use that one. */
export type ChaosClients = Pick<WorkloadOptions, "programs" | "thinkMs"> & Pick<WorkloadModules, "send">;

export interface ChaosModules {
  readonly site: Site;
  /** A line of progress. */
  readonly print: (line: string) => void;
  readonly logger?: Logger;
  /** Called once the cluster has a leader. */
  readonly startClients?: () => Promise<ChaosClients>;
}

export interface ChaosResult extends Verdict {
  readonly operations: Workload["counts"];
  readonly history: History;
  /** Faults that were carried out, by kind. */
  readonly faults: ReadonlyMap<string, number>;
  readonly skipped: ReadonlyMap<string, number>;
  /** Longest time without an acknowledged operation, in milliseconds. */
  readonly silenceMs: number;
}

/** After the faults, the cluster has this long to answer again. This is a busy machine's bound, not a promise. */
const recoverWithinMs = 240_000;
const finishWithinMs = 240_000;
const printedProblemsMax = 10;
const requestTimeoutMs = 5_000;
/** On a busy machine the leader may change once more after the faults, and gives every lease its whole time again. */
const leaseLingerMs = 60_000;

/** Runs it. What goes wrong with the cluster is in the verdict; a rejection means that the site itself failed. */
export async function runChaos(options: ChaosOptions, modules: ChaosModules): Promise<ChaosResult> {
  const { seed, durationMs, voters, clients } = options;
  const { site, print, logger = silent } = modules;
  const whole = makePlan({ seed, durationMs, voters, can: site.can });
  const plan = options.only ? whole.filter((_, line) => options.only!.includes(line)) : whole;
  print(`plan of seed ${seed}: ${plan.length} faults in ${Math.round(durationMs / 1000)} s`);
  for (const [line, fault] of plan.entries())
    print(`  ${String(line).padStart(3)} ${describePlanned(fault)}`);

  const story: string[] = [];
  const tell = (atMs: number, text: string): void => {
    const line = `${(atMs / 1000).toFixed(3).padStart(8)} s  ${text}`;
    story.push(line);
    print(line);
  };
  const operator = new Operator({ site, logger });
  const kvs = clientsOf(options, site, logger);
  try {
    await startVoters(site, operator, voters);
    const companions = await site.accompany?.();
    const { send, ...mix } = (await modules.startClients?.()) ?? {};
    const workload = startWorkload(
      { seed, clients, largeValues: true, ...mix },
      { clock: systemClock, send, kvOf: (client) => kvs[client % kvs.length]! },
    );
    const startMs = performance.now();
    const meter = new Meter(workload, (text) => tell(performance.now() - startMs, text));
    const injector = new Injector({ plan, voters, durationMs }, { site, operator, report: tell });
    try {
      const length = new Promise((resolve) => setTimeout(resolve, durationMs));
      await Promise.all([injector.run(startMs), length]);
    } finally {
      meter.stop();
    }
    tell(performance.now() - startMs, "all faults have ended");
    const verdict = await conclude({
      operator,
      companions,
      voters,
      workload,
      tell: (text) => tell(performance.now() - startMs, text),
    });
    const result = {
      ...verdict,
      operations: { ...workload.counts },
      history: workload.history(),
      faults: injector.done,
      skipped: injector.skipped,
      silenceMs: meter.silenceMs,
    };
    for (const problem of verdict.problems.slice(0, printedProblemsMax))
      tell(performance.now() - startMs, `PROBLEM: ${problem}`);
    if (verdict.problems.length > 0) await keep(options, { site, workload, plan, story, print });
    return result;
  } finally {
    operator.close();
    for (const kv of kvs) kv.close();
  }
}

/** The first members, started at once; resolves when a leader is known. */
async function startVoters(site: Site, operator: Operator, voters: number): Promise<void> {
  const slots = Array.from({ length: voters }, (_, slot) => slot);
  const initialCluster = slots.map((slot) => `${site.name(slot)}=${site.peerUrl(slot)}`).join(",");
  await Promise.all(slots.map((slot) => site.start(slot, { initialCluster, state: "new" })));
  await until(
    "all members answer and one leads",
    async () => (await operator.standings()).length === voters && (await operator.leader()) !== undefined,
    { withinMs: recoverWithinMs, everyMs: 100 },
  );
}

/**
 * The ways that clients go, in turn: to one member alone, so that each member's answers are judged even while the others could
 * answer better; and to all of them, as a careful client does.
 */
function clientsOf({ voters, clients }: ChaosOptions, site: Site, logger: Logger): RemoteKv[] {
  const urls = Array.from({ length: voters }, (_, slot) => site.clientUrl(slot));
  return Array.from({ length: clients + 1 }, (_, client) => {
    const first = client % voters;
    const endpoints =
      client % 2 === 0 && client < clients ? [urls[first]!] : [...urls.slice(first), ...urls.slice(0, first)];
    return new RemoteKv({ endpoints, requestTimeoutMs }, { clock: systemClock, logger });
  });
}

/** Repairs the membership, waits until the cluster answers, lets the clients finish, and judges. */
async function conclude(given: {
  operator: Operator;
  voters: number;
  workload: Workload;
  companions: Companions | undefined;
  tell: (text: string) => void;
}): Promise<Verdict> {
  const { operator, voters, workload, companions, tell } = given;
  const problems: string[] = [];
  const attempt = async (what: string, act: () => Promise<unknown>): Promise<void> => {
    try {
      await act();
    } catch (error) {
      problems.push(`${what}: ${(error as Error).message}`);
      tell(problems.at(-1)!);
    }
  };
  await attempt("repair of the membership", () => operator.repair(voters));
  await attempt("alarms", async () => {
    const disarmed = await operator.disarm();
    if (disarmed > 0) tell(`${disarmed} alarms taken back`);
  });
  await attempt("recovery", () =>
    until(
      "all members answer, and all name one leader",
      async () => {
        const standings = await operator.standings();
        const leaders = new Set(standings.map(({ status }) => status.leader));
        return standings.length === voters && leaders.size === 1 && !leaders.has(0n);
      },
      { withinMs: recoverWithinMs, everyMs: 200 },
    ),
  );
  tell("the cluster is whole again; clients finish");
  await workload.stop();
  tell("no client has anything under way");
  const finished = await workload.finish({ healedMs: systemClock.now(), withinMs: finishWithinMs });
  tell("the clients have finished; judging");
  const verdict = await judge({ history: workload.history({ leaseLingerMs }), finished, operator, voters });
  const beside = await companions?.judge();
  return {
    problems: [...problems, ...verdict.problems, ...(beside?.problems ?? [])],
    judged: beside ? `${verdict.judged}; ${beside.judged}` : verdict.judged,
  };
}

/** Everything that one needs to look into a failure. */
async function keep(
  { keepIn, again, seed }: ChaosOptions,
  given: {
    site: Site;
    workload: Workload;
    plan: readonly PlannedFault[];
    story: readonly string[];
    print: (line: string) => void;
  },
): Promise<void> {
  await mkdir(keepIn, { recursive: true });
  const history = [...linesOf(given.workload.history())].join("\n");
  await writeFile(join(keepIn, "history.jsonl"), `${history}\n`);
  await writeFile(join(keepIn, "plan.json"), `${JSON.stringify(given.plan, null, 1)}\n`);
  await writeFile(join(keepIn, "story.txt"), `${given.story.join("\n")}\n`);
  await given.site.keep(join(keepIn, "members"));
  given.print(`seed ${seed} FAILED; logs, data, plan and history are in ${keepIn}`);
  given.print(`  judge it again: node test/checker/run.ts ${join(keepIn, "history.jsonl")}`);
  given.print(`  run it again:   ${again}`);
}
