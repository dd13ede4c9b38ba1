/**
 * Random deploys, removals and new leaders on a service with StoreAccess=. The leader's requests are delayed, also beyond its term, and
 * some responses are lost. The keys live exactly as long as the service or its volume, and a removed service's certificates stay revoked.
 */
import { test } from "tap";
import { StoreAccessLeader } from "../../src/apps/replicas/store-access/shell/leader.ts";
import { AgentError } from "../../src/base/errors.ts";
import { silent } from "../../src/base/ports.ts";
import { sleep } from "../../src/base/sleep.ts";
import { TrustError } from "../../src/cluster/trust/core/errors.ts";
import { servicePrefixOf } from "../../src/cluster/trust/core/service-access.ts";
import { RecordStore } from "../../src/cluster/trust/shell/record-store.ts";
import { ServiceAccounts } from "../../src/cluster/trust/shell/service-accounts.ts";
import { databaseWorld, db } from "../support/database-world.ts";
import { seededRandom } from "../support/random.ts";

const key = Buffer.from(`${servicePrefixOf("db")}data`);

async function accessWorld(t, random) {
  const world = await databaseWorld(t, ["h1"]);
  const { kv, view, clock } = world;
  const records = new RecordStore({ kv }, clock);
  await records.reset({});
  await records.change(() => [["hosts", "h1", { id: "1", machineId: "h1" }]]);
  const faulty = {
    range: (request) => kv.range(request),
    async txn(request) {
      await sleep(clock, random.pick([0, 0, 100, 8000, 30_000]));
      const response = await kv.txn(request);
      if (random.chance(0.15)) throw new TrustError("trust.unavailable", "the response was lost");
      return response;
    },
  };
  const store = { auth: { table: { user() {} } }, members: { list: () => [] } };
  const leaders = new Map();
  function leader() {
    const controller = world.controller();
    if (leaders.has(controller)) return leaders.get(controller);
    const accounts = new ServiceAccounts({
      server: { kv: faulty, admin: { call: async () => {} }, store },
      records: new RecordStore({ kv: faulty }, clock),
      authority: { issue: (_ca, { identity }) => identity },
    });
    leaders.set(controller, new StoreAccessLeader(controller, { accounts, kv, view, clock, logger: silent }));
    return leaders.get(controller);
  }
  return {
    ...world,
    leader,
    record: () => records.get("services", "db", "local"),
    value: async () => (await kv.range({ key })).kvs[0]?.value.toString(),
    /** Retries as a host does. Returns the ID in the certificate. */
    async issue() {
      let [id, isPending] = [null, false];
      for (const end = clock.now() + 300_000; id === null; await world.pass(200)) {
        if (clock.now() > end) throw new Error("no certificate was issued");
        const [unit] = world.running.keys();
        if (isPending || !unit) continue;
        isPending = true;
        leader()
          .issue(unit, "h1", "")
          .then(
            (issued) => {
              id = issued.id;
            },
            (error) => {
              if (!(error instanceof AgentError)) throw error;
              isPending = false;
            },
          );
      }
      return id;
    },
  };
}

for (let seed = 1; seed <= 8; seed++)
  test(`seed ${seed}`, async (t) => {
    const random = seededRandom(seed);
    const world = await accessWorld(t, random);
    const revoked = new Set();
    let [id, value] = [null, undefined];
    async function deploy(step) {
      await world.deploy(db(`good ${step}`, { replicas: 1, primary: undefined, storeAccess: true }));
      const issued = await world.issue();
      t.ok(id === null ? !revoked.has(issued) : issued === id, "only a new service gets a new ID");
      t.equal(await world.value(), value, "the keys match the volume");
      [id, value] = [issued, `${step}`];
      await world.kv.put({ key, value: Buffer.from(value) });
    }
    async function remove() {
      if (id === null) return;
      await world.call("remove", "db");
      revoked.add(id);
      id = null;
    }
    async function removeWithVolume() {
      await remove();
      if (value === undefined) return;
      await world.volume("remove", "db/data", { confirm: "db/data", copy: null, forget: false });
      value = undefined;
    }
    async function replaceLeader() {
      await world.replaceLeader(3000);
      // Otherwise it misses the changes until the next request for a certificate.
      if (random.chance(0.5)) world.leader();
    }
    for (let step = 0; step < 40; step++) {
      await random.pick([deploy, deploy, remove, removeWithVolume, replaceLeader, replaceLeader])(step);
      await world.pass(random.pick([50, 500, 3000]));
      if (id !== null) t.equal((await world.record()).id, id, "a running service keeps its access");
    }
    await removeWithVolume();
    world.leader();
    await world.pass(120_000, 500);
    t.strictSame([await world.record(), await world.value()], [undefined, undefined]);
  });
