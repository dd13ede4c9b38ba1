/** Which appends without entries are delayed, and that the last commit index always reaches the follower. */
import { test } from "tap";
import { CommitNotices } from "../../../../src/server/replication/commit-notices.ts";
import { VirtualClock } from "../../../support/virtual-clock.ts";

/** A leader whose first write and commit notice have left. */
function leader() {
  const clock = new VirtualClock();
  const sent = [];
  const notices = new CommitNotices({ clock, send: ({ label }) => sent.push(label) });
  const send = (label: string, to = 2n) => {
    const type = label === "heartbeat" ? label : "append-entries";
    notices.send({ type, to, label, entries: label === "entry" ? [{}] : [] });
  };
  send("entry");
  send("notice");
  return { notices, send, take: () => sent.splice(0), pass: (ms: number) => clock.pass(ms, 1) };
}

test("single writes are not delayed", async (t) => {
  const { send, take, pass } = leader();
  await pass(6);
  send("entry");
  send("notice");
  t.same(take(), ["entry", "notice", "entry", "notice"]);
});

test("back-to-back writes send only the last notice, 5 ms later", async (t) => {
  const { send, take, pass } = leader();
  take();
  for (let write = 0; write < 3; write++) {
    send("entry");
    send("notice");
    await pass(1);
  }
  t.same(take(), ["entry", "entry", "entry"]);
  await pass(4);
  t.same(take(), ["notice"]);
  await pass(10);
  t.same(take(), []);
});

test("a delayed notice leaves once, before anything that could overtake it", async (t) => {
  const cases = [
    ["another message", ({ send }) => send("heartbeat"), ["notice", "heartbeat"]],
    ["a newer notice, which replaces it", ({ send }) => send("newer"), ["newer"]],
    ["the end of the leadership", ({ notices }) => notices.reset(), ["notice"]],
  ];
  for (const [name, act, expected] of cases) {
    const world = leader();
    world.send("entry");
    world.send("notice");
    world.send("entry", 3n);
    t.same(world.take(), ["entry", "notice", "entry", "entry"]);
    act(world);
    t.same(world.take(), expected, name);
    await world.pass(10);
    t.same(world.take(), []);
  }
});

test("a follower that forwards requests gets every notice at once", async (t) => {
  for (const type of ["propose", "read-index"]) {
    const { notices, send, take } = leader();
    notices.received({ type, from: 2n });
    send("entry");
    send("notice");
    t.same(take(), ["entry", "notice", "entry", "notice"], type);
  }
});
