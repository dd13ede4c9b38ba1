/**
 * The unix socket on which the agent takes calls of the CNI plugin, for root alone. A connection is one call; forwarder.ts has its form, for the
 * plugin's small process writes it, and the full program does the same.
 */
import { chmod, mkdir, rm } from "node:fs/promises";
import { createConnection, createServer, type Server, type Socket } from "node:net";
import { dirname } from "node:path";
import { buffer } from "node:stream/consumers";
import { errnoOf } from "../../../base/errors.ts";
import type { Environment } from "../../core/cni/call.ts";
import type { CniReply } from "../../core/cni/reply.ts";

const headBytes = 16;
/** A configuration with the result of other plugins in it has a few kilobytes. */
const requestBytesMax = 4 * 1024 * 1024;
const connectionsMax = 512;
/** From the connection to the end of the request. */
const requestTimeoutMs = 10_000;
/** Calls under way when the agent stops have this long; their runtime then hears that it may try again. */
const drainMs = 3_000;

/** A call as it came to the plugin's process. */
export interface CniRequest {
  readonly environment: Environment;
  /** Standard input. */
  readonly input: string;
  /** The plugin's process, which may see paths that this one does not; null if it is this one. */
  readonly pid: number | null;
}

export class CallSocket {
  readonly #server: Server;
  readonly #connections = new Set<Socket>();

  private constructor(server: Server) {
    this.#server = server;
    server.on("connection", (socket) => {
      this.#connections.add(socket);
      socket.on("close", () => this.#connections.delete(socket));
    });
  }

  /** Throws if another agent listens there, or the path cannot be used. `answer` never rejects. */
  static async open(path: string, answer: (request: CniRequest) => Promise<CniReply>): Promise<CallSocket> {
    if (await isAnswered(path)) throw new Error("another agent is listening on this socket");
    const server = createServer({ allowHalfOpen: true }, (socket) => void serve(socket, answer));
    server.maxConnections = connectionsMax;
    // Nobody else may connect in the moment before the socket itself is closed to them.
    await mkdir(dirname(path), { recursive: true, mode: 0o700 });
    await rm(path, { force: true });
    const calls = new CallSocket(server);
    await new Promise<void>((resolve, reject) => server.once("error", reject).listen(path, resolve));
    await chmod(path, 0o600);
    server.unref();
    return calls;
  }

  /** Calls under way are answered, if that does not take long. */
  async close(): Promise<void> {
    const late = setTimeout(() => {
      for (const socket of this.#connections) socket.destroy();
    }, drainMs);
    await new Promise((resolve) => this.#server.close(resolve));
    clearTimeout(late);
  }
}

async function isAnswered(path: string): Promise<boolean> {
  return await new Promise((resolve) => {
    const socket = createConnection(path, () => {
      socket.destroy();
      resolve(true);
    });
    socket.on("error", () => resolve(false));
  });
}

async function serve(socket: Socket, answer: (request: CniRequest) => Promise<CniReply>): Promise<void> {
  socket.on("error", () => socket.destroy());
  socket.setTimeout(requestTimeoutMs, () => socket.destroy());
  const request = await receive(socket);
  if (!request) {
    socket.destroy();
    return;
  }
  socket.setTimeout(0);
  const { exitCode, output } = await answer(request);
  const status = Buffer.alloc(8);
  status.writeUInt32LE(exitCode);
  socket.end(Buffer.concat([status, Buffer.from(output)]));
}

/** Null for what is no call. */
async function receive(socket: Socket): Promise<CniRequest | null> {
  const chunks: Buffer[] = [];
  let length = 0;
  try {
    for await (const chunk of socket.iterator({ destroyOnReturn: false })) {
      chunks.push(chunk as Buffer);
      length += (chunk as Buffer).length;
      if (length > requestBytesMax) return null;
    }
  } catch {
    return null;
  }
  return decodeRequest(Buffer.concat(chunks));
}

function decodeRequest(bytes: Buffer): CniRequest | null {
  if (bytes.length < headBytes) return null;
  const end = headBytes + Number(bytes.readBigUInt64LE(0));
  if (end > bytes.length) return null;
  return {
    environment: parseEnvironment(bytes.subarray(headBytes, end)),
    input: bytes.toString("utf8", end),
    pid: bytes.readUInt32LE(8),
  };
}

/** Reads the form of /proc/PID/environ: each variable ends with a zero byte. */
export function parseEnvironment(bytes: Buffer): Environment {
  const pairs = bytes.toString("utf8").split("\0");
  return Object.fromEntries(
    pairs
      .filter((pair) => pair.includes("="))
      .map((pair) => [pair.slice(0, pair.indexOf("=")), pair.slice(pair.indexOf("=") + 1)]),
  );
}

/** Asks the agent behind the socket; null if there is none. Rejects if it went away before it answered. */
export async function askAgent(
  path: string,
  { environment, input, pid }: CniRequest,
): Promise<CniReply | null> {
  const socket = createConnection({ path, allowHalfOpen: true });
  try {
    await new Promise<void>((resolve, reject) => socket.once("connect", resolve).once("error", reject));
  } catch (error) {
    if (["ENOENT", "ECONNREFUSED"].includes(errnoOf(error) ?? "")) return null;
    throw error;
  }
  const variables = Buffer.from(
    Object.entries(environment)
      .map(([name, value]) => `${name}=${value}\0`)
      .join(""),
  );
  const head = Buffer.alloc(headBytes);
  head.writeUInt32LE(variables.length, 0);
  head.writeUInt32LE(pid ?? 0, 8);
  socket.end(Buffer.concat([head, variables, Buffer.from(input)]));
  const answer = await buffer(socket);
  if (answer.length < 8) throw new Error("the agent closed the connection without responding");
  return { exitCode: answer.readUInt32LE(0), output: answer.toString("utf8", 8) };
}
