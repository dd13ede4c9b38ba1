/**
 * `node failover-client.ts NAME ADDRESS INTERVAL_MS` posts numbered rows over HTTPS, each once and on a new connection. It prints the number and the
 * time of each row when it is sent, and again when it is acknowledged.
 */
import { writeSync } from "node:fs";
import { request } from "node:https";
import process from "node:process";
import { createSecureContext } from "node:tls";

const timeoutMs = 30_000;

const [name, host, intervalMs] = process.argv.slice(2);
const secureContext = createSecureContext();
const options = {
  host,
  servername: name,
  headers: { host: name },
  method: "POST",
  agent: false,
  secureContext,
};
let next = 1;

setInterval(() => {
  const row = next++;
  writeSync(1, `sent ${row} ${Date.now()}\n`);
  request({ ...options, path: `/${row}`, signal: AbortSignal.timeout(timeoutMs) }, (response) => {
    if (response.resume().statusCode === 201) writeSync(1, `${row} ${Date.now()}\n`);
  })
    .on("error", () => {})
    .end();
}, Number(intervalMs));
