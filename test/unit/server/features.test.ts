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
