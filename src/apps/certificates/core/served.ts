/** What the proxies need from the certificate records. */

export interface ServedCertificate {
  /** The internal secret that holds the chain and then the key, in PEM format. A renewal changes only `version`. */
  readonly name: `.${string}`;
  readonly version: number;
  /** The route hosts, plain or wildcard, that it is presented for. Each has one certificate. */
  readonly hosts: readonly string[];
}
