/** When a request of the agent's own API is given up. */
import type { FastifyRequest } from "fastify";

/** How long a request may wait for the store. */
const requestMs = 5_000;

/** Aborted when the client has gone, or has waited long enough. */
export function patience(request: FastifyRequest): AbortSignal {
  const gone = new AbortController();
  request.raw.once("close", () => {
    if (request.raw.destroyed && !request.raw.complete) gone.abort();
  });
  return AbortSignal.any([gone.signal, AbortSignal.timeout(requestMs)]);
}
