/** Delivers the outbox and the heartbeats. Each target has one request at a time, so one that hangs delays no other. */
import { utf8 } from "../../../../base/bytes.ts";
import { AgentError, messageOf } from "../../../../base/errors.ts";
import type { Clock, Logger } from "../../../../base/ports.ts";
import { ServiceError } from "../../../../cluster/records/core/service-error.ts";
import type { Secrets } from "../../../replicas/secrets/shell/store.ts";
import { type Attempt, type Message, secretOf, type Target, withAttempt } from "../core/state.ts";
import {
  errorOf,
  requestOf,
  retryDelayMs,
  type WebhookRequest,
  type WebhookResult,
} from "../core/webhooks.ts";
import type { AlertStore } from "./store.ts";

export interface SenderModules {
  readonly clusterId: string;
  readonly secrets: Pick<Secrets, "readInternal">;
  readonly post: (url: string, request: WebhookRequest) => Promise<WebhookResult>;
  readonly signal: AbortSignal;
  readonly clock: Clock;
  readonly logger: Logger;
}

interface Delivery {
  isBusy: boolean;
  nextAt: number;
  failures: number;
  /** A result that is not in the store yet. It is stored before the next request, so that a failed write repeats no message. */
  unsaved: Attempt | null;
  /** Heartbeats are not worth a write each. */
  lastSentAt: number | null;
}

const heartbeatMs = 60_000;
/** Longer than a request, whose result the previous leader may still store. */
const handoverMs = 15_000;

export class Sender {
  readonly #store: AlertStore;
  readonly #modules: SenderModules;
  readonly #firstAt: number;
  /** By the version of the target's secret, which never repeats. */
  readonly #deliveries = new Map<number, Delivery>();

  constructor(store: AlertStore, modules: SenderModules) {
    this.#store = store;
    this.#modules = modules;
    this.#firstAt = modules.clock.now() + handoverMs;
  }

  lastSentAt({ secretVersion, lastSentAt }: Target): number | null {
    return this.#deliveries.get(secretVersion)?.lastSentAt ?? lastSentAt;
  }

  /** Starts the requests that are due. */
  advance(): void {
    const { clock, logger } = this.#modules;
    const { targets, outbox } = this.#store.state;
    for (const version of this.#deliveries.keys())
      if (!targets.some(({ secretVersion }) => secretVersion === version)) this.#deliveries.delete(version);
    for (const target of targets) {
      const isHeartbeat = target.format === "heartbeat";
      const delivery = this.#deliveries.get(target.secretVersion) ?? {
        ...{ isBusy: false, failures: 0, unsaved: null, lastSentAt: null },
        nextAt: isHeartbeat ? 0 : this.#firstAt,
      };
      this.#deliveries.set(target.secretVersion, delivery);
      const hasWork = isHeartbeat || outbox.some(({ to }) => to.includes(target.name));
      if (delivery.isBusy || !(delivery.unsaved || (hasWork && clock.now() >= delivery.nextAt))) continue;
      delivery.isBusy = true;
      void this.#deliver(target, delivery)
        .catch((error: unknown) => {
          if (!(error instanceof AgentError)) throw error;
          logger.debug({ alert: target.name, problem: messageOf(error) }, "alert delayed by the store");
        })
        .finally(() => {
          delivery.isBusy = false;
        });
    }
  }

  /** Sends a test message, and returns the error if it fails. */
  async test(target: Target): Promise<string | null> {
    const error = errorOf(await this.#send(target, this.#emptyMessage()));
    await this.#save({ target, finished: null, error, wallMs: this.#wallMs() });
    return error;
  }

  async #deliver(target: Target, delivery: Delivery): Promise<void> {
    // The read also proves that the cluster has a quorum, which is what a heartbeat reports.
    if (!delivery.unsaved) await this.#store.refresh();
    if (!delivery.unsaved && !this.#modules.signal.aborted)
      delivery.unsaved = await (target.format === "heartbeat"
        ? this.#beat(target, delivery)
        : this.#sendNext(target, delivery));
    if (delivery.unsaved) await this.#save(delivery.unsaved);
    delivery.unsaved = null;
  }

  /** Returns what has to be stored. */
  async #beat(target: Target, delivery: Delivery): Promise<Attempt | null> {
    const startedAt = this.#modules.clock.now();
    const error = errorOf(await this.#send(target, this.#emptyMessage()));
    delivery.nextAt = startedAt + heartbeatMs;
    if (error === null) delivery.lastSentAt = this.#wallMs();
    return error === target.lastError ? null : { target, finished: null, error, wallMs: this.#wallMs() };
  }

  async #sendNext(target: Target, delivery: Delivery): Promise<Attempt | null> {
    const { clock, logger } = this.#modules;
    const message = this.#store.state.outbox.find(({ to }) => to.includes(target.name));
    if (!message) return null;
    const result = await this.#send(target, message);
    const [error, wallMs] = [errorOf(result), this.#wallMs()];
    const delayMs =
      error === null
        ? null
        : retryDelayMs(result, { failures: ++delivery.failures, ageMs: wallMs - message.time });
    if (delayMs !== null) {
      delivery.nextAt = clock.now() + delayMs;
      return error === target.lastError ? null : { target, finished: null, error, wallMs };
    }
    delivery.failures = 0;
    if (error === null) logger.info({ alert: target.name }, "alert sent");
    else logger.warn({ alert: target.name, problem: error }, "gave up sending an alert");
    return { target, finished: message.id, error: error && `${error} (a message was dropped)`, wallMs };
  }

  async #send({ name, format, secretVersion }: Target, message: Omit<Message, "to">): Promise<WebhookResult> {
    const { secrets, post, clusterId } = this.#modules;
    try {
      const url = utf8.decode(await secrets.readInternal(secretOf(name), secretVersion));
      return await post(url, requestOf(format, message, clusterId));
    } catch (error) {
      if (!(error instanceof ServiceError && error.code === "services.not-found")) throw error;
      return { failure: "its URL was lost with the cluster's secrets; remove the alert and add it again" };
    }
  }

  #save(attempt: Attempt): Promise<void> {
    return this.#store.update((state) => withAttempt(state, attempt), { survivesFullStore: true });
  }

  #emptyMessage(): Omit<Message, "to"> {
    return { id: 0, time: this.#wallMs(), firing: [], resolved: [], omitted: { firing: 0, resolved: 0 } };
  }

  #wallMs(): number {
    return Math.floor(this.#modules.clock.wallMs());
  }
}
