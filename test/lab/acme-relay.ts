/**
 * `node acme-relay.ts CERTIFICATE KEY PORT PEBBLE_PORT HOLD_FILE`: passes requests on to Pebble. While HOLD_FILE exists, it keeps the
 * response to a finalization, and creates HOLD_FILE.reached: the CA has then issued a certificate that the cluster does not know of.
 */
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { createServer, request } from "node:https";

const [certificate, key, port, pebblePort, hold] = process.argv.slice(2);

createServer({ cert: readFileSync(certificate), key: readFileSync(key) }, (incoming, outgoing) => {
  const { method, url: path, headers } = incoming;
  const options = { host: "127.0.0.1", port: pebblePort, method, path, headers, rejectUnauthorized: false };
  const passed = request(options, (response) => {
    if (path.includes("finalize") && existsSync(hold)) writeFileSync(`${hold}.reached`, "");
    else response.pipe(outgoing.writeHead(response.statusCode, response.headers));
  });
  incoming.pipe(passed).on("error", () => outgoing.destroy());
}).listen(Number(port));
