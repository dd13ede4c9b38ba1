/** When pings are acknowledged. */
import { test } from "tap";
import { FrameType } from "../../../../src/host/http2/frame.ts";
import { answerBlock, frame, Harness, headers, trailerBlock } from "./support.ts";

const ping = (text: string) => frame(FrameType.PING, 0, 0, Buffer.from(text.padEnd(8)));

/** A connection that acknowledged a ping at 0 ms and has sent a response since. */
function afterResponse(bodyBytes = 1) {
  const harness = Harness.greeted();
  harness.receiveAt(0, ping("first"), headers(1, 5));
  harness.streams.get(1).answer(answerBlock, Buffer.alloc(bodyBytes), trailerBlock);
  const acknowledged = () =>
    harness
      .take()
      .filter(({ type }) => type === FrameType.PING)
      .map(({ payload }) => payload.toString().trim());
  acknowledged();
  return { harness, acknowledged };
}

test("a ping soon after a response waits for the interval, and is acknowledged once", async (t) => {
  const { harness, acknowledged } = afterResponse();
  const bytes = ping("second");
  harness.connection.receive(bytes, 10);
  bytes.fill(0);
  t.same(acknowledged(), []);
  t.equal(harness.events.at(-1), "ping delayed until 100");
  harness.connection.acknowledgePing(100);
  harness.connection.acknowledgePing(101);
  t.same(acknowledged(), ["second"]);
});

test("at most one ping waits, and the order is kept", async (t) => {
  const { harness, acknowledged } = afterResponse();
  harness.receiveAt(10, ping("second"), headers(3, 5));
  harness.streams.get(3).answer(answerBlock, Buffer.alloc(1), trailerBlock);
  harness.receiveAt(20, ping("third"));
  t.same(acknowledged(), ["second", "third"]);
});

test("other pings are acknowledged at once", async (t) => {
  const late = afterResponse();
  late.harness.receiveAt(100, ping("late"));
  t.same(late.acknowledged(), ["late"], "after the interval");
  late.harness.receiveAt(101, ping("quiet"));
  t.same(late.acknowledged(), ["quiet"], "without a response in between");
  const blocked = afterResponse(200_000);
  blocked.harness.receiveAt(10, ping("blocked"));
  t.same(blocked.acknowledged(), ["blocked"], "while flow control holds back a response");
});
