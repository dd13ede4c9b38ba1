/**
 * Raft's messages as bytes (docs/internals/format-peer.md). One type byte, from, to and term, then the fields in the order of
 * store/raft/message.ts, little-endian. The names of store/raft/message.ts and the numbers here are the format.
 */
import { assertNever } from "../../base/assert.ts";
import { Index, MemberId, Term } from "../../base/ids.ts";
import { Entries } from "../raft/entries.ts";
import type { Message, Proposal } from "../raft/message.ts";
import type { ByteReader } from "../storage/codec/byte-reader.ts";
import type { ByteWriter } from "../storage/codec/byte-writer.ts";
import { readSnapshotMeta, writeSnapshotMeta } from "../storage/codec/raft-values.ts";
import { decodeBody } from "./frame.ts";

/** Type byte - 1 is the place in this list. */
const types = [
  "pre-vote",
  "pre-vote-response",
  "request-vote",
  "request-vote-response",
  "append-entries",
  "append-entries-response",
  "heartbeat",
  "heartbeat-response",
  "install-snapshot",
  "timeout-now",
  "propose",
  "read-index",
  "read-index-response",
] as const satisfies readonly Message["type"][];

/** Approximate size of the encoding, never less: allocates once. */
export function messageBytes(message: Message): number {
  if (message.type !== "append-entries" && message.type !== "propose") return 128;
  return 64 + message.entries.bytes;
}

/** Appends the encoding of `message` to `writer`. */
export function writeMessage(writer: ByteWriter, message: Message): void {
  writer.u8(types.indexOf(message.type) + 1);
  writer.id(message.from).id(message.to).u64(message.term);
  switch (message.type) {
    case "pre-vote":
      writer.u64(message.lastIndex).u64(message.lastTerm);
      return;
    case "request-vote":
      writer.u64(message.lastIndex).u64(message.lastTerm).u8(Number(message.transfer));
      return;
    case "pre-vote-response":
    case "request-vote-response":
      writer.u8(Number(message.granted));
      return;
    case "append-entries":
      writer.u64(message.previousIndex).u64(message.previousTerm).u64(message.commit);
      writer.u32(message.entries.length);
      for (const { buffer, start, end } of message.entries.blocks) writer.part(buffer, start, end);
      return;
    case "append-entries-response":
      writer.u8(Number(message.success)).u64(message.matchIndex).u64(message.rejectedIndex);
      writer.u64(message.hintIndex).u64(message.hintTerm);
      return;
    case "heartbeat":
      writer.u64(message.commit).u64(message.round);
      return;
    case "heartbeat-response":
      writer.u64(message.round);
      return;
    case "install-snapshot":
      writeSnapshotMeta(writer, message.snapshot);
      return;
    case "timeout-now":
      return;
    case "propose":
      writer.u32(message.entries.length);
      for (const proposal = message.entries.cursor(); proposal.next(); ) {
        const { type, buffer, start, end } = proposal;
        writer
          .u8(Number(type === "configuration"))
          .u32(end - start)
          .part(buffer, start, end);
      }
      return;
    case "read-index":
      writer.id(message.context);
      return;
    case "read-index-response":
      writer.id(message.context).u64(message.index);
      return;
    default:
      assertNever(message);
  }
}

/** Throws PeerCodecError, and nothing else, for bytes that are not one message. The entries of an append stay in `bytes`. */
export function decodeMessage(bytes: Uint8Array): Message {
  return decodeBody(bytes, read);
}

function read(reader: ByteReader): Message {
  const type = types[reader.u8() - 1];
  const from = MemberId(reader.id());
  const to = MemberId(reader.id());
  const term = Term(reader.u64());
  switch (type) {
    case undefined:
      return reader.fail("unknown message type");
    case "pre-vote":
      return { type, from, to, term, lastIndex: Index(reader.u64()), lastTerm: Term(reader.u64()) };
    case "request-vote": {
      const last = { lastIndex: Index(reader.u64()), lastTerm: Term(reader.u64()) };
      return { type, from, to, term, ...last, transfer: reader.boolean() };
    }
    case "pre-vote-response":
    case "request-vote-response":
      return { type, from, to, term, granted: reader.boolean() };
    case "append-entries": {
      const previousIndex = Index(reader.u64());
      const previousTerm = Term(reader.u64());
      const commit = Index(reader.u64());
      return { type, from, to, term, previousIndex, previousTerm, entries: readEntries(reader), commit };
    }
    case "append-entries-response":
      return {
        type,
        from,
        to,
        term,
        success: reader.boolean(),
        matchIndex: Index(reader.u64()),
        rejectedIndex: Index(reader.u64()),
        hintIndex: Index(reader.u64()),
        hintTerm: Term(reader.u64()),
      };
    case "heartbeat":
      return { type, from, to, term, commit: Index(reader.u64()), round: reader.u64() };
    case "heartbeat-response":
      return { type, from, to, term, round: reader.u64() };
    case "install-snapshot":
      return { type, from, to, term, snapshot: readSnapshotMeta(reader) };
    case "timeout-now":
      return { type, from, to, term };
    case "propose":
      return { type, from, to, term, entries: readProposals(reader) };
    case "read-index":
      return { type, from, to, term, context: reader.id() };
    case "read-index-response":
      return { type, from, to, term, context: reader.id(), index: Index(reader.u64()) };
    default:
      return assertNever(type);
  }
}

/** Entries are the last field of their message. */
function readEntries(reader: ByteReader): Entries {
  const length = reader.u32();
  return Entries.parse(reader.rest(), length) ?? reader.fail("malformed entries");
}

function readProposals(reader: ByteReader): Entries {
  const proposals: Proposal[] = [];
  for (let left = reader.count(5); left > 0; left--) {
    proposals.push({ type: reader.boolean() ? "configuration" : "normal", data: reader.bytes() });
  }
  return Entries.of(proposals);
}
