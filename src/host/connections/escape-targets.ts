/**
 * curl sends non-ASCII characters in a URL unescaped (`/v2/keys/ü`). etcd accepts them and Node's HTTP parser does not, so they are
 * percent-encoded before the parser sees them.
 */
import { isAscii } from "node:buffer";
import type { Socket } from "node:net";

const lineFeed = 0x0a;

/** Only a request line at the start of a chunk is escaped, which excludes pipelined requests. */
export function escapeTargets(socket: Socket, isBetweenRequests: () => boolean): void {
  const emit: (event: string, ...values: unknown[]) => boolean = socket.emit.bind(socket);
  socket.emit = (event: string, ...values: unknown[]): boolean =>
    event === "data" && isBetweenRequests()
      ? emit(event, escapeFirstLine(values[0] as Buffer))
      : emit(event, ...values);
}

function escapeFirstLine(chunk: Buffer): Buffer {
  const line = chunk.subarray(0, chunk.indexOf(lineFeed) + 1);
  if (isAscii(line)) return chunk;
  const escaped = line
    .toString("latin1")
    .replace(/[\x80-\xff]/g, (byte) => `%${byte.charCodeAt(0).toString(16)}`);
  return Buffer.concat([Buffer.from(escaped, "latin1"), chunk.subarray(line.length)]);
}
