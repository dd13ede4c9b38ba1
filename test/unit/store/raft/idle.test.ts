import { test } from "tap";
import { Bench, entry, m, only } from "./support.ts";

const pace = { heartbeatMs: 200, idleHeartbeatMs: 330, electionMs: 1000 };

function idleLeader(options: object = pace) {
  const bench = new Bench(options).lead();
  for (const follower of [2, 3]) bench.has(follower, bench.raft.log.lastIndex);
  return bench;
}

/** Sends the next heartbeat, lets these followers respond, and returns the time until the one after it. */
function nextInterval(bench: Bench, responding: number[]) {
  bench.now = bench.raft.heartbeatDeadline;
  const { term, id: to } = bench.raft;
  const sent = only(bench.step({ type: "wake" }), "send");
  if (sent.length !== 2) throw new Error(`sent ${sent.length} messages instead of two heartbeats`);
  for (const from of responding.map(m))
    bench.step({ type: "receive", message: { type: "heartbeat-response", from, to, term, round: 0 } });
  return Math.round(bench.raft.heartbeatDeadline - bench.now);
}

test("a leader slows down while all followers respond and have the whole log", async (t) => {
  const bench = idleLeader();
  const intervals = (responding: number[]) => [1, 2, 3].map(() => nextInterval(bench, responding));
  t.same(intervals([2, 3]), [330, 330, 330]);
  t.same(intervals([2]), [330, 200, 200], "a missed response restores the usual interval");
  t.same(intervals([2, 3]), [200, 330, 330]);
  bench.step({ type: "propose", proposals: [entry("0@0")] });
  t.same(intervals([2, 3]), [200, 200, 200], "so does an entry that a follower lacks");
});

test("a leader without a quorum steps down one election timeout after the last response", async (t) => {
  const bench = idleLeader();
  nextInterval(bench, [2, 3]);
  const heardAt = bench.now;
  while (bench.raft.role === "leader") {
    bench.now = bench.raft.wakeAt;
    bench.step({ type: "wake" });
  }
  t.equal(Math.round(bench.now - heardAt), pace.electionMs);
});

test("without an idle interval, the heartbeat interval always applies", async (t) => {
  t.equal(nextInterval(idleLeader({ heartbeatMs: 50 }), [2, 3]), 50);
});
