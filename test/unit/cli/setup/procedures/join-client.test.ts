/** The joining host against servers that are not what its token says. */
import { once } from "node:events";
import { createServer } from "node:https";
import { test } from "tap";
import { findCluster, requestJoin } from "../../../../../src/cli/setup/procedures/join-client.ts";
import {
  issue,
  newAuthority,
  newClusterKey,
  newKeyPair,
  parseClusterKey,
  pinOf,
  unsealIssuer,
} from "../../../../../src/cluster/trust/host/ca.ts";

const clusterKey = newClusterKey();
const [real, other] = [0, 1].map(() => newAuthority(clusterKey, Date.now()));
let hosts = 0;

/** A server that claims the CAs of `hello`, and presents a certificate of `signer`. */
async function serve(t, { signer = real, kind = "server", ...hello }) {
  const address = `127.251.${process.pid % 256}.${++hosts}`;
  const { privateKey: key, publicKey } = newKeyPair();
  const cert = issue(
    signer,
    clusterKey,
    { identity: { kind, name: "h1", id: "01" }, publicKey, address },
    Date.now(),
  );
  const posts = [];
  const server = createServer({ cert, key }, (request, response) => {
    if (request.method === "POST") posts.push(request.url);
    response.end(
      JSON.stringify({ cluster: "c", authorities: [real.certificate], time: Date.now(), ...hello }),
    );
  }).listen(2379, address);
  await once(server, "listening");
  t.teardown(() => server.close());
  const token = { role: "worker", servers: [address], pin: pinOf(real.certificate), id: "", secret: "" };
  return { posts, join: async () => requestJoin(await findCluster(token), {}) };
}

test("the secret goes to a server of the pinned CA, also after a rotation", async (t) => {
  for (const signer of [real, newAuthority(clusterKey, Date.now(), real)]) {
    const { join, posts } = await serve(t, { signer });
    await join();
    t.equal(posts.length, 1);
  }
});

test("and to no other", async (t) => {
  const rows = [
    [{ signer: other, authorities: [other.certificate] }, /token is for another cluster/],
    [{ signer: other }, /cannot reach/],
    [{ signer: other, authorities: [real.certificate + other.certificate] }, /cannot reach/],
    [{ kind: "worker" }, /cannot reach/],
    [{ kind: "credential" }, /cannot reach/],
    [{ authorities: "nonsense" }, /token is for another cluster/],
    [{ time: Date.now() - 3_600_000 }, /clock is 3\d\d\d s ahead of/],
  ];
  for (const [server, expected] of rows) {
    const { join, posts } = await serve(t, server);
    await t.rejects(join(), expected);
    t.strictSame(posts, []);
  }
});

test("the recovery key", async (t) => {
  t.equal(parseClusterKey(`\ufeff "${clusterKey.toUpperCase()}"\r\n`), clusterKey);
  t.throws(() => parseClusterKey(clusterKey.slice(0, -1)), /not a recovery key/);
  t.ok(unsealIssuer(real, clusterKey).key);
  t.throws(() => unsealIssuer(real, newClusterKey()), /does not decrypt/);
});
