/** The two stored forms of an envelope. The fixed ciphertexts were made by the code that wrote them into existing clusters. */
import { test } from "tap";
import { decrypt, encrypt } from "../../../src/apps/replicas/secrets/shell/cipher.ts";
import { seal, unseal } from "../../../src/cluster/trust/host/ca.ts";
import { openEnvelope, sealEnvelope } from "../../../src/host/envelope.ts";

const value = Buffer.from("hunter2");
const key = Buffer.alloc(32, 7);

test("a stored secret opens under its own label only", async (t) => {
  const clusterKey = `argosykey1_${"ab".repeat(32)}`;
  const stored = Buffer.from("AQlnexPDsu9A0MGmmjta7m1wTDCEyDPC4w9xcWKUZRdikkCp", "base64");
  for (const record of [stored, encrypt(clusterKey, "db/1", value)]) {
    t.same(decrypt(clusterKey, "db/1", record), value);
    t.equal(decrypt(clusterKey, "db/2", record), null);
  }
});

test("a stored CA key opens with its own key only", async (t) => {
  for (const sealed of ["4L23akSpnWRmJCddls1b5fDAMhw8LWlHno929EKRyiumWlI=", seal(value, key)]) {
    t.same(unseal(sealed, key), value);
    t.throws(() => unseal(sealed, Buffer.alloc(32, 8)), { code: "trust.rejected" });
  }
});

test("a truncated envelope does not open", async (t) => {
  const envelope = sealEnvelope(key, Buffer.alloc(0));
  for (let length = 0; length < envelope.length; length++)
    t.equal(openEnvelope(key, envelope.subarray(0, length)), null);
});
