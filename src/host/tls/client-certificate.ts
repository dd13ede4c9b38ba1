/** The identity of a connection: the certificate that its port verified. It is recorded once, and never read from the socket again. */
import type { X509Certificate } from "node:crypto";
import type { Duplex } from "node:stream";

const verified = Symbol("verified client certificate");

type Connection = Duplex & { readonly [verified]?: X509Certificate };

export function setClientCertificate(socket: Duplex, certificate: X509Certificate): void {
  Object.defineProperty(socket, verified, { value: certificate });
}

/** The stand-in socket of an HTTP/2 stream names its connection in `carriedBy` (store/api/transport/http-bridge.ts). */
export function clientCertificate(
  stream: Connection & { carriedBy?: Connection },
): X509Certificate | undefined {
  return (stream.carriedBy ?? stream)[verified];
}
