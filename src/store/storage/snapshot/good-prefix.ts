/**
 * How much of a file that was being received is worth keeping. After a crash the end of it may be anything: bytes that were
 * never synced. The chained checksums of the stream say where the good part ends, so nothing has to be written beside it.
 */
import { crc32c } from "../../../host/crc32c.ts";
import type { SnapshotDisk } from "./disk.ts";
import { SnapshotFileError } from "./errors.ts";
import type { FileIdentity } from "./file-name.ts";
import { decodeHead, headBytesMax, trailerBytes } from "./format.ts";

/** Bytes read at a time. */
const windowBytes = 1024 * 1024;
/** As in the stream's own reader. */
const frameBytesMax = 256 * 1024 * 1024;

/** The end of the last whole frame of `of`, and the checksum of all before it; null if nothing of the file is any good. */
export async function goodPrefix(
  path: string,
  disk: SnapshotDisk,
  of: FileIdentity,
): Promise<{ readonly at: number; readonly checksum: number } | null> {
  const file = await disk.openToStream(path);
  try {
    const start = await file.read(0, headBytesMax);
    const headBytes = headLength(path, start, of);
    // What is behind the announced end would stay there.
    if (headBytes === null || file.size > of.bytes) return null;
    let at = headBytes;
    let checksum = crc32c(0, start.subarray(0, headBytes));
    let chain = 0;
    const end = Math.min(file.size, of.bytes - trailerBytes);
    let window: Buffer = Buffer.alloc(0);
    let windowAt = at;
    const bytesAt = async (position: number, length: number): Promise<Buffer | null> => {
      if (position + length > end) return null;
      if (position < windowAt || position + length > windowAt + window.length) {
        window = await file.read(position, Math.min(Math.max(windowBytes, length), end - position));
        windowAt = position;
      }
      return window.length < position - windowAt + length
        ? null
        : window.subarray(position - windowAt, position - windowAt + length);
    };
    for (;;) {
      const head = await bytesAt(at, 8);
      if (head === null) break;
      const length = head.readUInt32LE(0);
      if (length === 0 || length > frameBytesMax) break;
      const frame = await bytesAt(at, 8 + length);
      if (frame === null) break;
      const next = crc32c(chain, frame.subarray(8));
      if (next !== frame.readUInt32LE(4)) break;
      chain = next;
      checksum = crc32c(checksum, frame);
      at += frame.length;
    }
    return { at, checksum };
  } finally {
    await file.close();
  }
}

function headLength(path: string, bytes: Buffer, of: FileIdentity): number | null {
  try {
    const { meta, headBytes } = decodeHead(path, bytes);
    return meta.index === of.index && meta.term === of.term ? headBytes : null;
  } catch (error) {
    if (error instanceof SnapshotFileError) return null;
    throw error;
  }
}
