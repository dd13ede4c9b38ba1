/** That a peer's process has ended is said once, when its address refuses; and of nobody that never answered. */
import { createServer, type Server } from "node:net";
import { test } from "tap";
import type { MemberId } from "../../../../src/base/ids.ts";
import { settled } from "../../../support/hand-clock.ts";
import { until } from "../../../support/until.ts";
import { introduce, startMember } from "./support.ts";

test("gone: after a connection that broke, once", async (t) => {
  const gone: MemberId[] = [];
  const one = await startMember(1n, { gone: (peer) => void gone.push(peer) });
  const two = await startMember(2n);
  t.teardown(() => Promise.all([one.transport.close(), two.transport.close()]));
  introduce(one, two);
  await until(() => one.transport.active().has(two.id));
  t.same(gone, []);
  await two.transport.close();
  await until(() => gone.length > 0);
  const attempts = one.unreachable.length;
  await until(() => one.unreachable.length > attempts + 1);
  t.same(gone, [two.id], "later attempts that are refused say nothing new");
  const again = await startMember(2n, {}, { port: two.port });
  t.teardown(() => again.transport.close());
  await until(() => one.transport.active().has(two.id));
  await again.transport.close();
  await until(() => gone.length > 1);
  t.same(gone, [two.id, two.id], "it came and went again");
});

test("not gone: it was never there, or somebody else answers at its address", async (t) => {
  const gone: MemberId[] = [];
  const one = await startMember(1n, { gone: (peer) => void gone.push(peer) });
  const two = await startMember(2n);
  const nobody = await startMember(3n);
  t.teardown(() => Promise.all([one, two, nobody].map(({ transport }) => transport.close())));
  await nobody.transport.close();
  introduce(one, two, nobody);
  await until(() => one.transport.active().has(two.id));
  await two.transport.close();
  const stranger: Server = createServer((socket) => socket.destroy());
  await new Promise<void>((resolve) => stranger.listen(two.port, "127.0.0.1", resolve));
  t.teardown(() => new Promise((resolve) => stranger.close(resolve)));
  await until(() => one.unreachable.filter((peer) => peer === two.id).length >= 3);
  await until(() => one.unreachable.filter((peer) => peer === nobody.id).length >= 2);
  t.same(gone, []);
});

test("a peer that comes back is dialed when it shows itself, not when the next attempt is due", async (t) => {
  const one = await startMember(1n);
  const two = await startMember(2n);
  t.teardown(() => one.transport.close());
  introduce(one, two);
  await until(() => one.transport.active().has(two.id));
  await two.transport.close();
  // The pauses between attempts grow to a second.
  await until(() => one.unreachable.length >= 5);
  const again = await startMember(2n, {}, { port: two.port });
  t.teardown(() => again.transport.close());
  // An attempt that came just before it may still have to tell.
  await settled();
  const failed = one.unreachable.length;
  again.transport.setPeers(new Map([[one.id, [one.url]]]));
  await until(() => again.transport.active().has(one.id) && one.transport.active().has(again.id));
  t.equal(one.unreachable.length, failed, "no attempt failed in between");
});
