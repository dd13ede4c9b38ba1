/** dist/agent where there is nothing but libc: it serves; what is missing costs one feature and one line each. */
import { existsSync, readFileSync } from "node:fs";
import { readdir, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { test } from "tap";
import { MinimalRoot, obstacle } from "./minimal-root.ts";

const skip = obstacle() ?? false;

test("the executable names its version", { skip }, async (t) => {
  await using root = await MinimalRoot.make();
  const { code, out, err } = await root.agent("version");
  t.equal(code, 0, err);
  t.match(out, /\d+\.\d+\.\d+/);
});

test("it runs in a working directory that was removed", { skip }, async (t) => {
  await using root = await MinimalRoot.make();
  t.match(await root.agentAfter("cd /data && busybox rmdir /data", "version"), { code: 0, out: /^agent / });
});

test("it serves keys and says once what it cannot do here", { skip }, async (t) => {
  await using root = await MinimalRoot.make();
  t.notOk(existsSync(join(root.path, "usr/bin/node")), "there is no Node in the root");
  await using agent = root.start();
  await agent.until("the agent is healthy", () => agent.isHealthy());

  const load = join(import.meta.dirname, "../bench/load-unary.ts");
  const puts = JSON.parse(await agent.inNetwork(process.execPath, load, "--seconds", "1", "--clients", "4"));
  t.ok(puts.calls > 0, "puts over gRPC are answered");
  t.equal(puts.errors, 0);

  const warnings = () => agent.logLines.filter(({ level }) => level === "warn");
  const aboutUnits = () => warnings().filter((line) => /systemd|D-Bus|unit/i.test(JSON.stringify(line)));
  await agent.until("it has said that there is no systemd", () => aboutUnits().length > 0);
  t.equal(aboutUnits().length, 1, `one line about units: ${JSON.stringify(warnings())}`);
  t.same(
    agent.logLines.filter(({ level }) => level === "error"),
    [],
    "nothing is an error",
  );

  t.same(await readdir(join(root.path, "tmp")), [], "the native addons need no files");
  t.equal(await agent.stop(), 0, "SIGTERM ends it in good order");
});

const noEtcdctl = existsSync("/usr/bin/etcdctl") ? false : "needs etcdctl (Debian: etcd-client)";

test("etcdctl from outside works against it", { skip: skip || noEtcdctl }, async (t) => {
  await using root = await MinimalRoot.make();
  await using agent = root.start();
  await agent.until("the agent is healthy", () => agent.isHealthy());
  t.equal(await agent.inNetwork("/usr/bin/etcdctl", "put", "greeting", "hello"), "OK\n");
  t.equal(await agent.inNetwork("/usr/bin/etcdctl", "get", "greeting"), "greeting\nhello\n");
});

test("it serves and runs units where no directory is both writable and executable", { skip }, async (t) => {
  await using root = await MinimalRoot.make();
  // The data volume has the mode of a Kubernetes emptyDir.
  const mounts =
    "busybox mkdir /run && busybox mount -t tmpfs -o ro none /run && busybox mount -t tmpfs -o ro none /tmp && busybox mount -t tmpfs -o noexec,mode=777 none /data";
  await using agent = root.startAfter(`${mounts} && busybox mknod /dev/null c 1 3`);
  await agent.until("the agent is healthy", () => agent.isHealthy());
  const [unit, status] = [join(root.path, "status.service"), join(root.path, "status")];
  await writeFile(
    unit,
    "[Service]\nExecStart=/bin/busybox cat /proc/self/status\nStandardOutput=file:/status\n",
  );
  await agent.inNetwork(join(root.path, "bin/agent"), "unit", "start", "--no-block", unit);
  await agent.until("the unit has run", () => existsSync(status) && readFileSync(status).length > 0);
  t.match(readFileSync(status, "utf8"), /^SigBlk:\s+0+$/m, "the unit has no blocked signals");
  t.equal(await agent.stop(), 0);
});

test("without /proc the native addons go to a directory; without that too, one line says so", {
  skip,
}, async (t) => {
  await using root = await MinimalRoot.make();
  const hideProc = "busybox mount -t tmpfs none /proc";
  const restore = ["snapshot", "restore", "/absent", "--data-dir", "/data/x"];
  t.notMatch((await root.agentAfter(hideProc, ...restore)).err, /native addon/);
  t.match(await readdir(join(root.path, "tmp/argosy-0")), [/^classic-level-/]);
  const { code, err } = await root.agentAfter(
    `${hideProc} && busybox mount -t tmpfs -o noexec none /tmp`,
    "run",
    "--data-dir",
    "/data/x",
  );
  t.equal(code, 1);
  t.match(err, /^agent: cannot load the native addon .*mount \/proc.*CACHE_DIRECTORY.*\n$/);
});

test("passwords work without a file of the thread that hashes them", {
  skip: skip || noEtcdctl,
}, async (t) => {
  await using root = await MinimalRoot.make();
  await using agent = root.start();
  await agent.until("the agent is healthy", () => agent.isHealthy());
  const etcdctl = (...args: string[]): Promise<string> => agent.inNetwork("/usr/bin/etcdctl", ...args);
  await etcdctl("user", "add", "root:pw");
  await etcdctl("user", "grant-role", "root", "root");
  t.equal(await etcdctl("auth", "enable"), "Authentication Enabled\n");
  t.equal(await etcdctl("--user=root:pw", "put", "greeting", "hello"), "OK\n");
  await t.rejects(etcdctl("--user=root:no", "get", "greeting"));
  await t.rejects(etcdctl("get", "greeting"));
});
