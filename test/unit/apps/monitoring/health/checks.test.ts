import { existsSync, readdirSync } from "node:fs";
import { test } from "tap";
import {
  completedWrites,
  mountOf,
  PendingWrite,
} from "../../../../../src/apps/monitoring/health/core/disks.ts";
import { peersToCheck } from "../../../../../src/apps/monitoring/health/core/links.ts";
import { DiskProbe } from "../../../../../src/apps/monitoring/health/host/disk-probe.ts";
import { validChecks } from "../../../../../src/units/core/host-checks.ts";
import { hostStatesIn, hostStatesKey } from "../../../../../src/units/core/host-record.ts";
import { Drive } from "../../../../lab/drive.ts";

const lacksDrives =
  (process.geteuid?.() !== 0 || !existsSync("/dev/loop-control")) && "needs root and loop devices";

test("a host checks at most three peers, which check it too, and every link has its turn", async (t) => {
  for (const count of [1, 2, 3, 10, 31]) {
    const hosts = Array.from({ length: count }, (_, index) => `10.0.0.${index}`);
    const chosen = (self, turn) => {
      const { neighbours, partner = [] } = peersToCheck(self, hosts, turn);
      return neighbours.concat(partner);
    };
    const checks = hosts.flatMap((_, turn) =>
      hosts.map((self) => ({ self, turn, peers: chosen(self, turn) })),
    );
    t.ok(checks.every(({ peers }) => peers.length <= 3));
    t.ok(checks.every(({ self, turn, peers }) => peers.every((peer) => chosen(peer, turn).includes(self))));
    t.equal(
      new Set(checks.flatMap(({ self, peers }) => peers.map((peer) => `${self} ${peer}`))).size,
      count * (count - 1),
    );
  }
});

test("a disk that completes other writes is slow, not hung", async (t) => {
  const checksUntilHung = (completed) => {
    const write = new PendingWrite();
    while (!write.isHungAfter(completed(write.checks)));
    return write.checks;
  };
  t.equal(
    checksUntilHung(() => 7),
    3,
  );
  t.equal(
    checksUntilHung((check) => check >> 1),
    40,
  );
});

test("a path leads to the counters of its device", async (t) => {
  const mountInfo = String.raw`20 1 8:2 / / rw shared:1 - ext4 /dev/root rw
21 20 0:30 / /mnt/my\040disk rw - tmpfs tmpfs rw
22 21 0:31 / /mnt/my\040disk rw - btrfs /dev/sdb rw
23 20 0:32 / /mnt/nfs rw - nfs4 server:/ rw
24 20 0:33 / /tank rw - zfs tank rw
`;
  const stats = "   8       2 sda2 1 2 3 4 55 6\n   8      16 sdb 1 2 3 4 66 6\n";
  t.same(
    ["/var/lib", "/mnt/my disk", "/mnt/my disk2", "/mnt/nfs/a", "/tank"].map((path) =>
      completedWrites(mountOf(path, mountInfo), stats),
    ),
    [55, 66, 55, 0, 121],
  );
});

test("the disk check leaves no file, and a missing directory is no fault", async (t) => {
  const directory = t.testdir();
  const probe = new DiskProbe(directory);
  t.equal(await probe.run(), null);
  t.same(readdirSync(directory), []);
  await probe.close();
  t.equal(await new DiskProbe(`${directory}/missing`).run(), null);
});

test("the disk check notices a file system that has turned read-only", { skip: lacksDrives }, async (t) => {
  const drive = new Drive(`${t.testdir()}/drive`);
  await drive.mount();
  const probe = new DiskProbe(drive.path);
  try {
    t.equal(await probe.run(), null);
    drive.makeReadOnly();
    t.equal(await probe.run(), "read-only", "with its open file");
    t.equal(await probe.run(), "read-only", "and with a new one");
  } finally {
    await probe.close();
    await drive.erase();
  }
});

test("malformed checks and records are dropped", async (t) => {
  const link = { fault: "mtu", peer: "10.0.0.1" };
  const valid = (checks) => validChecks(checks, (text) => text);
  t.same(valid("text"), { links: [], reached: [] });
  t.same(
    valid({ disk: { fault: "later", path: "/" }, links: [null, { fault: "mtu" }, link], reached: [1] }),
    { links: [link], reached: [] },
  );
  t.equal(valid({ links: Array(1000).fill(link) }).links.length, 6);
  for (const value of [
    "",
    "7",
    '{"format":2,"hosts":[{"id":"a"}]}',
    '{"hosts":[null,{"id":"a","fault":{}}]}',
  ])
    t.same(hostStatesIn(new Map([[hostStatesKey, { value }]])).hosts, [], value);
});
