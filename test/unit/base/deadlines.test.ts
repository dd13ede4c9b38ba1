import { test } from "tap";
import { Deadline, Deadlines } from "../../../src/base/deadlines.ts";
import { HandClock } from "../../support/hand-clock.ts";

class Reminder extends Deadline {
  readonly expire: () => void;

  constructor(expire: () => void) {
    super();
    this.expire = expire;
  }
}

function add(deadlines: Deadlines, expire: () => void): Deadline {
  const deadline = new Reminder(expire);
  deadlines.start(deadline);
  return deadline;
}

test("each expires once, in order, unless it was taken back", async (t) => {
  const clock = new HandClock();
  const deadlines = new Deadlines({ lengthMs: 100 }, { clock });
  const expired: string[] = [];
  const remind = (name: string) => add(deadlines, () => expired.push(name));
  const [first, , middle] = [remind("a"), remind("b"), remind("c")];
  await clock.advance(50);
  const last = remind("d");
  remind("e");
  for (const each of [first, middle, last, middle]) deadlines.remove(each);
  await clock.advance(50);
  t.same(expired, ["b"]);
  await clock.advance(49);
  t.same(expired, ["b"]);
  await clock.advance(1);
  t.same(expired, ["b", "e"]);
  t.equal(clock.pending, 0, "no timer without a deadline");
  remind("f");
  deadlines.close();
  t.same(expired, ["b", "e", "f"], "nobody waits for ever on what has ended");
  t.equal(clock.pending, 0);
});

test("who asks again when his time is up holds nobody up", async (t) => {
  const clock = new HandClock();
  const deadlines = new Deadlines({ lengthMs: 100 }, { clock });
  const expired: string[] = [];
  add(deadlines, () => {
    expired.push("a");
    add(deadlines, () => expired.push("a again"));
  });
  await clock.advance(50);
  add(deadlines, () => expired.push("b"));
  await clock.advance(100);
  t.same(expired, ["a", "b"]);
  await clock.advance(50);
  t.same(expired, ["a", "b", "a again"]);
});
