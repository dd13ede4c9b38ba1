/** The stream of rows out of the bytes of a snapshot file, while they come: what stands between its head and its trailer. */
import { decodeHead, headLength, trailerBytes } from "./format.ts";

/** `chunks` are a file of `size` bytes, divided anywhere. Throws SnapshotFileError for a head that is none. */
export async function* streamPart(
  { path, size }: { readonly path: string; readonly size: number },
  chunks: AsyncIterable<Buffer>,
): AsyncGenerator<Buffer, void, undefined> {
  let start: Buffer | null = Buffer.alloc(0);
  let left = size - trailerBytes;
  for await (const chunk of chunks) {
    let bytes = chunk;
    if (start !== null) {
      start = Buffer.concat([start, chunk]);
      const length = headLength(start);
      if (length === null || start.length < length) continue;
      const { headBytes } = decodeHead(path, start);
      bytes = start.subarray(headBytes);
      left -= headBytes;
      start = null;
    }
    const part = bytes.subarray(0, Math.max(0, left));
    left -= bytes.length;
    if (part.length > 0) yield part;
  }
}
