import { clientTlsOptions } from "../../host/tls/client-tls.ts";
import { assertPortUsable, TlsPort, type TlsPortModules } from "../../host/tls/tls-port.ts";
import { isTls, placeOf } from "../../host/urls.ts";
import type { AgentConfig } from "./config.ts";

/** Throws TlsFileError for a file that is needed and cannot be used. Changes nothing. */
export function assertTlsUsable({ tls, store }: AgentConfig): void {
  if (tls.client) assertPortUsable(tls.client);
  if (store.type !== "member") {
    if (store.endpoints.some(isTls)) clientTlsOptions(tls.servers.tls, tls.servers.flags);
    return;
  }
  const { peerTls, initialCluster } = store.server;
  if (peerTls?.port) assertPortUsable(peerTls.port);
  if (peerTls && initialCluster.some((member) => member.peerUrls.some(isTls)))
    clientTlsOptions(peerTls.dial.tls, peerTls.dial.flags);
}

/** Null where no address asks for it. Throws TlsFileError. */
export function openClientTls({ tls }: Pick<AgentConfig, "tls">, modules: TlsPortModules): TlsPort | null {
  const logger = modules.logger.child({ module: "tls" });
  for (const { flag, reason } of tls.ignored)
    logger.warn({ flag, reason }, "TLS flag has no effect and does not restrict connections");
  if (tls.unavailableSuites.length > 0)
    logger.warn(
      { flag: "cipher-suites", suites: tls.unavailableSuites },
      "RC4 and 3DES cipher suites are not available; offering only the others",
    );
  for (const address of tls.unprotected)
    logger.warn(
      { flag: address.flag, address: placeOf(address) },
      "this address serves plain HTTP, so its clients need no certificate; use https:// or remove it",
    );
  if (tls.client?.requireCertificate && tls.client.ca === null)
    logger.warn(
      { flag: "client-cert-auth" },
      "client certificates are verified against the public CAs; set --trusted-ca-file to use your own CA",
    );
  return tls.client && new TlsPort(tls.client, { ...modules, logger });
}
