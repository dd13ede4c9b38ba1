/**
 * What may come on the peer port: frames, messages, the greeting, a snapshot's connection. Damaged in any way each is a value that can be
 * encoded again or a PeerCodecError; a live port stays up and believes nobody.
 */
import { once } from "node:events";
import { createConnection } from "node:net";
import { test } from "tap";
import { ClusterId, Index, MemberId, Term } from "../../src/base/ids.ts";
import { decodeMessage } from "../../src/store/peer/codec.ts";
import { PeerCodecError } from "../../src/store/peer/errors.ts";
import { encodeFrame, FrameSplitter, frameTypes } from "../../src/store/peer/frame.ts";
import { decodeHello, encodeHello } from "../../src/store/peer/handshake.ts";
import { decodeOffer, decodePiece, encodeOffer, encodePiece } from "../../src/store/peer/snapshot-frames.ts";
import { Entries } from "../../src/store/raft/entries.ts";
import type { Entry } from "../../src/store/raft/entry.ts";
import type { Message } from "../../src/store/raft/message.ts";
import { encodeMessage } from "../support/peer-message.ts";
import type { SeededRandom } from "../support/random.ts";
import { until } from "../support/until.ts";
import { clusterId, introduce, startMember } from "../unit/store/peer/support.ts";
import { corpus, fuzz, mutated, randomBytes } from "./support.ts";

const [from, to, term] = [MemberId(1n), MemberId(2n), Term(3)];

function entries(random: SeededRandom): Entry[] {
  const types = ["normal", "configuration", "empty"] as const;
  return Array.from({ length: random.below(4) }, (_, i) => ({
    index: Index(10 + i),
    term,
    type: random.pick(types),
    data: randomBytes(random, random.below(40)),
  }));
}

/** A message of a kind that varies. */
function message(random: SeededRandom): Message {
  const base = { from, to, term };
  const index = Index(random.below(1000));
  const voters = Array.from({ length: random.below(4) }, (_, i) => MemberId(BigInt(i + 1)));
  const configuration = { voters, votersOutgoing: [], learners: [] };
  return random.pick<Message>([
    { ...base, type: "pre-vote", lastIndex: index, lastTerm: term },
    { ...base, type: "request-vote-response", granted: random.chance(0.5) },
    {
      ...base,
      type: "append-entries",
      previousIndex: index,
      previousTerm: term,
      commit: index,
      entries: Entries.of(entries(random)),
    },
    {
      ...base,
      type: "append-entries-response",
      success: random.chance(0.5),
      matchIndex: index,
      rejectedIndex: index,
      hintIndex: index,
      hintTerm: term,
    },
    { ...base, type: "heartbeat", commit: index, round: random.below(99) },
    { ...base, type: "install-snapshot", snapshot: { index, term, configuration } },
    {
      ...base,
      type: "propose",
      entries: Entries.of([{ type: "normal", data: randomBytes(random, random.below(40)) }]),
    },
    { ...base, type: "read-index", context: 7n },
  ]);
}

/** The value, or null for damage; anything else that is thrown fails the case. */
function read<Value>(decode: () => Value): Value | null {
  try {
    return decode();
  } catch (error) {
    if (error instanceof PeerCodecError) return null;
    throw error;
  }
}

test("a damaged message is another message or damage, never half of one", async (t) => {
  for (const { name, bytes } of corpus("peer-message"))
    t.equal(
      read(() => decodeMessage(bytes)),
      null,
      name,
    );
  let refused = 0;
  const cases = await fuzz(6000, (random) => {
    const [good, other] = [encodeMessage(message(random)), encodeMessage(message(random))];
    const bytes = random.chance(0.2) ? randomBytes(random, random.below(80)) : mutated(random, good, other);
    const found = read(() => decodeMessage(bytes));
    if (found === null) refused++;
    // What was understood says all of what came.
    else if (!encodeMessage(found).equals(bytes)) throw new Error(`${bytes.toString("hex")}: ${found.type}`);
  });
  t.ok(refused > cases / 20, `${refused} of ${cases} were refused`);
});

test("a piece of a snapshot is whole and in its place, or damage", async (t) => {
  const cases = await fuzz(3000, (random) => {
    const piece = randomBytes(random, 1 + random.below(200));
    const offset = random.below(1000);
    const body = encodePiece(offset, piece).subarray(5);
    const bytes = mutated(random, body);
    const found = read(() => decodePiece(bytes, offset));
    if (found !== null && !found.equals(piece)) throw new Error(bytes.toString("hex"));
    const configuration = { voters: [from], votersOutgoing: [], learners: [to] };
    const offer = {
      meta: { index: Index(5), term, configuration },
      bytes: 1 + random.below(1e9),
      checksum: 1,
    };
    read(() => decodeOffer(mutated(random, encodeOffer(offer).subarray(5))));
  });
  t.ok(cases > 0);
});

test("frames do not depend on the cuts, and what is held is bounded by what came", async (t) => {
  const cases = await fuzz(2000, (random) => {
    const frames = Array.from({ length: 1 + random.below(4) }, () => {
      const body = randomBytes(random, random.below(60));
      return encodeFrame(frameTypes.message, body.length, (writer) => writer.raw(body));
    });
    const valid = Buffer.concat(frames);
    const bytes = random.chance(0.3) ? valid : mutated(random, valid);
    const split = (sizes: () => number): string => {
      const splitter = new FrameSplitter(1000);
      const said: string[] = [];
      try {
        for (let at = 0; at < bytes.length; ) {
          const end = at + sizes();
          for (const { type, body } of splitter.push(bytes.subarray(at, end)))
            said.push(`${type} ${body.toString("hex")}`);
          at = end;
        }
      } catch (error) {
        if (!(error instanceof PeerCodecError)) throw error;
        said.push("damage");
      }
      return said.join();
    };
    const [once, cut] = [split(() => bytes.length), split(() => 1 + random.below(9))];
    if (once !== cut) throw new Error(`${bytes.toString("hex")}: ${once} is not ${cut}`);
  });
  t.ok(cases > 0);
});

test("a hello is read or refused", async (t) => {
  const cases = await fuzz(2000, (random) => {
    const hello = encodeHello({
      clusterId: ClusterId(1n),
      from,
      to,
      kind: random.pick(["raft", "snapshot"]),
    });
    read(() => decodeHello(mutated(random, hello.subarray(14))));
  });
  t.ok(cases > 0);
});

test("a live port that is told rubbish serves its peers as before", async (t) => {
  const offered: number[] = [];
  const damaged: Message[] = [];
  const one = await startMember(1n);
  const two = await startMember(2n, {
    async snapshot(_from, offer, delivery) {
      offered.push(offer.bytes);
      for await (const _ of delivery.from(0));
    },
    message: (received) => damaged.push(received),
  });
  t.teardown(() => Promise.all([one.transport.close(), two.transport.close()]));
  introduce(one, two);
  await until(() => one.transport.active().size > 0);
  const configuration = { voters: [from, to], votersOutgoing: [], learners: [] };
  await fuzz(150, async (random) => {
    const kind = random.pick(["raft", "snapshot"] as const);
    const frames =
      kind === "raft"
        ? [encodeFrame(frameTypes.message, 64, (writer) => writer.raw(encodeMessage(message(random))))]
        : [
            encodeOffer({ meta: { index: Index(9), term, configuration }, bytes: 100, checksum: 1 }),
            encodePiece(0, randomBytes(random, 60)),
            encodePiece(60, randomBytes(random, 40)),
            encodeFrame(frameTypes.end),
          ];
    const hello = encodeHello({ clusterId, from, to, kind });
    const socket = createConnection({ host: "127.0.0.1", port: two.port });
    socket.on("error", () => {});
    socket.resume();
    const closed = once(socket, "close");
    const said = Buffer.concat(frames);
    socket.write(Buffer.concat([random.chance(0.8) ? hello : mutated(random, hello), mutated(random, said)]));
    if (random.chance(0.5)) socket.end();
    else setImmediate(() => socket.destroy());
    await closed;
  });
  // Everything that came through is from the one who greeted; nobody's word for another was taken.
  t.ok(damaged.every((received) => received.from === from && received.to === to));
  const answered = await one.transport.call(two.id, "echo", Buffer.from("still here"));
  t.equal(Buffer.from(answered).toString(), "still here");
});
