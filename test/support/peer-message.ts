/** A Raft message as bytes, without a frame. */
import { messageBytes, writeMessage } from "../../src/peer/codec.ts";
import type { Message } from "../../src/raft/message.ts";
import { ByteWriter } from "../../src/storage/codec/byte-writer.ts";

export function encodeMessage(message: Message): Buffer {
  const writer = new ByteWriter(messageBytes(message));
  writeMessage(writer, message);
  return writer.view();
}
