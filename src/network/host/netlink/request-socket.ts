/**
 * Requests to the kernel. One is answered within the call: rtnetlink works in the context of `send`, so its acknowledgement is already
 * queued when `send` returns, and the next part of a dump is made in the `recv` that asks for it. That is why requests are
 * synchronous here, and need no queue, no timeout and no sequence table.
 */
import { assert } from "../../../base/assert.ts";
import { finish, type Steps } from "../../../base/steps.ts";
import { errno, errnoName } from "../../../host/errno.ts";
import { NetlinkError } from "./errors.ts";
import type { Libc } from "./libc.ts";
import {
  type Answer,
  control,
  decodeAnswer,
  decodeMessages,
  encodeMessage,
  flag,
  type Message,
} from "./message.ts";
import { NETLINK_ROUTE, openSocket, option, receiveBytes, SOL_NETLINK, setOption } from "./socket.ts";

/** Interrupted dumps in a row after which the table counts as unsteady. */
const dumpTriesMax = 5;
/** From linux/netfilter/nfnetlink.h. */
const batch = { BEGIN: 16, END: 17, NFTABLES: 10 } as const;

/** A request: message type, flags beside REQUEST, body and attributes. `operation` names it in errors. */
export interface Request {
  readonly operation: string;
  readonly type: number;
  readonly flags: number;
  readonly parts: readonly Buffer[];
}

/** A socket for requests. Throws netlink.unavailable if it cannot be opened. */
export class RequestSocket {
  readonly #libc: Libc;
  readonly #fd: number;
  readonly #buffer = Buffer.allocUnsafeSlow(receiveBytes);
  #sequence = 0;
  #open = true;

  /** `protocol` is that of the part of the kernel which is asked; rtnetlink if absent. */
  constructor(libc: Libc, protocol = NETLINK_ROUTE) {
    this.#libc = libc;
    this.#fd = openSocket(libc, protocol);
    // Old kernels lack these; requests then come back longer and dumps unfiltered, which readers expect.
    for (const name of [option.CAP_ACK, option.EXT_ACK, option.GET_STRICT_CHK])
      setOption(libc, this.#fd, SOL_NETLINK, name, 1);
  }

  /** Does one thing. Throws netlink.refused with the kernel's errno and its explanation. */
  change(request: Request): void {
    this.query(request, () => {});
  }

  /** Applies nftables requests as one transaction. Throws netlink.refused. */
  transact(requests: readonly Request[]): void {
    const { operation } = requests[0]!;
    const marker = (type: number): Request => ({
      operation,
      type,
      flags: 0,
      parts: [Buffer.of(0, 0, 0, batch.NFTABLES)],
    });
    // Errors arrive before the acknowledgement of the last request.
    const last = requests.at(-1)!;
    const rest = [...requests.with(-1, { ...last, flags: last.flags | flag.ACK }), marker(batch.END)];
    finish(this.#exchange(marker(batch.BEGIN), () => {}, rest));
  }

  /** Asks for one object, and returns what `read` makes of the reply's body; null without a reply. Throws netlink.refused, as with ENODEV for no such link. */
  query<Value>(request: Request, read: (body: Buffer) => Value): Value | null {
    let value: Value | null = null;
    const exchange = this.#exchange({ ...request, flags: request.flags | flag.ACK }, ({ body }) => {
      value = read(body);
    });
    finish(exchange);
    return value;
  }

  /**
   * Asks for a table; `read` gets each entry's body, decodes it and returns the value to keep, or null. A dump that
   * changes interrupted is made again: entries may have been missed or seen twice (flannel.md 7).
   */
  dump<Entry>(request: Request, read: (body: Buffer) => Entry | null): Entry[] {
    return finish(this.dumpSteps(request, read));
  }

  /**
   * The same with a pause after each part, some 400 entries. The socket must not be used for anything else until the end: the kernel makes
   * the next part only when this one is read.
   */
  *dumpSteps<Entry>(request: Request, read: (body: Buffer) => Entry | null): Steps<Entry[]> {
    for (let attempt = 0; attempt < dumpTriesMax; attempt++) {
      const entries: Entry[] = [];
      const steady = yield* this.#exchange({ ...request, flags: flag.DUMP }, (message) => {
        const entry = read(message.body);
        if (entry !== null) entries.push(entry);
      });
      if (steady) return entries;
    }
    const { operation } = request;
    throw new NetlinkError(`${operation}: netlink dump was repeatedly interrupted by concurrent changes`, {
      code: "netlink.unsteady",
      operation,
    });
  }

  close(): void {
    if (this.#open) this.#libc.close(this.#fd);
    this.#open = false;
  }

  [Symbol.dispose](): void {
    this.close();
  }

  /** Sends, and reads until the end of the answer. Returns false if a part says that the dump was interrupted. */
  *#exchange(
    request: Request,
    read: (message: Message) => void,
    rest: readonly Request[] = [],
  ): Steps<boolean> {
    assert(this.#open, "the netlink socket is open");
    const { operation } = request;
    this.#sequence = (this.#sequence + 1) >>> 0;
    const bytes = Buffer.concat(
      [request, ...rest].map(({ type, flags, parts }) =>
        encodeMessage(type, flags | flag.REQUEST, this.#sequence, parts),
      ),
    );
    if (this.#libc.send(this.#fd, bytes, bytes.length, 0) !== bytes.length) this.#failed(operation);
    let steady = true;
    for (;;) {
      for (const message of this.#receive(operation)) {
        // An earlier exchange that broke off may have left answers behind.
        if (message.sequence !== this.#sequence) continue;
        if ((message.flags & flag.DUMP_INTR) !== 0) steady = false;
        if (message.type === control.ERROR || message.type === control.DONE) {
          const answer = decodeAnswer(message);
          if (answer.errno !== 0) throw refused(operation, answer);
          return steady;
        }
        if (message.type !== control.NOOP) read(message);
      }
      yield;
    }
  }

  #receive(operation: string): Message[] {
    for (;;) {
      const length = this.#libc.recv(this.#fd, this.#buffer, receiveBytes, 0);
      if (length >= 0) return decodeMessages(this.#buffer.subarray(0, length));
      if (this.#libc.errno() !== errno.EINTR) this.#failed(operation);
    }
  }

  #failed(operation: string): never {
    const code = this.#libc.errno();
    throw new NetlinkError(`${operation}: ${errnoName(code)}`, {
      code: "netlink.failed",
      errno: code,
      operation,
    });
  }
}

function refused(operation: string, answer: Answer): NetlinkError {
  const why = answer.text === null ? errnoName(answer.errno) : `${answer.text} (${errnoName(answer.errno)})`;
  return new NetlinkError(`${operation}: ${why}`, {
    code: "netlink.refused",
    errno: answer.errno,
    operation,
  });
}
