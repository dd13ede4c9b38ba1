/**
 * `node https-client.ts LOG NAME KINDS ADDRESS...`: sends requests for NAME to the addresses in turn, and logs them as traffic-client.ts
 * does. KINDS lists `h1`, `h2` and `ws`. Connections are kept alive, and no request is repeated, except one that crossed a GOAWAY
 * frame (RFC 9113, section 8.7), once. A WebSocket is never opened again. The kind `h1-busy` leaves no connection idle, and `h1-close`
 * opens one for each request.
 */
import { once } from "node:events";
import { appendFileSync } from "node:fs";
import { type ClientHttp2Session, connect } from "node:http2";
import { Agent, request } from "node:https";
import { text } from "node:stream/consumers";
import { WebSocket } from "ws";

const [log, name, kinds, ...addresses] = process.argv.slice(2);
const intervalMs = 25;
const timeoutMs = 30_000;

function checked(status: number, body: string): string {
  if (status !== 200) throw new Error(`status ${status}: ${body.slice(0, 60)}`);
  return body;
}

const overHttp1 = (agent: Agent) => (host: string) => async (method: string, path: string) => {
  const options = { host, servername: name, headers: { host: name }, method, path, agent };
  const sent = request({ ...options, signal: AbortSignal.timeout(timeoutMs) });
  const [response] = await once(sent.end(method === "POST" ? "data" : undefined), "response");
  return checked(response.statusCode, await text(response));
};

const senders = {
  h1: overHttp1(new Agent({ keepAlive: true })),
  "h1-busy": overHttp1(new Agent({ keepAlive: true, scheduling: "fifo" })),
  "h1-close": overHttp1(new Agent()),
  h2(host: string) {
    let session: ClientHttp2Session;
    return async function send(method: string, path: string, isRepeat = false): Promise<string> {
      if (!session || session.closed || session.destroyed)
        session = connect(`https://${host}`, { servername: name }).on("error", () => {});
      const headers = { ":method": method, ":path": path, ":authority": name };
      const signal = AbortSignal.timeout(timeoutMs);
      const used = session;
      const stream = used.request(headers, { signal });
      if (method === "POST") stream.end("data");
      try {
        // A stream that the server cancels closes without an error.
        const [response] = await once(stream, "response", { signal });
        return checked(response[":status"], await text(stream));
      } catch (error) {
        if (/REFUSED_STREAM/.test(error.message) && used.closed && !isRepeat) return send(method, path, true);
        throw error;
      }
    };
  },
  ws(host: string) {
    const socket = new WebSocket(`wss://${host}/`, { servername: name, headers: { host: name } });
    const opened = once(socket, "open", { signal: AbortSignal.timeout(timeoutMs) });
    socket.setMaxListeners(0);
    return async () => {
      await opened;
      if (socket.readyState !== WebSocket.OPEN) throw new Error("the WebSocket is closed");
      socket.send("echo");
      return String((await once(socket, "message", { signal: AbortSignal.timeout(timeoutMs) }))[0]);
    };
  },
};

const targets = kinds
  .split(",")
  .flatMap((kind) => addresses.map((host) => ({ url: `${kind}://${host}`, send: senders[kind](host) })));
const requests = [
  ["GET", "/"],
  ["POST", "/"],
  ["GET", "/?ms=300"],
];
let count = 0;

setInterval(async () => {
  const [serial, startedAt] = [count++, Date.now()];
  const { url, send } = targets[serial % targets.length];
  const result = await send(...requests[Math.floor(serial / targets.length) % requests.length]).then(
    (body) => ({ body }),
    (error) => ({ error: error.message }),
  );
  appendFileSync(
    log,
    `${JSON.stringify({ serial, url, startedAt, ms: Date.now() - startedAt, ...result })}\n`,
  );
}, intervalMs);
