/** How the HTTP routes ask whether a client is authorized. Each route declares what it requires. */

export type HttpVerdict =
  | { readonly ok: true }
  | {
      readonly ok: false;
      readonly status: 401 | 403 | 503;
      readonly problem: string;
      /** Set if the cause is the client's certificate or its absence, so that a command does not suggest a password. */
      readonly reason?: "certificate";
    };

/** An interval as the API has it. */
export interface HttpKeys {
  readonly key: Uint8Array;
  readonly range_end: Uint8Array;
}

/** What a caller needs while auth is on. */
export type HttpNeed =
  | { readonly type: "root" }
  /** Role root, as far as this agent knows: for what changes nothing in the store, and is wanted most while that is away. */
  | { readonly type: "probe" }
  /** To be an agent of this cluster, or root. */
  | { readonly type: "agent" }
  /** READ on all of these; `agents`: or to be an agent of this cluster. */
  | { readonly type: "read"; readonly keys: readonly HttpKeys[]; readonly agents: boolean };

/** What the connection says about the client. */
export interface HttpClient {
  /** The common name of its certificate, where that names a user. */
  readonly certificateUser?: string | null;
  readonly address?: string | undefined;
}

export interface HttpGuard {
  /** Authorizes by the Authorization header, or without one by the client certificate. */
  judge(need: HttpNeed, authorization: string | undefined, client?: HttpClient): Promise<HttpVerdict>;
}
