/**
 * A member of the first release closes the connection on a frame above 64 MiB, so it could never get past a log entry that large. A large request is
 * therefore proposed only after every other member has confirmed that it accepts them. That release answers this call with an error.
 */
import type { CancelSignal } from "../base/cancel.ts";
import { hex, type MemberId } from "../base/ids.ts";
import type { Logger } from "../base/ports.ts";
import { KvError } from "../store/errors.ts";
import { decodeAnswer } from "./peer-calls.ts";

export const largeRequestsMethod = "accepts-large-requests";

export interface LargeRequestsModules {
  readonly others: () => readonly MemberId[];
  /** Rejects if the member cannot be reached. */
  readonly call: (
    to: MemberId,
    method: string,
    payload: Uint8Array,
    signal: CancelSignal,
  ) => Promise<Uint8Array>;
  readonly logger: Logger;
}

export class LargeRequests {
  readonly #timeoutMs: number;
  readonly #modules: LargeRequestsModules;
  /** The last answer of each member stands while it is unreachable. */
  readonly #confirmed = new Set<MemberId>();

  constructor(options: { readonly timeoutMs: number }, modules: LargeRequestsModules) {
    this.#timeoutMs = options.timeoutMs;
    this.#modules = modules;
  }

  /** Throws KvError `kv.request-too-large` unless all other members accept large requests. */
  async admit(): Promise<void> {
    const others = this.#modules.others();
    await Promise.all(others.map((member) => this.#ask(member)));
    const members = others.filter((member) => !this.#confirmed.has(member)).map(hex);
    if (members.length === 0) return;
    this.#modules.logger.warn(
      { members },
      "rejected a request above 32 MiB: these members are unreachable or run an older release; start or upgrade them",
    );
    throw new KvError("kv.request-too-large");
  }

  async #ask(member: MemberId): Promise<void> {
    const signal = AbortSignal.timeout(this.#timeoutMs);
    const answer = await this.#modules
      .call(member, largeRequestsMethod, new Uint8Array(), signal)
      .catch(() => null);
    if (answer === null) return;
    try {
      decodeAnswer(answer);
      this.#confirmed.add(member);
    } catch {
      this.#confirmed.delete(member);
    }
  }
}
