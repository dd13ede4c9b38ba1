/** What we write is read by OpenSSL: the command, and the library behind node. */
import { execFileSync } from "node:child_process";
import { X509Certificate } from "node:crypto";
import { existsSync, readFileSync } from "node:fs";
import { test } from "tap";
import { plainSerial, revokedSerials } from "../../../../src/host/tls/revocation-list.ts";
import { authority } from "../../../support/certificates.ts";

const openssl = "/usr/bin/openssl";
const skip = existsSync(openssl) ? false : `${openssl} is not installed`;

test("a certificate says what it was made with", async (t) => {
  const { issue, ca } = authority(t);
  const hosts = ["h1.example", "10.0.0.1", "::1", "2001:db8::1:0:0:7", "64:ff9b::10.0.0.3"];
  const { cert, certificate } = issue("h1", { hosts, organization: "argosy" });
  const read = new X509Certificate(readFileSync(cert));
  t.ok(read.verify(new X509Certificate(readFileSync(ca)).publicKey));
  t.match(read.subject, "O=argosy\nCN=h1");
  for (const host of hosts) t.ok(read.checkHost(host) ?? read.checkIP(host), `is for ${host}`);
  t.equal(read.checkIP("10.0.0.2"), undefined);
  t.equal(plainSerial(read.serialNumber), certificate.serial.toString(16).toUpperCase());
});

test("years beyond 2049 are written in the long form", async (t) => {
  const { cert } = authority(t).issue("late", { notAfter: new Date("2061-02-03T04:05:06Z") });
  t.equal(Date.parse(new X509Certificate(readFileSync(cert)).validTo), Date.parse("2061-02-03T04:05:06Z"));
});

test("openssl takes both certificates and revocation lists", { skip }, async (t) => {
  const { issue, ca, revoke } = authority(t);
  const [good, bad] = [issue("good"), issue("bad")];
  const list = revoke("crl.pem", [bad.certificate]);
  const verify = (cert: string): string =>
    execFileSync(openssl, ["verify", "-CAfile", ca, "-CRLfile", list, "-crl_check", "-x509_strict", cert], {
      encoding: "utf8",
      stdio: "pipe",
    });
  t.match(verify(good.cert), /OK/);
  t.throws(() => verify(bad.cert), /revoked/);
});

test("a revocation list may exceed the default limits of the ASN.1 parser", async (t) => {
  const { issue, revoke } = authority(t);
  const { certificate } = issue("one");
  const many = Array.from({ length: 4_000 }, (_, at) => ({ ...certificate, serial: BigInt(at + 1) }));
  t.equal(revokedSerials(readFileSync(revoke("crl.pem", many))).size, many.length);
});

test("a revocation list, as PEM and as DER", async (t) => {
  const { issue, revoke } = authority(t);
  const [one, two] = [issue("one").certificate, issue("two").certificate];
  const text = readFileSync(revoke("crl.pem", [one, two]));
  const serials = new Set([one, two].map(({ serial }) => serial.toString(16).toUpperCase()));
  t.same(revokedSerials(text), serials);
  const der = Buffer.from(text.toString().replace(/-----[^-]+-----/g, ""), "base64");
  t.same(revokedSerials(der), serials);
  t.same(revokedSerials(readFileSync(revoke("none.pem", []))), new Set());
  const lists = [revoke("1.pem", [one]), revoke("2.pem", [two])].map((path) => readFileSync(path));
  t.same(revokedSerials(Buffer.concat(lists)), serials, "lists of several authorities in one file");
  for (const wrong of [
    Buffer.alloc(0),
    Buffer.from("hello"),
    der.subarray(0, 60),
    readFileSync(issue("x").cert),
  ])
    t.throws(() => revokedSerials(wrong), RangeError, `${wrong.length} bytes of something else`);
});
