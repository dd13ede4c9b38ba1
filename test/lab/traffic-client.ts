/**
 * `node traffic-client.ts LOG INTERVAL_MS URL...`: requests the URLs in turn at a fixed rate, and appends each outcome to LOG. Every
 * HTTP request has its own DNS lookup and connection, and is not retried. All `udp:` requests share one socket, and so one
 * conntrack entry.
 */
import { createSocket } from "node:dgram";
import { lookup } from "node:dns/promises";
import { once } from "node:events";
import { appendFileSync } from "node:fs";
import { get, type IncomingMessage } from "node:http";
import { text } from "node:stream/consumers";

export interface Outcome {
  /** Counts from 0 in the order of `startedAt`. The log is in the order of completion. */
  readonly serial: number;
  readonly url: string;
  readonly startedAt: number;
  readonly ms: number;
  /** The time of the TCP handshake. It is counted in intervals, so a stall of this process does not add to it. */
  readonly connectMs?: number;
  readonly body?: string;
  readonly error?: string;
}

const [log, intervalMs, ...urls] = process.argv.slice(2);
const timeoutMs = 5000;
let count = 0;

const socket = createSocket("udp4", (message) => {
  const [serial, version] = String(message).split(" ");
  socket.emit(`reply ${serial}`, version);
}).setMaxListeners(0);

async function requestUdp(url: URL, serial: number): Promise<Partial<Outcome>> {
  socket.send(String(serial), Number(url.port), url.hostname);
  const [body] = await once(socket, `reply ${serial}`, { signal: AbortSignal.timeout(timeoutMs) });
  return { body };
}

async function requestHttp({ hostname, port, pathname: path }: URL): Promise<Partial<Outcome>> {
  // The resolver has its own time limit, and waits for a restarting agent.
  const { address: host } = await lookup(hostname);
  const countBefore = count;
  let connectMs = 0;
  const response = await new Promise<IncomingMessage>((resolve, reject) => {
    const request = get({ host, port, path, agent: false, signal: AbortSignal.timeout(timeoutMs) }, resolve);
    request.on("error", reject).on("socket", (connection) =>
      connection.on("connect", () => {
        connectMs = (count - countBefore) * Number(intervalMs);
      }),
    );
  });
  const body = await text(response);
  if (response.statusCode !== 200) throw new Error(`status ${response.statusCode}`);
  return { body, connectMs };
}

setInterval(async () => {
  const serial = count++;
  const url = urls[serial % urls.length];
  const startedAt = Date.now();
  const request = url.startsWith("udp:") ? requestUdp : requestHttp;
  const result = await request(new URL(url), serial).catch((error) => ({ error: error.message }));
  const outcome: Outcome = { serial, url, startedAt, ms: Date.now() - startedAt, ...result };
  appendFileSync(log, `${JSON.stringify(outcome)}\n`);
}, Number(intervalMs));
