/** `etcdctl backup` of the v2 commands, and `migrate` of the v3 ones, on members of ours. */
import { existsSync, readdirSync } from "node:fs";
import { dirname, join } from "node:path";
import { test } from "tap";
import { etcdctlFront } from "../../src/cli/compat/etcdctl/front.ts";
import { startCluster } from "../support/agents.ts";
import { call } from "../unit/cli/fake-terminal.ts";

test("a backup is a directory to begin with", async (t) => {
  const cluster = await startCluster(1);
  t.teardown(() => cluster.close());
  const [member] = cluster.agents as [(typeof cluster.agents)[0]];
  const etcdctl = (api: string, ...words: string[]) =>
    call([`--endpoints=http://${member.endpoint}`, ...words], { ETCDCTL_API: api }, { front: etcdctlFront });
  t.match(await etcdctl("3", "put", "/a", "1"), { code: 0 });
  const room = dirname(member.dataDir);
  const copy = join(room, "copy");

  const wrong = await etcdctl("2", "backup", "--data-dir", room, "--backup-dir", copy);
  t.match(wrong, { code: 1, err: `${room} contains no member data` });
  t.notOk(existsSync(copy));
  const made = await etcdctl("2", "backup", "--data-dir", member.dataDir, "--backup-dir", copy);
  t.match(made, { code: 0, err: /^restored \d+ rows into .* 1 member$/m });
  t.same(
    readdirSync(room).filter((name) => name.startsWith(".backup")),
    [],
    "nothing is left beside it",
  );
  const again = await etcdctl("2", "backup", "--data-dir", member.dataDir, "--backup-dir", copy);
  t.match(again, { code: 1, err: /is not empty/ });

  const migrated = await etcdctl("3", "migrate", "--data-dir", member.dataDir);
  t.match(migrated, { code: 0, out: /nothing to migrate/ });
  t.match(await etcdctl("3", "migrate", "--data-dir", room), { code: 1, err: /contains no member data/ });

  await member.stop();
  await member.start({ "data-dir": copy, "force-new-cluster": "true" });
  t.match(await etcdctl("3", "get", "/a"), { out: "/a\n1\n" }, "with the flags that the member had");
});
