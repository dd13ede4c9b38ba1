/** Reads the requests that HAProxy has finished since the previous reading. */
import { failureVariable } from "../core/names.ts";
import { type Activity, parseFailures, parseTallies } from "../core/output.ts";
import type { RequestTally, Tallies } from "../core/state.ts";
import type { RuntimeApi } from "./runtime-api.ts";

const none: RequestTally = { requests: 0, failures: 0, distinctFailures: 0, definiteFailures: 0 };

export class Meter {
  readonly #api: RuntimeApi;
  #activity: Activity | null = null;
  #totals: Tallies = new Map();

  constructor(api: RuntimeApi) {
    this.#api = api;
  }

  /** Sends no command to an idle proxy. Rejects with ProxyError. */
  async read(activity: Activity): Promise<Tallies> {
    const added = new Map<string, RequestTally>();
    const isSameWorker = activity.pid === this.#activity?.pid;
    if (isSameWorker && activity.responses === this.#activity?.responses) return added;
    const before: Tallies = isSameWorker ? this.#totals : new Map();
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
        });
    }
    [this.#activity, this.#totals] = [activity, totals];
    return added;
  }

  async #readTotals(before: Tallies): Promise<Tallies> {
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
