import fc from "fast-check";
import { test } from "tap";
import type { Instant } from "../../../../src/base/ids.ts";
import { type InputReader, InputTurns } from "../../../../src/store/api/transport/input-turns.ts";

/** Handling a chunk takes a millisecond of a clock that nothing else moves. */
function world() {
  const time = { ms: 0 };
  const taken: string[] = [];
  const waits: number[] = [];
  const turns = new InputTurns({
    now: () => time.ms,
    turn: { until: () => (time.ms + 4) as Instant, queued: (ms) => waits.push(ms) },
  });
  const reader = (name: string) => {
    const state = { paused: 0, isClosed: false };
    const each: InputReader = {
      take(chunk) {
        time.ms++;
        taken.push(`${name}${chunk}`);
      },
      get isClosed() {
        return state.isClosed;
      },
      pause: () => void state.paused++,
      resume: () => void state.paused--,
    };
    return { state, read: (chunk: string) => turns.read(each, Buffer.from(chunk)) };
  };
  return { waits, time, taken, turns, reader };
}
const turn = (): Promise<void> => new Promise((resolve) => setImmediate(resolve));

test("what fits into the turn is handled at once, the rest in later ones, and is not read further meanwhile", async (t) => {
  const { waits, taken, turns, reader } = world();
  const clients = Array.from({ length: 10 }, (_, i) => reader(`c${i}:`));
  for (const client of clients) client.read("a");
  t.same(
    taken,
    [0, 1, 2, 3].map((i) => `c${i}:a`),
    "four milliseconds",
  );
  t.same(
    clients.map(({ state }) => state.paused),
    [0, 0, 0, 0, 1, 1, 1, 1, 1, 1],
  );
  await turn();
  t.equal(taken.length, 8);
  clients[0]!.read("b");
  t.equal(taken.length, 8, "who comes now is behind those who wait");
  await turn();
  t.same(waits, [0, 4], "the budget learns how long the oldest chunk has waited");
  t.same(taken.slice(8), ["c8:a", "c9:a", "c0:b"]);
  t.ok(clients.every(({ state }) => state.paused === 0));
  t.equal(turns.waiting, 0);
  await turn();
  await turn();
  clients[3]!.read("c");
  t.equal(taken.at(-1), "c3:c", "an idle server makes nobody wait");
});

test("what a connection left behind when it closed is dropped", async (t) => {
  const { taken, reader } = world();
  const [busy, gone, last] = [reader("b"), reader("g"), reader("l")];
  for (let i = 0; i < 4; i++) busy.read(String(i));
  gone.read("x");
  last.read("y");
  gone.state.isClosed = true;
  await turn();
  t.same(taken.slice(4), ["ly"]);
});

test("law: nothing is lost, and the input of one connection keeps its order", async () => {
  const rounds = fc.array(fc.array(fc.nat(4), { maxLength: 12 }), { maxLength: 8 });
  await fc.assert(
    fc.asyncProperty(rounds, async (plan) => {
      const { taken, turns, reader } = world();
      const clients = Array.from({ length: 5 }, (_, i) => reader(`c${i}:`));
      const expected: string[][] = [[], [], [], [], []];
      let n = 0;
      for (const round of plan) {
        for (const i of round) {
          clients[i]!.read(String(n));
          expected[i]!.push(`c${i}:${n++}`);
        }
        await turn();
      }
      while (turns.waiting > 0) await turn();
      return expected.every(
        (list, i) => taken.filter((each) => each.startsWith(`c${i}:`)).join() === list.join(),
      );
    }),
  );
});
