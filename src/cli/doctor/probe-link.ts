/** Connects to a port of another host, and reads that host's time from the Date header of a client port. */
import { once } from "node:events";
import { connect, type Socket } from "node:net";
import { type ConnectionOptions, connect as connectTls } from "node:tls";
import { errnoOf } from "../../base/errors.ts";
import { firstRequest } from "../../host/outgoing/connect.ts";
import type { LinkProbe } from "./core/facts.ts";

export interface LinkTarget extends Pick<LinkProbe, "host" | "kind"> {
  readonly url: URL;
}

/** The kernel accepts the connection, but the response needs the agent, which may be busy. */
const timeoutMs = { connect: 3000, response: 8000 } as const;
const reasons: Readonly<Record<string, string>> = {
  ECONNREFUSED: "connection refused",
  EHOSTUNREACH: "no route to host",
  ENETUNREACH: "network is unreachable",
  ENOTFOUND: "unknown host name",
  ABORT_ERR: `no response within ${timeoutMs.connect / 1000} s`,
};

export async function probeLink({ host, kind, url }: LinkTarget, tls: ConnectionOptions): Promise<LinkProbe> {
  const isTls = url.protocol === "https:";
  const place = { host: url.hostname.replace(/^\[|\]$/g, ""), port: Number(url.port) || (isTls ? 443 : 80) };
  const target = { host, kind, address: `${url.hostname}:${place.port}` };
  // `once` and the request report its errors.
  const socket = connect(place).on("error", () => {});
  try {
    await once(socket, "connect", { signal: AbortSignal.timeout(timeoutMs.connect) });
    if (kind === "peer") return { ...target, error: null, time: null };
    // Not verified, because a wrong clock makes certificates invalid. The request holds no secret.
    const stream = isTls ? connectTls({ ...tls, socket, rejectUnauthorized: false }) : socket;
    return {
      ...target,
      error: null,
      time: await readTime(stream, url, AbortSignal.timeout(timeoutMs.response)),
    };
  } catch (error) {
    const code = errnoOf(error) ?? "connection failed";
    return { ...target, error: reasons[code] ?? code, time: null };
  } finally {
    socket.destroy();
  }
}

function readTime(socket: Socket, url: URL, signal: AbortSignal): Promise<LinkProbe["time"]> {
  return new Promise((resolve) => {
    const sent = Date.now();
    const options = { path: "/version", headers: { host: url.host }, signal };
    firstRequest(socket, options)
      .on("response", (response) => {
        const date = Date.parse(response.headers.date ?? "");
        response.destroy();
        resolve(Number.isNaN(date) ? null : { date, sent, received: Date.now() });
      })
      .on("error", () => resolve(null))
      .end();
  });
}
