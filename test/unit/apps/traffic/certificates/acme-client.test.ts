/** The ACME client against a mock CA with faults that Pebble lacks. */
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { createServer } from "node:https";
import { text } from "node:stream/consumers";
import { test } from "tap";
import { acmeSettingsOf } from "../../../../../src/apps/traffic/certificates/core/plan.ts";
import { AcmeClient } from "../../../../../src/apps/traffic/certificates/shell/acme-client.ts";
import { pki } from "../../../../../src/apps/traffic/certificates/shell/pki.ts";
import { systemClock } from "../../../../../src/host/clock.ts";
import { authority, loopback } from "../../../../support/certificates.ts";

const host = "a.example.com";
const problem = (status: number, type: string, headers = {}, detail = "") => [
  status,
  { type: `urn:ietf:params:acme:error:${type}`, detail },
  headers,
];

/** `script` has the next responses of each path. A function takes over the response. */
async function mockCa(t) {
  const tls = authority(t);
  const { certificatePem: cert, keyPem: key } = tls.issue("ca-server", { hosts: loopback }).certificate;
  const script = {};
  const requests = [];
  const server = createServer({ cert, key }, async (request, response) => {
    const jws = JSON.parse((await text(request)) || "{}");
    const [header, payload] = [jws.protected, jws.payload].map(
      (part) => part && JSON.parse(Buffer.from(part, "base64url")),
    );
    requests.push({ path: request.url, header, payload });
    const next = script[request.url]?.shift() ?? usual[request.url] ?? [404, {}];
    if (typeof next === "function") return next(response);
    const [status, body, headers] = next;
    response
      .writeHead(status, { "replay-nonce": `n${requests.length}`, ...headers })
      .end(JSON.stringify(body));
  }).listen(0, "127.0.0.1");
  await once(server, "listening");
  t.teardown(() => server.close().closeAllConnections());
  const base = `https://127.0.0.1:${server.address().port}`;
  const usual = {
    "/dir": [
      200,
      {
        newNonce: `${base}/nonce`,
        newAccount: `${base}/account`,
        newOrder: `${base}/new`,
        renewalInfo: `${base}/ari/`,
      },
    ],
    "/nonce": [200],
    "/account": [200, {}, { location: `${base}/account/1` }],
    "/new": [201, {}, { location: `${base}/order` }],
  };
  const client = (more = {}, timeoutMs?) => {
    const settings = acmeSettingsOf({
      acmeDirectory: `${base}/dir`,
      acmeRoots: readFileSync(tls.ca, "utf8"),
      ...more,
    });
    return new AcmeClient(
      { settings, accountKey: pki.newKey(), signal: new AbortController().signal, timeoutMs },
      systemClock,
    );
  };
  return { script, base, client, sent: (path) => requests.filter((each) => each.path === path) };
}

test("a directory that is unusable", async (t) => {
  const { script, client } = await mockCa(t);
  for (const [response, message, timeoutMs] of [
    [[200, "<html>"], /no https URL for new accounts/],
    [[200, { newAccount: "http://127.0.0.1/account" }], /no https URL/],
    [[200, "x".repeat(300_000)], /more than 256 KiB/],
    [[502, "<html>"], /status 502/],
    [(each) => each.destroy(), /cannot reach the CA .*ECONNRESET/],
    [(each) => each.write("{"), /no response within/, 300],
  ]) {
    script["/dir"] = [response];
    await t.rejects(client({}, timeoutMs).register(), { message, code: "certificates.unavailable" });
  }
  await t.rejects(client({ acmeRoots: undefined }).register(), { message: /--acme-roots/ });
});

test("orders", async (t) => {
  const { script, base, client, sent } = await mockCa(t);
  const acme = client({ acmeProfile: "shortlived" });
  await acme.register();
  script["/new"] = [
    problem(400, "badNonce", { "replay-nonce": "fresh" }),
    problem(400, "accountDoesNotExist"),
    problem(409, "alreadyReplaced"),
  ];
  script["/account"] = [problem(400, "accountDoesNotExist")];
  t.equal(await acme.newOrder(host, "a.b"), `${base}/order`);
  t.equal(sent("/new")[1].header.nonce, "fresh");
  t.match(
    sent("/account").at(-1).payload,
    { termsOfServiceAgreed: true },
    "a forgotten account is created again",
  );
  t.strictSame(
    sent("/new").map(({ payload }) => payload.replaces),
    ["a.b", "a.b", "a.b", undefined],
  );
  t.equal(sent("/new")[3].payload.profile, "shortlived");

  const date = { date: "Mon, 01 Jan 2001 00:00:00 GMT", "retry-after": "Mon, 01 Jan 2001 00:01:00 GMT" };
  for (const [response, detail] of [
    [
      problem(429, "rateLimited", { "retry-after": "90" }, "too many certificates"),
      { retryAfterMs: 90_000, isAccountWide: false },
    ],
    [
      problem(429, "rateLimited", date, "too many new orders (300)"),
      { retryAfterMs: 60_000, isAccountWide: true },
    ],
    [[503, {}, { "retry-after": "soon" }], { retryAfterMs: undefined, code: "certificates.unavailable" }],
    [problem(400, "rejectedIdentifier"), { code: "certificates.rejected" }],
  ]) {
    script["/new"] = [response];
    t.has((await acme.newOrder(host).catch((error) => error)).detail, detail);
  }
  script["/new"] = Array(20).fill(problem(400, "badNonce"));
  await t.rejects(acme.newOrder(host), { message: /badNonce/ }, "nonces are not retried for ever");

  const error = problem(403, "unauthorized", {}, 'Invalid\x1b response: "PRIVATE"')[1];
  script["/order"] = [[200, { status: "invalid", authorizations: [`${base}/authz`] }]];
  script["/authz"] = [[200, { status: "invalid", challenges: [null, { type: "http-01", error }] }]];
  await t.rejects(acme.complete({ url: `${base}/order`, host, challenge: "http-01" }), {
    message: /could not validate a.example.com \(unauthorized: Invalid\\u001b response\); check/,
  });
});

test("renewal information", async (t) => {
  const { script, client } = await mockCa(t);
  const [start, end] = ["2030-01-01T00:00:00Z", "2030-01-02T00:00:00Z"];
  script["/ari/a.b"] = [
    [200, { suggestedWindow: { start, end } }, { "retry-after": "21600" }],
    [200, { suggestedWindow: { start: end, end: start } }],
  ];
  t.strictSame(await client().renewalInfo("a.b"), {
    window: [Date.parse(start), Date.parse(end)],
    retryAfterMs: 21_600_000,
  });
  await t.rejects(client().renewalInfo("a.b"), { message: /invalid renewal window/ });
});
