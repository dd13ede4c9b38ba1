/** HTTP checks against servers that treat Host and X-Forwarded-Proto as web frameworks do. */
import { once } from "node:events";
import { createServer } from "node:http";
import { test } from "tap";
import { checkHealth, checkPrimary } from "../../../../../src/apps/replicas/driver/host/checks.ts";

const site =
  ({ hosts = /^shop\.test$/, rejection = 400, trustsProxy = true, view = () => [200] } = {}) =>
  ({ headers, url }) => {
    if (!hosts.test(headers.host)) return [rejection];
    const isSecure = trustsProxy && headers["x-forwarded-proto"] === "https";
    return isSecure ? view(url) : [301, { location: `https://${headers.host}${url}` }];
  };
const open = (status) => site({ hosts: /./, view: () => [status] });

async function replica(t, respond, { routes = ["other.test", "shop.test"], verifiesRedirects = true } = {}) {
  const seen = [];
  const server = createServer((request, response) => {
    seen.push(request.headers.host);
    response.writeHead(...respond(request)).end();
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  t.teardown(() => server.close());
  const probe = { type: "http", port: server.address().port, path: "/up" };
  const health = { probe, timeoutMs: 60_000 };
  const unit = { options: [], settings: { service: "web.shop", health, primary: probe } };
  const value = JSON.stringify({ spec: { routes: routes.map((host) => ({ host, port: probe.port })) } });
  const records = new Map([["versions/web.shop/0", { value }]]);
  const host = { cluster: { registry: { records } } };
  const state = { verifiesRedirects, remember: (knownHost) => Object.assign(state, { knownHost }) };
  return {
    seen,
    records,
    health: async () => (await checkHealth(unit, health, null, host, state))?.problem ?? "passed",
    primary: async () => (await checkPrimary(unit, null, host, state))?.problem ?? "passed",
  };
}

for (const [name, respond, expected, options] of [
  ["Django", site(), "passed"],
  ["Rails", site({ rejection: 403 }), "passed"],
  ["a virtual host", site({ rejection: 404 }), "passed"],
  ["a wildcard route", site({ hosts: /^\w+\.shop\.test$/ }), "passed", { routes: ["*.shop.test"] }],
  ["only localhost", site({ hosts: /^localhost$/ }), "passed", { routes: [] }],
  ["only the service's name", site({ hosts: /^web$/ }), "passed", { routes: [] }],
  ["only the address", ({ headers }) => [/^127/.test(headers.host) ? 200 : 500], "passed"],
  ["a login page", site({ view: () => [302, { location: "https://shop.test/login" }] }), "passed"],
  ["a server that only redirects", site({ hosts: /./, trustsProxy: false }), "passed"],
  ["no page behind a redirect", open(404), "passed"],
  [
    "an error only for the address",
    (request) => open(/^127/.test(request.headers.host) ? 500 : 200)(request),
    "passed",
  ],
  ["an error behind a redirect", open(500), /returned 500/],
  ["the same in a replica of an earlier release", open(500), "passed", { verifiesRedirects: false }],
  ["a broken site", site({ view: () => [500] }), /returned 500 for shop.test/],
  [
    "a missing slash",
    site({ view: (url) => (url === "/up" ? [301, { location: "/up/" }] : [500]) }),
    /returned 500/,
  ],
  ["a redirect loop", site({ trustsProxy: false }), /redirects to HTTPS.*SECURE_PROXY_SSL_HEADER/],
  ["no known name", site(), /returned 400.*Host header localhost.*ALLOWED_HOSTS/, { routes: [] }],
])
  test(name, async (t) => {
    const { health } = await replica(t, respond, options);
    t.match([await health(), await health()], [expected, expected]);
  });

test("later checks send one request, and do not need the store", async (t) => {
  let status = 503;
  const { primary, health, seen, records } = await replica(t, site({ view: () => [status] }));
  t.match(await primary(), /returned 503/);
  records.clear();
  seen.length = 0;
  t.match(await primary(), /returned 503/);
  t.match(await health(), /returned 503/);
  status = 200;
  t.same([await primary(), await health()], ["passed", "passed"]);
  t.same(seen, Array(4).fill("shop.test"));
});
