/** The alert loop with seeded host failures, leader changes, store faults and a receiver that fails. */

import { test } from "tap";
import { alertLimits, alertsKey } from "../../src/apps/monitoring/alerts/core/state.ts";
import { AlertOperations } from "../../src/apps/monitoring/alerts/shell/operations.ts";
import { Secrets } from "../../src/apps/replicas/secrets/shell/store.ts";
import { Catalog } from "../../src/apps/rollout/controller/core/catalog.ts";
import { operationKey } from "../../src/apps/rollout/operations/core/records.ts";
import { TimelineStore } from "../../src/apps/rollout/timeline/shell/store.ts";
import { rejectionsKey } from "../../src/apps/traffic/ingress/core/hold.ts";
import { backendName } from "../../src/apps/traffic/ingress/core/names.ts";
import { RouteHistoryLog } from "../../src/apps/traffic/ingress/core/route-history.ts";
import { noRequests } from "../../src/apps/traffic/ingress/core/state.ts";
import { highestFormat } from "../../src/base/format.ts";
import { silent } from "../../src/base/ports.ts";
import { sleep } from "../../src/base/sleep.ts";
import { sharedProblems } from "../../src/cluster/status/shared-problems.ts";
import { KvError } from "../../src/store/state/kv.ts";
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
    parts,
    machineId: names[0],
    down: new Set(),
    /** Hosts that are down, and whose kernel still responds. */
    answering: new Set(),
    alarms: [],
    received: [],
    beats: 0,
    respond: () => ({ status: 200 }),
  };
  Object.defineProperty(parts.catalog.registry, "format", { value: highestFormat });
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
      machineId: self.machineId,
      isUnreachable: async (machine) => !self.answering.has(machine),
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

test("an acknowledgement outlasts its leader, and hides no later failure", async (t) => {
  const self = await world(t);
  const fail = (id) => {
    const operation = {
      format: 1,
      id,
      kind: "stop",
      subject: "shop",
      project: "shop",
      state: "failed",
      log: [],
    };
    const value = JSON.stringify({ ...operation, finishedAt: self.clock.now() });
    self.parts.catalog.registry.records.set(operationKey(id), { value, revision: id });
  };
  const ids = async () => (await self.leader.problems()).map(({ id }) => id);
  fail(1);
  self.down.add("h2");
  await self.pass(90);
  await t.rejects(self.leader.acknowledge({ id: "host:h2" }), {
    message: /lasts: .* agent machine remove h2/,
  });
  await t.rejects(self.leader.acknowledge({ id: "typo" }), { code: "services.not-found" });
  await self.leader.acknowledge({ id: "operation:shop" });
  t.same(await ids(), ["host:h2"]);
  self.changeLeader({ crash: true });
  t.same(await ids(), ["host:h2"]);
  await self.pass(120);
  fail(2);
  await self.pass(120);
  t.same(self.changes().slice(1), ["-operation:shop", "+operation:shop"]);
});

/** Each host's proxy gets four requests a second for one route, and reports them to whichever host leads. */
async function trafficWorld(t) {
  const self = await world(t);
  const { clock, parts } = self;
  const route = { host: "shop.example.com", path: "/", port: 80, http: "only" };
  const newHost = () => ({ log: new RouteHistoryLog(), since: clock.now() });
  const hosts = new Map(["h1", "h2", "h3"].map((name) => [name, newHost()]));
  const reports = new Map();
  let ledSince = 0;
  Object.defineProperty(parts.catalog, "names", { value: new Set(["web.shop"]) });
  parts.catalog.endpoints = () => ({ name: "web.shop", replicas: [], routes: [route] });
  Object.defineProperty(parts.table, "machines", { value: reports });
  Object.assign(parts.table, {
    descriptionOf: (id) => reports.get(id)?.report.machine,
    conditionOf: (id) => (reports.has(id) && !self.down.has(id) ? "live" : "gone"),
    silences: () =>
      new Map([...self.down].map((id) => [id, clock.now() - (reports.get(id)?.at ?? ledSince)])),
  });
  self.elect = () => {
    self.machineId = [...hosts.keys()].find((name) => !self.down.has(name) && name !== self.machineId);
    reports.clear();
    ledSince = clock.now();
    self.changeLeader({ crash: true });
  };
  self.boot = (name) => {
    hosts.set(name, newHost());
    self.down.delete(name);
  };
  self.serve = async (seconds, { requests = 4, failures = 0, key = backendName(route), more = {} } = {}) => {
    for (let second = 0; second < seconds; second++) {
      await clock.pass(1000, 1000);
      for (const [id, { log, since }] of hosts) {
        const added = new Map([[key, { ...noRequests, requests, failures, ...more }]]);
        const ingress = { history: log.update(added, [{ route }], clock.now()) };
        const machine = { id, name: id, metadata: {}, ingress };
        if (!self.down.has(id)) reports.set(id, { report: { machine }, steadySince: since, at: clock.now() });
      }
    }
  };
  self.rejections = rejectionsKey(backendName(route));
  self.outages = async () =>
    (await self.timeline.read({}, ({ outage }) => outage)).map(({ outage }) => outage);
  await self.serve(90);
  return self;
}

test("each outage is recorded and announced once, whatever happens to the leader", async (t) => {
  for (let seed = 1; seed <= repetitions(5); seed++) {
    const random = seededRandom(seed);
    const self = await trafficWorld(t);
    const expected = [];
    const disturb = () => {
      if (random.chance(0.5)) self.elect();
      if (random.chance(0.5))
        self.kv.fail({ code: "kv.timeout", method: "txn", happens: random.chance(0.5) });
    };
    for (let round = 0; round < 5; round++) {
      const kind = random.pick(["replicas", "hold", "leader", "follower", "agent"]);
      const victim =
        kind === "leader" ? self.machineId : ["h1", "h2", "h3"].find((name) => name !== self.machineId);
      const isHost = kind !== "replicas" && kind !== "hold";
      const traffic = isHost ? {} : { failures: 4, key: kind === "hold" ? self.rejections : undefined };
      const [startedAt, seconds] = [self.clock.now(), random.pick([30, 41, 90])];
      if (isHost) self.down.add(victim);
      if (kind === "agent") self.answering.add(victim);
      if (kind === "leader") self.elect();
      await self.serve(25, traffic);
      disturb();
      await self.serve(seconds - 25, traffic);
      if (isHost) self.boot(victim);
      self.answering.clear();
      await self.serve(random.pick([3, 16]));
      disturb();
      await self.serve(100);
      const cause = isHost ? `${victim} went down` : "web.shop did not respond";
      if (kind !== "agent")
        expected.push({ startedAt, seconds, cause, isHost, count: seconds * (isHost ? 4 : 12) });
    }
    await self.serve(300);
    const outages = await self.outages();
    const isRight = (outage, { startedAt, seconds, cause, isHost, count }) =>
      outage.cause === cause &&
      Math.abs(outage.startedAt - startedAt) <= 1000 &&
      Math.abs(outage.durationMs - seconds * 1000) <= 1000 &&
      Math.abs(outage.failedRequests - count) <= (isHost ? count / 5 : 0) &&
      outage.estimatedRequests > 0 === isHost;
    const told = [...new Map(self.received.map((each) => [each.id, each])).values()]
      .flatMap((message) => message.outages)
      .filter(({ isOver }) => isOver);
    t.same(
      [outages.map((outage, index) => expected[index] && isRight(outage, expected[index])), told.length],
      [expected.map(() => true), expected.length],
      `seed ${seed}`,
      { expected, outages },
    );
  }
});

test("a lost host's outage shows while it lasts, and ends when the others get its requests", async (t) => {
  const self = await trafficWorld(t);
  self.down.add("h3");
  await self.serve(60);
  const lasting =
    /^shop.example.com has been failing for \d+ s for the clients of h3; h3 went down; about 2\d\d .* estimate/;
  t.match((await self.leader.overview()).outages, [{ message: lasting, isOver: false }]);
  t.match(self.received[0].text, /^Argosy: 1 outage, 1 problem\nOUTAGE: shop.example.com has been failing/);
  await self.serve(200, { requests: 6 });
  t.same(
    (await self.outages()).map(({ durationMs }) => Math.abs(durationMs - 60_000) < 10_000),
    [true],
  );
});

test("a broken URL is no outage, and steady traffic causes no writes", async (t) => {
  const self = await trafficWorld(t);
  const { revision } = self.kv.store;
  await self.serve(120, { failures: 1, more: { definiteFailures: 1 } });
  await self.serve(60);
  t.same([await self.outages(), self.kv.store.revision], [[], revision]);
});
