/** Uploads as people save them, and the private CA. openssl makes the files that Argosy cannot. */
import { execFileSync, spawnSync } from "node:child_process";
import { X509Certificate } from "node:crypto";
import { test } from "tap";
import { isPrivateName } from "../../../../../src/apps/traffic/certificates/core/names.ts";
import { certificateRequest, pki } from "../../../../../src/apps/traffic/certificates/shell/pki.ts";
import { makeCertificate } from "../../../../../src/host/tls/certificate.ts";
import { early, expired } from "../../../../support/certificates.ts";

const dates = { notBefore: new Date(Date.now() - 60_000), notAfter: new Date(Date.now() + 86_400_000) };
const root = makeCertificate({ ...dates, commonName: "root", isAuthority: true });
const middle = makeCertificate({
  ...dates,
  organization: "Acme, Inc.",
  commonName: "middle",
  isAuthority: true,
  issuer: root,
});
const issue = (more = {}) =>
  makeCertificate({ ...dates, hosts: ["Shop.example.com", "*.example.org"], issuer: middle, ...more });
const both = ({ certificatePem, keyPem }) => certificatePem + keyPem;
const read = (text: string) => pki.readLeaf(text, Date.now());
const leaf = issue();
const long = `${"a".repeat(63)}.`.repeat(3).concat("internal");
const skip = spawnSync("openssl", ["version"]).error && "needs openssl";

test("any order and line ending gives the same chain", async (t) => {
  const sec1 = leaf.key.export({ type: "sec1", format: "pem" });
  for (const text of [
    leaf.certificatePem + middle.certificatePem + leaf.keyPem,
    `\ufeff${sec1}Bag Attributes\n${root.certificatePem}${middle.certificatePem}${leaf.certificatePem}`.replaceAll(
      "\n",
      "\r\n",
    ),
    (
      leaf.certificatePem +
      leaf.certificatePem +
      middle.certificatePem +
      issue().certificatePem +
      leaf.keyPem
    ).replaceAll("\n", " "),
  ])
    t.match(read(text), {
      pem: new RegExp(`^${RegExp.escape(leaf.certificatePem + middle.certificatePem + leaf.keyPem)}$`),
      names: ["shop.example.com", "*.example.org"],
      issuer: "Acme, Inc. middle",
    });
});

test("what is rejected", async (t) => {
  const encrypted = (type) =>
    leaf.key.export({ type, format: "pem", cipher: "aes-128-cbc", passphrase: "secret" });
  for (const [text, problem] of [
    ["", /no certificate/],
    [leaf.certificatePem, /no private key/],
    [leaf.certificatePem + middle.keyPem, /does not match/],
    [both(leaf) + middle.keyPem, /several private keys/],
    [leaf.certificatePem + encrypted("pkcs8"), /encrypted/],
    [leaf.certificatePem + encrypted("sec1"), /encrypted/],
    [both(issue(expired)), /expired/],
    [both(issue(early)), /not valid before/],
    [both(issue({ hosts: ["192.0.2.1", "a b\n.example.com"] })), /0 DNS names/],
    [both(issue({ isClientOnly: true })), /not for TLS servers/],
    [both(leaf).replace(/\n.{64}\n/, "\n"), /damaged/],
  ])
    t.match(read(text), { problem }, `${problem}`);
});

test("RSA keys", { skip }, async (t) => {
  const make = (bits: number) =>
    execFileSync(
      "openssl",
      `req -x509 -newkey rsa:${bits} -nodes -keyout - -subj /CN=a -addext subjectAltName=DNS:a.example.com`.split(
        " ",
      ),
      { stdio: "pipe" },
    ).toString();
  const text = make(2048);
  const pkcs1 = execFileSync("openssl", ["pkey", "-traditional"], { input: text }).toString();
  t.match(read(pkcs1 + new X509Certificate(text)), { names: ["a.example.com"] });
  t.match(read(make(1024)), { problem: /too weak/ });
});

test("openssl verifies a certificate request", { skip }, async (t) => {
  for (const host of ["*.example.com", long]) {
    const input = certificateRequest(host, pki.newKey());
    const { stdout, stderr } = spawnSync("openssl", ["req", "-inform", "DER", "-verify", "-text", "-noout"], {
      input,
    });
    t.match(`${stderr}${stdout}`, /verify OK/);
    t.match(`${stdout}`, `DNS:${host}`);
  }
});

test("the private CA", async (t) => {
  const ca = pki.newCa(Date.now());
  for (const host of ["db.internal", long]) {
    const signed = pki.signerOf(ca)(host, Date.now());
    t.match(read(signed.pem), signed);
    t.ok(new X509Certificate(signed.pem).verify(new X509Certificate(ca).publicKey));
  }
  for (const name of ["nas", "a.home.arpa", "*.app.test", "a.example", "a.corp"])
    t.ok(isPrivateName(name), name);
  for (const name of ["shop.example.com", "local.dev", "a.myhome.arpa"]) t.notOk(isPrivateName(name), name);
});
