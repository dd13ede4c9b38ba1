/** TLS on connections that this process opens: how it shows itself, and whom it takes for the right one. */
import { X509Certificate } from "node:crypto";
import type { ConnectionOptions } from "node:tls";
import type { Logger } from "../../base/ports.ts";
import { type Admission, refusalOf } from "./admission.ts";
import { checkServerName, clientTlsOptions } from "./client-tls.ts";
import { FreshFiles } from "./fresh-files.ts";
import type { DialTls } from "./port-tls.ts";

/** Options for the next connection. The function throws TlsFileError as long as the files could never be used. */
export type Dialing = () => ConnectionOptions;

export function dialing(
  options: DialTls & Partial<Admission>,
  modules: { readonly logger: Logger },
): Dialing {
  const { tls, flags, allowedNames = [], allowedHosts = [] } = options;
  const paths = [tls.caFile, tls.certFile, tls.keyFile].filter((path) => path !== undefined);
  const files = new FreshFiles({ paths, read: () => clientTlsOptions(tls, flags) }, modules);
  if (allowedNames.length === 0 && allowedHosts.length === 0) return () => files.current();
  return () => ({
    ...files.current(),
    checkServerIdentity(host, certificate) {
      const stranger = checkServerName(host, certificate);
      if (stranger) return stranger;
      const refusal = refusalOf(new X509Certificate(certificate.raw), { allowedNames, allowedHosts });
      return refusal === null ? undefined : new Error(refusal);
    },
  });
}
