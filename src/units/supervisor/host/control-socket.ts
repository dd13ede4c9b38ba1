/**
 * The supervisor's door for commands on its own host: a unix socket that only its user may open. A connection carries one request and
 * one answer, each a line of JSON.
 */
import { chmod, rm } from "node:fs/promises";
import { createConnection, createServer, type Server, type Socket } from "node:net";
import { json } from "node:stream/consumers";
import { messageOf } from "../../../base/errors.ts";
import type { Logger } from "../../../base/ports.ts";
import type { ControlAnswer, ControlRequest } from "./unit-facts.ts";

const requestBytesMax = 4096;
const connectionsMax = 64;

/** Never rejects: units run without it, too. */
export async function openControlSocket(
  path: string,
  answer: (request: ControlRequest) => Promise<ControlAnswer>,
  logger: Logger,
): Promise<Server> {
  const server = createServer({ allowHalfOpen: true }, (socket) => void serve(socket, answer));
  server.maxConnections = connectionsMax;
  try {
    // Whoever has the lock of the directory may take the place of a socket that nobody listens to.
    await rm(path, { force: true });
    await new Promise<void>((resolve, reject) => server.once("error", reject).listen(path, resolve));
    await chmod(path, 0o600);
  } catch (error) {
    logger.warn(
      { path, problem: messageOf(error) },
      "failed to open control socket; systemctl cannot reach this agent",
    );
  }
  server.unref();
  return server;
}

async function serve(
  socket: Socket,
  answer: (request: ControlRequest) => Promise<ControlAnswer>,
): Promise<void> {
  // Who goes away before the answer has no more interest in it.
  socket.on("error", () => socket.destroy());
  try {
    const line = await firstLine(socket, requestBytesMax);
    socket.end(`${JSON.stringify(await answer(JSON.parse(line) as ControlRequest))}\n`);
  } catch (error) {
    socket.end(`${JSON.stringify({ ok: false, missing: false, problem: messageOf(error) })}\n`);
  }
}

/** What comes before the first newline or the end; empty if that is too much. */
async function firstLine(socket: Socket, bytesMax: number): Promise<string> {
  let text = "";
  for await (const chunk of socket.iterator({ destroyOnReturn: false })) {
    text += String(chunk);
    if (text.includes("\n") || text.length > bytesMax) break;
  }
  return text.length > bytesMax ? "" : text.split("\n")[0]!;
}

/** Asks the supervisor behind this socket. Rejects with node's error if nobody is there. */
export async function askSupervisor(path: string, request: ControlRequest): Promise<ControlAnswer> {
  const socket = createConnection(path);
  socket.write(`${JSON.stringify(request)}\n`);
  return (await json(socket)) as ControlAnswer;
}
