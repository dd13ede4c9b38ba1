/** The JSON gateway does not know its clients by their certificates; as etcd it says so, rather than take them for nobody (etcd.md 9.11). */

import type { onRequestHookHandler } from "fastify";
import { commonName } from "../host/tls/admission.ts";
import { clientCertificate } from "../host/tls/client-certificate.ts";

const etcdText =
  "CommonName of client sending a request against gateway will be ignored and not used as expected\n";

/** A hook for the root instance, before the gateway's. */
export function refuseCertified(authEnabled: () => boolean): onRequestHookHandler {
  return (request, reply, done) => {
    const { socket, url = "" } = request.raw;
    if (!url.startsWith("/v3") || !authEnabled()) return done();
    const certificate = clientCertificate(socket);
    if (certificate === undefined || commonName(certificate) === "") return done();
    reply.code(400).type("text/plain; charset=utf-8").send(etcdText);
  };
}
