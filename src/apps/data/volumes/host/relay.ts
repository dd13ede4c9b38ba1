/** Connects the output of one operation to the input of another, or to a stream. */
import { once } from "node:events";
import { PassThrough, type Readable } from "node:stream";
import { malformed } from "./frames.ts";
import type { Call } from "./respond.ts";

const streamBufferBytes = 256 * 1024;

/** Rejects with the first failure, which ends the other side. The receiver's input ends only after the sender has succeeded. */
export async function relay(
  send: (call: Call) => Promise<unknown>,
  receive: (call: Call) => Promise<unknown>,
  { signal, progress }: Call,
): Promise<void> {
  const failed = new AbortController();
  const either = AbortSignal.any([signal, failed.signal]);
  const pipe = new PassThrough({ objectMode: true, highWaterMark: 2 });
  const write = (bytes: Buffer): Promise<void> => {
    progress?.(bytes.length);
    return writeTo(pipe, bytes, either);
  };
  const sides = [
    send({ signal: either, write }).then(() => pipe.end()),
    receive({ signal: either, input: pipe.iterator({ destroyOnReturn: false }) }).then(() => {
      if (!pipe.writableEnded) throw malformed();
    }),
  ];
  await Promise.all(sides.map((side) => side.catch((error: unknown) => failed.abort(error))));
  pipe.destroy();
  either.throwIfAborted();
}

async function writeTo(stream: PassThrough, bytes: Buffer, signal: AbortSignal): Promise<void> {
  if (!stream.write(bytes)) await once(stream, "drain", { signal });
}

/** Resolves with the first data, so that an early failure is an error and not a broken stream. Destroying the stream ends `send`. */
export function streamOf(send: (call: Call) => Promise<unknown>, signal: AbortSignal): Promise<Readable> {
  const closed = new AbortController();
  const either = AbortSignal.any([signal, closed.signal]);
  const body = new PassThrough({ highWaterMark: streamBufferBytes })
    .on("error", () => {})
    .on("close", () => closed.abort());
  return new Promise((resolve, reject) => {
    const write = (bytes: Buffer): Promise<void> => {
      resolve(body);
      return writeTo(body, bytes, either);
    };
    send({ signal: either, write }).then(
      () => resolve(body.end()),
      (error: Error) => {
        reject(error);
        body.destroy(error);
      },
    );
  });
}
