import { X509Certificate } from "node:crypto";
import { test } from "tap";
import { revocationOf } from "../../../../src/host/tls/admission.ts";
import { clientAnchors } from "../../../../src/host/tls/trust.ts";
import { authority } from "../../../support/certificates.ts";

test("an intermediate CA as the trust anchor", async (t) => {
  const { issue } = authority(t);
  const issuer = issue("issuing", { isAuthority: true }).certificate;
  const middle = new X509Certificate(issuer.certificatePem);
  const leaf = new X509Certificate(issue("leaf", { issuer }).certificate.certificatePem);
  const { ca, untilMs } = clientAnchors([middle], Date.now());
  t.match(ca, [/BEGIN TRUSTED/]);
  t.equal(untilMs, Date.parse(middle.validTo));
  t.match(
    clientAnchors([middle], untilMs),
    { ca: [/BEGIN CERT/], untilMs: Number.POSITIVE_INFINITY },
    "until it expires",
  );
  const revocation = (serial: string) =>
    revocationOf(leaf, { revoked: new Set([serial]), authorities: [middle] });
  t.equal(revocation("1"), null, "its root is not needed to check a revocation list");
  t.match(revocation(issuer.serial.toString(16).toUpperCase()), /was revoked/);
});
