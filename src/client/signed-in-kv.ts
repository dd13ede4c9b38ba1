/**
 * A remote store as one of its users sees it: signs in at the first call, and again when the servers no longer know the token (it ends when
 * it is not used for a while, and with a server that restarts). A watch shows the newest token whenever it connects.
 */
import type { AdminClient } from "../store/admin.ts";
import {
  type Caller,
  type CallOptions,
  type KvClient,
  KvError,
  type KvRequests,
  type WatchSink,
  type WatchStream,
} from "../store/kv.ts";

export interface Login {
  readonly name: string;
  readonly password: string;
}

/** Methods that take a request and promise an answer. */
type Unary = Exclude<keyof KvClient, "openWatch" | "rangeStream" | keyof KvRequests>;

/** What a server says of a token that it does not accept any more. */
const outdated: ReadonlySet<string> = new Set(["auth.invalid-token", "auth.old-revision", "auth.user-empty"]);

export class SignedInKv implements KvClient {
  readonly #kv: KvClient & AdminClient;
  readonly #login: Login;
  readonly #caller: Caller;
  #token: string | undefined;
  /** Under way, or done. */
  #signedIn: Promise<void> | null = null;

  readonly range = this.#as("range");
  readonly put = this.#as("put");
  readonly deleteRange = this.#as("deleteRange");
  readonly txn = this.#as("txn");
  readonly compact = this.#as("compact");
  readonly leaseGrant = this.#as("leaseGrant");
  readonly leaseRevoke = this.#as("leaseRevoke");
  readonly leaseKeepAlive = this.#as("leaseKeepAlive");
  readonly leaseTimeToLive = this.#as("leaseTimeToLive");
  readonly leaseLeases = this.#as("leaseLeases");
  readonly memberList = this.#as("memberList");
  readonly status = this.#as("status");

  /** `kv` stays the caller's to close. */
  constructor(login: Login, kv: KvClient & AdminClient) {
    this.#kv = kv;
    this.#login = login;
    const token = (): string | undefined => this.#token;
    this.#caller = {
      user: login.name,
      authRevision: 0,
      get token() {
        return token();
      },
    } as Caller;
  }

  async *rangeStream(
    request: Parameters<KvClient["rangeStream"]>[0],
    options: CallOptions = {},
  ): ReturnType<KvClient["rangeStream"]> {
    yield await this.range(request, options);
  }

  /** Before the first call there is no token; the watch is refused then. */
  openWatch(sink: WatchSink): WatchStream {
    return this.#kv.openWatch(sink, { caller: this.#caller });
  }

  #as<Name extends Unary>(name: Name): KvClient[Name] {
    const call = async (request: object, options: CallOptions = {}): Promise<unknown> => {
      const attempt = async (): Promise<unknown> => {
        this.#signedIn ??= this.#signIn();
        await this.#signedIn;
        const method = this.#kv[name] as (request: object, options: CallOptions) => Promise<unknown>;
        return method.call(this.#kv, request, { ...options, caller: this.#caller });
      };
      try {
        return await attempt();
      } catch (error) {
        if (!(error instanceof KvError) || !outdated.has(error.code)) throw error;
        // Refused before anything was done, so it may be asked again.
        this.#signedIn = null;
        return attempt();
      }
    };
    return call as KvClient[Name];
  }

  async #signIn(): Promise<void> {
    try {
      this.#token = (await this.#kv.call("Authenticate", this.#login)).token;
    } catch (error) {
      // Who needs no token gets none.
      if (error instanceof KvError && error.code === "auth.not-enabled") this.#token = undefined;
      else {
        this.#signedIn = null;
        throw error;
      }
    }
  }
}
