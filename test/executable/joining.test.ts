/** What a join token, and the input of hosts and admins, can and cannot do to a cluster made by `agent init`. */
import { test } from "tap";
import { highestFormat } from "../../src/base/format.ts";
import { parseToken } from "../../src/cluster/trust/core/token.ts";
import { newKeyPair, randomHex, signRejoin } from "../../src/cluster/trust/host/ca.ts";
import { notBuilt } from "../support/built-agent.ts";
import { initializedCluster } from "../support/initialized.ts";

/** A P-256 key whose point is the point at infinity. */
const infinity =
  "-----BEGIN PUBLIC KEY-----\nMBkwEwYHKoZIzj0CAQYIKoZIzj0DAQcDAgAA\n-----END PUBLIC KEY-----\n";

test("joining", { skip: notBuilt, timeout: 120_000 }, async (t) => {
  const { must, enter, call, read, address } = await initializedCluster(t);
  const token = await must("token create --role worker");
  const { publicKey } = newKeyPair();
  const checkIn = { version: "0", issuer: "0".repeat(64) };
  const other = await enter("other", 3, token);

  await t.test("a worker token replaces a host only with that host's attempt or key", async (t) => {
    const attempt = randomHex(16);
    await enter("w1", 2, token, { attempt });
    await t.rejects(enter("w1", 2, token), /a worker token cannot replace it/);
    const { machineId, tls } = await enter("w1", 2, token, { attempt });
    await t.rejects(enter("W1.", 4, token), /same name in DNS/);
    await t.rejects(enter("w2", 4, token, { machineId }), /same machine ID as w1/);

    const rejoin = (certificate: string, key: string) =>
      enter("w1", 2, token, { machineId, publicKey, certificate, signature: signRejoin(publicKey, key) });
    await t.rejects(rejoin(tls.cert, other.tls.key), /cannot replace/, "the certificate is public");
    await t.rejects(rejoin(other.tls.cert, other.tls.key), /cannot replace/, "another worker's identity");
    await t.resolves(rejoin(tls.cert, tls.key));
    await t.rejects(rejoin(tls.cert, tls.key), /cannot replace/, "a replaced certificate proves nothing");

    const drain = `/_coreos.com/fleet/machines/${machineId}/metadata/argosy.draining`;
    await must(`put ${drain} true`);
    await must("machine remove w1");
    t.notMatch(await must(`get ${drain}`), /true/, "its drain ends with it");
    await t.resolves(enter("w1", 2, token, { machineId }), "a reinstalled worker joins after its removal");
  });

  await t.test("bad input gets status 400", async (t) => {
    await must("credentials create admin --role admin");
    const admin = { cert: read("admin.credentials"), key: read("admin.credentials") };
    const { id, secret } = parseToken(token);
    const host = {
      name: "x",
      address: address(5),
      machineId: randomHex(16),
      version: "0",
      knownFormat: highestFormat,
    };
    const join = {
      ...host,
      token: id,
      secret,
      attempt: randomHex(16),
      publicKey,
      certificate: other.tls.cert,
      signature: "AA",
    };
    const bad = [null, -1, [], { toString: 1 }, "", "\0", "x".repeat(2100)];
    const routes = [
      [{}, "/join", join],
      [admin, "/tokens", { role: "worker", ttlMs: 1000 }],
      [admin, "/credentials", { name: "x", role: "viewer", publicKey, ttlMs: 1000 }],
      [admin, "/credentials/admin/certificate", { publicKey }],
      [admin, "/secrets", { name: "x" }],
      [other.tls, "/self/certificate", { publicKey }],
      [other.tls, "/self/check-in", checkIn],
    ] as const;
    let source = 10;
    for (const [tls, path, valid] of routes) {
      const special = { publicKey: [infinity], address: ["0.0.0.0", "224.0.0.1", "010.0.0.1"] };
      const bodies = Object.keys(valid).flatMap((field) =>
        [...bad, ...(special[field] ?? [])].map((value) => ({ ...valid, [field]: value })),
      );
      const unexpected = [];
      for (const body of [...bodies, "null", "[]", "{", '"text"']) {
        // Joins are limited per source address.
        const from = { ...tls, localAddress: address(source++ % 200) };
        const { status, text } = await call(1, from, "POST", path, body);
        if (status !== 400) unexpected.push([body, status, text]);
      }
      t.strictSame(unexpected, [], path);
    }
    for (const path of ["/hosts/%00", "/tokens/x", "/credentials/%ff", "/secrets/%00"])
      t.match(await call(1, admin, "DELETE", path), { status: 400 }, path);
  });

  await t.test("renewals are limited per host", async (t) => {
    const statuses = new Set();
    for (let count = 0; count < 62; count++)
      statuses.add((await call(1, other.tls, "POST", "/self/certificate", { publicKey })).status);
    t.strictSame([...statuses], [200, 429]);
  });
});
