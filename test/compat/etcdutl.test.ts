/** `etcdutl` on snapshots and on the data directory of a member: what it prints, its exit codes, and that a running member is left alone. */
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "tap";
import { etcdutlFront } from "../../src/cli/compat/etcdutl/front.ts";
import { startCluster } from "../support/agents.ts";
import { call, type Seen } from "../unit/cli/fake-terminal.ts";
import { etcdctlMissing, etcdMissing, startEtcd } from "./etcd.ts";
import { etcdctl } from "./etcdctl.ts";

const etcdutl = (...words: string[]): Promise<Seen> => call(words, {}, { front: etcdutlFront });

test("a snapshot, and what is none", { skip: etcdMissing || etcdctlMissing }, async (t) => {
  const directory = mkdtempSync(join(tmpdir(), "argosy-etcdutl-"));
  t.teardown(() => rmSync(directory, { recursive: true, force: true }));
  const file = join(directory, "good.db");
  const oracle = await startEtcd();
  t.teardown(() => oracle.stop());
  for (const value of ["1", "2"]) await etcdctl(oracle.endpoint, ["put", "a", value]);
  await etcdctl(oracle.endpoint, ["snapshot", "save", file]);

  // The real one has a column more than etcdctl 3.4, which is empty for files of before 3.6.
  for (const form of ["simple", "json", "fields"]) {
    const theirs = (await etcdctl("", ["snapshot", "status", file, "-w", form])).stdout.trimEnd();
    const more = { simple: ", ", json: ',"version":""}', fields: '\n"Version" : ' }[form]!;
    const own = await etcdutl("snapshot", "status", file, "-w", form);
    t.equal(own.out, `${form === "json" ? theirs.slice(0, -1) : theirs}${more}\n`, form);
  }
  t.match(await etcdutl("snapshot", "status", file, "--write-out=table"), {
    out: /\| +HASH +\| REVISION \| TOTAL KEYS \| TOTAL SIZE \| VERSION \|/,
  });
  t.match(await etcdutl("snapshot", "status", file, "-w", "protobuf"), {
    code: 4,
    err: "Error: protobuf not supported as output format\n",
  });
  const hash = /, (\d+)/.exec((await etcdctl(oracle.endpoint, ["endpoint", "hashkv"])).stdout)![1];
  t.equal((await etcdutl("hashkv", file)).out, `${hash}, 3, -1\n`, "as the server says");
  t.match(await etcdutl("hashkv", file, "--rev", "9"), { code: 1, err: /future revision/ });

  const bytes = readFileSync(file);
  const altered = Buffer.from(bytes);
  altered[9000]! ^= 1;
  const wrong = {
    altered: [altered, /is damaged: checksum mismatch/],
    cut: [bytes.subarray(0, 9000), /is not a valid snapshot: /],
    raw: [bytes.subarray(0, -32), /has no checksum.*--skip-hash-check/],
    text: [Buffer.from("hello"), /is not a valid snapshot/],
  } as const;
  for (const [name, [content]] of Object.entries(wrong)) writeFileSync(join(directory, name), content);
  const before = readdirSync(directory);
  for (const [name, [, why]] of Object.entries(wrong)) {
    const into = join(directory, "into");
    const seen = await etcdutl("snapshot", "restore", join(directory, name), "--data-dir", into);
    t.match(seen, { code: 1, out: /^$/, err: why }, name);
  }
  t.match(await etcdutl("snapshot", "restore", file, "--data-dir", directory), {
    code: 1,
    err: /is not empty/,
  });
  t.match(await etcdutl("snapshot", "restore", file, "--name", "x"), {
    code: 1,
    err: /does not include this member "x"/,
  });
  t.strictSame(readdirSync(directory), before, "nothing was changed");
  t.match(await etcdutl("snapshot", "restore"), { code: 128, err: /requires exactly one argument/ });
  t.match(await etcdutl("snapshot", "restor", "--bogus"), { code: 1, err: /unknown flag: --bogus/ });
});

test("a member's data directory", async (t) => {
  const cluster = await startCluster(1);
  t.teardown(() => cluster.close());
  const agent = cluster.agents[0]!;
  const { kv, admin } = agent.agent.server!;
  for (const value of ["1", "2"]) await kv.put({ key: Buffer.from("a"), value: Buffer.from(value) });
  const { hash } = await admin.call("HashKV", { revision: 0 });
  for (const words of [
    ["hashkv", agent.dataDir],
    ["defrag", "--data-dir", agent.dataDir],
  ])
    t.match(await etcdutl(...words), { code: 1, err: /is in use by another agent/ }, "not while it runs");
  await agent.stop();
  t.match(await etcdutl("hashkv", agent.dataDir, "-w", "json"), { code: 0, out: `{"hash":${hash},` });
  // Where scripts know etcd's database to be.
  t.match(await etcdutl("hashkv", join(agent.dataDir, "member/snap/db")), {
    code: 0,
    out: `${hash}, 3, -1\n`,
  });
  t.match(await etcdutl("defrag", "--data-dir", agent.dataDir), { code: 0, err: /^finished defragmenting/ });
  t.match(await etcdutl("defrag", "--data-dir", "/nowhere"), { code: 1, err: /contains no member data/ });
  t.match(await etcdutl("migrate", "--data-dir", agent.dataDir), { code: 4, err: /save a snapshot/ });
  await agent.start();
  await agent.agent.server!.published;
  t.equal((await agent.agent.kv.range({ key: Buffer.from("a") })).count, 1, "it goes on");
});
