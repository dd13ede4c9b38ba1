/** A GET request on a unix socket, without node:http, which takes a quarter of a short command's time to load and compile. */
import { connect } from "node:net";
import type { Answer } from "./response-errors.ts";

/** With HTTP/1.0, the body is not chunked and ends with the connection. Rejects with the errors that node:http would give. */
export function socketGet(socketPath: string, path: string, timeoutMs: number): Promise<Answer> {
  return new Promise((resolve, reject) => {
    const chunks: Buffer[] = [];
    const socket = connect(socketPath);
    const timer = setTimeout(() => socket.destroy(new DOMException("", "TimeoutError")), timeoutMs);
    socket.on("error", reject).on("close", () => clearTimeout(timer));
    socket.on("data", (chunk: Buffer) => chunks.push(chunk));
    socket.on("end", () => {
      const response = Buffer.concat(chunks);
      const bodyAt = response.indexOf("\r\n\r\n") + 4;
      const head = response.toString("latin1", 0, bodyAt);
      const status = /^HTTP\/1\.[01] (\d{3})/.exec(head)?.[1];
      const length = Number(/\r\ncontent-length: *(\d+)/i.exec(head)?.[1] ?? 0);
      if (status && response.length >= bodyAt + length)
        resolve({ status: Number(status), text: response.toString("utf8", bodyAt) });
      else reject(Object.assign(new Error("socket hang up"), { code: "ECONNRESET" }));
    });
    socket.write(`GET ${path} HTTP/1.0\r\nHost: localhost\r\n\r\n`);
  });
}
