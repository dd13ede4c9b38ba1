/** Whether and how long a command waits for a unit, and how often it looks (fleet.md 2.3). */
import { setTimeout as sleep } from "node:timers/promises";
import type { Arguments } from "../command.ts";
import { durationMs } from "../duration.ts";
import { CliError, failure, usageError } from "../errors.ts";

/** The first looks come quickly, since most units are there in no time; later ones so that a hundred waiting commands do not matter. */
const firstMs = 5;
const everyMs = 100;
/** What one pause is longer than that before, once the quick looks are over. */
const growth = 1.5;
const quickLooks = 16;

/** How long an agent may be away, to restart or without a leader, while somebody waits for what the cluster does meanwhile. */
const awayMs = 30_000;

export class Patience {
  readonly block: boolean;
  /** Whether a unit that has ended well was started. fleetctl says no. */
  readonly mayEnd: boolean;
  /** Whether messages name a machine by its host name. fleetctl prints the ID. */
  readonly usesNames: boolean;
  readonly #end: number;
  readonly #text: string;
  #pauseMs = firstMs;
  #looks = 0;

  constructor(given: Arguments) {
    this.block = !given.flag("no-block");
    this.mayEnd = given.program !== "fleetctl";
    this.usesNames = given.program !== "fleetctl";
    const usual = given.program === "fleetctl" ? "0" : "60s";
    this.#text = attemptsText(given.maybe("block-attempts") ?? "0") ?? given.maybe("timeout") ?? usual;
    const limit = durationMs("timeout", this.#text);
    this.#end = limit === 0 ? Number.POSITIVE_INFINITY : performance.now() + limit;
  }

  /** Sleeps until the next look; throws `cli.failed` with what is still missing when the time is up. */
  async next(missing: () => string): Promise<void> {
    if (performance.now() >= this.#end)
      throw failure(`${missing()} after ${this.#text}; the cluster will keep trying`);
    await sleep(this.#pauseMs);
    if (++this.#looks > quickLooks) this.#pauseMs = Math.min(everyMs, this.#pauseMs * growth);
  }

  /** The answer to a request that may be sent twice; it is sent again while the agent is away for a moment. */
  async answer<Answer>(request: () => Promise<Answer>): Promise<Answer> {
    for (const end = Math.min(this.#end, performance.now() + awayMs); ; ) {
      try {
        return await request();
      } catch (error) {
        if (!isAway(error) || performance.now() >= end) throw error;
        await sleep(everyMs);
      }
    }
  }
}

function isAway(error: unknown): boolean {
  if (!(error instanceof CliError)) return false;
  const { detail } = error;
  return detail.code === "cli.unreachable" || (detail.code === "cli.refused" && detail.status >= 500);
}

/** fleetctl's attempts are two seconds each; 0 is no limit of theirs. Throws `cli.usage`. */
function attemptsText(attempts: string): string | undefined {
  if (!/^\d{1,9}$/.test(attempts))
    throw usageError(`--block-attempts: "${attempts}" is not a number of attempts`);
  return Number(attempts) === 0 ? undefined : `${2 * Number(attempts)}s`;
}
