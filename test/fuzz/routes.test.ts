/** Every documented route of a cluster made by `agent init`, with one bad value at a time: never status 500, and no crash. */
import { Agent, request } from "node:https";
import { text } from "node:stream/consumers";
import { test } from "tap";
import { newKeyPair } from "../../src/cluster/trust/host/ca.ts";
import { notBuilt } from "../support/built-agent.ts";
import { initializedCluster } from "../support/initialized.ts";

const texts = [
  "",
  " ",
  "..",
  "a/b",
  "__proto__",
  "\0",
  "\n",
  "é😀",
  "-1",
  "1e99",
  "x".repeat(300),
  "x".repeat(3000),
];
const values = [null, true, -1, 0.5, 1e18, 1e308, [], [null], {}, { toString: 1 }, "\ud800", ...texts];
const inUrl = [...texts.map(encodeURIComponent), "%", "%ff", "%ed%a0%80"];
const bodies = [
  "",
  "{",
  "null",
  "[]",
  "0",
  '"x"',
  '{"__proto__":{}}',
  "\xff",
  `${"[".repeat(2000)}${"]".repeat(2000)}`,
];
const types = ["text/plain", "application/x-www-form-urlencoded", "application/json; charset=x", ";"];
const large = "x".repeat(1_600_000);

/** A valid request to these would take the cluster apart, revoke this test's certificate, or wait without end. */
const skipped =
  /\/(leave|self|ca\/retire)$|\/v3\/(cluster\/member\/(add|update)|watch|lock\/lock|election\/(campaign|observe)|maintenance\/snapshot)/;

const creations = [
  ["POST", "/argosy/v1/secrets"],
  ["POST", "/argosy/v1/deploys"],
  ["PUT", "/fleet/v1/units/{name}"],
];

/** Copies of `value` with one part replaced or left out. */
function* variantsOf(value) {
  yield* values;
  if (typeof value === "string") yield large;
  if (typeof value !== "object" || value === null) return;
  for (const [name, part] of Object.entries(value)) {
    for (const variant of [undefined, ...variantsOf(part)])
      yield Array.isArray(value) ? value.with(name, variant) : { ...value, [name]: variant };
  }
}

function* requestsOf(template, { parameters, requestBody }) {
  const example = exampleOf(requestBody);
  const body = example && JSON.stringify(example);
  const pathWith = (bad, value) =>
    template.replace(/\{(\w+)\}/g, (_, name) => (name === bad ? value : usual(template)));
  const path = pathWith();
  for (const { name, in: place } of parameters) {
    for (const value of inUrl)
      yield { path: place === "path" ? pathWith(name, value) : `${path}?${name}=${value}`, body };
    if (place === "query") yield { path: `${path}?${name}=1&${name}=2`, body };
  }
  for (const body of bodies) yield { path, body };
  for (const type of types) yield { path, body: body ?? "{}", type };
  if (example) for (const variant of variantsOf(example)) yield { path, body: JSON.stringify(variant) };
}

function exampleOf(requestBody) {
  const example = Object.values(requestBody?.content ?? {})[0]?.example;
  return example?.publicKey ? { ...example, publicKey: newKeyPair().publicKey } : example;
}

const usual = (template) => (template.includes("/units/") ? "web.service" : "web");

test("bad input", { skip: notBuilt, timeout: 600_000 }, async (t) => {
  const { address, read, server } = await initializedCluster(t);
  // A server's certificate may use every route.
  const [ca, key] = ["ca", "host"].map((name) => read(`s1/tls/${name}.pem`));
  const agent = new Agent({ keepAlive: true, ca, key, cert: key });
  t.teardown(() => agent.destroy());
  const send = (method, { path, body = "", type = "application/json" }) =>
    new Promise((resolve) => {
      const headers = { "content-type": type, "content-length": Buffer.byteLength(body) };
      const sent = request(
        { host: address(1), port: 2379, agent, method, path, headers },
        async (response) => {
          const status = response.statusCode;
          // Streams do not end by themselves.
          if (status === 200 && !response.headers["content-length"] && !path.endsWith(".json"))
            sent.destroy();
          resolve({ status, text: await text(response).catch(() => "") });
        },
      );
      sent.on("error", () => resolve({ status: 0, text: "" })).end(body);
    });
  const { paths } = JSON.parse((await send("GET", { path: "/argosy/v1/openapi.json" })).text);
  const operations = Object.entries(paths)
    .filter(([template]) => !skipped.test(template))
    .flatMap(([template, item]) =>
      Object.entries(item).map(([method, operation]) => [method.toUpperCase(), template, operation]),
    );
  t.ok(operations.length > 100, `${operations.length} operations`);
  for (const [method, template, operation] of operations) {
    // Routes get further when their objects exist. The host runs no units.
    for (const [method, template] of creations) {
      const example = exampleOf(paths[template][method.toLowerCase()].requestBody);
      const body = JSON.stringify({ ...example, name: example.name && usual(template) });
      await send(method, { path: template.replace("{name}", usual(template)), body });
    }
    const failures = new Map();
    for (const each of requestsOf(template, operation)) {
      const { status, text } = await send(method, each);
      // The JSON gateway has etcd's statuses, and etcd gives some errors of locks, elections and passwords the gRPC code Unknown.
      const isAsInEtcd =
        /^\/v3\/(lock|election|auth)\//.test(template) && /etcdserver:|leader|password/.test(text);
      if (status >= 500 && !isAsInEtcd)
        failures.set(
          text.slice(0, 200),
          `${each.path} ${each.body}`.replace(/x{20,}/, (run) => `x*${run.length}`).slice(0, 300),
        );
    }
    t.strictSame([...failures], [], `${method} ${template}`);
  }
  t.equal((await send("GET", { path: "/version" })).status, 200, "the server still runs");
  t.notMatch(server.log, /"level":"error"/);
});
