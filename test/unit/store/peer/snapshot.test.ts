/** Snapshot files between two real transports on loopback. */
import { type Test, test } from "tap";
import { AgentError } from "../../../../src/base/errors.ts";
import { Index, MemberId, Term } from "../../../../src/base/ids.ts";
import type { SnapshotOffer, SnapshotSource } from "../../../../src/store/peer/snapshot-offer.ts";
import type { PeerHandlers } from "../../../../src/store/peer/transport.ts";
import { until } from "../../../support/until.ts";
import { introduce, startMember, type TestMember } from "./support.ts";

const meta = {
  index: Index(7),
  term: Term(2),
  configuration: { voters: [MemberId(1n), MemberId(2n)], votersOutgoing: [], learners: [] },
};
const pieceBytes = 256 * 1024;

/** A file of so many pieces; byte i of it says which piece it is in. */
function source(pieces: number, read: (offset: number, sent: number) => void = () => {}): SnapshotSource {
  return {
    offer: { meta, bytes: pieces * pieceBytes, checksum: 0xfeed },
    async *read(offset) {
      for (let at = offset; at < pieces * pieceBytes; ) {
        const end = Math.min((Math.floor(at / pieceBytes) + 1) * pieceBytes, pieces * pieceBytes);
        read(at, end);
        yield Buffer.alloc(end - at, Math.floor(at / pieceBytes));
        at = end;
      }
    },
  };
}

async function pair(t: Test, handlers: Partial<PeerHandlers>): Promise<[TestMember, TestMember]> {
  const one = await startMember(1n);
  const two = await startMember(2n, handlers);
  t.teardown(() => Promise.all([one.transport.close(), two.transport.close()]));
  introduce(one, two);
  await until(() => one.transport.active().size > 0);
  return [one, two];
}

test("a file larger than every buffer arrives, however slow the reader", async (t) => {
  let sent = 0;
  let read = 0;
  let ahead = 0;
  const offers: SnapshotOffer[] = [];
  const [one, two] = await pair(t, {
    async snapshot(from, offer, delivery) {
      t.equal(from, MemberId(1n));
      offers.push(offer);
      for await (const part of delivery.from(0)) {
        if (part.some((byte) => byte !== Math.floor(read / pieceBytes) % 256)) throw new Error("other bytes");
        read += part.length;
        ahead = Math.max(ahead, sent - read);
        delivery.progress();
        await new Promise((resolve) => setImmediate(resolve));
      }
    },
  });
  const file = source(200, (_at, end) => {
    sent = end;
  });
  await one.transport.sendSnapshot(two.id, file);
  t.strictSame(offers, [file.offer]);
  t.equal(read, file.offer.bytes);
  t.ok(ahead < file.offer.bytes / 2, `the sender was held back: at most ${ahead} bytes ahead`);
});

test("a transfer that broke goes on where the receiver says", async (t) => {
  let has = 0;
  const begins: number[] = [];
  const [one, two] = await pair(t, {
    async snapshot(_from, _offer, delivery) {
      begins.push(has);
      for await (const part of delivery.from(has)) {
        has += part.length;
        // The connection breaks in the middle of a piece, as it were: half of the last one counts as lost.
        if (begins.length < 3 && has > begins.length * 5 * pieceBytes) {
          has -= 1000;
          throw new Error("the machine lost power");
        }
      }
    },
  });
  const file = source(20);
  await t.rejects(one.transport.sendSnapshot(two.id, file), { code: "peer.call-failed" });
  await t.rejects(one.transport.sendSnapshot(two.id, file), { code: "peer.call-failed" });
  await one.transport.sendSnapshot(two.id, file);
  t.equal(has, file.offer.bytes);
  t.ok(begins[0] === 0 && begins[1]! > 0 && begins[2]! > begins[1]!, `began at ${begins.join(", ")}`);
});

test("a file that is there already costs no piece", async (t) => {
  let read = 0;
  const [one, two] = await pair(t, {
    async snapshot(_from, offer, delivery) {
      for await (const part of delivery.from(offer.bytes)) read += part.length;
    },
  });
  await one.transport.sendSnapshot(two.id, source(3));
  t.equal(read, 0);
});

test("a snapshot goes to the address at which the peer answers", async (t) => {
  let received = 0;
  const one = await startMember(1n);
  const two = await startMember(2n, {
    async snapshot(_from, _offer, delivery) {
      for await (const part of delivery.from(0)) received += part.length;
    },
  });
  t.teardown(() => Promise.all([one.transport.close(), two.transport.close()]));
  one.transport.setPeers(new Map([[two.id, ["http://127.0.0.1:1", two.url]]]));
  await until(() => one.transport.active().size > 0);
  await one.transport.sendSnapshot(two.id, source(1));
  t.equal(received, pieceBytes);
});

test("a receiver that refuses an offer ends the sending", async (t) => {
  class Busy extends AgentError<{ code: "snapshot.busy" }> {}
  const [one, two] = await pair(t, {
    async snapshot() {
      throw new Busy("another one is coming", { code: "snapshot.busy" });
    },
  });
  const remote = { code: "peer.call-failed", detail: { remote: "snapshot.busy" } };
  await t.rejects(one.transport.sendSnapshot(two.id, source(1)), remote);
  await t.rejects(one.transport.sendSnapshot(MemberId(9n), source(1)), { code: "peer.unknown" });
});

test("a receiver that gives up in the middle ends the sending, and the file is closed", async (t) => {
  let freed = 0;
  const [one, two] = await pair(t, {
    async snapshot(_from, _offer, delivery) {
      for await (const _ of delivery.from(0)) throw new Error("no room");
    },
  });
  const endless: SnapshotSource = {
    offer: { meta, bytes: 2 ** 40, checksum: 1 },
    async *read() {
      try {
        for (;;) yield Buffer.alloc(100_000);
      } finally {
        freed++;
      }
    },
  };
  await t.rejects(one.transport.sendSnapshot(two.id, endless), { message: "no room" });
  t.equal(freed, 1);
});

test("a file whose reading fails is an error for both", async (t) => {
  const begun = Promise.withResolvers<void>();
  const failed = Promise.withResolvers<unknown>();
  const [one, two] = await pair(t, {
    async snapshot(_from, _offer, delivery) {
      try {
        for await (const _ of delivery.from(0)) begun.resolve();
        failed.resolve(null);
      } catch (error) {
        failed.resolve(error);
        throw error;
      }
    },
  });
  const broken: SnapshotSource = {
    offer: { meta, bytes: 10_000, checksum: 1 },
    async *read() {
      yield Buffer.alloc(1000);
      await begun.promise;
      throw new Error("the disk is gone");
    },
  };
  await t.rejects(one.transport.sendSnapshot(two.id, broken), { message: "the disk is gone" });
  t.match(await failed.promise, { code: "peer.disconnected" });
});

for (const [what, bytes] of [
  ["more", 999],
  ["fewer", 1001],
] as const) {
  test(`${what} bytes than were offered close the connection`, async (t) => {
    const failed = Promise.withResolvers<unknown>();
    const [one, two] = await pair(t, {
      async snapshot(_from, _offer, delivery) {
        try {
          for await (const _ of delivery.from(0));
          failed.resolve(null);
        } catch (error) {
          failed.resolve(error);
          throw error;
        }
      },
    });
    const wrong: SnapshotSource = {
      offer: { meta, bytes, checksum: 1 },
      async *read() {
        yield Buffer.alloc(1000);
      },
    };
    await t.rejects(one.transport.sendSnapshot(two.id, wrong), { code: "peer.disconnected" });
    t.match(await failed.promise, { code: "peer.disconnected" });
  });
}
