/** `agent recovery-key rotate`, and what a restore reports. */
import { readFileSync, renameSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "tap";
import { decrypt } from "../../src/apps/replicas/secrets/shell/cipher.ts";
import { notBuilt } from "../support/built-agent.ts";
import { initializedCluster } from "../support/initialized.ts";
import { until } from "../support/until.ts";

test("rotating the recovery key", { skip: notBuilt, timeout: 180_000 }, async (t) => {
  const { agent, must, enter, run, read, address, directory } = await initializedCluster(t);
  const stored = async (key: string) =>
    Buffer.from(JSON.parse(await must(`get ${key} -w json`)).kvs[0].value, "base64");
  const hasJoined = (name: string) =>
    until(`${name} has joined`, async () => {
      const { joining, encryptionKey } = JSON.parse(`${await stored(`/_argosy/trust/hosts/${name}`)}`);
      return !joining && encryptionKey;
    });
  const oldKey = await must("recovery-key");
  writeFileSync(join(directory, "old.key"), oldKey);
  await must("secret create db --file s1/host.json");
  const value = read("s1/host.json");
  await must("credentials create alice --role viewer");
  await enter("w1", 9, await must("token create --role worker"));

  await enter("s2", 2, await must("token create --role server"));
  t.match(await agent("recovery-key rotate"), {
    code: 1,
    stdout: /^$/,
    stderr: /not reported their encryption key: s2; start/,
  });
  t.match(await agent("recovery-key rotat"), { code: 2 });
  await run("s2");
  await hasJoined("s2");
  await enter("s3", 3, await must("token create --role server"));
  const third = await run("s3");
  await hasJoined("s3");
  await third.stop();

  await must("snapshot save before.db");
  const underOldKey = [
    await stored("/_argosy/secrets/values/db/1"),
    JSON.parse(`${await stored("/_argosy/trust/ca/current")}`).sealedKey,
  ];
  const keys = [oldKey, await must("recovery-key rotate", "s2"), await must("recovery-key rotate")];
  await must("snapshot save after.db");
  const contains = (file: string) => (data) => readFileSync(join(directory, file)).includes(data);
  t.equal(new Set(keys).size, 3);
  t.ok(underOldKey.every(contains("before.db")));
  t.notOk(
    [...underOldKey, ...keys].some(contains("after.db")),
    "the old key decrypts nothing in a later snapshot",
  );
  const record = await stored("/_argosy/secrets/values/db/1");
  t.strictSame(
    keys.map((key) => decrypt(key, "db/1", record)?.toString()),
    [undefined, undefined, value],
  );

  const keyFile = join(directory, "s3/tls/encryption.key");
  renameSync(keyFile, `${keyFile}.lost`);
  const withoutKey = await run("s3");
  await must("get /caught-up", "s3");
  for (const line of ["recovery-key", "secret create other --file s1/host.json"])
    t.match(await agent(line, "s3"), { code: 1, stderr: /does not hold the current recovery key/ }, line);
  await withoutKey.stop();
  renameSync(`${keyFile}.lost`, keyFile);

  await run("s3");
  await until("all servers have saved the key", () =>
    ["s1", "s2", "s3"].every((name) => read(`${name}/cluster.key`).trim() === keys[2]),
  );
  await t.resolves(must("credentials create bob --role viewer", "s3"), "the server that was down can sign");
  await must("ca rotate", "s3");
  t.equal(await must("recovery-key", "s2"), keys[2]);

  const restore = (name: string, file: string, key: string) =>
    agent(
      `init --no-service --name ${name} --data-dir ${name} --advertise ${address(5)} --from-snapshot ${file} --recovery-key-file ${key}`,
      name,
    );
  t.match(await restore("r1", "after.db", "old.key"), { code: 1, stderr: /does not decrypt/ });
  t.match(await restore("r1", "after.db", "s3/cluster.key"), { code: 0 });
  const { code, stdout } = await restore("r2", "before.db", "old.key");
  t.equal(code, 0);
  t.match(
    stdout,
    /snapshot was saved:\n\n {2}host w1 \(worker at [\d.]+\)\n {2}credentials alice \(viewer, until \S+\)\n\n/,
  );
  t.match(stdout, /No join token of the snapshot is valid; deleted: \w{12}, /);
});

test("the lists mark what a retired CA has made invalid", { skip: notBuilt, timeout: 120_000 }, async (t) => {
  const { agent, must } = await initializedCluster(t);
  await must("credentials create alice --role viewer");
  await must("token create --role worker");
  await must("ca rotate");
  t.notMatch(await must("credentials list"), /retired/);
  await until("the server has renewed its certificate", async () => (await agent("ca retire")).code === 0);
  await must("credentials create bob --role viewer");
  t.match(await must("credentials list"), /^alice .*invalid \(CA retired\)\nbob [^(]*$/m);
  t.notMatch(await must("token list"), /valid/);
});
