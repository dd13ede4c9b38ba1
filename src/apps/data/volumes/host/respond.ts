/** The serving side of a long call between agents. The calling side is shell/host-calls.ts. */

import type { Readable } from "node:stream";
import type { FastifyReply } from "fastify";
import { errnoOf } from "../../../../base/errors.ts";
import { ServiceError, unavailable } from "../../../../cluster/records/core/service-error.ts";
import { DiskReserveError } from "../../../../host/disk-reserve.ts";
import type { Transfer } from "../shell/ports.ts";
import { defaultTiming, FrameWriter, readUpload, type Timing } from "./frames.ts";

/** The same for an operation and for its caller, so a call to the own host needs no HTTP. */
export interface Call {
  readonly signal: AbortSignal;
  /** Called with each further number of bytes. */
  readonly progress?: ((bytes: number) => void) | undefined;
  /** What the caller sends. It throws if the data is incomplete. */
  readonly input?: AsyncIterable<Buffer> | undefined;
  /** Takes what the operation produces, and resolves when it is ready for more. */
  readonly write?: ((bytes: Buffer) => Promise<void>) | undefined;
}

const progressMs = 200;

/** `body` is the request's, on a route with stream bodies. The signal is aborted when the caller disconnects. */
export function respond(
  reply: FastifyReply,
  work: (call: Call & Transfer) => Promise<unknown>,
  { body, timing = defaultTiming }: { body?: Readable | undefined; timing?: Timing } = {},
): FastifyReply {
  const writer = new FrameWriter(timing);
  const { stream, signal } = writer;
  // A client that has already left would never close the stream.
  if (reply.raw.destroyed) stream.destroy();
  body?.on("error", () => {});
  let unreported = 0;
  const report = (): void => {
    if (unreported > 0) writer.send("progress", unreported);
    unreported = 0;
  };
  const reporting = setInterval(report, progressMs);
  const finish = (type: "result" | "error", value: unknown): void => {
    clearInterval(reporting);
    report();
    writer.send(type, value);
    // Closing a socket with unread input resets it, and the caller might lose this frame. So the caller closes first.
    if (body) setTimeout(() => stream.destroy(), timing.silenceMs).unref();
    else stream.end();
  };
  const call: Call & Transfer = {
    signal,
    progress: (bytes) => {
      unreported += bytes;
    },
    input: (async function* () {
      if (body) yield* readUpload(body, timing);
    })(),
    write: (bytes) => writer.write(bytes),
  };
  Promise.resolve(call)
    .then(work)
    .then(
      (result) => finish("result", result),
      (error: unknown) => {
        const { code, message } = asServiceError(error);
        finish("error", { code, message });
      },
    );
  return reply.type("application/octet-stream").send(stream);
}

/** Errors are stored and shown to viewers, and only the text of a ServiceError is known not to quote a file. */
export function asServiceError(error: unknown): ServiceError {
  if (error instanceof ServiceError) return error;
  if (error instanceof DiskReserveError) return unavailable(`${diskFull} (${error.sizes})`);
  const code = errnoOf(error);
  const problem =
    code === "ENOSPC" || code === "EDQUOT"
      ? diskFull
      : `the operation failed${typeof code === "string" ? ` (${code})` : ""}; see the agent's log on that host`;
  return unavailable(problem);
}

export const diskFull = "the disk of the volumes is full; free some space and try again";
