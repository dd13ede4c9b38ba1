/** The npm library etcd3, unmodified, while its token dies under it: it logs in again and goes on. */

import { Etcd3 } from "etcd3";
import { test } from "tap";
import { startCluster } from "../support/agents.ts";
import { until } from "../support/until.ts";

test("etcd3 gets another token when its own is gone", async (t) => {
  const cluster = await startCluster(3, { "bcrypt-cost": "4" });
  t.teardown(() => cluster.close());
  const hosts = cluster.agents.map(({ endpoint }) => endpoint);
  const open = new Etcd3({ hosts });
  t.teardown(() => open.close());
  await open.user("root").create("rootpw");
  await open.role("root").create();
  await open.user("root").addRole("root");
  await open.user("u").create("pw");
  const role = await open.role("r").create();
  await role.grant({ permission: "Readwrite", range: open.range({ prefix: "a/" }) });
  await open.user("u").addRole("r");
  await open.auth.authEnable();

  const asRoot = new Etcd3({ hosts, auth: { username: "root", password: "rootpw" } });
  t.teardown(() => asRoot.close());
  const asU = new Etcd3({ hosts, auth: { username: "u", password: "pw" } });
  t.teardown(() => asU.close());
  await asU.put("a/1").value("one");
  await t.rejects(asU.put("b").value("x").exec(), /permission denied/);

  // Right behind a change of auth a member that has not applied it refuses calls so, ours as etcd's; the library leaves that to its user.
  const settled = async <Answer>(call: () => Promise<Answer>): Promise<Answer> => {
    for (const end = performance.now() + 60_000; ; ) {
      try {
        return await call();
      } catch (error) {
        if (!/revision of auth store is old/.test(String(error)) || performance.now() > end) throw error;
      }
    }
  };
  const lease = asU.lease(30, { autoKeepAlive: true });
  await lease.put("a/leased").value("1");
  const seen: string[] = [];
  const watcher = await asU.watch().prefix("a/").create();
  // Before the clients close: the library would look for the servers of a forgotten watcher for ever.
  t.teardown(() => watcher.cancel().catch(() => {}));
  watcher.on("put", ({ value }) => void seen.push(value.toString()));

  for (const round of [1, 2]) {
    await settled(() => asRoot.auth.authDisable());
    await open.auth.authEnable();
    await settled(() => asU.put("a/1").value(`after ${round}`).exec());
    t.equal(await settled(() => asU.get("a/1").string()), `after ${round}`);
    const forbidden = settled(() => asU.put("b").value("x").exec());
    await t.rejects(forbidden, /permission denied/);
  }
  await settled(() => asRoot.user("u").setPassword("pw"));
  await settled(() => asU.put("a/1").value("new password, the same").exec());
  await settled(() => lease.keepaliveOnce());
  await until("the watcher has seen it", () => seen.includes("new password, the same"));
  const locked = await asU.lock("a/lock").ttl(10).acquire();
  await locked.release();
  await lease.revoke();
});
