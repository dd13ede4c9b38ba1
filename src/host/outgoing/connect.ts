/** Happy Eyeballs (RFC 8305). Node's own version abandons an attempt when it starts the next, so it never reaches a distant server. */
import { type ClientRequest, type RequestOptions, request } from "node:http";
import { connect, isIP, type Socket } from "node:net";
import { errnoOf } from "../../base/errors.ts";

const attemptDelayMs = 250;
const addressesMax = 16;
/** These only say that this host lacks an address family. */
const unroutable: readonly unknown[] = ["ENETUNREACH", "EADDRNOTAVAIL", "EAFNOSUPPORT"];

/** The first connection that succeeds. `addresses` must not be empty. */
export function connectToAny(
  addresses: readonly string[],
  port: number,
  signal: AbortSignal,
): Promise<Socket> {
  signal.throwIfAborted();
  const { promise, resolve, reject } = Promise.withResolvers<Socket>();
  const waiting = alternating(addresses).slice(0, addressesMax);
  const attempts = new Set<Socket>();
  let failure: Error | undefined;
  const startNext = (): void => {
    const host = waiting.shift();
    if (host === undefined) return;
    const socket = connect({ host, port, noDelay: true });
    attempts.add(socket);
    socket.on("connect", () => {
      attempts.delete(socket);
      resolve(socket);
    });
    socket.on("error", (error) => {
      if (!attempts.delete(socket)) return;
      if (!failure || unroutable.includes(errnoOf(failure))) failure = error;
      startNext();
      if (attempts.size === 0) reject(failure);
    });
  };
  const abort = (): void => reject(signal.reason);
  startNext();
  const timer = setInterval(startNext, attemptDelayMs);
  signal.addEventListener("abort", abort);
  return promise.finally(() => {
    clearInterval(timer);
    signal.removeEventListener("abort", abort);
    for (const socket of attempts) socket.destroy();
    attempts.clear();
  });
}

/**
 * Starts the first request of a connection. Node 24.24 fails a request with ECONNRESET if its socket has unread bytes and is no longer
 * connecting. That protects pooled sockets, but on a new one those bytes are the server's part of the TLS handshake.
 */
export function firstRequest(socket: Socket, options: RequestOptions): ClientRequest {
  const started = request({ ...options, createConnection: () => socket });
  const { connecting } = socket;
  Object.assign(socket, { connecting: true });
  return started.prependOnceListener("socket", () => Object.assign(socket, { connecting }));
}

/** The two families take turns, beginning with that of the first address. */
function alternating(addresses: readonly string[]): string[] {
  const families = [...Map.groupBy(new Set(addresses), (address) => isIP(address)).values()];
  return addresses.flatMap((_, index) => families.flatMap((family) => family[index] ?? []));
}
