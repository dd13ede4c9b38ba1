/** The client certificate of an HTTP request's connection, whether the request came by HTTP/1.1 or on an HTTP/2 stream. */
import type { X509Certificate } from "node:crypto";
import type { Duplex } from "node:stream";
import { TLSSocket } from "node:tls";

/** The stand-in socket of an HTTP/2 stream names its connection in `carriedBy` (api/transport/http-bridge.ts). */
export function clientCertificate(stream: Duplex & { carriedBy?: Duplex }): X509Certificate | undefined {
  const socket = stream.carriedBy ?? stream;
  return socket instanceof TLSSocket ? socket.getPeerX509Certificate() : undefined;
}
