/** Sends and receives content over HTTP, with a limit on silence instead of a limit on time. */
import type { IncomingMessage, ServerResponse } from "node:http";
import { finished, type Readable } from "node:stream";
import { setImmediate } from "node:timers/promises";
import { ImageError } from "../core/errors.ts";
import { chunkBytes } from "./content-store.ts";

/** A server gives up on a registry before a host gives up on that server. */
export const stallMs = { registry: 25_000, agent: 60_000 } as const;

export interface Body {
  /** Where it begins. A source may ignore the requested offset. */
  readonly offset: number;
  readonly chunks: AsyncIterable<Buffer>;
}

/** Rejects with ImageError, and so do the chunks. */
export type Source = (offset: number, signal: AbortSignal) => Promise<Body>;

export function rangeHeader(offset: number): { range?: string } {
  return offset > 0 ? { range: `bytes=${offset}-` } : {};
}

/** Only the form `bytes=N-` is used. A server may ignore any other (RFC 9110, section 14.2). */
export function offsetOf({ headers }: IncomingMessage): number {
  return Number(/^bytes=(\d{1,15})-$/.exec(headers.range ?? "")?.[1] ?? 0);
}

export function stalled(peer: string): ImageError {
  return new ImageError("images.stalled", `the download from ${peer} stalled`);
}

/** Joins what arrives in one event-loop iteration. TLS delivers 16 KiB at a time, and each chunk costs a write to a file or a socket. */
async function* gathered(stream: Readable): AsyncGenerator<Buffer> {
  let [filling, spare] = [Buffer.allocUnsafe(chunkBytes), Buffer.allocUnsafe(chunkBytes)];
  let filled = 0;
  let end = null as { readonly error: unknown } | null;
  let changed = Promise.withResolvers<void>();
  stream.on("data", (chunk: Buffer) => {
    const copied = chunk.copy(filling, filled);
    if (filled === 0) changed.resolve();
    filled += copied;
    if (copied < chunk.length) stream.pause().unshift(chunk.subarray(copied));
  });
  finished(stream, (error) => {
    end = { error };
    changed.resolve();
  });
  try {
    while (filled > 0 || !end) {
      await changed.promise;
      await setImmediate();
      const chunk = filling.subarray(0, filled);
      [filling, spare, filled, changed] = [spare, filling, 0, Promise.withResolvers()];
      stream.resume();
      if (chunk.length > 0) yield chunk;
    }
    if (end.error) throw end.error;
  } finally {
    stream.destroy();
  }
}

/** Time that the reader spends on a chunk does not count as silence. */
export function bodyOf(response: IncomingMessage, peer: string, silenceMs: number): Body {
  async function* chunks(): AsyncGenerator<Buffer> {
    const watch = (): NodeJS.Timeout => setTimeout(() => response.destroy(stalled(peer)), silenceMs);
    let timer = watch();
    try {
      for await (const chunk of gathered(response)) {
        clearTimeout(timer);
        yield chunk;
        timer = watch();
      }
    } catch (error) {
      if (error instanceof ImageError) throw error;
      throw new ImageError(
        "images.unreachable",
        `the connection to ${peer} ended in the middle of a download`,
      );
    } finally {
      clearTimeout(timer);
    }
  }
  response.on("error", () => {});
  const start = /^bytes (\d+)-/.exec(response.headers["content-range"] ?? "")?.[1];
  return { offset: response.statusCode === 206 ? Number(start) : 0, chunks: chunks() };
}

/** Aborts when the response has ended or the client is gone. */
export function whileOpen(response: ServerResponse): AbortSignal {
  const closed = new AbortController();
  if (response.destroyed) closed.abort();
  else response.once("close", () => closed.abort());
  return closed.signal;
}

/** The headers follow the first chunk, so the caller can still respond to an earlier failure. A later one ends the connection. */
export async function sendContent(
  response: ServerResponse,
  {
    size,
    offset,
    headers = {},
  }: { size: number; offset: number; headers?: Readonly<Record<string, string>> },
  chunks: AsyncIterable<Buffer>,
): Promise<void> {
  const signal = whileOpen(response);
  let written = Promise.withResolvers<unknown>();
  signal.addEventListener("abort", () => written.resolve(null));
  const begin = (): unknown =>
    response.headersSent ||
    response.writeHead(offset > 0 ? 206 : 200, {
      "content-type": "application/octet-stream",
      "content-length": size - offset,
      ...(offset > 0 && { "content-range": `bytes ${offset}-${size - 1}/${size}` }),
      ...headers,
    });
  try {
    for await (const chunk of chunks) {
      begin();
      signal.throwIfAborted();
      written = Promise.withResolvers();
      response.write(chunk, written.resolve);
      await written.promise;
    }
    begin();
    response.end();
  } catch (error) {
    if (!response.headersSent && !signal.aborted) throw error;
    response.destroy();
  }
}
