/** Serves DNS on one address, over UDP and TCP. */
import { once } from "node:events";
import { closeSync } from "node:fs";
import { createServer, isIPv6, type Socket } from "node:net";
import { setImmediate } from "node:timers/promises";
import { openInScope, type Scope } from "../../../../base/scope.ts";
import { onReadable } from "../../../../host/libc.ts";
import { addressText } from "../../../../network/core/address.ts";
import type { Responder } from "./responder.ts";
import { boundSocket, DatagramBatch, sendDatagram, steerByClient } from "./sockets.ts";
import { firstFrame, framed, headerBytes, queryBytesMax } from "./wire.ts";

export interface ListenerOptions {
  readonly address: string;
  readonly port: number;
  /** Other clients get no response at all. */
  readonly isAllowed: (client: string) => boolean;
}

export interface Listener {
  readonly port: number;
  close(): Promise<void>;
}

export const tcpLimits = { perClient: 32, total: 512, idleMs: 10_000 } as const;

const udpQueues = 32;
const batchSize = 64;
/** More than the longest query, so that a longer one can be told apart, and than the longest response. */
const slotBytes = 1280;
const knownClientsMax = 4096;

/** Rejects with the errno's name as `code`. */
export function listen(options: ListenerOptions, responder: Responder): Promise<Listener> {
  return openInScope(async (scope) => {
    // TCP first: the UDP sockets share their port, and would not notice another server that does the same.
    const port = await listenTcp(options, responder, scope);
    listenUdp({ ...options, port }, responder, scope);
    return { port, close: () => scope.close() };
  });
}

function listenUdp({ address, port, isAllowed }: ListenerOptions, responder: Responder, scope: Scope): void {
  const batch = new DatagramBatch(batchSize, slotBytes);
  const clients = new Map<number | string, string | null>();
  const clientOf = (i: number): string | null => {
    const sender = batch.senderOf(i);
    const known = clients.get(sender);
    if (known !== undefined) return known;
    const peer = batch.peerOf(i);
    const text = addressText(typeof sender === "number" ? peer.subarray(4, 8) : peer.subarray(8, 24));
    if (clients.size >= knownClientsMax) clients.clear();
    clients.set(sender, isAllowed(text) ? text : null);
    return clients.get(sender)!;
  };
  /** One batch per queue and event-loop iteration. */
  const serve = (descriptor: number): void => {
    const count = batch.receive(descriptor);
    for (let i = 0; i < count; i++) {
      const [start, length, client] = [i * slotBytes, batch.lengthOf(i), clientOf(i)];
      if (client === null || length < headerBytes) continue;
      const response =
        responder.cached(batch.data.toString("latin1", start + 2, start + length), client) ??
        responder.respond(Buffer.from(batch.data.subarray(start, start + length)), client, false);
      if (response instanceof Promise) {
        const peer = Buffer.from(batch.peerOf(i));
        void response.then((late) => scope.signal.aborted || sendDatagram(descriptor, late, peer));
      } else if (response) batch.respond(i, response);
    }
    batch.flush(descriptor);
  };
  for (let queue = 1; queue <= udpQueues; queue++) {
    const descriptor = boundSocket("udp", address, port);
    const watch = onReadable(descriptor, () => serve(descriptor));
    scope.defer(() => {
      watch.close();
      closeSync(descriptor);
    });
    if (queue === udpQueues) steerByClient(descriptor, udpQueues, isIPv6(address));
  }
}

async function listenTcp(options: ListenerOptions, responder: Responder, scope: Scope): Promise<number> {
  const connections = new Map<Socket, string>();
  const server = createServer({ allowHalfOpen: true, noDelay: true }, (socket) => {
    const client = socket.remoteAddress ?? "";
    const own = [...connections.values()].filter((other) => other === client);
    socket.on("error", () => {});
    if (!options.isAllowed(client) || own.length >= tcpLimits.perClient) return void socket.destroy();
    connections.set(socket, client);
    socket.on("close", () => connections.delete(socket));
    const close = (): void => void socket.destroy();
    serveConnection(socket, client, responder).then(close, close);
  });
  server.maxConnections = tcpLimits.total;
  scope.defer(() => {
    server.close();
    for (const socket of connections.keys()) socket.destroy();
  });
  await once(server.listen({ fd: boundSocket("tcp", options.address, options.port) }), "listening");
  // A failed accept, as when descriptors run out, affects only that client.
  server.on("error", () => {});
  return (server.address() as { port: number }).port;
}

/** Serves one query at a time. The timeout is per query, so a client cannot hold a connection by sending or reading slowly. */
async function serveConnection(socket: Socket, client: string, responder: Responder): Promise<void> {
  const timeout = setTimeout(() => socket.destroy(), tcpLimits.idleMs);
  socket.on("close", () => clearTimeout(timeout));
  let stream = Buffer.alloc(0);
  for await (const chunk of socket) {
    stream = Buffer.concat([stream, chunk]);
    for (let query = firstFrame(stream); query; query = firstFrame(stream)) {
      stream = stream.subarray(2 + query.length);
      const response = await responder.respond(query, client, true);
      if (!response || socket.destroyed) return;
      await new Promise((written) => socket.write(framed(response), written));
      timeout.refresh();
      await setImmediate();
    }
    if (stream.length > 2 + queryBytesMax) return;
  }
}
