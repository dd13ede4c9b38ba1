/** The statuses of several services, from one request that waits for any of them to change. */
import { setTimeout as sleep } from "node:timers/promises";
import type { ServiceStatus } from "../../apps/rollout/controller/core/views/views.ts";
import { serviceLimits } from "../../apps/spec/model/spec.ts";
import type { ApiClient } from "../client.ts";
import { hasStatus, throughOutage } from "../response-errors.ts";

/** The readers also have deadlines to check. */
const waitMs = 2000;
/** Between two requests, so that a busy rollout does not keep the leader busy. */
const pauseMs = { min: 50, perService: 10 } as const;
const pollMs = 500;

interface Statuses {
  readonly services: readonly ServiceStatus[];
  readonly cursor: number;
}

/** Waits for a change after the cursor `after`. It polls instead while the leader has too many waiting clients. */
export function awaitStatuses(
  query: { services: string; after: number | undefined; wait: number },
  client: ApiClient,
): Promise<Statuses> {
  return throughOutage(async () => {
    try {
      return await client.call("GET /argosy/v1/rollouts", { query });
    } catch (error) {
      if (!hasStatus(error, 429)) throw error;
      await sleep(pollMs);
      return client.call("GET /argosy/v1/rollouts", { query: { services: query.services } });
    }
  });
}

export class StatusFeed {
  readonly #batches = new Map<string, Batch>();

  constructor(names: readonly string[], client: ApiClient) {
    for (let at = 0; at < names.length; at += serviceLimits.servicesPerDeploy) {
      const some = names.slice(at, at + serviceLimits.servicesPerDeploy);
      const batch = new Batch(some, client);
      for (const name of some) this.#batches.set(name, batch);
    }
  }

  /** Returns at once the first time, and then after a change or a short wait. Null if the service does not exist. */
  next(name: string): Promise<ServiceStatus | null> {
    return this.#batches.get(name)!.next(name);
  }
}

/** As many services as one request may name. */
class Batch {
  readonly #names: readonly string[];
  readonly #client: ApiClient;
  #latest: Statuses | null = null;
  /** The services whose reader has had the latest response. */
  readonly #seen = new Set<string>();
  #request: Promise<void> | null = null;

  constructor(names: readonly string[], client: ApiClient) {
    this.#names = names;
    this.#client = client;
  }

  async next(name: string): Promise<ServiceStatus | null> {
    if (this.#seen.has(name) || !this.#latest) {
      this.#request ??= this.#fetch();
      await this.#request;
    }
    this.#seen.add(name);
    return this.#latest!.services.find((each) => each.name === name) ?? null;
  }

  async #fetch(): Promise<void> {
    if (this.#latest) await sleep(Math.max(pauseMs.min, this.#names.length * pauseMs.perService));
    const query = { services: this.#names.join(","), after: this.#latest?.cursor, wait: waitMs };
    this.#latest = await awaitStatuses(query, this.#client);
    this.#seen.clear();
    this.#request = null;
  }
}
