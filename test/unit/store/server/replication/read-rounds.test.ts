import { test } from "tap";
import { Index } from "../../../../../src/base/ids.ts";
import { type Read, ReadRounds } from "../../../../../src/store/server/replication/read-rounds.ts";
import { HandClock } from "../../../../support/hand-clock.ts";

function rounds() {
  const clock = new HandClock();
  const turns: number[] = [];
  const reads = new ReadRounds(clock, () => turns.push(clock.now()));
  return { clock, reads, turns };
}

const read = (serve: () => void): Read => ({ isOver: false, serve });

test("reads of one turn share a round, and leave when its index is applied", async (t) => {
  const { clock, reads } = rounds();
  const served: string[] = [];
  reads.add(read(() => served.push("a")));
  reads.add(read(() => served.push("b")));
  const first = reads.open(clock.now())!;
  reads.add(read(() => served.push("c")));
  const second = reads.open(clock.now())!;
  t.not(first, second, "one that comes later is in a later round");
  t.equal(reads.open(clock.now()), null, "nobody waits any more");
  reads.ready(second, Index(9));
  reads.ready(first, Index(7));
  reads.release(Index(6));
  t.same(served, []);
  reads.release(Index(7));
  t.same(served, ["a", "b"]);
  reads.release(Index(9));
  t.same(served, ["a", "b", "c"]);
});

test("a read that was given up is not served, and opens no round", async (t) => {
  const { clock, reads } = rounds();
  const given = read(() => t.fail("was served"));
  reads.add(given);
  reads.giveUp(given);
  reads.giveUp(given);
  t.equal(reads.waiting, 0);
  t.equal(reads.open(clock.now()), null);
});

test("a dropped round is asked again when there is a leader", async (t) => {
  const { clock, reads } = rounds();
  let served = 0;
  reads.add(read(() => served++));
  reads.dropped(reads.open(clock.now())!);
  t.equal(reads.open(clock.now()), null, "not before");
  reads.retry();
  const again = reads.open(clock.now())!;
  reads.ready(again, Index(1));
  reads.release(Index(1));
  t.equal(served, 1);
});

test("a round without an answer is asked again, and an answer to the old one is nothing", async (t) => {
  const { clock, reads, turns } = rounds();
  let served = 0;
  reads.add(read(() => served++));
  const lost = reads.open(clock.now())!;
  await clock.advance(1000);
  t.ok(turns.length > 1, "it wanted another turn");
  const again = reads.open(clock.now())!;
  reads.ready(lost, Index(1));
  reads.release(Index(1));
  t.equal(served, 0);
  reads.ready(again, Index(1));
  reads.release(Index(1));
  t.equal(served, 1);
  reads.close();
  t.equal(clock.pending, 0, "no timer is left");
});

test("so many reads are served at once, and whoever asks hears that there are more; who gave up meanwhile is passed over", async (t) => {
  const { clock, reads } = rounds();
  const served: number[] = [];
  const all = Array.from({ length: 600 }, (_, i) => read(() => served.push(i)));
  for (const each of all) reads.add(each);
  reads.ready(reads.open(clock.now())!, Index(3));
  reads.add(read(() => served.push(600)));
  reads.ready(reads.open(clock.now())!, Index(4));
  t.equal(reads.release(Index(4)), true);
  t.equal(served.length, 32);
  reads.giveUp(all[300]!);
  let calls = 1;
  while (reads.release(Index(4))) calls++;
  t.equal(calls, 18, "600 are 18 times 32, and 24");
  t.same(
    served,
    Array.from({ length: 601 }, (_, i) => i).filter((i) => i !== 300),
    "in order, each once",
  );
  t.equal(reads.waiting, 0);
});
