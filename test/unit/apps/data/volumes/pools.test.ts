/** The pools of two hosts, with real btrfs. */
import { existsSync, readdirSync, readFileSync, rmSync, statSync } from "node:fs";
import { test } from "tap";
import { newestOf } from "../../../../../src/apps/data/volumes/standby/core/pool.ts";
import { poolSkipReason } from "../../../../support/pools.ts";
import { describeTree, skip as lacksHosts, realHosts, sh } from "./real-hosts.ts";

const { signal } = new AbortController();
const transfer = { signal, progress: () => {} };
const project = "shop";
const name = { owner: "db.shop", name: "data" };
const sizeBytes = 2 ** 28;

test("pools", { skip: lacksHosts || poolSkipReason() }, async (t) => {
  const { a, b, leader, base } = await realHosts(t);
  t.teardown(
    () =>
      void sh(base, "for pool in ?/.standby/shop.last ?/.standby/shop; do umount --lazy $pool || true; done"),
  );
  const pool = (machine, operation, request = {}) =>
    leader.hosts.pool(machine, `pool-${operation}`, { project, ...request }, signal);
  const record = (machine, generation, subvolume, copies = []) => {
    const volumes = [
      { ...name, machine, generation, subvolume, instance: 1, services: [], copies, task: null },
    ];
    const standby = { primary: machine, subvolume, sizeBytes };
    for (const { records } of [a, b]) {
      records.set("volumes/db.shop", { value: JSON.stringify({ format: 1, lastGeneration: 0, volumes }) });
      records.set("volumes/argosy-standby.shop", {
        value: JSON.stringify({ format: 1, lastGeneration: 0, volumes: [], standby }),
      });
    }
  };
  let time = 1000;
  const snapshot = async (machine, generation, subvolume) => {
    const volumes = [{ ...name, generation, hasData: true }];
    return newestOf(await pool(machine, "snapshot", { subvolume, time: ++time, volumes }))!.name;
  };
  const send = (from, to, snapshot, parent = null) =>
    leader.hosts.sendSnapshot({ project, from, to, snapshot, parent }, transfer);
  const [onA, onB] = ["a", "b"].map((host) => `${base}/${host}/db.shop/data`);
  const directories = await a.replicas.directories();

  record("a", 0, 5);
  await directories.createAsRecorded(name, onA, 0);
  await pool("b", "prepare", { sizeBytes, revision: 1 });
  sh(
    onA,
    "head -c 4M /dev/urandom >large; echo one >small; ln small link; ln -s /etc/passwd out; chown 9:9 .",
  );
  const first = await snapshot("a", 0, 5);

  await t.test("only a change takes a snapshot, also one through mmap", async (t) => {
    t.equal(await snapshot("a", 0, 5), first);
    sh(onA, `python3 -c 'import mmap; f = open("large", "r+b"); mmap.mmap(f.fileno(), 0)[:3] = b"new"'`);
    t.not(await snapshot("a", 0, 5), first);
    await t.rejects(snapshot("a", 3, 5), /directory of db.shop\/data is not in its pool/);
  });

  await t.test("the space stays reserved, and the pool is the first to be frozen", async (t) => {
    sh(base, "fstrim a/.standby/shop || true");
    t.ok(statSync(`${base}/a/.standby/shop.img`).blocks * 512 >= sizeBytes);
    sh(base, "truncate -s 16M disk.img; mkfs.ext4 -q disk.img; mkdir disk; mount -o loop disk.img disk");
    t.teardown(() => void sh(base, "umount disk"));
    await pool("a", "inspect");
    const own = readFileSync("/proc/self/mountinfo", "utf8")
      .split("\n")
      .filter((line) => line.includes(base));
    t.match(own.at(-1), "/a/.standby/shop.last ");
  });

  await t.test("a drill writes to its own copy, and a snapshot's shared blocks are measured", async (t) => {
    t.match(await pool("a", "drill", { isWanted: true }), [name]);
    sh(base, "echo drill >a/.standby/shop/drill/0/db.shop/data/small");
    t.equal(readFileSync(`${onA}/small`, "utf8"), "one\n");
    await pool("a", "drill", { isWanted: false });
    t.notOk(existsSync(`${base}/a/.standby/shop/drill`));
    const { sizeBytes: total, ownBytes } = await pool("a", "measure", {
      ...name,
      generation: 0,
      snapshot: first,
    });
    t.ok(total >= 2 ** 22 && ownBytes < total, `${ownBytes} of ${total}`);
    const used = Number.parseInt(sh(base, `du -sB1 a/.standby/shop/snapshots/${first}/0/db.shop/data`), 10);
    t.ok(total >= used, "small files count too");
  });

  await t.test("a nested subvolume is not left out silently", async (t) => {
    sh(onA, "btrfs -q subvolume create nested");
    await t.rejects(snapshot("a", 0, 5), /contains a btrfs subvolume/);
    sh(onA, "rmdir nested");
    await t.resolves(snapshot("a", 0, 5));
  });

  await t.test("an interrupted transfer leaves no snapshot", async (t) => {
    const stream = Buffer.from(sh(base, `btrfs send -q a/.standby/shop/snapshots/${first}`), "latin1");
    async function* input() {
      yield stream.subarray(0, 2 ** 21);
    }
    await t.rejects(b.hosts.serve("pool-receive", { project, snapshot: first }, { signal, input: input() }));
    t.same(readdirSync(`${base}/b/.standby/shop/snapshots`), []);
    // As after a power cut between the end of the stream and the sync.
    await send("a", "b", first);
    sh(base, `touch b/.standby/shop/snapshots/${first}.partial`);
    t.same((await pool("b", "inspect")).snapshots, []);
    await send("a", "b", first);
    t.same((await pool("b", "inspect")).snapshots, [first]);
  });

  const second = await snapshot("a", 0, 5);
  await t.test("the standby knows the age of its newest snapshot until it reboots", async (t) => {
    const { uptimeMs } = await pool("b", "inspect");
    await pool("b", "confirm", { snapshot: first, uptimeMs: uptimeMs - 5000 });
    await send("a", "b", second, first);
    t.ok((await pool("b", "inspect")).ageMs >= 5000, "an unconfirmed transfer keeps the earlier age");
    t.equal((await pool("b", "confirm", { snapshot: "9-1", uptimeMs })).ageMs, null);
    t.type((await pool("b", "confirm", { snapshot: second, uptimeMs })).ageMs, "number");
    rmSync(`${base}/b.run`, { recursive: true });
    t.match(await pool("b", "inspect"), { ageMs: null, directories: [{ ...name, generation: 0 }] });
  });

  await t.test("a promoted copy equals its source, and is sent back incrementally", async (t) => {
    t.same(await pool("b", "promote", { snapshot: second, generation: 7, volumes: [name] }), [name]);
    const expected = describeTree(onA);
    record("b", 7, 7, [{ machine: "a", generation: 0 }]);
    for (const machine of ["a", "b"]) await leader.hosts.settle(machine, name, 1, signal);
    t.equal(describeTree(onB), expected);
    t.same((await leader.hosts.survey("a", "db.shop", signal, false))[0], {
      ...name,
      generation: 0,
      state: "kept",
      sizeBytes: null,
      subvolume: 5,
    });
    await t.rejects(send("a", "b", "5-9999"), "the former primary can send nothing");
    sh(onB, "echo two >small");
    let bytes = 0;
    const request = { project, from: "b", to: "a", snapshot: await snapshot("b", 7, 7), parent: second };
    const progress = (more) => {
      bytes += more;
    };
    await leader.hosts.sendSnapshot(request, { signal, progress });
    t.ok(bytes < 2 ** 16, `${bytes} bytes`);
  });

  await t.test("a snapshot fills a staged directory, here and on another host", async (t) => {
    const from = { ...name, generation: 0, snapshot: first };
    await leader.hosts.pool("b", "pool-clone", { from, to: { ...name, generation: 8 } }, signal);
    const other = { owner: "db", name: "data", machine: "a", generation: 9 };
    await leader.hosts.copy({ ...from, machine: "b", generation: 0 }, other, { ...transfer, isFinal: true });
    for (const path of ["b/db.shop/.data.staged-8", "a/db/.data.staged-9"])
      t.equal(readFileSync(`${base}/${path}/small`, "utf8"), "one\n");
  });

  await t.test("a restore of the whole pool copies no file, and is sent incrementally", async (t) => {
    const branch = (generation, source, dryRun = false) =>
      pool("b", "branch", { generation, sources: [{ ...name, ...source }], dryRun });
    const kept = [{ machine: "a", generation: 0 }];
    const commit = async (generation, previous) => {
      kept.push({ machine: "b", generation: previous });
      record("b", generation, generation, kept);
      await leader.hosts.settle("b", name, 1, signal);
    };
    const sendToA = async (generation, parent) => {
      const request = {
        project,
        from: "b",
        to: "a",
        snapshot: await snapshot("b", generation, generation),
        parent,
      };
      let bytes = 0;
      const progress = (more) => {
        bytes += more;
      };
      await leader.hosts.sendSnapshot(request, { signal, progress });
      const copy = `${base}/a/.standby/shop/snapshots/${request.snapshot}/${generation}/db.shop/data`;
      t.equal(describeTree(copy), describeTree(onB), "the standby's copy is equal");
      return { name: request.snapshot, bytes };
    };
    const [earlier, { ino }] = [describeTree(onB), statSync(`${onB}/large`)];
    const old = await snapshot("b", 7, 7);
    sh(
      onB,
      "mkdir new; mv link new; echo three >small; echo added >new/file; truncate -s 5M large; chmod 600 large",
    );
    const later = describeTree(onB);
    const parent = await sendToA(7, newestOf(await pool("a", "inspect"))!.name);

    await t.rejects(branch(20, { name: "absent", generation: 0, snapshot: old }, true), /does not have/);
    t.equal(await branch(20, { generation: 0, snapshot: old }), true);
    t.equal(describeTree(onB), later, "nothing changes before the commit");
    await leader.hosts.delete({ ...name, machine: "b", generation: 20 }, "staged", signal);
    t.notOk(existsSync(`${base}/b/.standby/shop/data-20`), "a failed restore leaves nothing");

    await branch(21, { generation: 0, snapshot: old });
    await commit(21, 7);
    t.equal(describeTree(onB), earlier);
    t.equal(statSync(`${onB}/large`).ino, ino);
    t.equal(describeTree(`${base}/b/db.shop/.data.kept-7`), later);
    const restored = await sendToA(21, parent.name);
    t.ok(restored.bytes < 2 ** 16, `${restored.bytes} bytes`);

    sh(onB, "echo other >branch");
    const diverged = await sendToA(21, restored.name);
    t.equal(await branch(22, { generation: 7 }), true);
    await commit(22, 21);
    t.equal(describeTree(onB), later, "the kept copy undoes it");
    await sendToA(22, diverged.name);

    sh(base, "btrfs -q subvolume create b/db.shop/.data.kept-7/nested");
    t.equal(await branch(23, { generation: 7 }), false, "a snapshot would lack a nested subvolume");
  });

  await t.test("a snapshot cannot lead out of the pool", async (t) => {
    const script = `cd a/.standby/shop; btrfs -q subvolume create forged; mkdir forged/7; ln -s ${base}/leader forged/7/db.shop
      mkdir ${base}/leader/data; cp data-5/manifest.json forged; sed -i s/:0/:7/ forged/manifest.json
      btrfs -q subvolume snapshot -r forged snapshots/6-1`;
    sh(base, script);
    await t.rejects(
      pool("a", "promote", { snapshot: "6-1", generation: 10, volumes: [name] }),
      /has no directory/,
    );
  });

  await t.test(
    "a pool grows, keeps its newest snapshot, and is deleted only without a kept copy",
    async (t) => {
      const before = await pool("a", "inspect");
      await pool("a", "prepare", { sizeBytes: 2 * sizeBytes, revision: 1 });
      const after = await pool("a", "prune", { snapshots: before.snapshots });
      t.ok(after.freeBytes > before.freeBytes + sizeBytes / 2);
      t.same(after.snapshots, [newestOf(before)!.name]);
      t.equal(await pool("a", "delete", { revision: 1 }), false);
      sh(
        base,
        "cd a/.standby/shop/data-5/0/db.shop/data; btrfs -q subvolume create nested; touch nested/file",
      );
      await leader.hosts.delete({ ...name, machine: "a", generation: 0 }, "any", signal);
      t.notOk(existsSync(`${base}/a/.standby/shop/data-5`));
      t.equal(await pool("a", "delete", { revision: 1 }), true);
      t.same(readdirSync(`${base}/a/.standby`), []);
    },
  );
});
