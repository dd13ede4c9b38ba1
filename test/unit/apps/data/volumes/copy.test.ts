import { spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, readdirSync, readFileSync, statSync } from "node:fs";
import { writeFile } from "node:fs/promises";
import { PassThrough } from "node:stream";
import { test } from "tap";
import { VolumeDirectories } from "../../../../../src/apps/replicas/driver/host/volume-directories.ts";
import { unavailable } from "../../../../../src/cluster/records/core/service-error.ts";
import { describeTree, realHosts, sh, skip } from "./real-hosts.ts";

const { signal } = new AbortController();
const from = { owner: "db", name: "data", machine: "a", generation: 0 };
const to = { ...from, machine: "b", generation: 7 };

async function setUp(t, script: string, options = {}) {
  const all = await realHosts(t, options);
  const [source, staged] = [`${all.a.directory}/data`, `${all.b.directory}/.data.staged-7`];
  sh(all.a.directory, `mkdir data; cd data; ${script}`);
  /** Returns the bytes sent. */
  const pass = async (isFinal: boolean, caller = all.leader): Promise<number> => {
    let sent = 0;
    const progress = (bytes: number): void => {
      sent += bytes;
    };
    await caller.hosts.copy(from, to, { isFinal, signal, progress });
    return sent;
  };
  return { ...all, source, staged, pass };
}

const large = "mkdir keep; head -c 4M /dev/urandom >keep/large";
const oddTree = String.raw`${large}
  touch -- $'new\nline' $'\xff\xfe' ' space ' -C '\101' '*' ä "$(printf 'x%.0s' {1..255})"
  mkdir -p a/deep/er a.b a/empty; echo one >a/deep/er/file; echo linked >first; ln first a/deep/second
  truncate -s 64M holes; echo end >>holes; mkfifo fifo; mknod null c 1 3
  ln -s /no/such a/absolute; ln -s ../../.. a/up; ln -s nowhere dangling; chown -h 5:6 dangling
  echo x >setuid; chown 70000:70001 setuid; chmod 6751 setuid; chown 999:999 . a; chmod 700 .; touch -d 1999-01-01 a.b
  echo x >capable; chown 7 capable
  python3 - <<'END'
import os, socket, struct
socket.socket(socket.AF_UNIX).bind("socket")
os.setxattr("first", "user.binary", b"\0\xff\n")
os.setxattr("keep", "trusted.note", b"x")
os.setxattr("capable", "security.capability", struct.pack("<5I", 0x2000001, 1024, 0, 0, 0))
entries = [(1, 6, -1), (2, 4, 1), (4, 4, -1), (16, 4, -1), (32, 0, -1)]
os.setxattr("holes", "system.posix_acl_access", struct.pack("<I", 2) + b"".join(struct.pack("<HHi", *each) for each in entries))
END`;

test("a copy keeps everything, and later passes send only the changes", { skip }, async (t) => {
  const { source, staged, pass, a, b } = await setUp(t, oddTree);
  t.ok((await pass(false)) > 4e6);
  t.equal(describeTree(staged), describeTree(source));
  t.ok(statSync(`${staged}/holes`).blocks < 100, "holes stay holes");

  const changes = {
    "content with the same size and time":
      "cp -p a/deep/er/file was; echo two >a/deep/er/file; touch -r was a/deep/er/file",
    "a renamed directory with a hard link": "mv a/deep renamed",
    "removed odd names": String.raw`rm -- $'new\nline' $'\xff\xfe' -C '*' ' space '`,
    "changed types":
      "rm -r a.b fifo a/up; echo x >a.b; mkdir fifo a/up; touch a/up/x; rm -r renamed/er; ln -s ../keep renamed/er",
    "swapped directories": "mv a t; mv renamed a; mv t renamed",
    "owners and modes": "chown 3:4 setuid keep; chmod 711 .",
  };
  for (const [name, script] of Object.entries(changes)) {
    sh(source, script);
    t.ok((await pass(false)) < 1e6, name);
    t.equal(describeTree(staged), describeTree(source), name);
  }
  const started = performance.now();
  t.ok((await pass(true)) < 1e6);
  t.comment(`the final pass took ${Math.round(performance.now() - started)} ms`);
  t.same(
    [readdirSync(a.directory), readdirSync(b.directory)],
    [["data"], [".data.staged-7"]],
    "no listing is left",
  );
});

test("a write through a mapping is found", { skip }, async (t) => {
  const { source, staged, pass } = await setUp(t, "head -c 4096 /dev/zero >mapped");
  const script = `import mmap
file = open("mapped", "r+b"); pages = mmap.mmap(file.fileno(), 0)
for value in b"12": pages[0] = value; print(flush=True); input()`;
  const writer = spawn("python3", ["-c", script], { cwd: source });
  t.teardown(() => void writer.kill());
  await once(writer.stdout, "data");
  await pass(false);
  writer.stdin.write("\n");
  await once(writer.stdout, "data");
  await pass(true);
  t.equal(sh(staged, "head -c1 mapped"), "2");
});

test("files that change during the passes arrive", { skip }, async (t) => {
  const { source, staged, pass, a, b } = await setUp(t, large, { aheadMs: 0 });
  const churn =
    "while :; do n=$((RANDOM % 9)); mkdir -p d$n; seq $RANDOM >d$n/f$((RANDOM % 9)); rm -rf d$((RANDOM % 20)); done";
  const writer = spawn("bash", ["-c", churn], { cwd: source, detached: true });
  try {
    for (const caller of [a, a, b, b]) await pass(false, caller);
  } finally {
    process.kill(-writer.pid, "SIGKILL");
  }
  await once(writer, "close");
  await pass(true, b);
  t.equal(describeTree(staged), describeTree(source));
});

test("a target that differs is copied again, by a server at one end", { skip }, async (t) => {
  const { source, staged, pass } = await setUp(t, large, { servers: ["b"] });
  await pass(false);
  t.ok((await pass(false)) < 1e6);
  sh(staged, "rm keep/large; touch stray");
  t.ok((await pass(true)) > 4e6);
  t.equal(describeTree(staged), describeTree(source));
});

test("links on the target do not lead out of the directory", { skip }, async (t) => {
  const { base, source, staged, pass } = await setUp(t, "mkdir sub; touch sub/precious");
  await pass(false);
  sh(base, `mkdir outside; touch outside/precious; rm -r ${staged}/sub; ln -s ${base}/outside ${staged}/sub`);
  sh(source, "mv sub/precious sub/planted");
  await pass(true).catch(() => pass(true));
  t.same(readdirSync(`${base}/outside`), ["precious"]);
  t.equal(describeTree(staged), describeTree(source));
});

test("a copy fails on a source that is in use or missing, and on a full disk", { skip }, async (t) => {
  const { a, b, pass, source } = await setUp(t, large);
  const unit = { name: "db@1.service", settings: { service: "db", volumes: [{ source: "data" }] } };
  a.running.set(unit.name, { unit, mayRun: true });
  await t.rejects(pass(true), { message: /^host a: volume db\/data is in use by db@1.service/ });
  sh("/", `mount -t tmpfs -o size=1m full ${b.directory}`);
  try {
    await t.rejects(pass(false), { message: /^host b: the disk of the volumes is full.*MiB needed/ });
    t.strictSame(readdirSync(b.directory), []);
  } finally {
    sh("/", `umount -l ${b.directory}`);
  }
  sh("/", `rm -r ${source}`);
  await t.rejects(pass(false), {
    code: "services.not-found",
    message: /^host a: the directory of volume db\/data is missing/,
  });
  t.notOk(existsSync(source));
});

test("an import stops at the reserve, and the host deletes its files by itself", { skip }, async (t) => {
  const { b, leader, source } = await setUp(t, "head -c 20M /dev/zero >file; tar -cf ../tar file");
  sh("/", `mount -t tmpfs -o size=16m full ${b.directory}`);
  try {
    // The upload stays open after 15 MiB, so the disk itself never rejects a write.
    const upload = new PassThrough();
    upload.write(readFileSync(`${source}/../tar`).subarray(0, 15 * 2 ** 20));
    await t.rejects(leader.hosts.import(to, upload, { signal, progress() {} }), {
      message: /MiB must stay free/,
    });
    t.strictSame(readdirSync(b.directory), []);
  } finally {
    sh("/", `umount -l ${b.directory}`);
  }
});

test("the next agent deletes an unfinished transfer, and keeps a finished one", { skip }, async (t) => {
  const root = t.testdir();
  const crashed = new VolumeDirectories(root);
  await crashed.fill(to, 7, { isFresh: true, signal }, async () => {});
  const restart = async (): Promise<void> => {
    await new VolumeDirectories(root).recover();
    t.strictSame(readdirSync(`${root}/db`), [".data.staged-7"]);
  };
  await t.rejects(crashed.fill(to, 8, { isFresh: true, signal }, restart), { code: "ENOENT" });
});

test("an export of a volume in use has the files of the pause", { skip }, async (t) => {
  let atPause = "";
  const pauseWriters = async ({ path }, signal, work) => {
    sh(path, "if [ -d a ]; then mv a moved; echo more >>first; rm fifo; echo new >new; fi");
    atPause = describeTree(path);
    const result = await work(signal);
    sh(path, "echo later >>new");
    return result;
  };
  const { leader, base } = await setUp(t, oddTree, { pauseWriters });
  await writeFile(`${base}/out.tar`, await leader.hosts.exportInstant(from, signal));
  sh(
    base,
    "mkdir out; tar -C out -xf out.tar --numeric-owner --acls --xattrs --xattrs-include='*' --absolute-names",
  );
  t.equal(describeTree(`${base}/out`), atPause);
  t.strictSame(readdirSync(`${base}/a/.exports`), [], "the copy is deleted");
});

test("an export that cannot pause the writers names --stop", { skip }, async (t) => {
  const pauseWriters = () => Promise.reject(unavailable("the pause reached its limit"));
  const { leader } = await setUp(t, "echo x >file", { pauseWriters });
  await t.rejects(leader.hosts.exportInstant(from, signal), /pass --stop: the pause reached its limit/);
});

test("a request that is too long for a URL reaches its host", { skip }, async (t) => {
  const { leader } = await realHosts(t);
  const volumes = Array.from({ length: 256 }, (_, index) => ({
    owner: "db.shop",
    name: `volume-${index}`,
    generation: 1,
    hasData: index === 255,
  }));
  const request = { project: "shop", subvolume: 1, time: 1, volumes };
  await t.rejects(leader.hosts.pool("a", "pool-snapshot", request, signal), /volume-255 is not in its pool/);
});
