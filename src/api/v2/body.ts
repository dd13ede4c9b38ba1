/** Bodies of v2 requests: whole, as long as Go takes a form to be at most, and bounded over all clients together. */
import type { IncomingMessage } from "node:http";

const bodyBytesMax = 10 * 1024 * 1024;
const allBytesMax = 128 * 1024 * 1024;

export type Body = { readonly bytes: Buffer } | { readonly problem: "too large" | "too many" };

export class Bodies {
  #heldBytes = 0;

  /** Never resolves for a client that goes away: there is nobody to answer. */
  read(request: IncomingMessage): Promise<Body> {
    const chunks: Buffer[] = [];
    let bytes = 0;
    const release = (): void => {
      this.#heldBytes -= bytes;
      bytes = 0;
      chunks.length = 0;
    };
    return new Promise((resolve) => {
      request.on("data", (chunk: Buffer) => {
        bytes += chunk.length;
        this.#heldBytes += chunk.length;
        chunks.push(chunk);
        if (bytes <= bodyBytesMax && this.#heldBytes <= allBytesMax) return;
        resolve({ problem: bytes > bodyBytesMax ? "too large" : "too many" });
        release();
        request.removeAllListeners("data").resume();
      });
      request.on("end", () => {
        resolve({ bytes: Buffer.concat(chunks) });
        release();
      });
      request.on("error", () => {}); // `close` follows
      request.on("close", release);
    });
  }
}
