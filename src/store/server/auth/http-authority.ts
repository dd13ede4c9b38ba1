/**
 * Who may do what through our own HTTP interfaces while auth is on (agent/route-permissions.ts), by Basic credentials, a token or a client certificate. etcd has
 * no such interfaces; what they do to the store, they do without a caller.
 */
import type { HttpClient, HttpGuard, HttpNeed, HttpVerdict } from "../../api/http-guard.ts";
import type { Auth } from "../../state/auth/auth.ts";
import { KvError } from "../../state/errors.ts";
import type { Caller } from "../../state/kv.ts";
import type { AgentPass } from "./agent-pass.ts";
import type { Authenticator } from "./authenticator.ts";
import { basicOf } from "./basic.ts";
import type { StorePassCheck } from "./store-pass.ts";
import type { Tokens } from "./tokens.ts";

export interface HttpAuthorityModules {
  readonly auth: Auth;
  readonly authenticator: Pick<Authenticator, "checkPassword">;
  readonly tokens: Pick<Tokens, "identify">;
  readonly pass: AgentPass;
  readonly passes: StorePassCheck;
  /** Everything that was acknowledged before is known here. */
  readonly barrier: () => Promise<void>;
}

export class HttpAuthority implements HttpGuard {
  readonly #modules: HttpAuthorityModules;

  constructor(modules: HttpAuthorityModules) {
    this.#modules = modules;
  }

  /** The pass of this agent, for other agents of the cluster. */
  agentPass(): string | undefined {
    return this.#modules.pass.header();
  }

  /**
   * A change needs a member that knows all that was acknowledged: a follower that is behind may take a password that is not good
   * any more, or not know that auth is on, and nobody asks again. What is read may be old, and so may the right to it; but not a
   * refusal.
   */
  async judge(
    need: HttpNeed,
    authorization: string | undefined,
    client: HttpClient = {},
  ): Promise<HttpVerdict> {
    const { auth, barrier } = this.#modules;
    try {
      if (need.type === "root") await barrier();
      const { revision } = auth.table;
      const verdict = await this.#judge(need, authorization, client);
      if (verdict.ok || need.type === "root") return verdict;
      const current = await barrier().then(
        () => true,
        () => false,
      );
      return current && auth.table.revision !== revision
        ? await this.#judge(need, authorization, client)
        : verdict;
    } catch (error) {
      return refusalOf(error, need);
    }
  }

  async #judge(need: HttpNeed, authorization: string | undefined, client: HttpClient): Promise<HttpVerdict> {
    const { auth, pass, passes } = this.#modules;
    if (!auth.table.enabled) return allowed;
    if (authorization === undefined) {
      const user = client.certificateUser;
      return user
        ? this.#judgeCertificate(need, user)
        : { ok: false, status: 401, problem: "authentication required" };
    }
    try {
      if (isForAgents(need) && (pass.isPass(authorization) || (await passes.accepts(authorization))))
        return allowed;
      return this.#authorize(need, await this.#callerOf(authorization, client));
    } catch (error) {
      return refusalOf(error, need);
    }
  }

  #judgeCertificate(need: HttpNeed, user: string): HttpVerdict {
    const { table } = this.#modules.auth;
    const named = `the client certificate names user ${JSON.stringify(user)}`;
    if (table.user(user) === undefined) {
      const problem = `${named}, which does not exist; add that user, or log in with --user`;
      return { ok: false, status: 401, problem, reason: "certificate" };
    }
    const verdict = this.#authorize(need, { user, authRevision: table.revision });
    if (verdict.ok) return verdict;
    // An agent sends its token only after a 401.
    const status = isForAgents(need) ? 401 : verdict.status;
    return { ok: false, status, problem: `${named}: ${verdict.problem}`, reason: "certificate" };
  }

  #authorize(need: HttpNeed, caller: Caller): HttpVerdict {
    const { access } = this.#modules.auth;
    try {
      if (need.type !== "read") access.root(caller);
      else for (const keys of need.keys) access.range(keys, caller);
      return allowed;
    } catch (error) {
      return refusalOf(error, need);
    }
  }

  async #callerOf(authorization: string, { address }: HttpClient): Promise<Caller> {
    const { auth, authenticator, tokens } = this.#modules;
    const basic = basicOf(authorization);
    if (basic === null) {
      const identity = await tokens.identify(authorization.replace(/^Bearer\s+/i, ""));
      return identity.caller();
    }
    await authenticator.checkPassword(basic.name, basic.password, { address });
    return { user: basic.name, authRevision: auth.table.revision };
  }
}

/** True if an agent token is enough. */
export function isForAgents(need: HttpNeed): boolean {
  return need.type === "agent" || (need.type === "read" && need.agents);
}

const allowed: HttpVerdict = { ok: true };
const storeAway =
  "the store is unavailable, so changes are rejected; run agent status to see which servers are unreachable";

/** KvErrors only; anything else is thrown on. */
export function refusalOf(error: unknown, need: HttpNeed): HttpVerdict {
  if (!(error instanceof KvError)) throw error;
  if (error.code === "auth.permission-denied") {
    const problem =
      need.type !== "read"
        ? "permission denied: this operation requires the root role"
        : "permission denied: this request requires read access to the underlying keys";
    return { ok: false, status: 403, problem };
  }
  if (error.code.startsWith("auth.")) {
    return { ok: false, status: 401, problem: "invalid credentials" };
  }
  if (error.code === "kv.too-many-requests") {
    return { ok: false, status: 503, problem: "too many pending logins; try again later" };
  }
  return { ok: false, status: 503, problem: storeAway };
}
