/** The program `etcd` where it only says something or refuses: Debian's and ours do so alike. */
import { mkdir, readdir, readFile } from "node:fs/promises";
import { join } from "node:path";
import tap from "tap";
import { ClusterId, MemberId } from "../../src/base/ids.ts";
import { openDataDirectory } from "../../src/store/storage/data-dir/data-directory.ts";
import { executableMissing } from "../support/drill/host.ts";
import { freePorts } from "../support/ports.ts";
import { etcdMissing } from "./etcd.ts";
import { compare, startIn } from "./etcd-program.ts";
import { programCases } from "./etcd-program-cases.ts";

tap.jobs = 3;
for (const given of programCases.filter((each) => !(each.ours ?? each.expected).startsWith("serves")))
  tap.test(given.title, { skip: executableMissing }, (t) => compare(t, given));

tap.test("a directory of etcd itself is left alone", { skip: executableMissing }, async (t) => {
  const directory = t.testdir();
  await mkdir(join(directory, "default.etcd", "member", "snap"), { recursive: true });
  const seen = await startIn(directory, "ours");
  t.equal(seen.ending, "exit 1");
  t.match(seen.err, /contains data in etcd's format; .* etcdctl snapshot save FILE/);
  t.same(await readdir(join(directory, "default.etcd"), { recursive: true }), ["member", "member/snap"]);
});

tap.test("etcd itself leaves a directory of ours alone", { skip: etcdMissing }, async (t) => {
  const directory = t.testdir();
  const path = join(directory, "n.etcd");
  const identity = { clusterId: ClusterId(1n), memberId: MemberId(2n), name: "default" };
  await (await openDataDirectory(path, identity)).close();
  const before = await readdir(path, { recursive: true });
  const [client, peer] = (await freePorts(2)).map((port) => `http://127.0.0.1:${port}`) as [string, string];
  const urls = [
    `--listen-client-urls=${client}`,
    `--advertise-client-urls=${client}`,
    `--listen-peer-urls=${peer}`,
  ];
  const seen = await startIn(directory, "theirs", [...urls, "--name=n"]);
  t.equal(seen.ending, "exit 2");
  t.match(seen.err, /cannot open database at n\.etcd\/member\/snap\/db/);
  t.same(await readdir(path, { recursive: true }), before);
  t.match(await readFile(join(path, "member/snap/db/README"), "utf8"), "etcdctl snapshot save FILE");
});
