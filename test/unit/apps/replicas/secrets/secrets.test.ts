/** The secret store and its routes, over a store in memory. */

import fastify from "fastify";
import { type Test, test } from "tap";
import { secretRoutes } from "../../../../../src/apps/replicas/secrets/routes.ts";
import { decrypt, encrypt } from "../../../../../src/apps/replicas/secrets/shell/cipher.ts";
import type { SecretUsers } from "../../../../../src/apps/replicas/secrets/shell/ports.ts";
import { Secrets } from "../../../../../src/apps/replicas/secrets/shell/store.ts";
import { storeKey } from "../../../../../src/apps/rollout/controller/core/records.ts";
import { ingressSettingsKey } from "../../../../../src/apps/spec/model/ingress.ts";
import { ServiceError } from "../../../../../src/cluster/records/core/service-error.ts";
import { systemClock } from "../../../../../src/host/clock.ts";
import { serveRoutes } from "../../../../../src/host/routes/serve-routes.ts";
import { MemoryKv } from "../../../../support/memory-kv.ts";

const bytes = (text: string): Buffer => Buffer.from(text);

function setUp(t: Test, users: Partial<SecretUsers> = {}) {
  const kv = new MemoryKv();
  const secrets = new Secrets({ clusterKeys: async () => ["key"] }, { kv, clock: systemClock });
  const app = fastify();
  t.teardown(() => app.close());
  const allUsers = { usersOf: async () => [], roll: async () => [], ...users };
  app.register(serveRoutes(secretRoutes, { kv, secrets, users: allUsers, machineOf: async () => null }));
  const send = async (method: "POST" | "PUT" | "DELETE", url: string, payload?: object) => {
    const { statusCode, body } = await app.inject({
      method,
      url: `/argosy/v1${url}`,
      ...(payload && { payload }),
    });
    return `${statusCode} ${body}`;
  };
  return { kv, secrets, send };
}

test("a record decrypts only with its key, name and version, and only if it is intact", async (t) => {
  const record = encrypt("key", "db/1", bytes("value"));
  t.strictSame(decrypt("key", "db/1", record), bytes("value"));
  t.notSame(encrypt("key", "db/1", bytes("value")), record);
  t.equal(decrypt("other", "db/1", record), null);
  t.equal(decrypt("key", "db/2", record), null);
  const damaged = [...record.keys()].flatMap((at) => [
    record.subarray(0, at),
    record.with(at, record[at] ^ 1),
  ]);
  t.ok(damaged.every((each) => decrypt("key", "db/1", each) === null));
});

test("after a rotation no value needs the previous key, not even one whose write was in flight", async (t) => {
  const modules = { kv: new MemoryKv(), clock: systemClock };
  let keys: [string, ...string[]] = ["old"];
  let meanwhile = async (): Promise<void> => {};
  const clusterKeys = async () => {
    const [read, interruption] = [keys, meanwhile];
    meanwhile = async () => {};
    await interruption();
    return read;
  };
  const secrets = new Secrets({ clusterKeys }, modules);
  const rotateTo = (key: string) => async () => {
    keys = [key, keys[0]];
    t.strictSame(await secrets.read("s0", 1), bytes("s0"), "a value is readable during the rotation");
    await secrets.reencrypt();
    keys = [key];
  };
  const views = [];
  for (let number = 0; number < 70; number++)
    views.push(await secrets.create(`s${number}`, bytes(`s${number}`)));
  meanwhile = rotateTo("new");
  views.push(await secrets.create("late", bytes("late")));
  meanwhile = rotateTo("newer");
  const values = [];
  for (const { name, version } of views) values.push(`${await secrets.read(name, version)}`);
  t.strictSame(
    values,
    views.map(({ name }) => name),
  );
});

test("versions never repeat, and concurrent changes are serialized", async (t) => {
  const { secrets } = setUp(t);
  const created = await Promise.allSettled([
    secrets.create("db", bytes("a")),
    secrets.create("db", bytes("b")),
  ]);
  t.match(created, [{ value: { version: 1 } }, { reason: { code: "services.conflict" } }]);
  await secrets.create("db2", bytes("c"));
  await secrets.remove("db");
  await t.rejects(secrets.read("db", 1), /no longer exists/);
  await t.rejects(secrets.update("db", bytes("d")), /no secret named db/);
  const { version } = await secrets.create("db", bytes("e"));
  t.ok(version > 2);
  t.strictSame([...(await secrets.currentVersions(["db", "none"]))], [["db", version]]);
  t.same(await secrets.read("db2", 2), bytes("c"));
});

test("an update keeps the pinned versions, and a used secret cannot be removed", async (t) => {
  const roll = async () => [{ name: "web" }] as never;
  const { secrets, send } = setUp(t, { usersOf: async () => [{ service: "web", versions: [1] }], roll });
  await secrets.create("db", bytes("one"));
  await secrets.update("db", bytes("two"));
  t.match(
    await send("PUT", "/secrets/db", { value: "eA==" }),
    /^200 .*"version":3.*"changes":\[\{"name":"web"/,
  );
  t.same(await secrets.read("db", 1), bytes("one"));
  await t.rejects(secrets.read("db", 2), /no longer exists/);
  t.match(await send("DELETE", "/secrets/db"), /^409 .*is used by web/);
});

test("an update during a rollout says that the value was stored", async (t) => {
  const roll = () => Promise.reject(new ServiceError("services.conflict", "web is being deployed"));
  const { secrets, send } = setUp(t, { roll });
  await secrets.create("db", bytes("one"));
  t.match(
    await send("PUT", "/secrets/db", { value: "eA==" }),
    /^409 .*was stored.*web is being deployed.*agent service restart NAME/,
  );
  t.same(await secrets.read("db", 2), bytes("x"));
});

test("bad input", async (t) => {
  const { send } = setUp(t);
  const sized = (length: number): string => Buffer.alloc(length).toString("base64");
  for (const [body, expected] of [
    [{ name: "a", value: sized(65_536) }, /^200/],
    [{ name: "b", value: sized(65_537) }, /^400 .*64 KiB/],
    [{ name: "b", value: sized(200_000) }, /^400 .*64 KiB/],
    [{ name: "b", value: "" }, /^400 .*empty/],
    [{ name: "b", value: "hunter2!" }, /^400 (?!.*hunter2).*base64/],
    [{ name: "a/1", value: "eA==" }, /^400 .*invalid secret name/],
    [[], /^400/],
  ] as const)
    t.match(await send("POST", "/secrets", body), expected);
  const plain = new Secrets({ clusterKeys: null }, { kv: new MemoryKv(), clock: systemClock });
  await t.rejects(plain.currentVersions(["db"]), /created by agent init/);
  t.equal((await plain.currentVersions([])).size, 0);
});

test("a secret that the ingress settings name cannot be removed", async (t) => {
  const { kv, secrets, send } = setUp(t);
  for (const name of ["dns", "eab", "other"]) await secrets.create(name, bytes("x"));
  const settings = { dnsCommand: "/bin/dns", dnsSecret: "dns", eabKeyId: "id", eabSecret: "eab" };
  await kv.put({ key: bytes(storeKey(ingressSettingsKey)), value: bytes(JSON.stringify(settings)) });
  t.match(await send("DELETE", "/secrets/dns"), /^409 .*--dns-secret/);
  t.match(await send("DELETE", "/secrets/eab"), /^409 .*--eab-secret/);
  t.match(await send("DELETE", "/secrets/other"), /^200/);
});

test("a deployer leaves half of the secrets to others", async (t) => {
  const { secrets } = setUp(t);
  const grant = { projects: ["pr-*"] };
  for (let number = 0; number < 499; number++) await secrets.create(`key.pr-${number}`, bytes("a"));
  await secrets.create("last.pr-1", bytes("a"), grant);
  await t.rejects(secrets.create("more.pr-1", bytes("a"), grant), /have 500 secrets, which is their share/);
  t.match(await secrets.update("key.pr-1", bytes("b"), grant), { byDeployer: true });
  t.notOk((await secrets.update("key.pr-1", bytes("c"))).byDeployer);
  await t.resolves(secrets.create("key.shop", bytes("a"), { projects: ["shop"] }));
});
