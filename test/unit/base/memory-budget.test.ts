import { test } from "tap";
import { Claim, MemoryKind } from "../../../src/base/memory-account.ts";
import { MemoryBudget, stallMs, waitMs } from "../../../src/base/memory-budget.ts";

const mib = 2 ** 20;

/** A budget of 100 MiB, with 500 MiB for one large response. */
function world() {
  const events: string[] = [];
  const budget = new MemoryBudget(
    { bytesMax: 100 * mib, responseBytesMax: () => 500 * mib },
    { wake() {}, rejected: (reason, _bytes, address) => void events.push(`${reason} ${address}`) },
  );
  const connect = (address: string) => {
    const socket = { transferred: 0, isDropped: false };
    const account = budget.open({
      address,
      transferred: () => socket.transferred,
      resume: () => void events.push(`resumed ${address}`),
      drop: () => {
        socket.isDropped = true;
      },
    });
    return { socket, account, claim: new Claim(account) };
  };
  return { budget, events, connect, total: () => budget.bytes.reduce((sum, bytes) => sum + bytes) };
}

test("bytes are given back once, whether the request or the connection ends first", async (t) => {
  const { connect, total } = world();
  const [first, second] = [connect("a"), connect("b")];
  for (const { claim } of [first, second]) {
    claim.hold(MemoryKind.requests, 10);
    claim.holdUnsent(50);
    claim.holdUnsent(20);
  }
  t.equal(total(), 60);
  first.claim.release();
  first.claim.hold(MemoryKind.requests, 10);
  t.equal(total(), 30);
  second.account.close();
  second.claim.release();
  t.equal(total(), 0);
});

test("a buffer that many connections hold counts once, until the last has sent it", async (t) => {
  const { connect, total } = world();
  const event = new Uint8Array(mib);
  const accounts = Array.from({ length: 200 }, () => connect("a").account);
  for (const account of accounts) account.addBuffer(event, 1);
  t.ok(total() > mib && total() < 1.1 * mib);
  for (const account of accounts.slice(1)) account.addBuffer(event, -1);
  t.ok(total() > mib);
  accounts[0]!.close();
  accounts[0]!.addBuffer(event, -1);
  t.equal(total(), 0);
});

test("one response may exceed the budget; the next waits for it, and small ones do not", async (t) => {
  const { budget, connect, events } = world();
  const [first, second, small] = [connect("a"), connect("b"), connect("c")];
  t.equal(first.claim.reserve(400 * mib), null);
  budget.review(0);
  budget.review(10 * stallMs);
  t.same(events, [], "a stalled reader that is in nobody's way stays");
  const waiting = second.claim.reserve(400 * mib);
  t.equal(small.claim.reserve(10 * mib), null);
  first.claim.release();
  budget.enforce(10 * stallMs);
  t.equal(await waiting, true);
  t.equal(await small.claim.reserve(501 * mib), false, "a response that can never fit is rejected at once");
  t.same(events, ["response c"]);
});

test("a waiting response displaces a stalled reader, but not a slow one", async (t) => {
  for (const isReading of [false, true]) {
    const { budget, connect, events } = world();
    const [reader, next] = [connect("a"), connect("b")];
    void reader.claim.reserve(400 * mib);
    const waiting = next.claim.reserve(400 * mib);
    for (let now = 0; now <= waitMs; now += 1000) {
      next.socket.transferred += mib;
      if (isReading) reader.socket.transferred += 8192;
      budget.review(now);
    }
    t.equal(await waiting, !isReading);
    t.equal(reader.socket.isDropped, !isReading);
    t.same(events, [isReading ? "response b" : "stalled a"]);
  }
});

test("a canceled request stops waiting", async (t) => {
  const { budget, connect } = world();
  void connect("a").claim.reserve(400 * mib);
  const { claim } = connect("b");
  const waiting = claim.reserve(400 * mib);
  claim.release();
  t.equal(await waiting, false);
  t.notOk(budget.isUnderPressure);
});

test("large senders pause and take turns; far over the budget, the largest is dropped", async (t) => {
  const { budget, connect, events } = world();
  const [large, medium, small] = [connect("a"), connect("b"), connect("c")];
  large.claim.hold(MemoryKind.requests, 45 * mib);
  t.notOk(large.account.mustPause());
  medium.claim.hold(MemoryKind.requests, 40 * mib);
  small.claim.hold(MemoryKind.requests, 1000);
  t.same(
    [large, medium, small].map(({ account }) => account.mustPause()),
    [true, true, false],
  );
  budget.review(0);
  t.same(events.splice(0), ["resumed a"]);
  t.notOk(large.account.mustPause());
  large.claim.hold(MemoryKind.requests, 45 * mib);
  budget.enforce(1);
  t.same(events, ["largest a", "resumed b"]);
});

test("a connection that the budget has paused does not count as stalled", async (t) => {
  const { budget, connect } = world();
  const [sender, paused] = [connect("a"), connect("b")];
  sender.claim.hold(MemoryKind.requests, 60 * mib);
  paused.claim.hold(MemoryKind.requests, mib);
  for (let now = 0; now <= 2 * stallMs; now += 1000) {
    sender.socket.transferred += mib;
    paused.account.mustPause();
    budget.review(now);
  }
  t.notOk(paused.socket.isDropped);
});

test("idle time before a request does not count as a stall", async (t) => {
  const { budget, connect } = world();
  const [reader, idle] = [connect("a"), connect("b")];
  void reader.claim.reserve(400 * mib);
  void connect("c").claim.reserve(400 * mib);
  const review = (now: number): void => {
    reader.socket.transferred += mib;
    budget.review(now);
  };
  review(0);
  idle.claim.hold(MemoryKind.responses, mib);
  review(stallMs);
  t.notOk(idle.socket.isDropped);
  review(2 * stallMs);
  t.ok(idle.socket.isDropped);
});

test("a flood of connections displaces idle ones, not the busiest client", async (t) => {
  const { budget, connect, events, total } = world();
  connect("busy").claim.hold(MemoryKind.streams, 10 * mib);
  for (let i = 0; i < 120; i++) connect("flood").account.add(MemoryKind.connections, mib);
  budget.enforce(0);
  t.same(new Set(events), new Set(["idle flood"]));
  t.equal(total(), 100 * mib);
});
