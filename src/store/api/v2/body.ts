/** Bodies of v2 requests: whole, and at most as long as Go allows a form to be. */
import type { IncomingMessage } from "node:http";

const bodyBytesMax = 10 * 1024 * 1024;

/** Null if it is too large. Never resolves if the client disconnects. */
export function readBody(request: IncomingMessage): Promise<Buffer | null> {
  const chunks: Buffer[] = [];
  let bytes = 0;
  return new Promise((resolve) => {
    request.on("data", (chunk: Buffer) => {
      bytes += chunk.length;
      chunks.push(chunk);
      if (bytes <= bodyBytesMax) return;
      resolve(null);
      chunks.length = 0;
      request.removeAllListeners("data").resume();
    });
    request.on("end", () => resolve(Buffer.concat(chunks.splice(0))));
    request.on("error", () => {}); // `close` follows
  });
}
