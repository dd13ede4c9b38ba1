/** The socket through which HAProxy asks whether it may send a response (../core/gate.ts). Each connection carries one line. */
import { once } from "node:events";
import { existsSync, writeFileSync } from "node:fs";
import { chmod, chown, rename } from "node:fs/promises";
import { createServer, type Server, type Socket } from "node:net";
import { gateLineBytesMax, type HeldResponse, parseGateLine } from "../core/gate.ts";
import { proxyFiles } from "../core/names.ts";
import { proxyUid } from "../core/unit.ts";
import type { RunDirectory } from "./run-directory.ts";

export interface GateHandlers {
  confirm(response: HeldResponse, signal: AbortSignal): Promise<boolean>;
  noteBypass(project: string): void;
}

/** More than may wait, so that the excess is rejected instead of reconnecting. */
const connectionsMax = 10_000;
/** Longer than any wait. */
const connectionMsMax = 60_000;
const containerLabel = "system_u:system_r:container_t:s0";

export class GateSocket {
  readonly #handlers: GateHandlers;
  readonly #server: Server;
  readonly #connections = new Map<Socket, AbortController>();

  constructor(handlers: GateHandlers) {
    this.#handlers = handlers;
    this.#server = createServer((socket) => this.#accept(socket));
    this.#server.maxConnections = connectionsMax;
    // A failed accept closes one connection, and HAProxy connects again.
    this.#server.on("error", () => {});
  }

  /** The socket is not in the directory that HAProxy can write to, where a symbolic link could redirect `chown`. */
  async listen(files: RunDirectory): Promise<void> {
    const path = `${files.path}/${proxyFiles.gateSocket}`;
    await files.remove(`${proxyFiles.gateSocket}.new`);
    labelNewSockets(containerLabel);
    this.#server.listen({ path: `${path}.new`, backlog: connectionsMax });
    labelNewSockets("\n");
    await once(this.#server, "listening");
    await chown(`${path}.new`, 0, proxyUid);
    await chmod(`${path}.new`, 0o660);
    await rename(`${path}.new`, path);
  }

  /** The responses that wait go on with the next agent. */
  close(): void {
    this.#server.close();
    for (const [socket, closed] of this.#connections) {
      closed.abort();
      socket.destroy();
    }
  }

  #accept(socket: Socket): void {
    const closed = new AbortController();
    this.#connections.set(socket, closed);
    socket.setTimeout(connectionMsMax, () => socket.destroy());
    socket.on("error", () => {});
    socket.on("close", () => {
      if (this.#connections.delete(socket)) closed.abort();
    });
    let line = "";
    socket.on("data", (chunk: Buffer) => {
      if (socket.bytesRead > gateLineBytesMax || line.endsWith("\n")) return void socket.destroy();
      line += chunk.toString("latin1");
      if (line.endsWith("\n")) void this.#respond(line, socket, closed.signal);
    });
  }

  async #respond(text: string, socket: Socket, signal: AbortSignal): Promise<void> {
    const line = parseGateLine(text);
    if (line?.type === "open") this.#handlers.noteBypass(line.project);
    const isConfirmed =
      line?.type === "response" ? await this.#handlers.confirm(line, signal) : line !== null;
    this.#connections.delete(socket);
    if (!signal.aborted) socket.end(isConfirmed ? "yes\n" : "no\n");
  }
}

/** SELinux lets a confined proxy connect only to sockets with a container's label. A newline resets it (proc_pid_attr(5)). */
function labelNewSockets(label: string): void {
  if (!existsSync("/sys/fs/selinux/enforce")) return;
  try {
    writeFileSync("/proc/thread-self/attr/sockcreate", label);
  } catch {
    // The policy has no such type, so it confines no container either.
  }
}
