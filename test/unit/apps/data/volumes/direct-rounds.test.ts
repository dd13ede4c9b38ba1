/** Direct rounds between two pools, with real btrfs. */
import { existsSync, readdirSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { test } from "tap";
import { newestOf } from "../../../../../src/apps/data/volumes/standby/core/pool.ts";
import { shortDifference } from "../../../../../src/apps/replicas/driver/host/btrfs.ts";
import { Commands } from "../../../../../src/host/command/commands.ts";
import { poolSkipReason } from "../../../../support/pools.ts";
import { until } from "../../../../support/until.ts";
import { describeTree, skip as lacksHosts, realHosts, sh } from "./real-hosts.ts";

const { signal } = new AbortController();
const project = "shop";
const name = { owner: "db.shop", name: "data" };
const sizeBytes = 2 ** 28;
const subvolume = 5;
const minuteMs = 60_000;

test("direct rounds", { skip: lacksHosts || poolSkipReason() }, async (t) => {
  const { a, b, leader, base } = await realHosts(t);
  t.teardown(
    () =>
      void sh(base, "for pool in ?/.standby/shop.last ?/.standby/shop; do umount --lazy $pool || true; done"),
  );
  const pool = (machine, operation, request = {}) =>
    leader.hosts.pool(machine, `pool-${operation}`, { project, ...request }, signal);
  const record = (...names) => {
    const volumes = names.map((each) => ({
      ...{ ...each, machine: "a", generation: 0, subvolume },
      ...{ instance: 1, services: [], copies: [], task: null, hasData: true },
    }));
    const standby = { primary: "a", subvolume, sizeBytes };
    a.records.set("volumes/db.shop", { value: JSON.stringify({ format: 1, lastGeneration: 0, volumes }) });
    a.records.set("volumes/argosy-standby.shop", {
      value: JSON.stringify({ format: 1, lastGeneration: 0, volumes: [], standby }),
    });
  };
  let time = minuteMs;
  /** As the leader's. Each sets the clock to the start of a new minute. */
  const regular = async () => {
    const target = await pool("b", "inspect");
    time += minuteMs;
    const source = await pool("a", "snapshot", {
      subvolume,
      time,
      volumes: [{ ...name, generation: 0, hasData: true }],
    });
    const snapshot = newestOf(source)!.name;
    const parent =
      newestOf({ snapshots: source.snapshots.filter((each) => target.snapshots.includes(each)) })?.name ??
      null;
    if (parent !== snapshot)
      await leader.hosts.sendSnapshot({ project, from: "a", to: "b", snapshot, parent }, { signal });
    return snapshot;
  };
  const direct = () => a.peers.copy("b", { project, subvolume, key: "key" }, signal);
  const live = `${base}/a/db.shop/data`;
  const poolOf = (host) => `${base}/${host}/.standby/shop`;
  const onDisk = (host) => readdirSync(`${poolOf(host)}/snapshots`);
  const copy = async () =>
    `${poolOf("b")}/snapshots/${newestOf(await pool("b", "inspect"))!.name}/0/db.shop/data`;
  const copied = async () => readFileSync(`${await copy()}/small`, "utf8");
  const write = (text) => writeFileSync(`${live}/small`, text);
  const directories = await a.replicas.directories();
  record(name);
  await directories.createAsRecorded(name, live, 0);
  await pool("b", "prepare", { sizeBytes, revision: 1 });
  sh(live, "head -c 1M /dev/urandom >large; echo one >small");

  await t.test("the first copy is the leader's", async (t) => {
    await t.rejects(direct(), /leader has not run a round/);
    await pool("a", "snapshot", { subvolume, time, volumes: [{ ...name, generation: 0, hasData: true }] });
    await t.rejects(direct(), /no copy yet/);
    await regular();
  });

  await t.test("a round has unsynced and mapped writes, and writes nothing without a change", async (t) => {
    sh(live, "printf two | dd of=small conv=notrunc status=none");
    t.equal(await direct(), true);
    t.equal(await copied(), "two\n");
    sh(live, `python3 -c 'import mmap; f = open("large", "r+b"); mmap.mmap(f.fileno(), 0)[:3] = b"new"'`);
    t.equal(await direct(), true);
    sh(live, "head -c 9M /dev/urandom >too-long-for-the-journal");
    t.equal(await direct(), true);
    t.equal(describeTree(await copy()), describeTree(live));
    sh(live, "rm too-long-for-the-journal");
    await direct();
    await copy();
    sh(base, `rm -r b.run; sync -f ${poolOf("b")}`);
    await direct();
    const written = () => [
      ...["a", "b"].map((host) =>
        sh(base, `awk '{print $7}' /sys/block/$(basename $(findmnt -no SOURCE ${poolOf(host)}))/stat`),
      ),
      statSync(`${poolOf("b")}.journal`).mtimeMs,
    ];
    // The kernel may still be freeing deleted snapshots.
    await until("a round writes nothing", async () => {
      const before = written().join();
      return !(await direct()) && written().join() === before;
    });
    t.type((await pool("b", "inspect")).ageMs, "number");
  });

  await t.test(
    "rounds delete their snapshots, but not a restore point or one that was reported",
    async (t) => {
      const reported = [...onDisk("a"), ...onDisk("b")];
      const taken = [];
      for (let round = 0; round < 7; round++) {
        if (round === 3) {
          const [offset, skew] = readFileSync(`${base}/a.run/shop.clock`, "utf8").split(" ");
          writeFileSync(`${base}/a.run/shop.clock`, `${Number(offset) + minuteMs} ${skew}`);
          time += minuteMs;
        }
        write(`round ${round}`);
        await direct();
        taken.push(newestOf({ snapshots: onDisk("a") })!.name);
      }
      for (const host of ["a", "b"]) {
        const own = () => onDisk(host).filter((each) => taken.includes(each));
        await until(
          "only the minute's last and the newest two are left",
          () => own().join() === [taken[2], ...taken.slice(-2)].join(),
        );
      }
      t.ok(onDisk("b").some((each) => reported.includes(each)));
      const { snapshots } = await pool("a", "inspect");
      t.same(
        (await pool("a", "prune", { snapshots })).snapshots,
        taken.slice(-2),
        "the leader spares the parent",
      );
    },
  );

  await t.test("the ioctl's stream equals that of btrfs send", async (t) => {
    const [parent, snapshot] = onDisk("a").map((each) => `${poolOf("a")}/snapshots/${each}`);
    const stream = Buffer.concat((await shortDifference(snapshot, parent))!);
    t.equal(stream.toString("latin1"), sh(base, `btrfs send -q -p ${parent} ${snapshot}`));
  });

  await t.test("both kinds of round run at once", async (t) => {
    for (let round = 0; round < 4; round++) {
      write(`both ${round}`);
      await Promise.all([regular(), direct()]);
      t.equal(await copied(), `both ${round}`);
    }
  });

  await t.test("a round is acknowledged only if its key is still accepted", async (t) => {
    for (const refusedCall of [1, 3, 4]) {
      let calls = 0;
      b.agent.accepts = (_project, key) => key === "key" && ++calls !== refusedCall;
      write(`refused ${refusedCall}`);
      await t.rejects(direct(), /takes no rounds/);
    }
    b.agent.accepts = () => true;
    await direct();
    t.equal(await copied(), "refused 4");
  });

  await t.test("an acknowledged round outlasts a crash at each step of applying it", async (t) => {
    const steps = {
      "before the receiver starts": "exit 1",
      "in the stream": 'head -c 300 | btrfs "$@"; exit 1',
      "before the marker is removed": 'btrfs "$@"; exit 1',
    };
    for (const [step, script] of Object.entries(steps)) {
      const reached = Promise.withResolvers();
      const commands = new Commands();
      const start = commands.start.bind(commands);
      // The old agent never gets further, so it cleans up nothing.
      commands.start = async (_program, args, options) => {
        const program = await start("sh", ["-c", script, "sh", ...args], options);
        return { ...program, ended: program.ended.then(reached.resolve).then(() => new Promise(() => {})) };
      };
      b.agent.own = b.agent.start({ commands });
      write(step);
      t.equal(await direct(), true);
      await reached.promise;
      b.agent.own = b.agent.start();
      t.equal(await copied(), step);
      t.notMatch(onDisk("b").join(), /partial/);
    }
  });

  await t.test(
    "a round that cannot be applied rules out an automatic failover, and later ones wait",
    async (t) => {
      const commands = new Commands();
      const start = commands.start.bind(commands);
      commands.start = (_program, _args, options) => start("false", [], options);
      b.agent.own = b.agent.start({ commands });
      write("not applied");
      await direct();
      t.equal((await pool("b", "inspect")).ageMs, null);
      await t.rejects(direct());
      commands.start = start;
      await direct();
      t.equal(await copied(), "not applied");
      t.type((await pool("b", "inspect")).ageMs, "number");
    },
  );

  await t.test("a torn journal is ignored", async (t) => {
    const before = onDisk("b");
    const journal = readFileSync(`${poolOf("b")}.journal`);
    journal.write("9-9999999999", 36);
    writeFileSync(`${poolOf("b")}.journal`, journal);
    b.agent.own = b.agent.start();
    t.match(await pool("b", "inspect"), { snapshots: before, ageMs: Number });
  });

  await t.test("the manifest has a new volume, with or without a registry", async (t) => {
    const [second, third] = ["second", "third"].map((each) => ({ ...name, name: each }));
    const manifest = async () => (await pool("b", "inspect")).directories.map((each) => each.name);
    record(name, second, third);
    await directories.createAsRecorded(second, `${base}/a/db.shop/second`, 0);
    await t.rejects(direct(), /db.shop\/third is not in its pool/);
    await directories.createAsRecorded(third, `${base}/a/db.shop/third`, 0);
    record(name, second);
    await direct();
    t.same(await manifest(), ["data", "second"]);
    a.cluster.registry = { revision: 0, records: new Map() };
    a.agent.own = a.agent.start();
    await direct();
    t.same(await manifest(), ["data", "second", "third"]);
  });

  await t.test("a promotion has the last acknowledged round", async (t) => {
    write("last");
    await direct();
    const snapshot = newestOf({ snapshots: onDisk("a") })!.name;
    t.same(await pool("b", "promote", { snapshot, generation: 7, volumes: [name] }), [name]);
    t.equal(readFileSync(`${base}/b/db.shop/.data.staged-7/small`, "utf8"), "last");
    t.notOk(existsSync(`${poolOf("b")}/snapshots/${snapshot}.partial`));
  });
});
