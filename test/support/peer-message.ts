/** A Raft message as bytes, without a frame. */
import { messageBytes, writeMessage } from "../../src/store/peer/codec.ts";
import type { Message } from "../../src/store/raft/message.ts";
import { ByteWriter } from "../../src/store/storage/codec/byte-writer.ts";

export function encodeMessage(message: Message): Buffer {
  const writer = new ByteWriter(messageBytes(message));
  writeMessage(writer, message);
  return writer.view();
}
