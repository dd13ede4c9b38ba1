import { PassThrough } from "node:stream";
import { test } from "tap";
import { Connection } from "../../../../src/store/peer/connection.ts";
import { encodeFrame, frameTypes } from "../../../../src/store/peer/frame.ts";
import { HandClock } from "../../../support/hand-clock.ts";

const ping = encodeFrame(frameTypes.ping);
const message = encodeFrame(frameTypes.message);

function open(clock: HandClock) {
  const pingedAt: number[] = [];
  const socket = Object.assign(new PassThrough(), {
    setNoDelay() {},
    write(bytes: Uint8Array) {
      if (Buffer.compare(bytes, ping) === 0) pingedAt.push(clock.now());
      return true;
    },
  });
  const connection = new Connection({ socket }, { clock, handlers: { frame() {}, closed() {} } });
  return { connection, pingedAt };
}

test("a side pings only while it has nothing else to send", async (t) => {
  const clock = new HandClock();
  const { connection, pingedAt } = open(clock);
  for (let n = 0; n < 12; n++) {
    await clock.advance(300);
    connection.write(message);
    connection.feed(ping);
  }
  t.same(pingedAt, []);
  await clock.advance(2400);
  t.same(pingedAt, [4000, 5000, 6000]);
  t.notOk(connection.mayBeClosed);
});

test("a silent peer is given up after four ticks, whatever is sent to it", async (t) => {
  const clock = new HandClock();
  const { connection } = open(clock);
  while (!connection.isClosed) {
    connection.write(message);
    await clock.advance(100);
  }
  t.equal(clock.now(), 4000);
});

test("a write after a pause of the process does not hide the pause", async (t) => {
  let now = 0;
  const { connection } = open({ now: () => now, at: () => ({ cancel() {} }) });
  now = 3000;
  connection.write(message);
  t.ok(connection.mayBeClosed);
  now = 4001;
  t.notOk(connection.mayBeClosed);
});
