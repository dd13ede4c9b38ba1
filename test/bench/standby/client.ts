/** `node client.ts IP PATH PER_SECOND`: posts at that rate without waiting for responses, and prints a line for each. SIGTERM ends it. */
import { request } from "node:http";

const [host, path, rate] = process.argv.slice(2);
let serial = 0;

function post(): void {
  const id = `${Date.now()}-${++serial}`;
  const [sentAt, start] = [Date.now(), performance.now()];
  const print = (status: number) =>
    console.log(JSON.stringify({ id, status, sentAt, ms: performance.now() - start }));
  request({ host, method: "POST", path: `${path}/${id}`, headers: { host: "bench.test" } }, (response) =>
    response.resume().on("close", () => print(response.complete ? response.statusCode : 0)),
  )
    .on("error", () => print(0))
    .end();
}

const timer = setInterval(post, 1000 / Number(rate));
process.on("SIGTERM", () => clearInterval(timer));
