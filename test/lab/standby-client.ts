/**
 * `node standby-client.ts LOG INTERVAL_MS IP...`: uploads a file to WordPress and then publishes a post that names it, again and again.
 * It appends each post that was acknowledged to LOG, and tries the next host after a failure.
 */
import { once } from "node:events";
import { appendFileSync } from "node:fs";
import { request } from "node:https";
import { text } from "node:stream/consumers";
import { setTimeout } from "node:timers/promises";

const [log, intervalMs, ...addresses] = process.argv.slice(2);
const string = (value) => `<value><string>${value}</string></value>`;
const struct = (fields) =>
  `<value><struct>${Object.entries(fields)
    .map(([name, value]) => `<member><name>${name}</name>${value}</member>`)
    .join("")}</struct></value>`;

async function call(host, method, fields) {
  const params = [string(1), string("a"), string("b"), struct(fields)].map(
    (each) => `<param>${each}</param>`,
  );
  const options = {
    host,
    servername: "blog.internal",
    headers: { host: "blog.internal" },
    method: "POST",
    path: "/xmlrpc.php",
    rejectUnauthorized: false,
    agent: false,
    signal: AbortSignal.timeout(5000),
  };
  const body = `<?xml version="1.0"?><methodCall><methodName>${method}</methodName><params>${params.join("")}</params></methodCall>`;
  const [response] = await once(request(options).end(body), "response");
  const result = await text(response);
  if (!result.includes("<params>")) throw new Error(`status ${response.statusCode}: ${result.slice(0, 300)}`);
}

for (let serial = 1, turn = 0; ; serial++) {
  const [title, host, startedAt] = [`post${serial}`, addresses[turn % addresses.length], Date.now()];
  const bits = `<value><base64>${Buffer.from(title).toString("base64")}</base64></value>`;
  try {
    await call(host, "wp.uploadFile", { name: string(`${title}.txt`), type: string("text/plain"), bits });
    await call(host, "wp.newPost", { post_title: string(title), post_status: string("publish") });
    appendFileSync(log, `${JSON.stringify({ title, startedAt, endedAt: Date.now() })}\n`);
  } catch (error) {
    console.log(`${title} on ${host}: ${error.message}`);
    turn++;
  }
  await setTimeout(Number(intervalMs));
}
