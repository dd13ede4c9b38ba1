/**
 * Schedules the long reads of a member. They share one time slice per event-loop iteration, so a hundred large ranges block the loop
 * no longer than a few do. A read that completes in its first slice is never queued.
 */
import type { CancelSignal } from "../../../base/cancel.ts";
import { runSlice } from "../../../base/time-slice.ts";
import type { TurnBudget } from "../../../base/turn-budget.ts";
import { KvError } from "../../state/errors.ts";

/** The time slice of all jobs together. The last step may add 1 ms; the event loop may be blocked for 10 ms at most. */
const mostMs = 4;
/** The slice when other client work has used up the iteration's budget. */
const leastMs = 1;
/** The slice of a job on arrival: enough for nearly every range. */
const firstMs = 1;
/** With this many jobs queued, a new job gets only one step on arrival. Otherwise each arrival would block the loop longer. */
const firstWaitingMax = 4;

/** Polled before each slice. */
type Abortable = Pick<CancelSignal, "aborted">;

interface Job {
  /** Runs until the deadline. True once the job has settled. */
  readonly work: (deadline: number) => boolean;
}

export class Slices {
  readonly #clock: { now(): number };
  readonly #budget: TurnBudget;
  #jobs: Job[] = [];
  #turn: NodeJS.Immediate | undefined;

  /** `now` is in milliseconds, with fractions. */
  constructor(modules: { now: () => number; turn: TurnBudget }) {
    this.#clock = { now: modules.now };
    this.#budget = modules.turn;
  }

  /** Jobs that wait for their next slice. */
  get waiting(): number {
    return this.#jobs.length;
  }

  /** Runs `steps` to the end, within the call if the work is small. Rejects with what the work throws, or `kv.canceled`. */
  async run<Result>(steps: Generator<void, Result>, signal?: Abortable): Promise<Result> {
    return (await this.next(steps, { signal })).value as Result;
  }

  /**
   * Runs `steps` until it yields a chunk (any value but null or undefined) or ends. Request every chunk after the first as `queued`:
   * a fast reader would otherwise get all its chunks in one event-loop iteration.
   */
  next<Chunk, Result>(
    steps: Generator<Chunk, Result>,
    { signal, turn = "now" }: { signal?: Abortable | undefined; turn?: "now" | "queued" } = {},
  ): Promise<IteratorResult<NonNullable<Chunk>, Result>> {
    return new Promise((resolve, reject) => {
      const work = (deadline: number): boolean => {
        try {
          if (signal?.aborted) {
            steps.return(undefined as never);
            reject(new KvError("kv.canceled"));
            return true;
          }
          const result = runSlice(steps, deadline, this.#clock);
          if (result !== null) resolve(result);
          return result !== null;
        } catch (error) {
          reject(error);
          return true;
        }
      };
      const first = this.#jobs.length < firstWaitingMax ? this.#budget.until(firstMs, 0) : 0;
      if (turn === "queued" || !work(first)) this.#add({ work });
    });
  }

  #add(job: Job): void {
    this.#jobs.push(job);
    this.#turn ??= setImmediate(() => this.#runTurn());
  }

  /** Divides the slice among the jobs in order of arrival. Jobs that got no share go first next time. */
  #runTurn(): void {
    this.#turn = undefined;
    const jobs = this.#jobs;
    this.#jobs = [];
    const end = this.#budget.until(mostMs, leastMs);
    let served = 0;
    const unfinished: Job[] = [];
    for (; served < jobs.length && this.#clock.now() < end; served++) {
      const share = (end - this.#clock.now()) / (jobs.length - served);
      if (!jobs[served]!.work(this.#clock.now() + share)) unfinished.push(jobs[served]!);
    }
    this.#jobs = [...jobs.slice(served), ...this.#jobs, ...unfinished];
    if (this.#jobs.length > 0) this.#turn ??= setImmediate(() => this.#runTurn());
  }
}
