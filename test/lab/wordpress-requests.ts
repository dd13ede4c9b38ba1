/** Requests to examples/wordpress on one host. Each rejects unless WordPress has confirmed it. */
import { once } from "node:events";
import { request } from "node:https";
import { text } from "node:stream/consumers";

const string = (value) => `<value><string>${value}</string></value>`;
const struct = (fields) =>
  `<value><struct>${Object.entries(fields)
    .map(([name, value]) => `<member><name>${name}</name>${value}</member>`)
    .join("")}</struct></value>`;

async function send(host, { body, expected, timeoutMs, ...more }) {
  const options = {
    host,
    servername: "blog.internal",
    headers: { host: "blog.internal" },
    rejectUnauthorized: false,
    agent: false,
    signal: AbortSignal.timeout(timeoutMs),
    ...more,
  };
  const [response] = await once(request(options).end(body), "response");
  const result = await text(response);
  if (!result.includes(expected)) throw new Error(`status ${response.statusCode}: ${result.slice(0, 300)}`);
}

function call(host, method, fields, timeoutMs) {
  const params = [string(1), string("a"), string("b"), struct(fields)].map(
    (each) => `<param>${each}</param>`,
  );
  const body = `<?xml version="1.0"?><methodCall><methodName>${method}</methodName><params>${params.join("")}</params></methodCall>`;
  return send(host, { method: "POST", path: "/xmlrpc.php", body, expected: "<params>", timeoutMs });
}

export function read(host, _title, timeoutMs) {
  return send(host, { path: "/wp-login.php", expected: "Harbour", timeoutMs });
}

export function upload(host, title, timeoutMs) {
  const bits = `<value><base64>${Buffer.from(title).toString("base64")}</base64></value>`;
  return call(
    host,
    "wp.uploadFile",
    { name: string(`${title}.txt`), type: string("text/plain"), bits },
    timeoutMs,
  );
}

export function post(host, title, timeoutMs) {
  return call(host, "wp.newPost", { post_title: string(title), post_status: string("publish") }, timeoutMs);
}
