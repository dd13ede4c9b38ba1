/** The user that the client certificate of an HTTP request names. */

import type { IncomingMessage } from "node:http";
import { commonName } from "../host/tls/admission.ts";
import { clientCertificate } from "../host/tls/client-certificate.ts";
import type { TlsConfig } from "./config/tls.ts";

/** The function returns null without `--client-cert-auth`, on a plain connection, and for a certificate without a common name. */
export function certificateUserOf(
  tls: TlsConfig,
): (request: Pick<IncomingMessage, "socket">) => string | null {
  const namesUser = tls.client?.namesUser === true;
  return ({ socket }) => {
    const certificate = namesUser ? clientCertificate(socket) : undefined;
    return certificate ? commonName(certificate) || null : null;
  };
}
