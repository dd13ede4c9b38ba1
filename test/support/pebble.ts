/** The files of Pebble, Let's Encrypt's test CA. Start it as `pebble -config CONFIG` with `pebbleEnvironment`. */
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { makeCertificate } from "../../src/host/tls/certificate.ts";

/** Without it, Pebble delays each validation by up to 15 s. It still rejects 5% of the nonces. */
export const pebbleEnvironment = { PEBBLE_VA_NOSLEEP: "1" };

/**
 * `host` is the address that Pebble listens on, and `httpPort` the port that it validates. `more` goes into the configuration.
 * `roots` is for --acme-roots. The root of the certificates that Pebble issues changes at each start, and is served at `rootUrl`.
 */
export function writePebbleFiles(
  directory: string,
  {
    host = "127.0.0.1",
    port = 14000,
    managementPort = 15000,
    httpPort = 80,
    validitySeconds = 7_776_000,
    more = {},
  } = {},
) {
  mkdirSync(directory, { recursive: true });
  const write = (name: string, text: string): string => {
    writeFileSync(join(directory, name), text);
    return join(directory, name);
  };
  const dates = { notBefore: new Date(Date.now() - 86_400_000), notAfter: new Date(Date.now() + 86_400_000) };
  const ca = makeCertificate({ ...dates, commonName: "Pebble's TLS root", isAuthority: true });
  const server = makeCertificate({ ...dates, commonName: "pebble", hosts: [host], issuer: ca });
  const pebble = {
    listenAddress: `${host}:${port}`,
    managementListenAddress: `${host}:${managementPort}`,
    certificate: write("pebble.pem", server.certificatePem),
    privateKey: write("pebble.key", server.keyPem),
    httpPort,
    certificateValidityPeriod: validitySeconds,
    ...more,
  };
  return {
    config: write("pebble.json", JSON.stringify({ pebble })),
    rootsFile: write("pebble-roots.pem", ca.certificatePem),
    roots: ca.certificatePem,
    directoryUrl: `https://${host}:${port}/dir`,
    rootUrl: `https://${host}:${managementPort}/roots/0`,
  };
}
