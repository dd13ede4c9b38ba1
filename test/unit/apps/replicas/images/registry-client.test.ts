/** The registry client against a mock: logins, tokens, redirects, rejections, and podman's settings. */
import { readFileSync } from "node:fs";
import { connect } from "node:net";
import { test } from "tap";
import { digestOf } from "../../../../../src/apps/replicas/images/shell/content-store.ts";
import { HostSettings } from "../../../../../src/apps/replicas/images/shell/host-settings.ts";
import { RegistryClient } from "../../../../../src/apps/replicas/images/shell/registry-client.ts";
import { parseImage } from "../../../../../src/apps/spec/model/image.ts";
import { proxyFor } from "../../../../../src/host/outgoing/proxy-variables.ts";
import { authority, loopback } from "../../../../support/certificates.ts";
import { freePort } from "../../../../support/ports.ts";
import { until } from "../../../../support/until.ts";
import {
  directoryWith,
  type Handler,
  inTurn,
  listen,
  sampleImage,
  serving,
  status,
} from "./mock-registry.ts";

const { manifest, digest } = sampleImage();
const good = serving(manifest);
const login = { username: "ann", password: "p:ß w" };
const encoded = Buffer.from("ann:p:ß w").toString("base64");
const basic = `Basic ${encoded}`;
const never = new AbortController().signal;
const conf = "etc/containers/registries.conf";
const insecure = (host: string) => `[[registry]]\nlocation = "${host}"\ninsecure = true\n`;

const cleanups: (() => void)[] = [];
const issuer = authority({ teardown: (cleanup) => void cleanups.push(cleanup) });
const { certificatePem: cert, keyPem: key } = issuer.issue("registry", { hosts: loopback }).certificate;
const ca = readFileSync(issuer.ca);
for (const cleanup of cleanups) cleanup();

/** Every registry of the client has the login, unless `logins` lists them. */
function clientOf(t, files, { logins = null, environment = {}, silenceMs = 240_000 } = {}) {
  const settings = new HostSettings(directoryWith(t, files), environment);
  const loginFor = async ({ registry }) => (!logins || logins.includes(registry) ? login : null);
  const client = new RegistryClient({ settings, loginFor, silenceMs });
  const resolve = (image: string, { isStored = false, signal = never } = {}) =>
    client.resolve(parseImage(image)!, async () => isStored, signal);
  return { client, resolve };
}

async function secure(t, handler: Handler, options = {}, files = (_host: string) => ({})) {
  const mock = await listen(t, handler, { cert, key });
  const trusted = { [`etc/containers/certs.d/${mock.host}/ca.crt`]: ca, ...files(mock.host) };
  return { ...mock, ...clientOf(t, trusted, options), image: `${mock.host}/team/app:1` };
}

function guarded(challenge: string, expected: () => string, handler = good): Handler {
  const reject = status(401, { "www-authenticate": challenge });
  return (request, response) =>
    (request.headers.authorization === expected() ? handler : reject)(request, response);
}
const withPassword = (handler = good) => guarded('Basic realm="x"', () => basic, handler);
const failure = (code: string, message: RegExp) => ({ detail: { code: `images.${code}` }, message });

test("a password comes from the cluster, or from the host's files", async (t) => {
  const mock = await secure(t, withPassword());
  t.same(await mock.resolve(mock.image), { digest, bytes: manifest });
  t.match(mock.requests.at(-1)!.headers.accept, /oci.image.index.*manifest.list.v2/);
  await mock.client.checkLogin(mock.host, login, never);
  await t.rejects(
    mock.client.checkLogin(mock.host, { ...login, password: "wrong" }, never),
    failure("unauthorized", /rejected the login.*agent registry login 127/),
  );
  for (const [path, scope, works] of [
    ["run/containers/0/auth.json", "HOST", true],
    ["root/.docker/config.json", "https://HOST/v1/", true],
    ["root/.config/containers/auth.json", "HOST/team", true],
    ["root/.config/containers/auth.json", "HOST/tea", false],
  ] as const) {
    const auths = { [scope.replace("HOST", mock.host)]: { auth: encoded } };
    const files = { [conf]: insecure(mock.host), [path]: JSON.stringify({ auths }) };
    const result = clientOf(t, files, { logins: [] }).resolve(mock.image);
    if (works) await t.resolves(result, scope);
    else await t.rejects(result, failure("unauthorized", /needs a login; run agent registry login/), scope);
  }
});

for (const [field, logins] of [
  ["token", null],
  ["access_token", []],
] as const)
  test(`the token flow with ${field}, ${logins ? "without" : "with"} a login`, async (t) => {
    let valid = "first";
    const issue: Handler = (_, response) => response.end(JSON.stringify({ [field]: valid }));
    const tokens = await listen(t, issue, { cert, key });
    const challenge = `Bearer realm="https://${tokens.host}/token",service="hub",scope="repository:team/app:pull"`;
    const mock = await secure(
      t,
      guarded(challenge, () => `Bearer ${valid}`),
      { logins },
    );
    await mock.resolve(mock.image);
    t.same(await mock.resolve(mock.image, { isStored: true }), { digest, bytes: null });
    t.equal(
      `${mock.requests.map(({ method }) => method)}`,
      "HEAD,HEAD,GET,HEAD",
      "only a GET counts as a pull",
    );
    t.same(
      tokens.requests.map(({ url, headers }) => [decodeURIComponent(url!), headers.authorization]),
      [
        [
          `/token?service=hub&scope=repository:team/app:pull${logins ? "" : "&account=ann"}`,
          logins ? undefined : basic,
        ],
      ],
    );
    valid = "second";
    await t.resolves(mock.resolve(mock.image), "an expired token is replaced");
    t.notOk(mock.requests.some(({ headers }) => headers.authorization === basic));
  });

test("each failure has a code and says what to do", async (t) => {
  let handler: Handler;
  const mock = await secure(t, (request, response) => handler(request, response));
  const plain = await listen(t, good);
  const tokenFrom =
    (service: Handler, realm = `https://${mock.host}/token`): Handler =>
    (request, response) =>
      (request.url!.startsWith("/token")
        ? service
        : status(401, { "www-authenticate": `Bearer realm="${realm}"` }))(request, response);
  const body =
    (text: string | Buffer, headers = {}): Handler =>
    (_, response) =>
      response.writeHead(200, headers).end(text);
  const later = { "retry-after": "3600" };
  const cases: [Handler, string, RegExp, string?][] = [
    [status(404), "missing", /does not have it; check the name/],
    [status(403), "unauthorized", /agent registry login/],
    [status(429, later), "busy", /rate limit .* \(429\); try again later/],
    [status(503, later), "busy", /status 503; try again later/],
    [body("{}", { "docker-content-digest": digest }), "corrupt", /does not match its digest/],
    [serving(Buffer.from("{}")), "missing", /does not have it/, `@${digest}`],
    [body("{}"), "corrupt", /does not match its digest/, `@${digest}`],
    [body(Buffer.alloc(4 * 2 ** 20 + 1)), "invalid", /larger than the limit of 4 MiB/],
    [status(307, { location: "/again" }), "invalid", /redirects too often/],
    [status(307, { location: `http://${plain.host}/` }), "unreachable", /without HTTPS/],
    [({ socket }) => socket.destroy(), "unreachable", /cannot reach 127.0.0.1:\d+ \(ECONNRESET\)/],
    [tokenFrom(status(401)), "unauthorized", /rejected the login/],
    [tokenFrom(body("<html>")), "unauthorized", /returned no token/],
    [tokenFrom(body('{"token":"a\\nb"}')), "unauthorized", /returned no token/],
    [tokenFrom(body('{"token":"useless"}')), "unauthorized", /rejected the login, or has no such image/],
    [tokenFrom(good, `http://${plain.host}/`), "unreachable", /without HTTPS/],
  ];
  for (const [given, code, message, suffix = ""] of cases) {
    handler = given;
    await t.rejects(mock.resolve(mock.image + suffix), failure(code, message), `${message}`);
  }
  t.equal(plain.requests.length, 0);
  handler = inTurn(status(429), good, status(503), good);
  t.match(await mock.resolve(mock.image), { digest }, "a brief 429 or 503 is retried");
});

test("a redirect to another host carries no login, even if that host asks for one", async (t) => {
  for (const asks of [false, true]) {
    const challenge: Handler = (request, response) =>
      status(401, { "www-authenticate": `Bearer realm="https://${request.headers.host}/"` })(
        request,
        response,
      );
    const other = await listen(t, asks ? challenge : good, { cert, key });
    const mock = await secure(t, withPassword(status(307, { location: `https://${other.host}/signed` })));
    const result = await mock.resolve(mock.image).catch((error) => error);
    t.match(result, asks ? failure("unauthorized", /./) : { digest });
    t.same([...new Set(other.requests.map(({ headers }) => headers.authorization))], [undefined]);
  }
});

test("HTTP and unknown certificates need insecure = true", async (t) => {
  for (const [tls, message] of [
    [undefined, /does not speak HTTPS; mark it as insecure/],
    [{ cert, key }, /no trusted certificate .*certs.d\/127.0.0.1:\d+\/ca.crt/],
  ] as const) {
    const { host, requests } = await listen(t, withPassword(), tls);
    await t.rejects(clientOf(t, {}).resolve(`${host}/app`), failure("unreachable", message));
    t.equal(requests.length, 0);
    t.match(await clientOf(t, { [conf]: insecure(host) }).resolve(`${host}/app`), { digest });
  }
});

test("mirrors are tried first, without the registry's login, and a blocked registry is not contacted", async (t) => {
  const other = sampleImage("other").manifest;
  const [mirror, origin] = [await listen(t, serving(other)), await listen(t, withPassword())];
  const mirrors = [`127.0.0.1:${await freePort()}`, `${mirror.host}/cache`].map(
    (location) => `[[registry.mirror]]\nlocation = "${location}"\ninsecure = true\n`,
  );
  const text = insecure(origin.host) + mirrors.join("");
  const blocked = `[[registry]]\nlocation = "${origin.host}/secret"\nblocked = true`;
  const { resolve } = clientOf(t, { [conf]: text, [`${conf}.d/a.conf`]: blocked }, { logins: [origin.host] });
  t.match(await resolve(`${origin.host}/app`), { digest: digestOf(other) });
  await t.rejects(resolve(`${origin.host}/secret/app`), failure("denied", /is blocked in/));
  t.same([mirror.requests[0]!.url, origin.requests.length], ["/v2/cache/app/manifests/latest", 0]);
  t.match(await resolve(`${origin.host}/app@${digest}`), { digest }, "the mirror lacks this one");
  t.notOk(mirror.requests.some(({ headers }) => headers.authorization));
});

test("HTTPS_PROXY and NO_PROXY", async (t) => {
  const proxy = await listen(t, status(500));
  let tunnels = 0;
  proxy.server.on("connect", ({ url }, socket) => {
    tunnels++;
    const upstream = connect(Number(url.split(":")[1]), "127.0.0.1").on("error", () => socket.destroy());
    socket.on("error", () => upstream.destroy()).write("HTTP/1.1 200 OK\r\n\r\n");
    socket.pipe(upstream).pipe(socket);
  });
  const { host } = await listen(t, good, { cert, key });
  const named = host.replace("127.0.0.1", "registry.test");
  const { resolve } = clientOf(t, { [conf]: insecure(named) }, { environment: { HTTPS_PROXY: proxy.host } });
  t.match(await resolve(`${named}/app`), { digest });
  t.equal(tunnels, 2);
  for (const [NO_PROXY, address, isDirect] of [
    ["", "localhost:5000", true],
    ["", "[::1]", true],
    ["", "reg.lab.test", false],
    ["*", "reg.lab.test", true],
    ["a, lab.test", "reg.lab.test", true],
    [".lab.test", "lab.test", false],
    ["lab.test", "otherlab.test", false],
    ["lab.test:443", "lab.test:5000", false],
    ["10.0.0.0/8", "10.1.2.3:5000", true],
    ["10.0.0.0/8,fd00::/8", "11.1.2.3", false],
  ] as const) {
    const chosen = proxyFor(new URL(`https://${address}`), { HTTPS_PROXY: "proxy:1", NO_PROXY });
    t.equal(chosen, isDirect ? undefined : "http://proxy:1", `${NO_PROXY} ${address}`);
  }
});

test("a registry that rejects without a challenge gets the login, and a new token", async (t) => {
  for (const code of [400, 403, 404]) {
    let valid = "first";
    const mock = await secure(t, (request, response) => {
      const { url, headers } = request;
      if (url!.startsWith("/token")) return response.end(JSON.stringify({ token: valid }));
      if (headers.authorization === `Bearer ${valid}`) return good(request, response);
      const challenge = { "www-authenticate": `Bearer realm="https://${headers.host}/token"` };
      return (url === "/v2/" ? status(401, challenge) : status(code))(request, response);
    });
    for (valid of ["first", "second"])
      t.match(await mock.resolve(mock.image), { digest }, `${code} ${valid}`);
  }
});

for (const silent of ["registry", "proxy"])
  test(`a silent ${silent} is abandoned, and so is a cancelled request`, async (t) => {
    const proxy = await listen(t, () => {});
    const tunnels = [];
    proxy.server.on("connect", (_, socket) => tunnels.push(socket.on("error", () => {})));
    t.teardown(() => tunnels.map((socket) => socket.destroy()));
    const environment = silent === "proxy" ? { HTTPS_PROXY: `http://${proxy.host}` } : {};
    // Loopback addresses never go through a proxy.
    const imageOf = ({ image }) => (silent === "proxy" ? "registry.test/app" : image);
    const patient = await secure(t, () => {}, { environment });
    const cancel = new AbortController();
    const cancelled = patient.resolve(imageOf(patient), { signal: cancel.signal });
    await until(() => patient.requests.length + tunnels.length > 0);
    cancel.abort(new Error("cancelled"));
    await t.rejects(cancelled, { message: "cancelled" });
    const mock = await secure(t, () => {}, { environment, silenceMs: 20 });
    await t.rejects(mock.resolve(imageOf(mock)), failure("stalled", /download from .* stalled/));
  });
