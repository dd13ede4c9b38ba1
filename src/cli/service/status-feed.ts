/** The statuses of several services, from one request that waits for any of them to change. */
import { setTimeout as sleep } from "node:timers/promises";
import type { ServiceStatus } from "../../apps/services/core/views.ts";
import { serviceLimits } from "../../apps/spec/spec.ts";
import type { ApiClient } from "../client.ts";
import { pollStatus } from "../earlier-servers/statuses.ts";
import { throughOutage } from "../response-errors.ts";

/** The readers also have deadlines to check. */
const waitMs = 2000;
/** Between two requests, so that a busy rollout does not keep the leader busy. */
const pauseMs = { min: 50, perService: 10 } as const;

export class StatusFeed {
  readonly #names: readonly string[];
  readonly #client: ApiClient;
  readonly #startedAt = performance.now();
  #latest: { readonly services: readonly ServiceStatus[]; readonly cursor: number } | null = null;
  /** The services whose reader has had the latest response. */
  readonly #seen = new Set<string>();
  #request: Promise<void> | null = null;

  constructor(names: readonly string[], client: ApiClient) {
    this.#names = names.slice(0, serviceLimits.servicesPerDeploy);
    this.#client = client;
  }

  /** Returns at once the first time, and then after a change or a short wait. Null if the service does not exist. */
  async next(name: string): Promise<ServiceStatus | null> {
    const isRepeat = this.#seen.has(name);
    if (isRepeat || !this.#latest) {
      this.#request ??= this.#fetch();
      await this.#request;
    }
    this.#seen.add(name);
    if (this.#latest && this.#names.includes(name))
      return this.#latest.services.find((each) => each.name === name) ?? null;
    const pace = { followed: this.#names.length, elapsedMs: performance.now() - this.#startedAt };
    return pollStatus(name, this.#client, isRepeat ? pace : null);
  }

  /** After an error response it is not called again: the server or a new leader may be too old, and `pollStatus` works with all. */
  async #fetch(): Promise<void> {
    if (this.#latest) await sleep(Math.max(pauseMs.min, this.#names.length * pauseMs.perService));
    const query = { services: this.#names.join(","), after: this.#latest?.cursor, wait: waitMs };
    this.#latest = await throughOutage(() => this.#client.optional("GET /argosy/v1/rollouts", { query }));
    if (!this.#latest) return;
    this.#seen.clear();
    this.#request = null;
  }
}
