/** `agent machine role`, on agents without units. test/lab/leaving.test.ts changes the role of a host with replicas. */
import { once } from "node:events";
import { existsSync } from "node:fs";
import { createServer } from "node:net";
import { join } from "node:path";
import { test } from "tap";
import { newKeyPair } from "../../src/cluster/trust/host/ca.ts";
import { HostFiles, writePrivateFile } from "../../src/cluster/trust/host/host-files.ts";
import { notBuilt } from "../support/built-agent.ts";
import { initializedCluster } from "../support/initialized.ts";
import { until } from "../support/until.ts";

test("changing a host's role", { skip: notBuilt, timeout: 300_000 }, async (t) => {
  const { agent, must, enter, run, read, call, address, directory } = await initializedCluster(t);
  const json = async (words: string, at = "s1") => JSON.parse(await must(`${words} -o json`, at));
  const identityOf = (name: string) => {
    const pem = read(`${name}/tls/host.pem`);
    return { cert: pem, key: pem };
  };
  const voters = async (at = "s1") =>
    (await json("status", at)).members.flatMap(({ name, isLearner }) => (isLearner ? [] : name)).sort();
  const hasRole = (name: string, role: string, at = "s1") =>
    until(`${name} is a ${role}`, async () => {
      const { hosts } = await json("status", at).catch(() => ({ hosts: [] }));
      const host = hosts.find((each) => each.name === name);
      return host?.role === role && host.state === "up" && !host.roleChange;
    });
  await must("secret create db --file s1/host.json");
  await enter("h2", 2, await must("token create --role worker"));
  let h2 = await run("h2");
  await hasRole("h2", "worker");

  await t.test("a request that cannot work changes nothing", async (t) => {
    t.match(await agent("machine role s1 worker"), { code: 1, stderr: /it is the only server/ });
    t.match(await agent("machine role h9 server"), { code: 1, stderr: /no host named h9/ });
    t.match(await agent("machine role h2 witness"), { code: 2 });
    t.match(await json("machine role h2 worker"), { changed: false });
    const unasked = await call(1, identityOf("h2"), "POST", "/self/role/certificate", {
      publicKey: newKeyPair().publicKey,
    });
    t.equal(unasked.status, 409, "a worker cannot promote itself");
    t.equal((await call(1, identityOf("h2"), "POST", "/self/role/commit", {})).status, 409);
    const other = createServer().listen(2380, address(2));
    await once(other, "listening");
    t.match(await agent("machine role h2 server"), { code: 1, stderr: /on TCP port 2380/ });
    await once(other.close(), "close");
    t.same(await voters(), ["s1"]);
  });

  await t.test("a worker becomes a server, and its old certificate ends", async (t) => {
    const asWorker = identityOf("h2");
    t.equal(await must("machine role h2 server"), "h2 is now a server.");
    t.same(await voters(), ["h2", "s1"]);
    t.match(await agent("machine role h2 worker"), { code: 1, stderr: /first run agent recovery-key/ });
    t.equal(await must("recovery-key", "h2"), await must("recovery-key"));
    await t.rejects(call(1, asWorker, "GET", "/hosts"));
  });

  await t.test(
    "the leader of two servers becomes a worker, and the keys that it has known are replaced",
    async (t) => {
      const before = { key: await must("recovery-key"), ca: await json("ca status"), tls: identityOf("s1") };
      t.match(await agent("machine role s1 worker"), {
        code: 1,
        stderr: /run the command on another server/,
      });
      t.match(await must("machine role s1 worker", "h2"), /^s1 is now a worker.*The recovery key is new/s);
      t.same(await voters("h2"), ["h2"]);
      const left = ["member", "cluster.key", "tls/encryption.key", "tls/next-host.pem", "tls/next-role.json"];
      t.same(
        left.filter((name) => existsSync(join(directory, "s1", name))),
        [],
      );
      await t.rejects(call(2, before.tls, "GET", "/hosts"));
      t.equal((await call(2, identityOf("s1"), "GET", "/tokens")).status, 403, "it is no admin any more");
      t.match((await json("ca status", "h2")).usersOfPrevious, { length: 1, 0: /^token / });
      t.not((await json("ca status", "h2")).pin, before.ca.pin);
      t.match(await must("status", "h2"), /recovery key was replaced/);
      t.not(await must("recovery-key", "h2"), before.key);
      t.match(await json("ca status", "h2"), { exposed: false, hasUnsavedRecoveryKey: false });
      t.match(await must("status", "h2"), /a demoted server has known a key/);
      await must("ca retire", "h2");
      t.notMatch(await must("status", "h2"), /demoted server|recovery key/);
      t.match(await must("secret list", "h2"), /db/);
    },
  );

  await t.test("it becomes a server again", async (t) => {
    await must("machine role s1 server", "h2");
    t.same(await voters(), ["h2", "s1"]);
  });

  await t.test(
    "a host that stopped before it saw the commit finishes the change at its next start",
    async (t) => {
      await enter("h3", 3, await must("token create --role worker"));
      const h3 = await run("h3");
      await hasRole("h3", "worker");
      await h3.stop();
      t.equal((await call(1, identityOf("s1"), "PUT", "/hosts/h3/role", { role: "server" })).status, 200);
      const { privateKey, publicKey } = newKeyPair();
      const issued = await call(1, identityOf("h3"), "POST", "/self/role/certificate", { publicKey });
      const pem = JSON.parse(issued.text).certificate + privateKey;
      await writePrivateFile(new HostFiles(join(directory, "h3")).nextIdentityPath, pem);
      t.match(await agent("machine role h3 worker"), { code: 1, stderr: /h3 is becoming a server/ });
      t.equal((await call(1, { cert: pem, key: pem }, "POST", "/self/role/commit", {})).status, 200);
      await run("h3");
      await hasRole("h3", "server");
      t.same(await voters(), ["h2", "h3", "s1"]);
    },
  );

  await t.test("a server that is down stops a change, and --keep-keys keeps the keys", async (t) => {
    await h2.stop();
    await until("h2 is down", async () => {
      const { hosts } = await json("status").catch(() => ({ hosts: [] }));
      return hosts.some(({ name, state }) => name === "h2" && state === "down");
    });
    t.match(await agent("machine role h3 worker"), { code: 1, stderr: /h2/ });
    h2 = await run("h2");
    await hasRole("h2", "server");
    const key = await must("recovery-key");
    t.equal(await must("machine role h3 worker --keep-keys"), "h3 is now a worker.");
    t.equal(await must("recovery-key"), key);
  });
});
