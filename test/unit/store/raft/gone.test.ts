/** A leader whose process has ended is replaced in turns (src/store/raft/gone.ts). */
import fc from "fast-check";
import { test } from "tap";
import { Index, Term } from "../../../../src/base/ids.ts";
import { votersOnly } from "../../../../src/store/raft/configuration.ts";
import { Bench, m, members, only } from "./support.ts";

/** Member `id` of five, which hears member `leader`. */
function follower(id: number, leader: number, seed = 1): Bench {
  const bench = new Bench({ id: m(id), configuration: votersOnly(members(1, 2, 3, 4, 5)), seed });
  const message = {
    type: "heartbeat",
    from: m(leader),
    to: m(id),
    term: Term(1),
    commit: Index(0),
    round: 0,
  };
  bench.step({ type: "receive", message: message as never });
  return bench;
}

test("law: each follower has a turn of its own, a heartbeat or more after the one before, all before the timeout", async () => {
  fc.assert(
    fc.property(fc.integer({ min: 1, max: 5 }), fc.nat(), (leader, seed) => {
      const deadlines = [1, 2, 3, 4, 5]
        .filter((id) => id !== leader)
        .map((id) => {
          const bench = follower(id, leader, seed + id);
          bench.step({ type: "gone", peer: m(leader) });
          return bench.raft.electionDeadline as number;
        });
      const inOrder = deadlines.every((at, i) => i === 0 || at >= deadlines[i - 1]! + 100);
      return deadlines[0]! >= 50 && inOrder && deadlines[3]! < 1000;
    }),
  );
});

test("it is nothing to one that follows another, and never puts a campaign off", async (t) => {
  const bench = follower(1, 2);
  const deadline = bench.raft.electionDeadline;
  t.same(bench.step({ type: "gone", peer: m(3) }), []);
  t.same([bench.raft.leader, bench.raft.electionDeadline], [m(2), deadline]);
  bench.now = deadline - 1;
  bench.step({ type: "gone", peer: m(2) });
  t.equal(bench.raft.electionDeadline, deadline);
});

test("votes are free at once, reads that waited for it are given back, and a leader that lives goes on", async (t) => {
  const bench = follower(1, 2);
  bench.step({ type: "read", context: 7n });
  const effects = bench.step({ type: "gone", peer: m(2) });
  t.same(only(effects, "read-dropped"), [{ type: "read-dropped", context: 7n }]);
  t.match(only(effects, "role-changed"), [{ role: "follower", leader: null, term: 1 }]);
  const head = { from: m(3), to: m(1), term: Term(2), lastIndex: Index(0), lastTerm: Term(0) };
  t.match(only(bench.step({ type: "receive", message: { type: "pre-vote", ...head } }), "send"), [
    { message: { granted: true } },
  ]);
  const heartbeat = { from: m(2), to: m(1), term: Term(1), commit: Index(0), round: 0 };
  bench.step({ type: "receive", message: { type: "heartbeat", ...heartbeat } });
  t.same([bench.raft.leader, bench.raft.role], [m(2), "follower"]);
  t.ok(bench.raft.electionDeadline >= 1000, "and is waited for as ever");
});

test("a leader takes it as unreachable", async (t) => {
  const bench = new Bench().lead();
  bench.persist();
  bench.has(2, 1);
  t.equal(bench.raft.progress.get(m(2))?.state, "replicate");
  bench.step({ type: "gone", peer: m(2) });
  t.same([bench.raft.role, bench.raft.progress.get(m(2))?.state], ["leader", "probe"]);
});
