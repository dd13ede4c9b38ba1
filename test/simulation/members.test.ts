/**
 * Random rollouts, drains, moves, lost hosts and new leaders on a clustered database. No command stops a healthy member while another
 * is down, at most one replica has the traffic, and in the end all members run on their own data without a further command.
 */
import { test } from "tap";
import { ServiceError } from "../../src/cluster/records/core/service-error.ts";
import { databaseWorld, db, host, siblings } from "../support/database-world.ts";
import { seededRandom } from "../support/random.ts";

const hosts = ["h1", "h2", "h3", "h4"];

for (let seed = 1; seed <= 8; seed++)
  test(`seed ${seed}`, async (t) => {
    const random = seededRandom(seed);
    const world = await databaseWorld(t, hosts);
    const hasPrimary = seed % 2 === 1;
    const volumes = hasPrimary ? ["db/data", "db/data@2", "db/data@3"] : ["db1", "db2", "db3"];
    const deploy = (setting) => world.deployFile(hasPrimary ? [db(setting)] : siblings(setting));
    await deploy("good");
    await world.run();
    for (const [index, { mounts }] of world.stable().entries()) mounts[0].rows.push(index);
    let off = null;
    const steps = [
      (step) => deploy(`good ${step}`),
      (step) => deploy(`${random.pick(["crash", "hang"])} ${step}`),
      () => world.drain(random.pick(hosts)),
      () => Promise.all(hosts.map((name) => world.drain(name, ""))),
      () => world.volume("move", random.pick(volumes), {}),
      () => world.replaceLeader(random.pick([3000, 12_000])),
      async () => {
        const before = world.stops.length;
        if (off) await world.addHost(off, host);
        off = off ? null : random.pick(hosts);
        if (!off) return;
        world.powerOff(off);
        // No leader can know of the loss until the host has missed its reports.
        await world.run(4000);
        world.stops.length = before;
      },
    ];
    let receiversMax = 0;
    for (let step = 0; step < 40; step++) {
      await random
        .pick(steps)(step)
        .catch((error) => {
          if (!(error instanceof ServiceError)) throw error;
        });
      await world.run(random.pick([200, 200, 600, 3000]));
      receiversMax = Math.max(receiversMax, world.endpoints(hasPrimary ? "db" : "db1").replicas.length);
    }
    if (off) await world.addHost(off, host);
    for (const name of hosts) await world.drain(name, "");
    await world.run(40_000);
    t.ok(world.stops.length > 0);
    t.strictSame(
      world.stops.filter(({ others }) => others < 2),
      [],
    );
    t.equal(receiversMax, 1);
    t.strictSame(
      world
        .stable()
        .map(({ mounts }) => mounts[0].rows)
        .sort(),
      [[0], [1], [2]],
    );
  });
