import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "tap";
import { type ClientTls, clientTlsOptions, TlsFileError } from "../../../../src/host/tls/client-tls.ts";
import { authority } from "../../../support/certificates.ts";

test("good files become options of node", async (t) => {
  const { ca, issue } = authority(t);
  const { cert, key } = issue("alice");
  const options = clientTlsOptions({ caFile: ca, certFile: cert, keyFile: key, serverName: "etcd" });
  t.ok(options.ca && options.cert && options.key);
  t.equal(options.servername, "etcd");
  t.equal(options.rejectUnauthorized, true, "explicit, so that the environment cannot change it");
  t.equal(clientTlsOptions({ insecureSkipVerify: true }).rejectUnauthorized, false);
});

test("each wrong file is named with its flag", async (t) => {
  const { ca, issue, directory } = authority(t);
  const [alice, bob] = [issue("alice"), issue("bob")];
  const text = join(directory, "text");
  writeFileSync(text, "hello");
  const damaged = join(directory, "damaged");
  writeFileSync(damaged, "-----BEGIN CERTIFICATE-----\nMIIB\n-----END CERTIFICATE-----\n");
  const wrong: [ClientTls, RegExp][] = [
    [{ caFile: join(directory, "nothing") }, /^--cacert: .*nothing does not exist/],
    [{ caFile: directory }, /^--cacert: .* is a directory/],
    [{ caFile: text }, /^--cacert: .*text contains no PEM certificate/],
    [{ caFile: damaged }, /^--cacert: .*damaged contains a malformed certificate/],
    [{ caFile: ca, certFile: alice.cert }, /^--cert: .*alice.pem requires a private key; also set --key/],
    [{ keyFile: alice.key }, /^--key: .*alice.key requires a certificate; also set --cert/],
    [
      { certFile: alice.cert, keyFile: bob.key },
      /^--key: .*bob.key does not match the certificate in .*alice.pem/,
    ],
    [{ certFile: alice.cert, keyFile: alice.cert }, /^--key: .*alice.pem contains no PEM private key/],
  ];
  for (const [tls, says] of wrong) {
    const error = thrown(() => clientTlsOptions(tls));
    t.ok(error instanceof TlsFileError);
    t.match(error?.message, says);
  }
});

function thrown(act: () => unknown): Error | undefined {
  try {
    act();
  } catch (error) {
    return error as Error;
  }
  return undefined;
}
