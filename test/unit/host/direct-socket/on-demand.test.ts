import { Socket } from "node:net";
import { test } from "tap";
import { silent } from "../../../../src/base/ports.ts";
import { ownTurn } from "../../../../src/base/turn-budget.ts";
import { systemClock } from "../../../../src/host/clock.ts";
import { OnDemandSockets } from "../../../../src/host/direct-socket/on-demand.ts";

test("without the addon sockets stay Node's, and it is tried and said once", async (t) => {
  const warned = Promise.withResolvers<unknown>();
  let tries = 0;
  const sockets = new OnDemandSockets({
    openCalls: async () => {
      tries++;
      throw new Error("no addon");
    },
    clock: systemClock,
    turn: ownTurn(() => systemClock.now()),
    logger: { ...silent, warn: warned.resolve },
  });
  t.teardown(() => sockets.close());
  const borrow = () => sockets.borrow(new Socket(), { take() {}, returned() {} });
  t.equal(tries, 0);
  t.equal(borrow(), null);
  t.same(await warned.promise, { error: "no addon" });
  t.equal(borrow(), null);
  t.equal(tries, 1);
});
