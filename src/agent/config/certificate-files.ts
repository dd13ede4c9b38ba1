import { join } from "node:path";
import type { PortTls } from "../../host/tls/port-tls.ts";
import type { CertificateFile } from "../../host/tls/validity.ts";
import type { AgentConfig } from "./config.ts";

export function certificateFiles({ tls, store }: AgentConfig): CertificateFile[] {
  const peer = store.type === "member" ? store.server.peerTls?.port : null;
  const identityOf = (port: PortTls | null | undefined): string | undefined =>
    port?.identity.type === "self-signed"
      ? join(port.identity.directory, "cert.pem")
      : port?.identity.certificate.path;
  const paths: [CertificateFile["use"], string | undefined][] = [
    ["client", identityOf(tls.client)],
    ["client-ca", tls.client?.ca?.path],
    ["peer", identityOf(peer)],
    ["peer-ca", peer?.ca?.path],
    ["outgoing", tls.servers.tls.certFile],
    ["outgoing-ca", tls.servers.tls.caFile],
  ];
  return paths.flatMap(([use, path]) => (path ? [{ use, path, isCa: use.endsWith("-ca") }] : []));
}
