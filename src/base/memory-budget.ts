/**
 * The memory that clients make the agent hold, over all connections and APIs. Each connection has an account (memory-account.ts).
 * As use grows:
 *
 *   1/2 in requests     connections with many request bytes are not read
 *   3/4 of the budget   large responses wait before they are built; one at a time may be built outside the budget
 *   the budget          stalled connections are dropped, as they are whenever others wait
 *   5/4 of the budget   the largest holders are dropped at once
 *
 * This is a core: host/memory-guard.ts calls `enforce` after `wake`, and `review` while `isUnderPressure`.
 */
import { Account, type Holder, type Ledger, MemoryKind, type Waiter } from "./memory-account.ts";

/** A connection that holds less than this in requests, or in responses, is never made to wait for others. */
const fairBytes = 256 * 1024;
/** A connection with at least `progressBytes` pending is stalled if it transfers less than that in `stallMs`. */
const progressBytes = 16 * 1024;
export const stallMs = 5000;
/** A response that has waited this long for memory is rejected. */
export const waitMs = 30_000;

export interface BudgetOptions {
  readonly bytesMax: number;
  /** The size of the one response that may be built outside the budget. */
  readonly responseBytesMax: () => number;
}

export type DropReason = "stalled" | "largest" | "idle";
export type Rejection = DropReason | "response" | "index";

export interface BudgetEvents {
  /** `enforce` is due. Called in the middle of other work, so it must only schedule the call. */
  wake(): void;
  rejected(reason: Rejection, bytes: number, address: string | undefined): void;
}

export class MemoryBudget implements Ledger {
  readonly bytesMax: number;
  /** Bytes in use, indexed by MemoryKind. */
  readonly bytes: Float64Array = new Float64Array(4);
  readonly #responseBytesMax: () => number;
  readonly #events: BudgetEvents;
  readonly #accounts = new Set<Account>();
  readonly #paused = new Set<Account>();
  readonly #waiters = new Set<Waiter>();
  /** For each shared buffer, the number of accounts that hold it. */
  readonly #shared = new Map<Uint8Array, number>();
  #total = 0;
  /** At most the size of the smallest waiting response. */
  #smallestWaiting = Number.POSITIVE_INFINITY;
  #outside: { readonly account: Account; readonly bytes: number } | null = null;
  /** Is read although the budget is used up. Otherwise a budget full of partial requests would never empty. */
  #favored: Account | null = null;
  #overSinceMs: number | null = null;
  #isDue = false;

  constructor(options: BudgetOptions, events: BudgetEvents) {
    this.bytesMax = options.bytesMax;
    this.#responseBytesMax = options.responseBytesMax;
    this.#events = events;
  }

  /** For a listener whose clients are not limited. */
  static unlimited(): MemoryBudget {
    const bytesMax = Number.POSITIVE_INFINITY;
    return new MemoryBudget({ bytesMax, responseBytesMax: () => bytesMax }, { wake() {}, rejected() {} });
  }

  get isUnderPressure(): boolean {
    return this.#used > this.bytesMax || this.#waiters.size > 0 || this.#paused.size > 0;
  }

  get isTight(): boolean {
    return this.#total > this.bytesMax * 0.75;
  }

  open(holder: Holder): Account {
    const account = new Account(this, holder);
    this.#accounts.add(account);
    return account;
  }

  add(kind: MemoryKind, bytes: number): void {
    this.bytes[kind]! += bytes;
    this.#total += bytes;
    if (bytes > 0 ? this.#total > this.bytesMax : this.#waiters.size + this.#paused.size > 0) this.#wake();
  }

  share(buffer: Uint8Array, holders: 1 | -1): void {
    const before = this.#shared.get(buffer) ?? 0;
    const after = before + holders;
    if (after === 0) this.#shared.delete(buffer);
    else this.#shared.set(buffer, after);
    if (before === 0 || after === 0) this.add(MemoryKind.responses, holders * buffer.length);
  }

  mustPause(account: Account): boolean {
    if (this.#inputRoom >= 0 || account === this.#favored) return false;
    if (account.bytes[MemoryKind.requests]! <= fairBytes) return false;
    this.#paused.add(account);
    this.#wake();
    return true;
  }

  admits(account: Account, bytes: number): boolean {
    if (account.bytes[MemoryKind.responses]! + bytes <= fairBytes || this.#fits(bytes)) return true;
    if (!this.#isOutsideFree || bytes > this.#responseBytesMax()) return false;
    this.#outside = { account, bytes };
    return true;
  }

  wait(waiter: Waiter): void {
    if (waiter.bytes > Math.max(this.#responseBytesMax(), this.bytesMax * 0.75)) {
      this.#reject(waiter);
      return;
    }
    this.#waiters.add(waiter);
    this.#smallestWaiting = Math.min(this.#smallestWaiting, waiter.bytes);
    this.#wake();
  }

  cancel(waiter: Waiter): void {
    if (this.#waiters.delete(waiter)) waiter.settle(false);
  }

  closed(account: Account): void {
    this.#accounts.delete(account);
    this.#paused.delete(account);
  }

  /** Drops connections if use is far above the budget, and lets waiting ones continue if it has fallen. */
  enforce(nowMs: number): void {
    if (this.#used > this.bytesMax * 1.25) this.#shed(nowMs);
    this.#isDue = false;
    if (this.#fits(this.#smallestWaiting) || this.#isOutsideFree) this.#admitWaiters(false);
    if (this.#used <= this.bytesMax) this.#overSinceMs = null;
    if (this.#paused.size > 0) this.#resumeSome();
  }

  /** The decisions that depend on time. Call it a few times a second. */
  review(nowMs: number): void {
    this.#admitWaiters(true);
    for (const account of this.#stalled(nowMs)) {
      if (!this.isUnderPressure) break;
      this.#drop(account, "stalled");
      this.#admitWaiters(false);
    }
    for (const waiter of this.#waiters) {
      waiter.sinceMs ??= nowMs;
      if (nowMs - waiter.sinceMs >= waitMs) this.#reject(waiter);
    }
    if (this.#used > this.bytesMax) {
      this.#overSinceMs ??= nowMs;
      if (nowMs - this.#overSinceMs > 2 * stallMs) this.#shed(nowMs);
    }
    this.#favored = null;
    this.enforce(nowMs);
  }

  /** Bytes that count against the budget. */
  get #used(): number {
    return this.#total - this.#outsideBytes;
  }

  get #inputRoom(): number {
    return Math.min(this.bytesMax - this.#used, this.bytesMax / 2 - this.bytes[MemoryKind.requests]!);
  }

  get #outsideBytes(): number {
    const outside = this.#outside;
    return outside === null ? 0 : Math.min(outside.bytes, outside.account.bytes[MemoryKind.responses]!);
  }

  get #isOutsideFree(): boolean {
    if (this.#outsideBytes <= fairBytes || !this.isTight) this.#outside = null;
    return this.#outside === null;
  }

  #fits(bytes: number): boolean {
    return this.#used + bytes <= this.bytesMax * 0.75;
  }

  #wake(): void {
    if (this.#isDue) return;
    this.#isDue = true;
    this.#events.wake();
  }

  /** In order of arrival, but a response that does not fit does not hold up smaller ones. */
  #admitWaiters(checksAll: boolean): void {
    let smallest = Number.POSITIVE_INFINITY;
    for (const waiter of this.#waiters) {
      if (!checksAll && !this.#fits(this.#smallestWaiting) && !this.#isOutsideFree) return;
      if (!this.admits(waiter.account, waiter.bytes)) smallest = Math.min(smallest, waiter.bytes);
      else if (this.#waiters.delete(waiter)) waiter.settle(true);
    }
    this.#smallestWaiting = smallest;
  }

  #reject(waiter: Waiter): void {
    this.#waiters.delete(waiter);
    this.#events.rejected("response", waiter.bytes, waiter.account.holder.address);
    waiter.settle(false);
  }

  /** Only as many as there is room for, and the largest first, since their requests are the nearest to completion. */
  #resumeSome(): void {
    const needsFavored = (this.#favored?.bytes[MemoryKind.requests] ?? 0) <= fairBytes;
    const count = Math.max(Math.ceil(this.#inputRoom / fairBytes), Number(needsFavored));
    if (count <= 0) return;
    const resumed = this.#bySize(this.#paused).slice(0, count);
    if (needsFavored) this.#favored = resumed[0]!;
    for (const account of resumed) {
      this.#paused.delete(account);
      account.holder.resume();
    }
  }

  /** Largest first. The response outside the budget is in the way only of other responses. */
  #stalled(nowMs: number): Account[] {
    const stalled: Account[] = [];
    for (const account of this.#accounts) {
      const transferred = account.holder.transferred();
      const hasProgressed = transferred - account.transferred >= progressBytes;
      // A connection that the budget has paused cannot progress.
      if (account.activeMs === null || hasProgressed || this.#paused.has(account)) {
        account.transferred = transferred;
        account.activeMs = nowMs;
      }
      const pending = account.bytes[MemoryKind.requests]! + account.bytes[MemoryKind.responses]!;
      account.pendingSinceMs = pending < progressBytes ? null : (account.pendingSinceMs ?? nowMs);
      if (nowMs - Math.max(account.activeMs, account.pendingSinceMs ?? nowMs) < stallMs) continue;
      if (account !== this.#outside?.account || this.#waiters.size > 0) stalled.push(account);
    }
    return this.#bySize(stalled);
  }

  /** Drops connections until use is within the budget. */
  #shed(nowMs: number): void {
    const drop = (accounts: readonly Account[], reason: DropReason): void => {
      for (const account of accounts) if (this.#used > this.bytesMax) this.#drop(account, reason);
    };
    drop(this.#stalled(nowMs), "stalled");
    // In a flood of connections the largest holder is an ordinary client.
    if (this.bytes[MemoryKind.connections]! > this.#used / 2) {
      const idle = [...this.#accounts].filter(({ total, bytes }) => total === bytes[MemoryKind.connections]);
      drop(
        idle.sort((left, right) => left.activeMs! - right.activeMs!),
        "idle",
      );
    }
    drop(this.#bySize(this.#accounts), "largest");
  }

  #bySize(accounts: Iterable<Account>): Account[] {
    const size = (account: Account): number =>
      account.total - (account === this.#outside?.account ? this.#outsideBytes : 0);
    return [...accounts].sort((left, right) => size(right) - size(left));
  }

  #drop(account: Account, reason: DropReason): void {
    this.#events.rejected(reason, account.total, account.holder.address);
    account.close();
    account.holder.drop();
  }
}
