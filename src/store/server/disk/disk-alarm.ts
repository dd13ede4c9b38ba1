/**
 * Raises the NOSPACE alarm (etcd.md 8.2) while this disk is almost full and the quorum needs it, so that all members reject writes before
 * its log runs out of space. Clears it afterwards, unless the database is at its quota.
 */
import { messageOf } from "../../../base/errors.ts";
import type { MemberId } from "../../../base/ids.ts";
import type { Logger } from "../../../base/ports.ts";
import type { Store } from "../../state/store.ts";
import { AlarmAction, type AlarmRequest, AlarmType } from "../../state/wire/admin-messages.ts";
import type { Member } from "../kv/member.ts";
import type { DiskMonitor } from "./disk-monitor.ts";
import type { DiskWatch } from "./disk-space.ts";

export interface DiskAlarmModules {
  readonly disk: DiskWatch;
  /** See DiskMonitor. */
  readonly blocksWrites: () => boolean;
  /** Whether this member's alarm is active. */
  readonly isRaised: () => boolean;
  /** Whether the database is at its quota. */
  readonly quotaReached: () => boolean;
  readonly propose: (request: AlarmRequest) => Promise<unknown>;
  readonly logger: Logger;
}

export class DiskAlarm {
  readonly #self: MemberId;
  readonly #modules: DiskAlarmModules;
  /** The alarm is, or may be, up because of the disk: the reason to take it down. Null until known. */
  #ours: boolean | null = null;
  /** The `disk-ok` file may be missing. `disk-low` stays while the disk is low, because the alarm may still be raised. */
  #isMarked = true;
  #busy = false;
  /** A request to raise it got no answer, and may still be on its way. */
  #unanswered = false;

  constructor(options: { readonly memberId: MemberId }, modules: DiskAlarmModules) {
    this.#self = options.memberId;
    this.#modules = modules;
    modules.disk.onLook(() => void this.#consider());
  }

  /** What the last process found, then what the disk says now; one request at a time, tried again at the next look. */
  async #consider(): Promise<void> {
    const { disk, blocksWrites, isRaised, quotaReached } = this.#modules;
    if (this.#busy) return;
    this.#busy = true;
    try {
      if (this.#ours === null) {
        this.#ours = await disk.wasLow();
        // What the last process asked for may still become true.
        this.#unanswered = this.#ours;
      }
      this.#isMarked ||= disk.isLow || this.#ours;
      if (blocksWrites()) {
        // Before it is asked for: a request without an answer may come true, now or much later.
        this.#ours = true;
        if (!isRaised()) {
          this.#unanswered = true;
          await this.#propose(AlarmAction.ACTIVATE, "disk almost full; raised NOSPACE alarm");
          this.#unanswered = false;
        }
      } else if (this.#ours) {
        // Also when it is not up: what is answered comes behind a request without an answer in the log, if that got there.
        if ((isRaised() || this.#unanswered) && !quotaReached())
          await this.#propose(AlarmAction.DEACTIVATE, "disk space recovered; cleared NOSPACE alarm");
        this.#unanswered = false;
        this.#ours = false;
      }
      if (this.#isMarked && !this.#ours && !disk.isLow) {
        this.#isMarked = false;
        await disk.settled();
      }
    } catch (error) {
      this.#modules.logger.warn({ error: messageOf(error) }, "failed to update NOSPACE alarm; retrying");
    } finally {
      this.#busy = false;
    }
  }

  async #propose(action: number, done: string): Promise<void> {
    await this.#modules.propose({ action, memberID: this.#self, alarm: AlarmType.NOSPACE } as AlarmRequest);
    this.#modules.logger.warn({ freeBytes: this.#modules.disk.freeBytes }, done);
  }
}

/** Raises and clears the server's NOSPACE alarm as its disk fills and recovers. */
export function guardDisk(
  disk: DiskWatch,
  server: {
    readonly identity: { readonly memberId: MemberId };
    readonly store: Store;
    readonly kv: Member;
    readonly diskMonitor: DiskMonitor;
    readonly quotaBytes: number;
    readonly logger: Logger;
  },
): void {
  const { identity, store, kv, quotaBytes, logger } = server;
  new DiskAlarm(identity, {
    disk,
    blocksWrites: () => server.diskMonitor.blocksWrites,
    isRaised: () => store.alarms.has(identity.memberId, AlarmType.NOSPACE),
    quotaReached: () => store.bytesTotal >= quotaBytes,
    propose: (request) => kv.proposals.propose("alarm", request),
    logger,
  });
}
