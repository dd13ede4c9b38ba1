/** The one-time login codes of `agent ui`, and the sessions that they open. All end with the process. */
import { hash, randomBytes } from "node:crypto";

export const linkMinutes = 15;
/** Of codes and of sessions. The oldest gives way. */
const entriesMax = 64;

export class Logins {
  readonly #nowMs: () => number;
  /** Keyed by hash, so that the time of a lookup says nothing about a secret. The values are expiry times. */
  readonly #codes = new Map<string, number>();
  readonly #sessions = new Map<string, number>();

  constructor(nowMs: () => number) {
    this.#nowMs = nowMs;
  }

  newCode(): string {
    return issue(this.#codes, this.#nowMs() + linkMinutes * 60_000);
  }

  /** A session token, or null if the code is wrong, used or expired. */
  redeem(code: string): string | null {
    const key = hash("sha256", code);
    const isValid = this.#nowMs() < (this.#codes.get(key) ?? 0);
    this.#codes.delete(key);
    return isValid ? issue(this.#sessions, Number.POSITIVE_INFINITY) : null;
  }

  isSession(token: string): boolean {
    return this.#sessions.has(hash("sha256", token));
  }
}

function issue(secrets: Map<string, number>, expires: number): string {
  const secret = randomBytes(24).toString("base64url");
  if (secrets.size === entriesMax) secrets.delete(secrets.keys().next().value!);
  secrets.set(hash("sha256", secret), expires);
  return secret;
}
