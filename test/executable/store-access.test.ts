/** What the certificate of a service with StoreAccess= permits in the store, and when it ends. access.test.ts covers routes and RPCs. */
import { once } from "node:events";
import { connect } from "node:tls";
import { test } from "tap";
import { notBuilt } from "../support/built-agent.ts";
import { initializedCluster } from "../support/initialized.ts";
import { rawRequest } from "../support/raw-request.ts";
import { securedServer } from "../support/secured.ts";
import { assignService, deployService, serviceCertificate } from "../support/store-access.ts";
import { inTime, until } from "../support/until.ts";

test("store access", { skip: notBuilt, timeout: 120_000 }, async (t) => {
  const cluster = await initializedCluster(t);
  const { must, address } = cluster;
  const token = await must("token create --role worker");
  const [w1, w2] = [await cluster.enter("w1", 2, token), await cluster.enter("w2", 3, token)];
  await Promise.all([assignService(cluster, "db", w1), assignService(cluster, "db2", w2)]);
  await t.rejects(serviceCertificate(cluster, "db", w2), /not assigned to the calling host/);
  const [db, db2] = [
    await serviceCertificate(cluster, "db", w1),
    await serviceCertificate(cluster, "db2", w2),
  ];
  const ca = cluster.read("s1/tls/ca.pem");
  const call = async (tls, path: string, body = {}) =>
    (
      await rawRequest(`https://${address(1)}:2379`, "POST", `/v3/${path}`, JSON.stringify(body), {
        ca,
        ...tls,
      })
    ).text;
  const keyOf = (name: string) => btoa(`/_argosy/store/${name}`);
  const [key, done, denied] = [keyOf("db/a"), /^{"header"/, /permission denied/];

  t.match(await call(db, "kv/put", { key }), done);
  for (const path of ["kv/put", "kv/range", "kv/deleterange"])
    for (const other of [keyOf("db2/a"), btoa("/_coreos.com/fleet/a"), btoa("/a")])
      t.match(await call(db, path, { key: other }), denied, `${path} ${atob(other)}`);
  t.notMatch(cluster.server.log, '"caller":"argosy:service:', "its writes are not audited");

  const { ID } = JSON.parse(await call(db2, "lease/grant", { TTL: 600 }));
  for (const path of ["keepalive", "timetolive", "revoke", "grant"])
    t.match(await call(db, `lease/${path}`, { ID }), denied, `${path} of another's lease without keys`);
  const nested = { failure: [{ request_txn: { success: [{ request_put: { key, lease: ID } }] } }] };
  t.match(await call(db, "kv/txn", nested), denied);
  t.match(await call(db2, "lease/keepalive", { ID }), '"TTL":"600"');
  t.match(await call(db2, "lock/lock", { name: keyOf("db2/lock"), lease: ID }), done);
  t.match(await call(db2, "lease/grant", { TTL: 86_401 }), /too large/);

  const large = (name: string) => call(db2, "kv/put", { key: keyOf(name), value: btoa("x".repeat(1e6)) });
  t.match(await large("db2/a"), done);
  t.match(await large("db2/b"), /db2 may have at most 1000 keys and 1048576 bytes/);
  await until("overwriting is throttled", async () => /too many requests/.test(await large("db2/a")));
  t.match(await call(db2, "lease/keepalive", { ID }), '"TTL":"600"', "renewals go on");
  t.match(await call(db, "kv/put", { key }), done, "so do other services");

  async function revokes(tls, change: () => Promise<unknown>): Promise<void> {
    const socket = connect({ host: address(1), port: 2379, ca, ...tls }).on("error", () => {});
    const closed = new Promise((resolve) => socket.once("close", resolve));
    const watch = JSON.stringify({ create_request: { key: tls === db2 ? keyOf("db2/a") : key } });
    socket.write(`POST /v3/watch HTTP/1.1\r\nHost: a\r\nContent-Length: ${watch.length}\r\n\r\n${watch}`);
    t.match(String(await once(socket, "data")), "200 OK");
    await change();
    await inTime("the watch is closed", closed);
    await t.rejects(call(tls, "cluster/member/list"));
  }
  await revokes(db2, () => must("machine remove w2 --force"));
  await revokes(db, () => deployService(cluster, "db", "no"));
  await t.rejects(serviceCertificate(cluster, "db", w1), /has no StoreAccess=/);
  await deployService(cluster, "db");
  const second = await serviceCertificate(cluster, "db", w1);
  t.match(await call(second, "kv/range", { key }), '"count":"1"', "the keys were kept");
  await t.rejects(call(db, "kv/range", { key }), "the first certificate stays revoked");

  await must("snapshot save backup");
  const restore = async (name: string, number: number, flag: string): Promise<void> => {
    await must(
      `init --no-service --name ${name} --data-dir ${name} --advertise ${address(number)} --from-snapshot backup ${flag}`,
      name,
    );
    await cluster.run(name);
    await must("service remove db2", name);
    const keys = () => must("get --prefix --keys-only /_argosy/store/", name);
    await until("the keys of db2 are deleted", async () => !(await keys()).includes("db2"));
    t.equal(await keys(), atob(key), `a restore with ${flag} keeps the keys`);
  };
  await Promise.all([restore("r1", 4, "--recovery-key-file s1/cluster.key"), restore("r2", 5, "--new-ca")]);

  await revokes(second, () => must("service remove db"));
  await deployService(cluster, "db");
  const third = await serviceCertificate(cluster, "db", w1);
  t.strictSame(
    Object.keys(JSON.parse(await call(third, "kv/range", { key }))),
    ["header"],
    "a new service has no keys",
  );
});

test("a cluster that was not created by agent init rejects the setting", async (t) => {
  const {
    own: { directory },
    asRoot,
  } = await securedServer(t);
  await t.rejects(
    deployService({ directory, must: asRoot }, "db"),
    /StoreAccess=, which needs a cluster created by agent init/,
  );
});
