/** Discovery by an etcd cluster that runs already: keys of the v3 API below `/_etcd/registry/TOKEN` (etcd.md 17.2). */
import { utf8 } from "../../../base/bytes.ts";
import { type Caller, type CallOptions, type KvClient, KvError } from "../../state/kv.ts";
import { BootstrapError } from "./errors.ts";
import type { Registration, Registry } from "./registry.ts";

const lookAgainMs = 1000;
const maxRegistrations = 10_000;
/** To ask again would not help. */
const refusals: ReadonlySet<string> = new Set(["auth.user-empty", "auth.failed", "auth.permission-denied"]);

export class ClusterRegistry implements Registry {
  readonly place: string;
  readonly #kv: KvClient;
  readonly #logIn: (() => Promise<Caller>) | null;
  #caller: Caller | null = null;
  readonly #pause: (ms: number) => Promise<void>;

  /** `logIn` says who asks, where auth is on. */
  constructor(
    token: string,
    modules: {
      kv: KvClient;
      logIn?: (() => Promise<Caller>) | undefined;
      pause: (ms: number) => Promise<void>;
    },
  ) {
    this.place = `/_etcd/registry/${token}`;
    this.#kv = modules.kv;
    this.#logIn = modules.logIn ?? null;
    this.#pause = modules.pause;
  }

  async size(): Promise<string | null> {
    const key = utf8.encode(`${this.place}/_config/size`);
    const { kvs } = await this.#ask((options) => this.#kv.range({ key }, options));
    return kvs[0] ? utf8.decode(kvs[0].value) : null;
  }

  async list(): Promise<readonly Registration[]> {
    const prefix = `${this.place}/members/`;
    // "0" comes behind "/".
    const [key, range_end] = [utf8.encode(prefix), utf8.encode(`${this.place}/members0`)];
    const request = { key, range_end, limit: maxRegistrations };
    const { kvs } = await this.#ask((options) => this.#kv.range(request, options));
    return [...kvs]
      .sort((one, other) => Number(one.create_revision) - Number(other.create_revision))
      .map(({ key, value }) => ({ id: utf8.decode(key).slice(prefix.length), text: utf8.decode(value) }));
  }

  async register({ id, text }: Registration): Promise<boolean> {
    const key = utf8.encode(`${this.place}/members/${id}`);
    const compare = [{ target: 1, key, create_revision: 0 }];
    const success = [{ request_put: { key, value: utf8.encode(text) } }];
    const answer = await this.#ask((options) => this.#kv.txn({ compare, success }, options));
    return answer.succeeded;
  }

  changed(): Promise<void> {
    return this.#pause(lookAgainMs);
  }

  /** Throws BootstrapError for one who may not ask; what else is wrong may pass. */
  async #ask<Answer>(work: (options: CallOptions) => Promise<Answer>): Promise<Answer> {
    try {
      if (this.#logIn) this.#caller ??= await this.#logIn();
      return await work(this.#caller ? { caller: this.#caller } : {});
    } catch (error) {
      // Its token may have run out.
      this.#caller = null;
      if (!(error instanceof KvError && refusals.has(error.code))) throw error;
      const problem = `the discovery cluster for ${this.place} rejected this member (${error.message}); check --discovery-user`;
      throw new BootstrapError(problem, { code: "bootstrap.refused" }, { cause: error });
    }
  }
}
