/**
 * `node https-server.ts VERSION`: the replica of ingress.test.ts. It ignores SIGTERM, and echoes WebSocket messages. The version `broken`
 * fails its health check. Port 9090 has no route.
 */
import { createServer, type IncomingMessage, type ServerResponse } from "node:http";
import { WebSocketServer } from "ws";

const version = process.argv[2];
process.on("SIGTERM", () => {});

function respond(request: IncomingMessage, response: ServerResponse): void {
  const delayMs = Number(/ms=(\d+)/.exec(request.url)?.[1] ?? 0);
  response.statusCode = version === "broken" ? 500 : 200;
  const body = `${version} ${request.headers["x-forwarded-for"]} ${request.url}`;
  request.resume().on("end", () => setTimeout(() => response.end(body), delayMs));
}

const server = createServer(respond).listen(8080, "0.0.0.0");
new WebSocketServer({ server }).on("connection", (socket) =>
  socket.on("message", (data) => socket.send(data)).on("error", () => {}),
);
createServer(respond).listen(9090, "0.0.0.0");
