/**
 * `node traffic-server.ts VERSION`: the replica of reach.test.ts, on HTTP port 8080 and UDP port 9090. It has no SIGTERM handler, so
 * a request that is still open when the replica stops fails. The version `broken` listens, but answers with status 500.
 */
import { createSocket } from "node:dgram";
import { createServer } from "node:http";

const version = process.argv[2];
const slowMs = 700;

createServer((request, response) => {
  const body = `${version} ${request.socket.remoteAddress}`;
  response.statusCode = version === "broken" ? 500 : 200;
  setTimeout(() => response.end(body), request.url === "/slow" ? slowMs : 0);
}).listen(8080, "0.0.0.0");

const socket = createSocket("udp4", (message, { port, address }) =>
  socket.send(`${message} ${version}`, port, address),
).bind(9090);
