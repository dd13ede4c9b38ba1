import { test } from "tap";
import { silent } from "../../../../../src/base/ports.ts";
import { TrustError } from "../../../../../src/cluster/trust/core/errors.ts";
import { peerUrlOf } from "../../../../../src/cluster/trust/core/records.ts";
import { HostLink } from "../../../../../src/cluster/trust/shell/host-link.ts";
import { Roster } from "../../../../../src/cluster/trust/shell/roster.ts";
import { HandClock } from "../../../../support/hand-clock.ts";

function startLink(intervalMs: number | undefined, tag?: string) {
  const clock = new HandClock();
  const cluster = { state: "a", isUp: true, checkIns: 0 };
  const certificate = { validFrom: new Date(clock.wallMs()).toISOString(), validTo: "2999-01-01" };
  const link = new HostLink(
    { role: "server", servers: [] },
    {
      files: { certificate: () => certificate, authorities: () => [] },
      clusterState: () => cluster.state,
      async checkIn() {
        cluster.checkIns++;
        if (!cluster.isUp) throw new TrustError("trust.unavailable", "no leader");
        return { authorities: [], servers: [], joined: true, intervalMs, tag };
      },
      clock,
      logger: silent,
    },
  );
  link.start();
  const checkInsWithin = async (ms: number): Promise<number> => {
    const before = cluster.checkIns;
    for (let passed = 0; passed < ms; passed += 100) await clock.advance(100);
    return cluster.checkIns - before;
  };
  return { link, cluster, checkInsWithin };
}

test("an idle server checks in rarely, and soon after a change", async (t) => {
  const { link, cluster, checkInsWithin } = startLink(15_000);
  t.equal(await checkInsWithin(35_000), 2);
  t.equal(link.problem, null);
  cluster.state = "b";
  t.equal(await checkInsWithin(1100), 1);
  Object.assign(cluster, { state: "c", isUp: false });
  await checkInsWithin(7000);
  t.match(link.problem, /no contact with the leader/);
});

test("a leader that grants no longer interval gets a check-in every 1.5 s", async (t) => {
  t.ok((await startLink(undefined).checkInsWithin(16_500)) >= 10);
});

test("raft responses count as contact only after a recent check-in with this leader", async (t) => {
  const clock = new HandClock();
  const host = { id: "2", name: "h2", role: "server", address: "10.0.0.2", version: "1", issuer: "ca" };
  const [progress, link] = [{ heardAt: 0 }, { connectedSince: clock.now() }];
  let leaderChanged = () => {};
  const roster = new Roster({
    server: {
      store: { members: { list: () => [] } },
      identity: { memberId: 1n },
      shell: { role: "leader", onLeaderChange: (listener) => (leaderChanged = listener) },
      raft: { progress: new Map([[2n, progress]]), stalledMs: 0 },
      transport: { active: () => new Map([[2n, link]]) },
    },
    hosts: { find: async () => host, memberOf: () => ({ ID: 2n, peerURLs: [peerUrlOf(host.address)] }) },
    records: {
      list: async () => [],
      authority: async () => ({ certificate: "" }),
      state: async () => ({ hosts: [host] }),
    },
    authority: {},
    clock,
  });
  const after = async (ms: number, { isHeard = true } = {}) => {
    await clock.advance(ms);
    if (isHeard) progress.heardAt = clock.now();
    const [{ state, lastContactMs }] = await roster.list();
    return [state, lastContactMs];
  };
  t.same(await after(4000), ["down", null], "before its first check-in");
  t.match(await roster.checkIn("h2", host), { intervalMs: 15_000 });
  t.same(await after(9000), ["up", 0]);
  t.same(await after(5000, { isHeard: false }), ["down", 5000]);
  t.same(await after(6000), ["down", 5000], "its check-in is overdue");
  await roster.checkIn("h2", host);
  link.connectedSince = clock.now() + 1000;
  t.same(await after(6000), ["up", 6000], "a restarted agent has yet to show that its check-ins work");
  leaderChanged();
  t.same(await after(4000), ["down", null], "a new term needs a new check-in");
});

test("a worker's reports replace its check-ins until the tag is outdated, or they end", async (t) => {
  const { link, checkInsWithin } = startLink(undefined, "tag");
  await checkInsWithin(100);
  const reportFor = async (ms: number) => {
    let checkIns = 0;
    for (let passed = 0; passed < ms; passed += 3000) {
      link.reported(link.tag(), true);
      checkIns += await checkInsWithin(3000);
    }
    return checkIns;
  };
  t.equal(await reportFor(27_000), 0);
  link.reported("tag", false);
  t.equal(await checkInsWithin(200), 1);
  t.ok((await reportFor(66_000)) >= 1, "it checks in now and then anyway");
  t.ok((await checkInsWithin(6000)) >= 3);
});

test("a report counts as contact only with the current tag", async (t) => {
  const clock = new HandClock();
  const host = { id: "2", machineId: "m2", name: "h2", role: "worker", version: "1", issuer: "ca" };
  const shell = { role: "leader", term: 1, onLeaderChange() {} };
  const members = [];
  const roster = new Roster({
    server: { shell, store: { members: { list: () => members } } },
    hosts: { find: async () => host, memberOf: () => undefined },
    records: {
      list: async () => [],
      authority: async () => ({ certificate: "" }),
      state: async () => ({ hosts: [host] }),
    },
    authority: {},
    clock,
  });
  const changes = {
    "a new term": () => shell.term++,
    "a new server": () => members.push({ name: "h3", peerURLs: ["url"] }),
    "a changed record": () => roster.recordsChanged(),
  };
  for (const [name, change] of Object.entries(changes)) {
    const { tag } = await roster.checkIn("h2", host);
    await clock.advance(9000);
    t.notOk(roster.renew("m3", tag), "another machine");
    t.ok(roster.renew("m2", tag));
    t.match(await roster.list(), [{ state: "up", lastContactMs: 0 }]);
    change();
    await clock.advance(9000);
    t.notOk(roster.renew("m2", tag), name);
    t.match(await roster.list(), [{ state: "down" }]);
  }
});
