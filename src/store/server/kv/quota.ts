/**
 * The database quota of this member (etcd.md 8.2). What would take the database to its quota is refused before it is proposed,
 * and the member then raises a NOSPACE alarm through the log: from there on every member refuses, until an operator has made
 * room and disarmed the alarm.
 */
import { messageOf } from "../../../base/errors.ts";
import type { MemberId } from "../../../base/ids.ts";
import type { Logger } from "../../../base/ports.ts";
import { KvError } from "../../state/errors.ts";
import { AlarmAction, type AlarmRequest, AlarmType } from "../../state/wire/admin-messages.ts";

export interface QuotaOptions {
  /** Infinity: no quota. */
  readonly bytesMax: number;
  readonly memberId: MemberId;
}

export interface QuotaModules {
  /** What the database takes now. */
  readonly databaseBytes: () => number;
  /** Whether this member's alarm is active already. */
  readonly isRaised: () => boolean;
  /**
   * Whether the alarm of any member is active, or the quorum needs this almost full disk. Then nothing that would be refused when it is applied
   * is proposed: it would still take room in the log of the member that has none.
   */
  readonly isRefusing?: () => boolean;
  readonly propose: (request: AlarmRequest) => Promise<unknown>;
  readonly logger: Logger;
}

export class Quota {
  readonly #options: QuotaOptions;
  readonly #modules: QuotaModules;
  /** The alarm is on its way through the log. */
  #raising: Promise<void> | null = null;

  constructor(options: QuotaOptions, modules: QuotaModules) {
    this.#options = options;
    this.#modules = modules;
  }

  get bytesMax(): number {
    return this.#options.bytesMax;
  }

  /**
   * Nothing, if there is room for a request that costs `bytes` (store/state/cost.ts); cost 0 always has room. Else a promise that
   * rejects with `kv.no-space`, once the alarm is raised or could not be.
   */
  check(bytes: number): Promise<never> | undefined {
    if (bytes === 0) return undefined;
    if (this.#modules.isRefusing?.()) return Promise.reject(new KvError("kv.no-space"));
    return this.fits(bytes) ? undefined : this.#refuse();
  }

  fits(bytes: number): boolean {
    return this.#modules.databaseBytes() + bytes < this.#options.bytesMax;
  }

  async #refuse(): Promise<never> {
    if (!this.#modules.isRaised()) {
      this.#raising ??= this.#raise();
      await this.#raising;
    }
    throw new KvError("kv.no-space");
  }

  async #raise(): Promise<void> {
    const { logger, propose } = this.#modules;
    const alarm = AlarmType.NOSPACE;
    try {
      await propose({ action: AlarmAction.ACTIVATE, memberID: this.#options.memberId, alarm });
      logger.warn({ quotaBytes: this.#options.bytesMax }, "database quota exceeded; raised NOSPACE alarm");
    } catch (error) {
      logger.warn({ error: messageOf(error) }, "failed to raise NOSPACE alarm; retrying on the next write");
    } finally {
      this.#raising = null;
    }
  }
}
