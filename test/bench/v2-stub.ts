/**
 * A yardstick: a server on Node's sockets that parses nothing and stores nothing. It answers a get at once, and a set when its bytes
 * are durable, by group commit as the log does it. Takes a member's flags.
 */
import { constants, openSync, write, writeFileSync } from "node:fs";
import { createServer, type Socket } from "node:net";
import { join } from "node:path";
import { parseArgs } from "node:util";

const { values: flags } = parseArgs({
  strict: false,
  options: { "data-dir": { type: "string" }, "listen-client-urls": { type: "string" } },
});
const logBytes = 16 * 1024 * 1024;
const path = join(String(flags["data-dir"]), "log");
writeFileSync(path, Buffer.alloc(logBytes), { flush: true });
const log = openSync(path, constants.O_WRONLY | constants.O_DSYNC);
const answer = Buffer.from(`HTTP/1.1 200 OK\r\nContent-Length: 800\r\n\r\n${"x".repeat(800)}`);

const waiting: { socket: Socket; request: Buffer }[] = [];
let isWriting = false;
let offset = 0;

function commit(): void {
  const batch = waiting.splice(0);
  isWriting = batch.length > 0;
  if (!isWriting) return;
  const bytes = Buffer.concat(batch.map(({ request }) => request));
  if (offset + bytes.length > logBytes) offset = 0;
  write(log, bytes, 0, bytes.length, offset, (error) => {
    if (error) throw error;
    commit();
    for (const { socket } of batch) socket.write(answer);
  });
  offset += bytes.length;
}

function serve(socket: Socket, request: Buffer): void {
  if (request[0] === "G".charCodeAt(0)) {
    socket.write(answer);
    return;
  }
  waiting.push({ socket, request });
  if (!isWriting) setImmediate(commit);
  isWriting = true;
}

createServer({ noDelay: true }, (socket) => {
  socket.on("error", () => {}).on("data", (request: Buffer) => serve(socket, request));
}).listen(Number(new URL(String(flags["listen-client-urls"])).port), "127.0.0.1");
