import { test } from "tap";
import { PeerError } from "../../../src/peer/errors.ts";
import { answerFeatures, hasFeature } from "../../../src/server/features.ts";
import { VirtualClock } from "../../support/virtual-clock.ts";

const streams = (call) => hasFeature(2n, "snapshot-stream", { call, clock: new VirtualClock() });
const failing = (code: string) => () => Promise.reject(new PeerError(code, { code, peer: 2n }));

test("a member that is not connected does not count as an older release", async (t) => {
  t.equal(await streams((_peer, method) => answerFeatures(method)), true);
  t.equal(await streams((_peer, method) => answerFeatures(method, () => () => false)), false, "held back");
  t.equal(await streams(failing("peer.call-failed")), false, "rejects the call");
  await t.rejects(streams(failing("peer.disconnected")), { code: "peer.disconnected" });
});

test("a member that pauses for some seconds can still confirm", async (t) => {
  const clock = new VirtualClock();
  const call = (_peer, method, _payload, signal) =>
    new Promise((resolve, reject) => {
      signal.addEventListener("abort", reject);
      clock.at(clock.now() + 4000, () => resolve(answerFeatures(method)));
    });
  const confirmed = hasFeature(2n, "snapshot-stream", { call, clock });
  await clock.pass(5000, 500);
  t.equal(await confirmed, true);
});
