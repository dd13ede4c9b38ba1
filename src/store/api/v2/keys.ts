/**
 * /v2/keys (etcd.md 14.1 to 14.6): a request, however it came, to one call of the store and back. What a client may do is judged
 * there, as for v3; here it is only found out who it is.
 */
import { AssertionFailure } from "../../../base/assert.ts";
import { messageOf } from "../../../base/errors.ts";
import type { Clock, Logger } from "../../../base/ports.ts";
import { ShortLivedMap } from "../../../base/short-lived-map.ts";
import { KvError } from "../../state/errors.ts";
import type { Caller } from "../../state/kv.ts";
import type { V2Answer, V2Client, V2Event, V2WatchRequest } from "../../state/v2/v2-client.ts";
import { Outbox } from "../gateway/outbox.ts";
import { eventBytes, eventPieces, isLarge } from "./event-json.ts";
import type { KeysAnswer } from "./keys-answer.ts";
import { type KeysCall, type KeysRequest, readKeysRequest } from "./keys-request.ts";
import type { KeysStatistics } from "./keys-statistics.ts";
import { refusalOf } from "./refusal.ts";
import { TextWriter } from "./text-writer.ts";

/** What a request says of who sent it. */
export interface Credentials {
  /** The header, if there is one. */
  readonly authorization: string | undefined;
  /** Who the client's certificate says it is. */
  readonly certificateUser: string | null;
  /** The client's IP address. */
  readonly address?: string | undefined;
}

export interface Callers {
  /** Who calls; a promise only where a password has to be checked. Throws, or rejects with, KvError for wrong credentials. */
  identify(credentials: Credentials): Caller | Promise<Caller>;
}

export interface KeysModules {
  readonly v2: V2Client;
  readonly callers: Callers;
  readonly statistics: KeysStatistics;
  readonly clock: Clock;
  readonly logger: Logger;
}

/** One request until its answer. */
interface Exchange {
  readonly call: KeysCall;
  readonly credentials: Credentials;
  readonly answer: KeysAnswer;
  attempts: number;
}

/** Users or roles changed while a request was on its way; so often it is judged anew. */
const attemptsMax = 5;

export class Keys {
  readonly #modules: KeysModules;
  readonly #json = new TextWriter();
  /** What ends each request that waits for an event. */
  readonly #waiting = new ShortLivedMap<number, () => void>();
  #nextWaiting = 0;
  /** The event that was told last: a thousand may be waiting for the same. */
  #told: { readonly event: V2Event; readonly text: string } | null = null;

  constructor(modules: KeysModules) {
    this.#modules = modules;
  }

  /** Requests that wait for an event. */
  get watchers(): number {
    return this.#waiting.size;
  }

  /** Ends them, without an event: their clients ask again, elsewhere. */
  close(): void {
    for (const end of this.#waiting.values()) end();
  }

  serve(request: KeysRequest, credentials: Credentials, answer: KeysAnswer): void {
    let call: KeysCall;
    try {
      call = readKeysRequest(request);
    } catch (error) {
      this.#refuse(error, answer);
      return;
    }
    this.#try({ call, credentials, answer, attempts: 0 });
  }

  /** Without async functions from here to the store: of each request they would be a tenth of the garbage. */
  #try(exchange: Exchange): void {
    exchange.attempts++;
    try {
      const caller = this.#modules.callers.identify(exchange.credentials);
      if (caller instanceof Promise) this.#after(caller, exchange, this.#ask);
      else this.#ask(caller, exchange);
    } catch (error) {
      this.#failed(error, exchange);
    }
  }

  #ask(caller: Caller, exchange: Exchange): void {
    const { v2 } = this.#modules;
    const { call, answer } = exchange;
    if (call.type === "watch") {
      this.#after(this.#watch(call.watch, caller, answer), exchange, () => {});
      return;
    }
    const options = { caller, memory: answer.memory };
    const asked = call.type === "get" ? v2.get(call.get, options) : v2.change(call.change, options);
    if (asked instanceof Promise) this.#after(asked, exchange, this.#answer);
    else this.#answer(asked, exchange);
  }

  /** Goes on with the method `next`. One promise, where `then` and `catch` would be two. */
  #after<Value>(
    awaited: Promise<Value>,
    exchange: Exchange,
    next: (value: Value, exchange: Exchange) => void,
  ): void {
    const failed = (error: unknown): void => this.#failed(error, exchange);
    awaited.then((value) => {
      try {
        next.call(this, value, exchange);
      } catch (error) {
        failed(error);
      }
    }, failed);
  }

  #failed(error: unknown, exchange: Exchange): void {
    const isOld = error instanceof KvError && error.code === "auth.old-revision";
    if (isOld && exchange.attempts < attemptsMax) {
      this.#try(exchange);
      return;
    }
    this.#count(exchange.call, false);
    this.#refuse(error, exchange.answer);
  }

  #answer(found: V2Answer, { call, answer }: Exchange): void {
    const { event } = found;
    this.#count(call, true);
    const nowMs = this.#modules.clock.wallMs();
    if (isLarge(event)) {
      const outbox = new Outbox({
        send: (text) => answer.write(text),
        drained: () => {},
        broken: () => answer.break(),
      });
      answer.onDrain = () => outbox.resume();
      answer.onClose = () => outbox.discard();
      answer.begin(found);
      outbox.add(eventPieces(event, nowMs));
      outbox.close(() => answer.end(""));
      return;
    }
    const isNew = event.action === "create" || (event.action === "set" && event.previous === null);
    const isBrief = call.type === "change" && call.isBrief && !event.action.endsWith("elete");
    const body = isBrief
      ? Buffer.from(`{"action":"${event.action}"}\n`)
      : eventBytes(this.#json, event, nowMs);
    answer.whole(isNew ? 201 : 200, found, body);
  }

  /** The headers leave at once, so that a client knows from which index on it is being told. */
  async #watch(request: V2WatchRequest, caller: Caller, answer: KeysAnswer): Promise<void> {
    let state: "opening" | "waiting" | "over" = "opening";
    const id = this.#nextWaiting++;
    const leave = (): void => {
      state = "over";
      this.#waiting.delete(id);
    };
    answer.onClose = leave;
    // Of one event the text and the end of the answer leave together.
    let last = "";
    const sink = {
      event: (event: V2Event) => {
        if (request.stream) return answer.write(this.#textOf(event));
        last = this.#textOf(event);
        return true;
      },
      ended: () => {
        if (state === "over") return;
        leave();
        answer.end(last);
      },
    };
    const watcher = await this.#modules.v2.watch(request, sink, { caller });
    // Meanwhile the client may have gone.
    if ((state as string) === "over") {
      watcher.close();
      return;
    }
    state = "waiting";
    this.#waiting.set(id, () => {
      watcher.close();
      sink.ended();
    });
    answer.onClose = () => {
      if (state === "waiting") watcher.close();
      leave();
    };
    answer.begin(watcher);
  }

  #textOf(event: V2Event): string {
    if (this.#told?.event === event) return this.#told.text;
    const text = eventBytes(this.#json, event, this.#modules.clock.wallMs()).toString();
    // What is left of a TTL is not the same for who asks later.
    const lasts = event.node.expiresMs === null && !event.previous?.expiresMs;
    if (lasts) this.#told = { event, text };
    return text;
  }

  #count(call: KeysCall, ok: boolean): void {
    if (call.type === "get") this.#modules.statistics.count("get", ok);
    else if (call.type === "change") this.#modules.statistics.count(call.change.operation, ok);
  }

  #refuse(error: unknown, answer: KeysAnswer): void {
    if (error instanceof AssertionFailure) throw error;
    try {
      const { status, index, body } = refusalOf(error);
      answer.whole(status, { etcdIndex: index }, Buffer.from(body));
    } catch (bug) {
      this.#modules.logger.error({ error: messageOf(bug) }, "v2 request failed");
      answer.break();
    }
  }
}
