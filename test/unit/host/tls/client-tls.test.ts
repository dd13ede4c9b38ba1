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
    [{ caFile: text }, /^--cacert: .*text holds no certificate/],
    [{ caFile: damaged }, /^--cacert: .*damaged holds a damaged certificate/],
    [{ caFile: ca, certFile: alice.cert }, /^--cert: .*alice.pem needs its private key: give --key too/],
    [{ keyFile: alice.key }, /^--key: .*alice.key needs its certificate: give --cert too/],
    [{ certFile: alice.cert, keyFile: bob.key }, /^--key: .*bob.key is not the key of .*alice.pem/],
    [{ certFile: alice.cert, keyFile: alice.cert }, /^--key: .*alice.pem holds no private key/],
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
