/**
 * `agent snapshot`: status says what etcdctl says, and what is restored from a snapshot of etcd, or of ours, is the store that was
 * saved (etcd.md 17.7).
 */
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type Test, test } from "tap";
import { startCluster, type TestAgent, testAgent } from "../support/agents.ts";
import { freePorts } from "../support/ports.ts";
import { until } from "../support/until.ts";
import { call } from "../unit/cli/fake-terminal.ts";
import { etcdctlMissing, etcdMissing, startEtcd } from "./etcd.ts";
import { etcdctl, RunningEtcdctl } from "./etcdctl.ts";

const skip = etcdMissing || etcdctlMissing;

/** History with deletions at and around the compact revision, leases with keys, users, roles, auth left off. */
const session: readonly (readonly [args: string[], input?: string])[] = [
  ...Array.from({ length: 20 }, (_, i): [string[]] => [
    ["put", `k${String(i).padStart(2, "0")}`, `value ${i}`],
  ]),
  [["put", "big", "x".repeat(70_000)]],
  [["put", "k01", "again"]],
  [["lease", "grant", "5000"]],
  [["txn"], '\nput t1 "1"\ndel k02\nput t2 "2"\n\n\n'],
  [["compaction", "24", "--physical"]],
  [["del", "k05", "k08"]],
  [["put", "k05", "second life"]],
  [["user", "add", "root:secret"]],
  [["user", "add", "ann:other"]],
  [["user", "grant-role", "root", "root"]],
  [["role", "add", "reader"]],
  [["role", "grant-permission", "reader", "read", "k", "l"]],
  [["user", "grant-role", "ann", "reader"]],
  [["put", "last", "one"]],
];

async function play(endpoint: string): Promise<void> {
  for (const [args, input] of session) {
    const printed = await etcdctl(endpoint, args, input);
    if (printed.exitCode !== 0) throw new Error(`etcdctl ${args.join(" ")}: ${printed.stderr}`);
  }
  const lease = (await etcdctl(endpoint, ["lease", "list", "-w", "json"])).stdout;
  const id = BigInt(/"id":(\d+)/.exec(lease)![1]!).toString(16);
  await etcdctl(endpoint, ["put", "leased", "x", `--lease=${id}`]);
}

const questions: readonly string[][] = [
  ["get", "", "--from-key", "-w", "fields"],
  ["get", "", "--from-key", "--rev", "24", "-w", "fields"],
  ["get", "", "--from-key", "--rev", "26", "-w", "fields"],
  ["get", "k00", "--rev", "23"],
  ["lease", "list"],
  ["user", "get", "ann"],
  ["role", "get", "reader"],
];

async function answers(endpoint: string): Promise<string[]> {
  const printed = await Promise.all(questions.map((args) => etcdctl(endpoint, args)));
  return printed.map(({ stdout, stderr }) => {
    const kept = stdout.split("\n").filter((line) => !/"(ClusterID|MemberID|RaftTerm)"/.test(line));
    return `${kept.join("\n")}${/mvcc: [\w ]+/.exec(stderr)?.[0] ?? ""}`;
  });
}

function room(t: Test): string {
  const directory = mkdtempSync(join(tmpdir(), "argosy-restore-"));
  t.teardown(() => rmSync(directory, { recursive: true, force: true }));
  return directory;
}

/** Restores `file` for a new cluster of `count`, as an operator does, and starts it. */
async function restoredCluster(
  t: Test,
  directory: string,
  file: string,
  count: number,
  more: readonly string[] = [],
): Promise<{ agents: TestAgent[]; printed: string[] }> {
  const ports = await freePorts(2 * count);
  const names = Array.from({ length: count }, (_, i) => `r${i + 1}`);
  const cluster = names.map((name, i) => `${name}=http://127.0.0.1:${ports[2 * i]}`).join(",");
  const printed: string[] = [];
  const agents: TestAgent[] = [];
  for (const [i, name] of names.entries()) {
    const flags = {
      name,
      "data-dir": join(directory, name),
      "initial-cluster": cluster,
      "initial-cluster-token": "restored",
    };
    const words = Object.entries(flags).flatMap(([flag, value]) => [`--${flag}`, value]);
    const { code, out, err } = await call(["snapshot", "restore", file, ...words, ...more]);
    t.equal(code, 0, err);
    printed.push(out);
    const port = ports[2 * i + 1]!;
    const listen = { "listen-client-urls": `http://127.0.0.1:${port}`, units: "off", network: "off" };
    agents.push(testAgent(name, port, { ...flags, ...listen }));
  }
  t.teardown(() => Promise.all(agents.map((agent) => agent.stop())));
  await Promise.all(agents.map((agent) => agent.start()));
  await Promise.all(agents.map(({ agent }) => agent.server!.published));
  return { agents, printed };
}

test("three members restored from a snapshot of etcd's are the store that etcd had", {
  skip,
}, async (t) => {
  const directory = room(t);
  const file = join(directory, "etcd.db");
  const oracle = await startEtcd();
  t.teardown(() => oracle.stop());
  await play(oracle.endpoint);
  const saved = await call(["snapshot", "save", file, "--endpoint", `http://${oracle.endpoint}`]);
  t.match(saved, { code: 0, out: `Snapshot saved at ${file}\n` }, "our save takes etcd's snapshot, too");
  for (const form of ["simple", "json", "fields"]) {
    const theirs = await etcdctl(oracle.endpoint, ["snapshot", "status", file, "-w", form]);
    t.equal((await call(["snapshot", "status", file, "-w", form])).out, theirs.stdout, `status -w ${form}`);
  }

  const { agents, printed } = await restoredCluster(t, directory, file, 3);
  const clusters = printed.map((line) => /to cluster (\w+), 3 members/.exec(line)?.[1]);
  t.strictSame(clusters, Array(3).fill(clusters[0]), "members of one cluster");
  const expected = await answers(oracle.endpoint);
  for (const agent of agents) t.strictSame(await answers(agent.endpoint), expected, agent.name);

  const endpoint = agents[1]!.endpoint;
  // At the compact revision etcd has dropped the deletion of k02: whoever watches from there gets the rest.
  const watch = new RunningEtcdctl(endpoint, ["watch", "a", "z", "--rev", "24"]);
  await watch.until((text) => text.includes("second life") && text.includes("leased"));
  watch.stop();
  await etcdctl(endpoint, ["auth", "enable"]);
  const asAnn = await etcdctl(endpoint, ["--user", "ann:other", "get", "k01", "--print-value-only"]);
  t.equal(asAnn.stdout, "again\n", "passwords work");
  const refused = await etcdctl(endpoint, ["--user", "ann:other", "put", "k01", "x"]);
  t.match(refused.stderr, "permission denied");
  const put = await etcdctl(endpoint, ["--user", "root:secret", "put", "new", "x"]);
  t.match(put, { exitCode: 0, stdout: "OK\n" }, "root may");
  await Promise.all(agents.map((agent) => agent.stop()));
  await Promise.all(agents.map((agent) => agent.start()));
  await Promise.all(agents.map(({ agent }) => agent.server!.published));
  const after = await etcdctl(endpoint, ["--user", "root:secret", "get", "new", "--print-value-only"]);
  t.match(after, { exitCode: 0, stdout: "x\n", stderr: /^$/ }, "and it goes on, also after a restart of all");
});

test("one of ours, restored with a bump of the revision", { skip }, async (t) => {
  const directory = room(t);
  const file = join(directory, "ours.db");
  const cluster = await startCluster(1);
  t.teardown(() => cluster.close());
  const { endpoint } = cluster.agents[0]!;
  await play(endpoint);
  const saved = await call(["snapshot", "save", file, "--endpoint", `http://${endpoint}`]);
  t.equal(saved.code, 0, saved.err);
  const [expected] = await answers(endpoint);
  const plain = await restoredCluster(t, join(directory, "plain"), file, 1);
  t.strictSame(await answers(plain.agents[0]!.endpoint), await answers(endpoint));

  const bump = ["--bump-revision", "1000000", "--mark-compacted"];
  const bumped = await restoredCluster(t, join(directory, "bumped"), file, 1, bump);
  const at = bumped.agents[0]!.endpoint;
  const withoutRevision = (text: string): string => text.replace(/"Revision" : \d+\n/, "");
  t.equal(withoutRevision((await answers(at))[0]!), withoutRevision(expected!), "the same keys");
  const newest = Number(/"Revision" : (\d+)/.exec(expected!)![1]);
  const header = (await etcdctl(at, ["get", "k01", "-w", "fields"])).stdout;
  t.match(header, `"Revision" : ${newest + 1_000_000}\n`);
  t.match((await etcdctl(at, ["get", "k01", "--rev", String(newest)])).stderr, "has been compacted");
  const watch = new RunningEtcdctl(at, ["watch", "k01", "--rev", String(newest + 1_000_000)]);
  await etcdctl(at, ["put", "k01", "after"]);
  await watch.until((text) => text.includes("after"));
  watch.stop();
  t.match(await etcdctl(at, ["compaction", String(newest + 1_000_001), "--physical"]), { exitCode: 0 });
  await until("the past is reclaimed", async () =>
    (await etcdctl(at, ["get", "k01"])).stdout.includes("after"),
  );
});

test("with a log of its own place, on which the member starts", { skip }, async (t) => {
  const directory = room(t);
  const file = join(directory, "etcd.db");
  const oracle = await startEtcd();
  t.teardown(() => oracle.stop());
  await etcdctl(oracle.endpoint, ["put", "a", "b"]);
  await etcdctl(oracle.endpoint, ["snapshot", "save", file]);
  const log = join(directory, "log");
  const { agents } = await restoredCluster(t, directory, file, 1, ["--wal-dir", log]);
  const { endpoint } = agents[0]!;
  t.match(await etcdctl(endpoint, ["get", "a", "--print-value-only"]), { stdout: "b\n" });
  await etcdctl(endpoint, ["put", "a", "c"]);
  t.match(readdirSync(log).join(), /\.wal/);
  await agents[0]!.stop();
  await agents[0]!.start();
  t.match(await etcdctl(endpoint, ["get", "a", "--print-value-only"]), { stdout: "c\n" });
  const again = ["snapshot", "restore", file, "--data-dir", join(directory, "other"), "--wal-dir", log];
  t.match(await call(again), { code: 1, err: /log is not empty.*--wal-dir/ });
  t.notOk(readdirSync(directory).includes("other"));
});

test("what cannot be restored is refused and leaves nothing behind", { skip }, async (t) => {
  const directory = room(t);
  const file = join(directory, "good.db");
  const oracle = await startEtcd();
  t.teardown(() => oracle.stop());
  await etcdctl(oracle.endpoint, ["put", "a", "b"]);
  await etcdctl(oracle.endpoint, ["snapshot", "save", file]);
  const bytes = readFileSync(file);
  const write = (name: string, content: Uint8Array): string => {
    writeFileSync(join(directory, name), content);
    return join(directory, name);
  };
  const damaged = Buffer.from(bytes);
  damaged[5000]! ^= 1;
  const into = join(directory, "data");
  const restore = (path: string, ...more: string[]) =>
    call(["snapshot", "restore", path, "--name", "h1", "--data-dir", into, ...more]);
  const list = readdirSync(directory).length;
  for (const [path, message, ...more] of [
    [join(directory, "none"), `cannot read ${join(directory, "none")} (ENOENT)`],
    [directory, "is not a file"],
    [write("damaged", damaged), "is damaged: checksum mismatch"],
    [write("cut", bytes.subarray(0, 9000)), "is not a valid snapshot"],
    [write("raw", bytes.subarray(0, -32)), "pass --skip-hash-check"],
    [write("cut2", bytes.subarray(0, 8192)), "is not a valid snapshot", "--skip-hash-check"],
    [write("text", Buffer.from("hello")), "is not a valid snapshot"],
    [file, "must be used together", "--bump-revision", "5"],
  ] as const) {
    const seen = await restore(path, ...more);
    t.match(seen.err, message);
    t.not(seen.code, 0);
  }
  t.equal(readdirSync(directory).length, list + 5, "but for the files of this test");
  t.match(await restore(join(directory, "raw"), "--skip-hash-check"), { code: 0 });
  t.match(await restore(file), { code: 1, err: /is not empty/ });
});
