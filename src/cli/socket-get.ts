/** A GET request on a unix socket, without node:http, which a short command would have to load and compile first. */
import { connect } from "node:net";
import { userAgent } from "../base/version.ts";
import type { Answer } from "./response-errors.ts";

/** With HTTP/1.0, the body is not chunked: it has a length, or ends with the connection. Rejects with the errors that node:http would give. */
export function socketGet(socketPath: string, path: string, timeoutMs: number): Promise<Answer> {
  return new Promise((resolve, reject) => {
    const chunks: Buffer[] = [];
    let bytes = 0;
    let head: Head | null = null;
    const socket = connect(socketPath);
    const timer = setTimeout(() => socket.destroy(new DOMException("", "TimeoutError")), timeoutMs);
    const fail = (code: string): void => void socket.destroy(Object.assign(new Error(code), { code }));
    const finish = ({ status, bodyAt }: Head): void => {
      socket.destroy();
      resolve({ status, text: Buffer.concat(chunks).toString("utf8", bodyAt) });
    };
    socket.on("error", reject).on("close", () => clearTimeout(timer));
    socket.on("data", (chunk: Buffer) => {
      chunks.push(chunk);
      bytes += chunk.length;
      if (!"HTTP/".startsWith(chunks[0]!.toString("latin1", 0, 5))) return fail("HPE_INVALID_CONSTANT");
      head ??= headOf(Buffer.concat(chunks));
      if (head?.length !== undefined && bytes >= head.bodyAt + head.length) finish(head);
    });
    socket.on("end", () => (head && head.length === undefined ? finish(head) : fail("ECONNRESET")));
    socket.write(`GET ${path} HTTP/1.0\r\nHost: localhost\r\nUser-Agent: ${userAgent}\r\n\r\n`);
  });
}

interface Head {
  readonly status: number;
  readonly bodyAt: number;
  readonly length: number | undefined;
}

function headOf(response: Buffer): Head | null {
  const end = response.indexOf("\r\n\r\n");
  if (end < 0) return null;
  const text = response.toString("latin1", 0, end);
  const length = /\r\ncontent-length: *(\d+)/i.exec(text)?.[1];
  return { status: Number(text.split(" ")[1]), bodyAt: end + 4, length: length ? Number(length) : undefined };
}
