/** Opens the WebSocket of a session, for the CLI and for a server that passes one on. */
import { connect } from "node:net";
import type { ConnectionOptions } from "node:tls";
import { WebSocket } from "ws";
import { readText } from "../../../../host/agent-client.ts";
import { sessionProtocol } from "../core/protocol.ts";
import { Link, socketOptions } from "./link.ts";

export interface Destination {
  readonly url: URL;
  readonly socketPath?: string | undefined;
  readonly tls: ConnectionOptions | undefined;
  readonly authorization?: string | undefined;
}

/** An HTTP response in place of the WebSocket. */
export interface Rejection {
  readonly status: number;
  readonly text: string;
}

const handshakeMs = 10_000;
const rejectionBytesMax = 16 * 1024;

/** Rejects with Node's error if the agent cannot be reached. */
export function dial(
  { url, socketPath, tls, authorization }: Destination,
  silenceMs: number,
): Promise<Link | Rejection> {
  return new Promise((resolve, reject) => {
    const socket = new WebSocket(url, sessionProtocol, {
      ...(tls as object),
      ...socketOptions,
      ...(socketPath && { createConnection: () => connect(socketPath) }),
      // A mask protects proxies from a web page's chosen bytes (RFC 6455, 10.3). With zeros, both ends skip the work.
      generateMask: (mask) => void mask.fill(0),
      headers: authorization ? { authorization } : {},
    });
    const timer = setTimeout(() => {
      reject(new DOMException(`no response within ${handshakeMs / 1000} s`, "TimeoutError"));
      socket.terminate();
    }, handshakeMs);
    socket.on("error", reject).on("close", () => clearTimeout(timer));
    socket.on("open", () => {
      clearTimeout(timer);
      resolve(new Link(socket, { silenceMs }));
    });
    socket.on("unexpected-response", async (_request, response) => {
      const text = await readText(response, rejectionBytesMax).catch(() => "");
      resolve({ status: response.statusCode ?? 0, text });
      socket.terminate();
    });
  });
}
