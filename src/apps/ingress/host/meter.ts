/** Reads the requests that HAProxy has finished since the previous reading. */
import { failureVariable } from "../core/names.ts";
import { type Activity, parseFailures, parseTallies, type StatCounts } from "../core/output.ts";
import type { RequestTally, Tallies } from "../core/state.ts";
import type { RuntimeApi } from "./runtime-api.ts";

type Reading = RequestTally & StatCounts;
type Readings = ReadonlyMap<string, Reading>;

const none: Reading = {
  requests: 0,
  failures: 0,
  distinctFailures: 0,
  definiteFailures: 0,
  responseErrors: 0,
};

export class Meter {
  readonly #api: RuntimeApi;
  #activity: Activity | null = null;
  #totals: Readings = new Map();

  constructor(api: RuntimeApi) {
    this.#api = api;
  }

  /** Sends no command to an idle proxy. Rejects with ProxyError. */
  async read(activity: Activity): Promise<Tallies> {
    const added = new Map<string, Reading>();
    const isSameWorker = activity.pid === this.#activity?.pid;
    if (isSameWorker && activity.responses === this.#activity?.responses) return added;
    const before: Readings = isSameWorker ? this.#totals : new Map();
    const totals = await this.#readTotals(before);
    // The requests of an adopted worker may be of any age.
    for (const [key, total] of this.#activity ? totals : []) {
      const known = before.get(key) ?? none;
      // A server that was deleted and added again counts from zero.
      const start = known.requests > total.requests ? none : known;
      if (total.requests > start.requests)
        added.set(key, {
          requests: total.requests - start.requests,
          failures: Math.max(0, total.failures - start.failures),
          distinctFailures: Math.max(0, total.distinctFailures - start.distinctFailures),
          definiteFailures: Math.max(0, total.definiteFailures - start.definiteFailures),
          responseErrors: Math.max(0, total.responseErrors - start.responseErrors),
        });
    }
    [this.#activity, this.#totals] = [activity, totals];
    return withoutDoubleCounts(added, activity.countsErrorsOnce ? 0 : 1 / 2);
  }

  async #readTotals(before: Readings): Promise<Readings> {
    const counts = [...parseTallies(await this.#api.worker("show stat -1 6 -1"))];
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

/**
 * HAProxy 3.0 and 3.2 count two response errors if a server closes without a response. The client gets one 502, so the errors of a
 * backend's servers are scaled down to its responses with 502 to 504. That number is an estimate, because `definiteFailures` is read
 * after the other counts, so no more than `shareMax` of the errors are dropped.
 */
function withoutDoubleCounts(added: Readings, shareMax: number): Tallies {
  const tallies = new Map<string, RequestTally>();
  for (const [backend, rows] of Map.groupBy(added, ([key]) => key.split("/")[0]!)) {
    const { failures, definiteFailures } = added.get(backend) ?? none;
    const errors = rows.reduce((sum, [, { responseErrors }]) => sum + responseErrors, 0);
    const excessShare = Math.min(
      shareMax,
      Math.max(0, 1 - (failures - definiteFailures) / Math.max(1, errors)),
    );
    for (const [key, { responseErrors, ...tally }] of rows) {
      const excess = Math.floor(Math.min(responseErrors, tally.failures, tally.requests) * excessShare);
      tallies.set(key, { ...tally, requests: tally.requests - excess, failures: tally.failures - excess });
    }
  }
  return tallies;
}
