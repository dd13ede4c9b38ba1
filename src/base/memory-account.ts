/** The bytes that one connection (Account) and one of its requests (Claim) hold of the memory budget (memory-budget.ts). */

/** `streams` are long-lived calls and their watchers. `requests` include the proposals made of them. */
export const MemoryKind = { connections: 0, streams: 1, requests: 2, responses: 3 } as const;
export type MemoryKind = (typeof MemoryKind)[keyof typeof MemoryKind];

/** What a dropped client is told. */
export const droppedMessage =
  "argosy: memory budget exceeded; read responses promptly, send fewer requests at once, or raise --memory-limit";

/** Smaller buffers are counted for every holder, which is cheaper than tracking them. */
const sharedBytesMin = 4096;
/** The view and the queue slot of a buffer. */
const bufferOverheadBytes = 256;

/** The connection behind an account. The protocol that takes over the socket replaces `resume` and `drop`. */
export interface Holder {
  readonly address: string | undefined;
  /** Bytes received and sent so far. */
  transferred(): number;
  /** Continues reading after `mustPause`. */
  resume(): void;
  /** Tells the client why, if possible, and closes the connection. */
  drop(): void;
}

/** A response that waits for memory. */
export interface Waiter {
  readonly account: Account;
  readonly bytes: number;
  sinceMs: number | null;
  settle(isGranted: boolean): void;
}

/** What accounts need of the budget. */
export interface Ledger {
  /** True if responses must be reserved before they are built, however small they usually are. */
  readonly isTight: boolean;
  add(kind: MemoryKind, bytes: number): void;
  share(buffer: Uint8Array, holders: 1 | -1): void;
  mustPause(account: Account): boolean;
  admits(account: Account, bytes: number): boolean;
  wait(waiter: Waiter): void;
  cancel(waiter: Waiter): void;
  closed(account: Account): void;
}

export class Account {
  readonly ledger: Ledger;
  readonly holder: Holder;
  /** Indexed by MemoryKind. */
  readonly bytes: number[] = [0, 0, 0, 0];
  total = 0;
  /** When the budget last saw progress, and `holder.transferred()` at that time. */
  activeMs: number | null = null;
  transferred = 0;
  /** Since when the budget has seen data pending. Idle time before that is no stall. */
  pendingSinceMs: number | null = null;
  private buffers: Map<Uint8Array, number> | null = null;
  private isClosed = false;

  constructor(ledger: Ledger, holder: Holder) {
    this.ledger = ledger;
    this.holder = holder;
  }

  /** Negative bytes are given back. Does nothing after `close`. */
  add(kind: MemoryKind, bytes: number): void {
    if (this.isClosed) return;
    this.bytes[kind]! += bytes;
    this.total += bytes;
    this.ledger.add(kind, bytes);
  }

  /** Counts an unsent buffer in or out. One that many connections hold, such as a watch event, counts once in the budget. */
  addBuffer(buffer: Uint8Array, count: 1 | -1): void {
    const isShared = buffer.length >= sharedBytesMin;
    this.add(MemoryKind.responses, count * (bufferOverheadBytes + (isShared ? 0 : buffer.length)));
    if (!isShared || this.isClosed) return;
    this.buffers ??= new Map();
    const before = this.buffers.get(buffer) ?? 0;
    const after = before + count;
    if (after === 0) this.buffers.delete(buffer);
    else this.buffers.set(buffer, after);
    if (before === 0 || after === 0) this.share(buffer, count);
  }

  /** True if the connection must stop reading until `holder.resume`. */
  mustPause(): boolean {
    return this.ledger.mustPause(this);
  }

  /** Gives everything back. */
  close(): void {
    if (this.isClosed) return;
    for (const buffer of this.buffers?.keys() ?? []) this.share(buffer, -1);
    this.buffers = null;
    for (const kind of Object.values(MemoryKind)) this.add(kind, -this.bytes[kind]!);
    this.isClosed = true;
    this.ledger.closed(this);
  }

  private share(buffer: Uint8Array, count: 1 | -1): void {
    this.bytes[MemoryKind.responses]! += count * buffer.length;
    this.total += count * buffer.length;
    this.ledger.share(buffer, count);
  }
}

/** Calls on hot paths extend this class, so that accounting allocates nothing. */
export class Claim {
  readonly account: Account;
  private streams = 0;
  private requests = 0;
  private responses = 0;
  private unsent = 0;
  private waiter: Waiter | null = null;
  private released = false;

  constructor(account: Account) {
    this.account = account;
  }

  get isReleased(): boolean {
    return this.released;
  }

  get responseBytes(): number {
    return this.responses;
  }

  /** See Ledger. */
  get isTight(): boolean {
    return this.account.ledger.isTight;
  }

  /** Negative bytes are given back. Does nothing after `release`. */
  hold(kind: Exclude<MemoryKind, typeof MemoryKind.connections>, bytes: number): void {
    if (this.released) return;
    if (kind === MemoryKind.requests) this.requests += bytes;
    else if (kind === MemoryKind.responses) this.responses += bytes;
    else this.streams += bytes;
    this.account.add(kind, bytes);
  }

  /** Sets the bytes that wait in the socket. */
  holdUnsent(bytes: number): void {
    if (bytes !== this.unsent) this.hold(MemoryKind.responses, bytes - this.unsent);
    this.unsent = bytes;
  }

  /** Holds memory for a response before it is built. Null if it is held already; else the promise says whether it was granted. */
  reserve(bytes: number): Promise<boolean> | null {
    const { account } = this;
    if (this.released) return Promise.resolve(false);
    if (account.ledger.admits(account, bytes)) {
      this.hold(MemoryKind.responses, bytes);
      return null;
    }
    const { promise, resolve } = Promise.withResolvers<boolean>();
    const settle = (isGranted: boolean): void => {
      this.waiter = null;
      if (isGranted) this.hold(MemoryKind.responses, bytes);
      resolve(isGranted);
    };
    this.waiter = { account, bytes, sinceMs: null, settle };
    account.ledger.wait(this.waiter);
    return promise;
  }

  /** As `reserve`, for a response that cannot wait or be rejected any more. */
  take(bytes: number): void {
    this.account.ledger.admits(this.account, bytes);
    this.hold(MemoryKind.responses, bytes);
  }

  /** Gives everything back. */
  release(): void {
    if (this.released) return;
    this.released = true;
    const { account } = this;
    if (this.waiter) account.ledger.cancel(this.waiter);
    if (this.streams !== 0) account.add(MemoryKind.streams, -this.streams);
    if (this.requests !== 0) account.add(MemoryKind.requests, -this.requests);
    if (this.responses !== 0) account.add(MemoryKind.responses, -this.responses);
  }
}
