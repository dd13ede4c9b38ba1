/** `agent member` at a real agent: which member is meant, and what a wrong line hears. */
import { test } from "tap";
import { startCluster } from "../../support/agents.ts";
import { call } from "./fake-terminal.ts";

test("a name is refused where it does not say who is meant", async (t) => {
  const cluster = await startCluster(1);
  t.teardown(() => cluster.close());
  const { name, client } = memberOf(cluster);
  const member = (line: string) => call(`member ${line} --endpoint ${client}`);

  const twice = await member(`add ${name} --peer-urls http://127.0.0.1:1`);
  t.equal(twice.code, 1);
  t.match(twice.err, /a member named \S+ already exists \([0-9a-f]+\).*agent member remove [0-9a-f]+\n$/);

  const far = await member("add h4 --peer-urls http://10.77.0.2:2380");
  t.match(far, { code: 1, err: `agent member update ${name} --peer-urls http://` }, "it could not reach us");
  t.notMatch((await member("list")).out, "10.77.0.2", "nothing was changed");

  const added = await member("add h4 --learner --peer-urls http://127.0.0.1:1");
  t.equal(added.code, 0, added.err);
  t.match(added.out, " --data-dir ");
  const id = /^member ([0-9a-f]+) added/.exec(added.out)![1]!;
  for (const word of [name, "h4"]) {
    const seen = await member(`remove ${word}`);
    t.equal(seen.code, 1, word);
    t.match(seen.err, `${id} (unstarted, http://127.0.0.1:1)`, "says which ids there are");
  }
  for (const nobody of ["c", "zz"]) {
    const seen = await member(`remove ${nobody}`);
    t.match(seen, { code: 1, err: `no member has the name or ID ${nobody}` });
    t.match(seen.err, `${id} (unstarted, http://127.0.0.1:1)`, "a name may look like an id");
  }
  t.match((await member("remove h4")).err, "unstarted members have no name yet");
  t.match(await member(`remove ${id}`), { code: 0, out: `member ${id} removed\n` });
});

test("peer URLs that are none", async (t) => {
  for (const [urls, better] of [
    ["127.0.0.1:42380", "http://127.0.0.1:42380"],
    ["http://h4:2380,h5", "http://HOST:PORT"],
    ["http://h4", "http://HOST:PORT"],
  ] as const) {
    const seen = await call(`member add h4 --peer-urls ${urls}`);
    t.equal(seen.code, 2, urls);
    t.match(seen.err, /^agent: --peer-urls: "/);
    t.ok(seen.err.endsWith(`use ${better}\n`), seen.err);
  }
});

function memberOf(cluster: Awaited<ReturnType<typeof startCluster>>): { name: string; client: string } {
  const [agent] = cluster.agents;
  const [self] = agent!.agent.server!.store.members.list();
  return { name: self!.name, client: self!.clientURLs[0]! };
}
