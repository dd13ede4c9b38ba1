/** Access to the X.509 library, for what node:crypto lacks: creating certificates, and reading extensions. */
import { requireLazy } from "../lazy-module.ts";
import type * as X509 from "./x509.lazy.ts";

export type { X509 };

/** The first call takes about 20 ms. A TLS port with certificate files starts without it. */
export function loadX509(): typeof X509 {
  return requireLazy(import.meta.url, "./x509.lazy.ts");
}

/** DER as a PEM block (RFC 7468). */
export function pem(label: string, der: Buffer): string {
  const lines = der.toString("base64").match(/.{1,64}/g) ?? [];
  return [`-----BEGIN ${label}-----`, ...lines, `-----END ${label}-----`, ""].join("\n");
}
