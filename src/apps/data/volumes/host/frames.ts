/**
 * The wire format of long calls between agents. A body is a sequence of frames: one byte of type, four of length (big-endian), and the
 * payload. It is complete only with a `result` frame, and heartbeats tell a host that works in silence from one that is gone.
 */
import { once } from "node:events";
import { PassThrough, type Readable } from "node:stream";
import { type ServiceError, unavailable } from "../../../../cluster/records/core/service-error.ts";
import { GarbageMeter } from "../../../../host/garbage-meter.ts";

export const frameType = { heartbeat: 0, data: 1, progress: 2, result: 3, error: 4 } as const;

export interface Timing {
  readonly heartbeatMs: number;
  readonly silenceMs: number;
}

export const defaultTiming: Timing = { heartbeatMs: 2000, silenceMs: 25_000 };

export type Frame =
  | { readonly type: "data"; readonly bytes: Buffer }
  | { readonly type: "progress" | "result" | "error"; readonly value: unknown };

const headBytes = 5;
const frameBytesMax = 4 * 2 ** 20;
/** TLS delivers 16 KiB at a time. Passing each of those on would cost a system call and wake tar. */
const batchBytes = 512 * 1024;

export class FrameWriter {
  /** In object mode, so that no payload is copied. */
  readonly stream: PassThrough = new PassThrough({ objectMode: true, highWaterMark: 4 });
  readonly #closed = new AbortController();
  #batch: Buffer[] = [];
  #batchBytes = 0;

  constructor({ heartbeatMs }: Timing) {
    const beat = (): void => {
      if (this.stream.writableNeedDrain) return;
      this.#flush();
      this.#push(frameType.heartbeat, Buffer.alloc(0));
    };
    const timer = setInterval(beat, heartbeatMs);
    this.stream.on("error", () => {});
    this.stream.on("close", () => {
      clearInterval(timer);
      this.#closed.abort(unavailable("the connection was closed"));
    });
    // The first write sends the headers.
    beat();
  }

  /** Aborted when the stream is closed. */
  get signal(): AbortSignal {
    return this.#closed.signal;
  }

  /** Resolves when the reader is ready for more. */
  async write(bytes: Buffer): Promise<void> {
    this.signal.throwIfAborted();
    this.#batch.push(bytes);
    this.#batchBytes += bytes.length;
    if (this.#batchBytes >= batchBytes) this.#flush();
    if (this.stream.writableNeedDrain) await once(this.stream, "drain", { signal: this.signal });
  }

  send(type: "progress" | "result" | "error", value: unknown): void {
    this.#flush();
    this.#push(frameType[type], Buffer.from(JSON.stringify(value ?? null)));
  }

  #flush(): void {
    const bytes = this.#batch.length === 1 ? this.#batch[0]! : Buffer.concat(this.#batch);
    this.#batch = [];
    this.#batchBytes = 0;
    for (let at = 0; at < bytes.length; at += frameBytesMax)
      this.#push(frameType.data, bytes.subarray(at, at + frameBytesMax));
  }

  #push(type: number, payload: Buffer): void {
    if (!this.stream.writable) return;
    const head = Buffer.allocUnsafe(headBytes);
    head.writeUInt32BE(payload.length, head.writeUInt8(type));
    this.stream.write(head);
    if (payload.length > 0) this.stream.write(payload);
  }
}

/** Never ends normally: the caller stops at a result or an error. Time that the caller spends on a frame does not count as silence. */
export async function* readFrames(body: Readable, { silenceMs }: Timing): AsyncGenerator<Frame> {
  const reader = new ByteReader(body, silenceMs);
  for (;;) {
    const head = await reader.take(headBytes);
    const length = head.readUInt32BE(1);
    if (length > frameBytesMax) throw malformed();
    const payload = await reader.take(length);
    const type = (["progress", "result", "error"] as const).find((name) => frameType[name] === head[0]);
    if (type) yield { type, value: parse(payload) };
    else if (head[0] === frameType.data) yield { type: "data", bytes: payload };
    else if (head[0] !== frameType.heartbeat) throw malformed();
  }
}

/** Joins chunks in the stream's own events, because a promise for each would cost more than decrypting it. */
class ByteReader {
  readonly #body: Readable;
  readonly #silenceMs: number;
  readonly #chunks: Buffer[] = [];
  readonly #garbage = new GarbageMeter();
  #length = 0;
  #wanted = 0;
  #isClosed: boolean;
  #wake: (() => void) | null = null;
  #timer: NodeJS.Timeout | null = null;

  constructor(body: Readable, silenceMs: number) {
    this.#body = body;
    this.#silenceMs = silenceMs;
    this.#isClosed = body.destroyed;
    body.on("data", (chunk: Buffer) => {
      this.#chunks.push(chunk);
      this.#length += chunk.length;
      this.#timer?.refresh();
      if (this.#length >= this.#wanted) this.#wake?.();
      if (this.#length >= this.#wanted + batchBytes) body.pause();
    });
    body.on("close", () => {
      this.#isClosed = true;
      this.#wake?.();
    });
  }

  async take(length: number): Promise<Buffer> {
    this.#wanted = length;
    if (this.#length < length) await this.#wait();
    const whole = Buffer.allocUnsafe(length);
    for (let at = 0; at < length; ) {
      const chunk = this.#chunks.shift()!;
      const copied = chunk.copy(whole, at);
      if (copied < chunk.length) this.#chunks.unshift(chunk.subarray(copied));
      at += copied;
    }
    this.#length -= length;
    this.#garbage.add(length);
    return whole;
  }

  async #wait(): Promise<void> {
    const { promise, resolve } = Promise.withResolvers<void>();
    this.#wake = resolve;
    this.#timer = setTimeout(resolve, this.#isClosed ? 0 : this.#silenceMs);
    this.#body.resume();
    await promise;
    clearTimeout(this.#timer);
    this.#timer = null;
    if (this.#length >= this.#wanted) return;
    const problem = this.#isClosed
      ? "the connection was lost"
      : `no response for ${this.#silenceMs / 1000} s`;
    throw unavailable(`${problem}; check the host with agent status`);
  }
}

/** The data of an upload. Throws unless the sender completes it. */
export async function* readUpload(body: Readable, timing: Timing): AsyncGenerator<Buffer> {
  for await (const frame of readFrames(body, timing)) {
    if (frame.type === "result") return;
    if (frame.type !== "data") throw malformed();
    yield frame.bytes;
  }
}

function parse(payload: Buffer): unknown {
  try {
    return JSON.parse(payload.toString());
  } catch {
    throw malformed();
  }
}

export function malformed(): ServiceError {
  return unavailable("the agent sent a malformed message; upgrade all hosts to the same release");
}
