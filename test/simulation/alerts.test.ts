/** The alert loop with seeded host failures, leader changes, store faults and a receiver that fails. */

import { test } from "tap";
import { alertLimits, alertsKey } from "../../src/apps/alerts/core/state.ts";
import { AlertOperations } from "../../src/apps/alerts/shell/operations.ts";
import { Secrets } from "../../src/apps/secrets/shell/store.ts";
import { Catalog } from "../../src/apps/services/core/catalog.ts";
import { TimelineStore } from "../../src/apps/timeline/shell/store.ts";
import { silent } from "../../src/base/ports.ts";
import { sleep } from "../../src/base/sleep.ts";
import { sharedProblems } from "../../src/status/shared-problems.ts";
import { KvError } from "../../src/store/kv.ts";
import { MachineTable } from "../../src/units/core/machine-table.ts";
import { Registry } from "../../src/units/core/registry.ts";
import { MemoryKv } from "../support/memory-kv.ts";
import { seededRandom } from "../support/random.ts";
import { repetitions } from "../support/repetitions.ts";
import { VirtualClock } from "../support/virtual-clock.ts";

const url = "https://receiver.example/secret-token";

async function world(t, names = ["h1", "h2", "h3"]) {
  const [clock, kv] = [new VirtualClock(), new MemoryKv()];
  const secrets = new Secrets({ clusterKeys: async () => ["key"] }, { kv, clock });
  const parts = { catalog: new Catalog(new Registry()), table: new MachineTable({ ttlMs: 1, since: 0 }) };
  const self = {
    clock,
    kv,
    down: new Set(),
    alarms: [],
    received: [],
    beats: 0,
    respond: () => ({ status: 200 }),
  };
  let terms = 0;
  let term = { abort: new AbortController(), isCutOff: false };
  /** A leader that has crashed or is cut off reaches the store no more. One that has stepped down does. */
  self.changeLeader = ({ crash = false } = {}) => {
    term.abort.abort();
    term.isCutOff = crash;
    const own = { abort: new AbortController(), isCutOff: false };
    const reach = (method) => (request) =>
      own.isCutOff ? Promise.reject(new KvError("kv.no-leader")) : kv[method](request);
    const controller = {
      signal: own.abort.signal,
      onRecords() {},
      get cluster() {
        return { ...parts, now: clock.now(), wallMs: clock.now() };
      },
    };
    term = own;
    const reached = { range: reach("range"), txn: reach("txn") };
    self.timeline = new TimelineStore(`${++terms}`, {
      kv: reached,
      clock,
      logger: silent,
      signal: own.abort.signal,
    });
    self.leader = new AlertOperations(controller, {
      ...{ secrets, clock, logger: silent, clusterId: "c" },
      kv: reached,
      timeline: self.timeline,
      facts: async () => ({
        hosts: names.map((name) => ({ name, machineId: name, state: self.down.has(name) ? "down" : "up" })),
        shared: sharedProblems({ alarms: self.alarms, network: null }),
      }),
      async post(_url, { body }) {
        const result = self.respond();
        if (body === undefined) self.beats++;
        else if (result.status === 200) self.received.push(JSON.parse(body));
        await sleep(clock, 6000);
        return result;
      },
    });
  };
  self.pass = (seconds) => clock.pass(seconds * 1000, 2500);
  self.changes = () =>
    self.received.map(({ firing, resolved }) =>
      [...firing.map(({ id }) => `+${id}`), ...resolved.map(({ id }) => `-${id}`)].join(" "),
    );
  t.teardown(() => term.abort.abort());
  self.changeLeader();
  await self.leader.add({ url });
  return self;
}

for (const crashes of [false, true])
  test(
    crashes
      ? "a crash repeats a message only with its ID, and loses none"
      : "a leader change repeats no message and loses none",
    async (t) => {
      for (let seed = 1; seed <= repetitions(24); seed++) {
        const random = seededRandom(seed);
        const self = await world(t);
        self.respond = () => (random.chance(0.2) ? { status: 503 } : { status: 200 });
        const [long, lasting] = [new Set(), new Set()];
        for (let step = 0; step < 40; step++) {
          const host = random.pick(["h1", "h2", "h3"]);
          if (random.chance(0.3) && !self.down.delete(host)) {
            self.down.add(host);
          }
          if (random.chance(0.2)) self.changeLeader({ crash: crashes });
          if (crashes && random.chance(0.2))
            self.kv.fail({ code: "kv.timeout", method: "txn", happens: random.chance(0.5) });
          const seconds = random.pick([5, 10, 40, 150]);
          await self.pass(seconds);
          if (seconds === 150) for (const name of self.down) long.add(`host:${name}`);
          if (seconds >= 40) for (const name of self.down) lasting.add(`host:${name}`);
        }
        await self.pass(2400);
        const ids = self.received.map(({ id }) => id);
        const distinct = self.received.filter(({ id }, index) => id !== ids[index - 1]);
        const problems = [];
        if (!crashes && distinct.length < ids.length) problems.push("a message was repeated");
        if (distinct.some(({ id }, index) => id !== `c-${index + 1}`))
          problems.push(`messages were lost or reordered: ${ids}`);
        const open = new Set();
        for (const { firing, resolved } of distinct) {
          for (const { id } of resolved)
            if (!open.delete(id)) problems.push(`${id} was resolved without a problem`);
          for (const { id } of firing) {
            if (open.has(id)) problems.push(`${id} was announced twice`);
            open.add(id);
            long.delete(id);
          }
        }
        if (long.size > 0) problems.push(`${[...long]} was never announced`);
        const listed = new Set();
        for (const { kind, problem } of await self.timeline.read({}, () => true)) {
          if (listed.delete(problem.id) === (kind === "problem"))
            problems.push(`the timeline has two entries in a row of the kind ${kind} for ${problem.id}`);
          if (kind === "problem") listed.add(problem.id);
          lasting.delete(problem.id);
        }
        if (lasting.size > 0) problems.push(`${[...lasting]} is not in the timeline`);
        if (listed.symmetricDifference(open).size > 0)
          problems.push(`${[...listed]} is open in the timeline`);
        t.strictSame(
          [problems, [...open].sort()],
          [[], [...self.down].sort().map((name) => `host:${name}`)],
          `seed ${seed}`,
        );
      }
    },
  );

test("flapping", async (t) => {
  const self = await world(t);
  const flap = async (times, seconds) => {
    for (let time = 0; time < 2 * times; time++) {
      if (!self.down.delete("h1")) self.down.add("h1");
      await self.pass(seconds);
    }
  };
  await flap(20, 30);
  t.strictSame(self.changes(), [], "short outages send nothing");
  await flap(20, 100);
  await self.pass(300);
  t.strictSame(
    self.changes(),
    ["+host:h1", "-host:h1", "+host:h1", "-host:h1"],
    "longer ones soon count as one",
  );
});

test("many problems and a dead receiver keep the record bounded", async (t) => {
  const names = Array.from({ length: 600 }, (_, index) => `h${index}`);
  const self = await world(t, names);
  self.respond = () => ({ failure: "connection refused" });
  for (const name of names.slice(0, 12)) {
    self.down.add(name);
    await self.pass(90);
  }
  for (const name of names) self.down.add(name);
  await self.pass(90);
  t.match(await self.leader.list(), [{ pending: alertLimits.messages, lastError: "connection refused" }]);
  const [{ value }] = (await self.kv.range({ key: Buffer.from(alertsKey) })).kvs;
  t.equal(JSON.parse(Buffer.from(value)).announced.length, 500);
  self.respond = () => ({ status: 200 });
  await self.pass(420);
  t.match(self.received.at(-1), { title: "Argosy: 488 problems", omitted: { firing: 468 } });
  t.match(await self.leader.list(), [{ pending: 0, lastError: null }]);
});

test("a full store can announce its own alarm", async (t) => {
  const self = await world(t);
  self.kv.fail({ code: "kv.no-space", method: "txn", count: 1000 });
  self.alarms.push("NOSPACE");
  await self.pass(200);
  t.strictSame(self.changes(), ["+store:NOSPACE"]);
});

test("a later webhook learns the open problems, and heartbeats need the store", async (t) => {
  const self = await world(t);
  self.down.add("h1");
  await self.pass(70);
  await self.leader.add({ url: `${url}-2` });
  await self.leader.add({ url: `${url}-3`, format: "heartbeat" });
  await self.pass(150);
  t.strictSame([self.changes(), self.beats], [["+host:h1", "+host:h1"], 3]);
  self.kv.fail({ code: "kv.no-leader", method: "range", count: 1000 });
  await self.pass(150);
  t.equal(self.beats, 3);
});

test("a URL is stored only encrypted, and deleted with its alert", async (t) => {
  const self = await world(t);
  const stored = async () =>
    (await self.kv.range({ key: Buffer.of(0), range_end: Buffer.of(0) })).kvs
      .map(({ key, value }) => `${Buffer.from(key)} ${Buffer.from(value)}`)
      .join("\n");
  t.notMatch((await stored()) + JSON.stringify(await self.leader.list()), /secret-token/);
  await t.rejects(self.leader.add({ url }), { code: "services.conflict" });
  await t.rejects(self.leader.add({ url: `${url}2`, name: "../x" }), { code: "services.invalid" });
  await self.leader.remove({ name: "json" });
  t.notMatch(await stored(), /secrets\/values/);
  await self.kv.put({ key: Buffer.from(alertsKey), value: Buffer.from('{"format":2}') });
  await t.rejects(self.leader.list(), { message: /is from a later release/ });
  self.changeLeader();
  t.strictSame(await self.leader.problems(), []);
});

test("concurrent additions get different names, and a URL is added once", async (t) => {
  const { leader } = await world(t);
  const results = await Promise.allSettled(["a", "b", "b"].map((path) => leader.add({ url: url + path })));
  t.match(results, [
    { value: { name: "json-2" } },
    { value: { name: "json-3" } },
    { reason: { message: /already has this URL/ } },
  ]);
});
