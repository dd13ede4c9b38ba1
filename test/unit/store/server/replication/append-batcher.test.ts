/** Which appends are delayed, and that every entry and commit index still reaches the follower, in order and in time. */
import assert from "node:assert/strict";
import fc from "fast-check";
import { test } from "tap";
import { Entries } from "../../../../../src/store/raft/entries.ts";
import { AppendBatcher } from "../../../../../src/store/server/replication/append-batcher.ts";
import { VirtualClock } from "../../../../support/virtual-clock.ts";

/** A leader's messages to one follower. */
function leader() {
  const clock = new VirtualClock();
  const sent = [];
  const state = { last: 0, commit: 0, match: 0, term: 1 };
  const batcher = new AppendBatcher({
    clock,
    send: (message) => sent.push(message),
    match: () => state.match,
  });
  const append = (list) => {
    const { last: previousIndex, commit, term } = state;
    batcher.send({
      type: "append-entries",
      from: 1n,
      to: 2n,
      term,
      previousIndex,
      previousTerm: 1,
      commit,
      entries: Entries.of(list),
    });
    state.last += list.length;
  };
  const propose = (bytes = 1, type = "normal") =>
    append([{ type, index: state.last + 1, term: 1, data: Buffer.alloc(bytes) }]);
  const commit = (isInQuorum: boolean) => {
    state.commit = state.last;
    if (isInQuorum) state.match = state.last;
    append([]);
  };
  const describe = ({ type, entries, commit }) =>
    entries ? `[${[...entries].map(({ index }) => index)}] commit ${commit}` : type;
  return {
    ...{ batcher, state, sent, propose, commit },
    write(isInQuorum: boolean) {
      propose();
      commit(isInQuorum);
    },
    heartbeat: () => batcher.send({ type: "heartbeat", to: 2n }),
    take: () => sent.splice(0).map(describe),
    pass: (ms: number) => clock.pass(ms, 1),
  };
}

/** Entries 3 and 4 are committed without the follower, and have not been sent. */
function lagging() {
  const world = leader();
  for (let i = 0; i < 4; i++) world.write(false);
  assert.deepEqual(world.take(), ["[1] commit 0", "[] commit 1", "[2] commit 1"]);
  return world;
}

test("single writes are not delayed", async (t) => {
  const { write, take, pass } = leader();
  for (const index of [1, 2, 3]) {
    write(false);
    t.same(take(), [`[${index}] commit ${index - 1}`, `[] commit ${index}`]);
    await pass(6);
  }
});

test("a follower in the quorum gets entries at once, and the commit index later", async (t) => {
  const { write, take, pass } = leader();
  write(true);
  take();
  for (let i = 0; i < 3; i++) write(true);
  t.same(take(), ["[2] commit 1", "[3] commit 1", "[4] commit 1"]);
  await pass(20);
  t.same(take(), ["[] commit 4"]);
  await pass(40);
  t.same(take(), []);
});

test("another follower gets entries together, and takes over when the quorum stalls", async (t) => {
  const { propose, commit, take, pass } = lagging();
  propose();
  await pass(20);
  t.same(take(), ["[3,4,5] commit 4"]);
  commit(true);
  propose();
  t.same(take(), ["[6] commit 4"]);
});

test("with slow commits, every follower gets entries at once", async (t) => {
  const { propose, commit, take, pass } = leader();
  for (const index of [1, 2, 3, 4]) {
    propose();
    t.match(take().at(-1), `[${index}]`);
    await pass(11);
    commit(false);
  }
});

test("delayed entries leave once, before anything that could overtake them", async (t) => {
  const proposeWith = (change) => (world) => {
    Object.assign(world.state, change);
    world.propose();
  };
  const cases = [
    ["another message", (world) => world.heartbeat(), ["heartbeat"]],
    ["a large append", (world) => world.propose(65_536), ["[5] commit 4"]],
    ["a probe", proposeWith({ match: null }), ["[5] commit 4"]],
    ["a repeated entry", proposeWith({ last: 2 }), ["[3] commit 4"]],
    ["another term", proposeWith({ term: 2 }), ["[5] commit 4"]],
    ["the end of the leadership", (world) => world.batcher.reset(), []],
  ];
  for (const [name, act, rest] of cases) {
    const world = lagging();
    act(world);
    t.not(world.sent.length, 0, name);
    await world.pass(40);
    t.same(world.take(), ["[3,4] commit 4", ...rest]);
  }
});

test("nothing is delayed for a follower that forwards requests", async (t) => {
  for (const type of ["propose", "read-index"]) {
    const { batcher, write, take } = lagging();
    batcher.received({ type, from: 2n });
    write(false);
    t.same(take(), ["[3,4,5] commit 4", "[] commit 5"], type);
  }
});

test("batching resumes soon after a forwarded request", async (t) => {
  const world = lagging();
  world.batcher.received({ type: "propose", from: 2n });
  for (let ms = 0; ms < 50; ms++) {
    world.write(false);
    await world.pass(1);
  }
  world.take();
  for (let i = 0; i < 5; i++) world.write(false);
  t.ok(world.take().length <= 1);
});

test("a membership change and its commit are not delayed", async (t) => {
  const { propose, commit, take } = lagging();
  propose(1, "configuration");
  commit(false);
  t.same(take(), ["[3,4,5] commit 4", "[] commit 5"]);
});

test("whatever the order of events, the follower has no gap and is at most 20 ms behind", async (t) => {
  const actions = [
    () => {},
    (world) => world.propose(),
    (world) => world.propose(30_000),
    (world) => world.commit(true),
    (world) => world.commit(false),
    (world) => world.write(false),
  ];
  const property = fc.asyncProperty(
    fc.array(fc.nat(actions.length - 1), { minLength: 50 }),
    async (choices) => {
      const world = leader();
      const follower = { last: 0, commit: 0 };
      const history = [];
      for (const choice of [...choices, ...Array(20).fill(0)]) {
        actions[choice](world);
        history.push({ ...world.state });
        await world.pass(1);
        for (const { previousIndex, entries, commit } of world.sent.splice(0)) {
          assert.equal(previousIndex, follower.last);
          for (const { index } of entries) assert.equal(index, ++follower.last);
          assert(follower.commit <= commit && commit <= world.state.commit);
          follower.commit = commit;
        }
        const due = history.at(-20) ?? follower;
        assert(follower.last >= due.last && follower.commit >= due.commit);
      }
    },
  );
  await t.resolves(fc.assert(property));
});
