/** A user's token. Servers forget a simple token when it is idle or when they restart, so a rejected one is replaced. */
import { KvError } from "../state/errors.ts";

export interface Credentials {
  readonly name: string;
  readonly password: string;
}

/** Logins for one request, after which the rejection is final. */
export const loginsMax = 3;

/** True if a new token may help. The server has not run the request. */
export function needsLogin({ code }: KvError): boolean {
  return code === "auth.invalid-token" || code === "auth.old-revision" || code === "auth.user-empty";
}

export class Login {
  /** Undefined before the first login, and while authentication is disabled. */
  token: string | undefined;
  /** True until a login has succeeded. A request without a token would run as the user of the client's certificate. */
  isDue = true;
  readonly #authenticate: () => Promise<string>;
  #pending: Promise<void> | null = null;

  constructor(authenticate: () => Promise<string>) {
    this.#authenticate = authenticate;
  }

  /** Replaces `rejected`, unless another call has done so. Throws KvError. */
  async renew(rejected: string | undefined): Promise<void> {
    if (this.token !== rejected) return;
    this.#pending ??= this.#logIn().finally(() => {
      this.#pending = null;
    });
    await this.#pending;
  }

  async #logIn(): Promise<void> {
    try {
      this.token = await this.#authenticate();
    } catch (error) {
      if (!(error instanceof KvError) || error.code !== "auth.not-enabled") throw error;
      this.token = undefined;
    }
    this.isDue = false;
  }
}
