/**
 * The replicated state machine as the raft shell drives it: committed entries become store commands, their writes become
 * one batch for level together with the position they bring the member to, and the waiting callers get their answers.
 */
import { Index, type Instant } from "../../../base/ids.ts";
import type { Clock } from "../../../base/ports.ts";
import type { Steps } from "../../../base/steps.ts";
import { contextOf } from "../../raft/configuration.ts";
import type { Entries, EntryCursor } from "../../raft/entries.ts";
import type { Entry } from "../../raft/entry.ts";
import { type Command, decodeCommand } from "../../state/command.ts";
import { KvError } from "../../state/errors.ts";
import type { StoreWrite } from "../../state/storage.ts";
import type { Store } from "../../state/store.ts";
import { isWide, type WideCommand } from "../../state/wide.ts";
import type { ApplyObserver } from "../maintenance/apply-meter.ts";
import type { Outcome } from "./pending.ts";

/** What the state machine needs of level. */
export interface StateStorage {
  /** Queues one atomic batch that brings level to `appliedIndex`. */
  write(batch: readonly StoreWrite[], appliedIndex: Index): void;
  /** Bytes queued and not yet in level. */
  readonly pendingBytes: number;
}

/** Rows queued for level beyond which applying waits. */
export const pendingBytesMax: number = 8 << 20;

/** The clock is looked at once in so many entries, or rows: one entry may write thousands, and take a tenth of a millisecond. */
const entriesPerClockCheck = 8;

/** An entry that is applied in steps, and is not through. */
interface Begun {
  readonly command: WideCommand;
  readonly steps: Steps<Outcome>;
}

export class StateMachine {
  readonly #store: Store;
  readonly #storage: StateStorage;
  readonly #clock: Clock;
  readonly #settle: (requestId: bigint, outcome: Outcome) => void;
  readonly #isAwaited: (requestId: bigint) => boolean;
  readonly #observer: ApplyObserver;
  readonly #compacted: ((revision: number, previous: number) => void) | undefined;
  readonly #pauses: () => boolean;
  /** The batch that is being filled. */
  #writes: StoreWrite[] = [];
  readonly #currentWrites = (): StoreWrite[] => this.#writes;
  /** The next entry, if a turn has ended in the middle of it. */
  #begun: Begun | null = null;
  /** What former turns have spent on it. */
  #spentMs = 0;

  constructor(modules: {
    store: Store;
    storage: StateStorage;
    clock: Clock;
    settle: (requestId: bigint, outcome: Outcome) => void;
    /** Whether a client of this member waits for the entry's response. Default: all are awaited. */
    isAwaited?: (requestId: bigint) => boolean;
    observer?: ApplyObserver;
    /** Called when a compaction was applied, before it has deleted anything. */
    compacted?: (revision: number, previous: number) => void;
    /** Asked after each step of an entry: whether the turn ends there, whatever the clock says. For the simulation, whose clock stands. */
    pauses?: (() => boolean) | undefined;
  }) {
    this.#store = modules.store;
    this.#storage = modules.storage;
    this.#clock = modules.clock;
    this.#settle = modules.settle;
    this.#isAwaited = modules.isAwaited ?? (() => true);
    this.#observer = modules.observer ?? { applied() {}, batch() {} };
    this.#compacted = modules.compacted;
    this.#pauses = modules.pauses ?? (() => false);
  }

  /**
   * Applies as many of `entries` as fit before `deadline` and into level's queue; returns how many. Each is answered at
   * once: the log already holds it durably, and level catches up by replay after a crash. An entry that changes very much may take
   * several calls: it counts in the last of them, and is the first of `entries` until then.
   */
  apply(entries: Entries, deadline: Instant): number {
    if (this.#storage.pendingBytes > pendingBytesMax) return 0;
    const writes: StoreWrite[] = [];
    this.#writes = writes;
    let taken = 0;
    let next = entriesPerClockCheck;
    const { index } = this.#store.keyspace;
    const rowsBefore = index.rows;
    const started = this.#clock.now();
    for (const entry = entries.cursor(); entry.next() && this.#applyOne(entry, deadline); ) {
      const work = Math.max(++taken, index.rows - rowsBefore, writes.length);
      if (work < next) continue;
      if (this.#clock.now() >= deadline) break;
      next = work + entriesPerClockCheck;
    }
    const spentMs = this.#spentMs + this.#clock.now() - started;
    this.#spentMs = taken > 0 ? 0 : spentMs;
    if (taken === 0) return 0;
    this.#observer.batch(spentMs / 1000);
    this.#storage.write(writes, Index(entries.firstIndex + taken - 1));
    return taken;
  }

  /** False if the time was up in the middle of it. */
  #applyOne(entry: EntryCursor, deadline: Instant): boolean {
    if (this.#begun !== null) return this.#goOn(this.#begun, deadline);
    const command = decodeEntry(entry);
    if (command === null) {
      this.#store.skip(entry.index);
      return true;
    }
    // Only the proposer has reserved memory for a response. Elsewhere, and in a replay, building it could exhaust that of every member.
    command.skipsResponse = !this.#isAwaited(command.requestId);
    const byClock = command.kind === "lease-expire" || command.kind === "lease-checkpoint";
    if (byClock && command.request.term !== entry.term) {
      // Said by a leader that was deposed before this was appended: its successor keeps time anew.
      this.#store.skip(entry.index);
      this.#settle(command.requestId, { error: new KvError("kv.leader-changed") });
      return true;
    }
    if (isWide(command)) {
      const steps = this.#store.applySteps(entry.index, command, this.#currentWrites);
      return this.#goOn({ command, steps }, deadline);
    }
    const previous = this.#store.compactRevision;
    this.#applied(command, this.#store.apply(entry.index, command, this.#writes));
    if (this.#store.compactRevision > previous) this.#compacted?.(this.#store.compactRevision, previous);
    return true;
  }

  #goOn(begun: Begun, deadline: Instant): boolean {
    this.#begun = begun;
    for (;;) {
      const { done, value } = begun.steps.next();
      if (done) {
        this.#begun = null;
        this.#applied(begun.command, value);
        return true;
      }
      if (this.#clock.now() >= deadline || this.#pauses()) return false;
    }
  }

  #applied(command: Command, outcome: Outcome): void {
    this.#observer.applied(command, outcome);
    if (!command.skipsResponse) this.#settle(command.requestId, outcome);
  }
}

function decodeEntry(entry: EntryCursor): Command | null {
  if (entry.type === "normal") return decodeCommand(entry.buffer, entry.start, entry.end);
  const data = commandOf(entry);
  return data && decodeCommand(data);
}

/** The command in an entry; a change of the configuration has one as its context. Null if there is none. */
export function commandOf(entry: Pick<Entry, "type" | "data">): Uint8Array | null {
  if (entry.type === "normal") return entry.data;
  return entry.type === "configuration" ? contextOf(entry.data) : null;
}
