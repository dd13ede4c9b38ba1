/**
 * A write that the calling thread waits for only briefly, with aio(7). A plain pwrite to a hung disk would block the event loop until the
 * disk returns, and the agent could neither report the fault nor hand over the leadership.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { getSystemErrorName } from "node:util";
import koffi from "koffi";
import { addressOf } from "../../../host/libc.ts";

/** Before glibc 2.34, these functions are not in libc itself. */
const librt = koffi.load("librt.so.1");
const aioWrite = librt.func("int aio_write(void *)");
const aioSuspend = librt.func("int aio_suspend(void *, int, void *)");
const aioError = librt.func("int aio_error(void *)");
const aioReturn = librt.func("long aio_return(void *)");

/** glibc's `struct aiocb` on x86-64 and arm64. */
const aiocb = { bytes: 168, descriptor: 0, buffer: 16, length: 24, notify: 44, position: 128 };
const SIGEV_NONE = 1;
const EINPROGRESS = 115;
const waitNs = 5_000_000n;
const pollMsMax = 100;

/** One write at a time. */
export class BoundedWriter {
  readonly #request = Buffer.alloc(aiocb.bytes);
  readonly #list = BigUint64Array.of(addressOf(this.#request));
  readonly #timeout = BigInt64Array.of(0n, waitNs);

  /**
   * The number of bytes written, or its promise if the disk is slow. The caller keeps `bytes` alive and unchanged until then. Null if
   * nothing was queued, as when the process may not start glibc's thread.
   */
  write(descriptor: number, bytes: Uint8Array, position: number): number | Promise<number> | null {
    const request = this.#request;
    request.writeInt32LE(descriptor, aiocb.descriptor);
    request.writeBigUInt64LE(addressOf(bytes), aiocb.buffer);
    request.writeUInt32LE(bytes.length, aiocb.length);
    request.writeInt32LE(SIGEV_NONE, aiocb.notify);
    request.writeUIntLE(position, aiocb.position, 6);
    if (aioWrite(request) !== 0) return null;
    aioSuspend(this.#list, 1, this.#timeout);
    return this.#result() ?? this.#poll();
  }

  async #poll(): Promise<number> {
    for (let ms = 1; ; ms = Math.min(1.2 * ms, pollMsMax)) {
      await sleep(ms);
      const written = this.#result();
      if (written !== null) return written;
    }
  }

  #result(): number | null {
    const status: number = aioError(this.#request);
    if (status === EINPROGRESS) return null;
    if (status !== 0) throw writeError(status);
    return aioReturn(this.#request);
  }
}

function writeError(status: number): Error {
  const code = getSystemErrorName(-status);
  return Object.assign(new Error(`${code}: write failed`), { code });
}
