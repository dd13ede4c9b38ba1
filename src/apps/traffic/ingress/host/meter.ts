/** Reads the requests that have succeeded or failed since the previous reading. */
import { HangLog, parsePaths } from "../core/hangs.ts";
import { failureVariable } from "../core/names.ts";
import { type Activity, parseFailures, parseTallies } from "../core/output.ts";
import { noRequests, type Tallies } from "../core/state.ts";
import { type Reading, type Readings, TallyLog } from "../core/tallies.ts";
import type { RuntimeApi } from "./runtime-api.ts";

const none: Reading = { ...noRequests, backendId: "", started: 0, responseErrors: 0 };

export class Meter {
  readonly #api: RuntimeApi;
  readonly #tallies = new TallyLog();
  #hangs = new HangLog();
  #activity: Activity | null = null;
  #totals: Readings = new Map();

  constructor(api: RuntimeApi) {
    this.#api = api;
  }

  /** Sends no command to an idle proxy. Rejects with ProxyError. */
  async read(activity: Activity, now: number, wallMs: number): Promise<Tallies> {
    const isSameWorker = activity.pid === this.#activity?.pid;
    if (isSameWorker && activity.events === this.#activity?.events && !this.#hangs.isWaiting)
      return new Map();
    const before: Readings = isSameWorker ? this.#totals : new Map();
    const output = await this.#api.worker("show stat -1 6 -1", ...this.#hangs.commands);
    const totals = await this.#readTotals(output, before);
    // The requests of an adopted worker may be of any age.
    const start = this.#activity ? before : totals;
    const added = new Map(Array.from(totals, ([key, total]) => [key, difference(total, start.get(key))]));
    if (!isSameWorker) this.#hangs = new HangLog();
    const hangs = this.#hangs.update(parsePaths(output, wallMs), now);
    [this.#activity, this.#totals] = [activity, totals];
    return this.#tallies.update(
      withoutDoubleCounts(added, activity.countsErrorsOnce ? 0 : 1 / 2),
      hangs,
      now,
    );
  }

  async #readTotals(output: string, before: Readings): Promise<Readings> {
    const counts = [...parseTallies(output)];
    const names = new Map(
      counts
        .filter(
          ([key, { failures }]) => !key.includes("/") && failures !== (before.get(key) ?? none).failures,
        )
        .map(([backend]) => [backend, failureVariable(backend)]),
    );
    const values = parseFailures(
      await this.#api.worker(...[...names.values()].map((name) => `get var ${name}`)),
    );
    return new Map(
      counts.map(([key, each]) => {
        const known = before.get(key) ?? none;
        const [distinctFailures = known.distinctFailures, definiteFailures = known.definiteFailures] =
          values.get(names.get(key) ?? "") ?? [];
        return [key, { ...each, distinctFailures, definiteFailures }];
      }),
    );
  }
}

function difference(total: Reading, known = none): Reading {
  // A server that was deleted and added again counts from zero.
  const start = known.requests > total.requests ? none : known;
  const added = (field: Exclude<keyof Reading, "backendId">): number =>
    Math.max(0, total[field] - start[field]);
  return {
    backendId: total.backendId,
    started: added("started"),
    requests: added("requests"),
    failures: added("failures"),
    distinctFailures: added("distinctFailures"),
    definiteFailures: added("definiteFailures"),
    connectErrors: added("connectErrors"),
    responseErrors: added("responseErrors"),
  };
}

/**
 * HAProxy 3.0 and 3.2 count two response errors if a server closes without a response. The client gets one 502, so the errors of a
 * backend's servers are scaled down to its responses with 502 to 504. That number is an estimate, because `definiteFailures` is read
 * after the other counts, so no more than `shareMax` of the errors are dropped.
 */
function withoutDoubleCounts(added: Readings, shareMax: number): Readings {
  const tallies = new Map<string, Reading>();
  for (const [backend, rows] of Map.groupBy(added, ([key]) => key.split("/")[0]!)) {
    const { failures, definiteFailures } = added.get(backend) ?? none;
    const errors = rows.reduce((sum, [, { responseErrors }]) => sum + responseErrors, 0);
    const excessShare = Math.min(
      shareMax,
      Math.max(0, 1 - (failures - definiteFailures) / Math.max(1, errors)),
    );
    for (const [key, tally] of rows) {
      const excess = Math.floor(Math.min(tally.responseErrors, tally.failures, tally.requests) * excessShare);
      tallies.set(key, { ...tally, requests: tally.requests - excess, failures: tally.failures - excess });
    }
  }
  return tallies;
}
