/** Leaving a joint configuration is the leader's own doing, whoever leads (src/store/raft/joint.ts). */
import { test } from "tap";
import { Index, Term } from "../../../../src/base/ids.ts";
import { encodeConfiguration } from "../../../../src/store/raft/configuration.ts";
import type { Proposal } from "../../../../src/store/raft/message.ts";
import { Bench, configuration, entries, entry, m, only } from "./support.ts";

const joint = configuration([1, 4, 5], [1, 2, 3], [3]);
const left = configuration([1, 4, 5], [], [3]);
const change: Proposal = { type: "configuration", data: encodeConfiguration(joint) };
const large: Proposal = { type: "normal", data: Buffer.alloc(5000) };

/** A leader whose first entry is committed. */
function leader(options: ConstructorParameters<typeof Bench>[0] = {}): Bench {
  const bench = new Bench(options).lead();
  bench.persist();
  bench.has(2, bench.raft.log.lastIndex);
  return bench;
}

test("left when committed by both majorities, not before, and once", async (t) => {
  const bench = leader();
  t.same(only(bench.step({ type: "propose", proposals: [change] }), "proposals-dropped"), []);
  bench.persist();
  bench.has(4, 2);
  t.same(bench.raft.configurations.inForce, joint, "the old majority has not answered");
  const effects = bench.has(2, 2);
  t.same(bench.raft.configurations.inForce, left);
  t.match([...only(effects, "persist")[0].entries], [{ index: 3, type: "configuration" }]);
  t.equal(bench.raft.log.lastIndex, 3);
  t.notOk(bench.raft.progress.has(m(2)), "who is out gets nothing any more");
  t.ok(bench.raft.progress.has(m(3)), "who is a learner now does");
  bench.has(4, 2);
  t.equal(bench.raft.log.lastIndex, 3, "not proposed again");
  bench.persist();
  bench.has(5, 3);
  t.equal(bench.raft.commit, 3);
});

test("the cap of uncommitted bytes does not keep the cluster joint", async (t) => {
  const bench = leader({ uncommittedBytesMax: 300 });
  bench.step({ type: "propose", proposals: [change] });
  bench.persist();
  bench.has(4, 2);
  bench.has(2, 2);
  t.same(bench.raft.configurations.inForce, left);
  t.ok(bench.raft.uncommittedBytes > 0);
  t.match(only(bench.step({ type: "propose", proposals: [large] }), "proposals-dropped"), [
    { reason: "uncommitted-full" },
  ]);
});

test("a transfer comes first; given up, the way out is taken", async (t) => {
  const bench = leader();
  bench.step({ type: "propose", proposals: [change] });
  bench.persist();
  bench.has(4, 2);
  bench.step({ type: "transfer-leadership", to: m(5) });
  bench.has(2, 2);
  t.equal(bench.raft.commit, 2);
  t.same(bench.raft.configurations.inForce, joint);
  for (let ms = 0; ms <= 1000; ms += 100) {
    bench.now += 100;
    bench.step({ type: "wake" });
    for (const from of [2, 4]) bench.has(from, 2);
  }
  t.equal(bench.raft.transfer, null, "given up");
  t.same(bench.raft.configurations.inForce, left);
});

test("a successor that starts with a joint configuration leaves it with its first committed entry", async (t) => {
  const recovered = [...entries("1@1"), entry("2@1", "configuration", change.data)];
  const bench = new Bench({
    entries: recovered,
    hardState: { term: Term(1), vote: null, commit: Index(2) },
  });
  bench.lead();
  bench.persist();
  t.same(bench.raft.configurations.inForce, joint, "committed, but nothing of its own term is");
  bench.has(2, 3);
  bench.has(5, 3);
  t.same(bench.raft.configurations.inForce, left);
});

test("a member that is no voter any more leads until the way out is committed", async (t) => {
  const bench = leader();
  const out: Proposal = {
    type: "configuration",
    data: encodeConfiguration(configuration([2, 4, 5], [1, 2, 3])),
  };
  bench.step({ type: "propose", proposals: [out] });
  bench.persist();
  for (const from of [2, 4]) bench.has(from, 2);
  t.same(bench.raft.configurations.inForce, configuration([2, 4, 5]));
  t.equal(bench.raft.role, "leader");
  bench.persist();
  for (const from of [2, 4]) bench.has(from, 3);
  t.same([bench.raft.role, bench.raft.commit], ["follower", 3]);
});
