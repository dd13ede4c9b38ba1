/**
 * Load with a memory: clients as small programs over KvClient, which record what they asked and what they were told. They
 * do no I/O and read no clock but the one they are given, so the same clients run in the simulation (virtual time, a Member in
 * this process as KvClient) and against real processes (client).
 *
 * A run, for the simulation and the chaos test alike:
 *
 *   const workload = startWorkload({ seed, clients: 8 }, { clock, kvOf: (client) => ... });
 *   ... faults, while time passes ...
 *   await workload.stop();                 // no new operation begins; those under way end, within `timeoutMs` each
 *   ... heal everything; `const healedMs = clock.now()` ...
 *   const finished = await workload.finish({ healedMs, withinMs: 60_000 });   // reads all, lets the watchers catch up, leases go
 *   const report = checkHistory(workload.history());        // test/checker/check.ts; report.violations.length === 0
 *   // on failure: write linesOf(workload.history()) to a file (checker/history.ts); `node test/checker/run.ts FILE` judges it again
 *
 * `finished` says in words what did not come to pass in time (no final read, a watcher that did not catch up): a failure of
 * liveness. In virtual time, let time pass while these promises are awaited.
 *
 * Client number i does program `programs[i % programs.length]`, and one more client of its own watches everything. Each client
 * has its own chance, from (seed, number): with `only`, the others are left out and those that remain draw the same numbers
 * (for shrinking).
 */
import type { Clock } from "../../src/base/ports.ts";
import type { KvClient } from "../../src/store/state/kv.ts";
import { defaultFacts, type History, type RunFacts } from "../checker/history.ts";
import type { Call, End } from "../checker/operation.ts";
import { seededRandom } from "../support/random.ts";
import { type Finished, finishWorkload } from "./finish.ts";
import { keyPrefix, laws } from "./keys.ts";
import { type ProgramName, programs } from "./programs/programs.ts";
import { Recorder } from "./recorder.ts";
import { Session } from "./session.ts";
import { Watcher } from "./watcher.ts";

export interface WorkloadOptions {
  readonly seed: number;
  /** How many clients, besides the one that watches everything. */
  readonly clients: number;
  /** The numbers of the clients that take part; absent: all. */
  readonly only?: readonly number[];
  /** What they do, in turn; absent: everything that there is. */
  readonly programs?: readonly ProgramName[];
  /** A client gives an operation up after this long; its end is then unknown. Default 5000. */
  readonly timeoutMs?: number;
  /** A client waits between operations: uniform in this span. Default 0 to 100. */
  readonly thinkMs?: readonly [low: number, high: number];
  /** What a lease holder asks for; the store may raise it. Default 5. */
  readonly leaseTtlSeconds?: number;
  /** A watcher that hears nothing for this long, though it asks, opens its stream anew. Default 10000. */
  readonly watchSilenceMs?: number;
  /** Whether every eighth value is large enough for the value files of a real database. */
  readonly largeValues?: boolean;
}

export interface WorkloadModules {
  readonly clock: Clock;
  /**
   * Where client `client` would turn now; null: nowhere. Asked before every operation, so that clients can move. Number
   * `clients` is the one that watches everything.
   */
  readonly kvOf: (client: number) => KvClient | null;
  /** Sends the requests of the clients' programs instead of `kvOf`, which still serves watchers and the final reads. */
  readonly send?: ((client: number, call: Call) => Promise<End>) | undefined;
}

export interface Workload {
  /** Operations that have ended, by how. */
  readonly counts: { readonly ok: number; readonly refused: number; readonly unknown: number };
  /** Everything recorded so far. Operations under way count as of unknown end. */
  history(facts?: Partial<RunFacts>): History;
  /** No operation begins any more; resolves when none is under way and no program runs. Watchers go on. */
  stop(): Promise<void>;
  /**
   * After `stop`, in a healed cluster: a last read of everything, watchers caught up, forgotten leases gone. Then closes the watchers.
   * Never rejects.
   */
  finish(options: { healedMs: number; withinMs: number }): Promise<Finished>;
  /** Gives everything up at once, for a run that has failed. */
  abandon(): void;
}

export function startWorkload(options: WorkloadOptions, modules: WorkloadModules): Workload {
  const { clients, timeoutMs = 5000, thinkMs = [0, 100], leaseTtlSeconds = 5 } = options;
  const { watchSilenceMs = 10_000 } = options;
  const { clock, kvOf, send } = modules;
  const recorder = new Recorder({ clock });
  const names = options.programs ?? (Object.keys(programs) as ProgramName[]);
  const sessions: Session[] = [];
  const running: Promise<void>[] = [];
  let healedMs: number | undefined;
  const sessionOf = (number: number, name: string): Session => {
    const random = seededRandom(Math.imul(options.seed, 0x01000193) ^ (number + 1));
    const session = new Session(
      {
        name,
        number,
        timeoutMs,
        thinkMs,
        leaseTtlSeconds,
        watchSilenceMs,
        largeValues: options.largeValues === true,
      },
      {
        clock,
        recorder,
        random,
        kv: () => kvOf(number),
        send: send && number < clients ? (call) => send(number, call) : undefined,
      },
    );
    sessions.push(session);
    return session;
  };
  const everything = new Watcher({ key: "\0", end: "\0", start: 1 }, sessionOf(clients, "watch-all"));
  for (let number = 0; number < clients; number++) {
    if (options.only && !options.only.includes(number)) continue;
    const name = names[number % names.length]!;
    const session = sessionOf(number, `${name}-${number}`);
    running.push(programs[name](session));
  }
  const abandon = (): void => {
    for (const session of sessions) session.abandon();
  };
  return {
    counts: recorder.counts,
    history: (facts = {}) =>
      recorder.history({ ...defaultFacts, prefix: keyPrefix, laws, healedMs, ...facts }),
    async stop() {
      for (const session of sessions) session.stop();
      await Promise.all(running);
    },
    async finish(limits) {
      healedMs = limits.healedMs;
      const finished = await finishWorkload(
        { untilMs: clock.now() + limits.withinMs },
        { sessions, everything, reader: sessionOf(clients, "last") },
      );
      abandon();
      return finished;
    },
    abandon,
  };
}
