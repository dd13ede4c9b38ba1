/** A member whose log lost entries that it had acknowledged (docs/internals/format-wal.md), while the same leader leads on. */
import { test } from "tap";
import { Index, Term } from "../../../../src/base/ids.ts";
import type { RaftEffect } from "../../../../src/store/raft/event.ts";
import type { AppendEntriesResponse, Message } from "../../../../src/store/raft/message.ts";
import { Bench, batch, entries, entry, m, only } from "./support.ts";

const fromLeader = { from: m(2), to: m(1), term: Term(2) };

function heartbeat(bench: Bench, commit: number): RaftEffect[] {
  const message: Message = { type: "heartbeat", ...fromLeader, commit: Index(commit), round: 0 };
  return bench.step({ type: "receive", message });
}

function append(bench: Bench, previous: string, ids: string, commit: number): RaftEffect[] {
  const { index: previousIndex, term: previousTerm } = entry(previous);
  const head = { ...fromLeader, previousIndex, previousTerm, entries: batch(ids), commit: Index(commit) };
  return bench.step({ type: "receive", message: { type: "append-entries", ...head } });
}

const refusals = (effects: readonly RaftEffect[]): AppendEntriesResponse[] =>
  only(effects, "send-after-persist")
    .map(({ message }) => message)
    .filter((message) => message.type === "append-entries-response")
    .filter(({ success }) => !success);

test("a heartbeat's commit beyond the log is refused, not believed, and the round is answered all the same", async (t) => {
  const bench = new Bench({ entries: entries("1@1 2@2") });
  const effects = heartbeat(bench, 4);
  t.equal(bench.raft.commit, 0);
  t.same(
    only(effects, "send").map(({ message }) => message.type),
    ["heartbeat-response"],
  );
  t.match(refusals(effects), [{ rejectedIndex: 4, hintIndex: 2, hintTerm: 2 }]);
});

test("entries that came to light when those that replaced them were lost are not committed by a heartbeat", async (t) => {
  // 2@2 and 3@2 had replaced 2@1 and 3@1 on the disk; that write is gone.
  const bench = new Bench({ entries: entries("1@1 2@1 3@1") });
  t.match(refusals(heartbeat(bench, 3)), [{ rejectedIndex: 3 }]);
  t.equal(bench.raft.commit, 0);
  append(bench, "1@1", "2@2 3@2", 3);
  t.equal(bench.raft.commit, 3);
  t.equal(bench.raft.log.lastTerm, 2);
});

test("what this process has told the leader is committed by its heartbeats", async (t) => {
  const bench = new Bench();
  append(bench, "0@0", "1@1 2@2", 0);
  t.same(refusals(heartbeat(bench, 2)), []);
  t.equal(bench.raft.commit, 2);
});

test("what was told to the leader of an earlier term counts for nothing", async (t) => {
  const bench = new Bench();
  append(bench, "0@0", "1@1 2@2", 0);
  const message: Message = { type: "heartbeat", ...fromLeader, term: Term(3), commit: Index(2), round: 0 };
  t.equal(refusals(bench.step({ type: "receive", message })).length, 1);
  t.equal(bench.raft.commit, 0);
});

test("a leader that knows another entry where this member has a committed one: somebody's disk lies, the member dies", async (t) => {
  // Applied and so committed as 2@2; what the log shows there came to light when that write was lost.
  const bench = new Bench({ entries: entries("1@1 2@1"), applied: Index(2) });
  t.throws(() => append(bench, "2@2", "", 2), /the leader's log must contain all locally committed entries/);
});
