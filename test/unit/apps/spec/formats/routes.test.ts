import { test } from "tap";
import { compose, quadlet, read } from "./files.ts";

const unit = (...routes: string[]) =>
  quadlet(`[X-Deploy]\n${routes.map((each) => `Route=${each}`).join("\n")}`);

test("the forms of Route=", async (t) => {
  const api = { path: "/api" };
  const accepted = {
    "a.test:80": {},
    "HTTPS://A.Test.:80/": {},
    "a.test/api/:80": api,
    "a.test:80/api": api,
    "a.test/api/*:80": api,
    "*.Bücher.test:80": { host: "*.xn--bcher-kva.test" },
    '"a.test/cafe\u0301 %c3%a9%:80"': { path: "/caf%C3%A9%20%C3%A9%25" },
    "a.test/api:80 Strip-Prefix exact grpc sticky": {
      ...api,
      stripPrefix: true,
      exact: true,
      h2c: true,
      sticky: true,
    },
    "http://a.test:80 http=only": { http: "only" },
    "a.test:80 certificate=private timeout=5m idle-timeout=2 max-body=1MB": {
      ...{ privateCertificate: true, timeoutMs: 300_000, idleTimeoutMs: 2000, maxBodyBytes: 2 ** 20 },
    },
    "a.test:80 allow=10.0.0.0/8, FD00::/8 allow=192.0.2.1 basic-auth=users": {
      allow: ["10.0.0.0/8", "fd00::/8", "192.0.2.1"],
      basicAuth: "users",
    },
    "a.test:80 compress rate-limit=20/m": { compress: true, rateLimit: { requests: 20, periodMs: 60_000 } },
    "a.test:80 burst=5 rate-limit=9r/10Sec": { rateLimit: { requests: 9, periodMs: 10_000, burst: 5 } },
    "a.test:80 rate-limit=9/day": { rateLimit: { requests: 9, periodMs: 86_400_000 } },
    "a.test:80 forward-auth=login": { forwardAuth: { service: "login", port: 80, path: "/" } },
    "a.test:80 auth-headers=A, B forward-auth=http://Login.sso:9/x?y=z": {
      forwardAuth: { service: "login.sso", port: 9, path: "/x?y=z", headers: ["A", "B"] },
    },
    'a.test:80 header="X-A: b, c=d" header=Server:': {
      headers: [
        { name: "X-A", value: "b, c=d" },
        { name: "Server", value: "" },
      ],
    },
  };
  for (const [text, fields] of Object.entries(accepted)) {
    const { specs, said } = await read(t, unit(text));
    t.strictSame(specs?.[0].routes ?? said, [{ host: "a.test", path: "/", port: 80, ...fields }], text);
  }
  t.strictSame((await read(t, unit("www.a.test redirect=ü.test/ temporary"))).specs[0].routes, [
    { host: "www.a.test", path: "/", redirect: "https://xn--tda.test", temporary: true },
  ]);
});

test("an error in Route= names its line and cause", async (t) => {
  const refused = {
    "a.test": "port of the replicas is missing",
    "a.test 80": "without spaces",
    ":80": "host name is missing",
    "192.0.2.1:80": "is an IP address",
    "[::1]:80": "is an IP address",
    "a.test?x:80": "expected a host name",
    "a.test,b.test:80": "expected a host name",
    "a.test:443:80": "expected HOST[/PATH]:PORT",
    "a.test:80 b.test:80": "one route per line",
    "a.test:70000": "from 1 to 65535",
    "http://a.test:80": "add http=only",
    "a.test/a?b:80": "matches only the path",
    "a.test/a/../b:80": "must be a URL path",
    "a.test/a:80 stripprefix": "did you mean strip-prefix?",
    "a.test:80 strip-prefix": "no path to strip",
    "a.test:80 sticky=no": "takes no value",
    "a.test:80 allow=": "needs a value",
    "a.test:80 allow=,": "expected an IP address",
    "a.test:80 allow=10.0.0.0/33": "expected an IP address",
    "a.test:80 basic-auth=a basic-auth=b": "given twice",
    "a.test:80 basic-auth=me:password": "not a password",
    "a.test:80 header=X-A: nosniff": "in quotes",
    'a.test:80 header="X-A: b\\nc"': "printable ASCII",
    "a.test:80 redirect=https://b.test": "both a port and a redirect",
    "a.test:80 rate-limit=20": "such as 20/m",
    "a.test:80 rate-limit=0/s": "such as 20/m",
    "a.test:80 rate-limit=20/ms": "such as 20/m",
    "a.test:80 rate-limit=20000/s": "over 10000 requests per second",
    "a.test:80 rate-limit=1/h burst=25": "in a day",
    "a.test:80 burst=5": "needs rate-limit",
    "a.test:80 forward-auth=https://login.example.com": "service of the cluster",
    "a.test:80 forward-auth=192.0.2.1:80": "service of the cluster",
    "a.test:80 forward-auth=login auth-headers=Host": "in auth-headers a header name",
    "a.test:80 rate-limit=5/2d": "the period of rate-limit",
    "a.test:80 auth-headers=A": "needs forward-auth",
    "Z.test.:81": "listed twice",
    none: "cannot be combined",
  };
  for (const [text, cause] of Object.entries(refused)) {
    const { said } = await read(t, unit("z.test:80", text));
    t.ok(said.includes("a.container, line 5: ") && said.includes(cause), `${text}: ${said}`);
  }
});

test("Route in Compose sends the secret of basic-auth without mounting it", async (t) => {
  const { specs, application } = await read(t, {
    ...compose(
      [
        'x-argosy: {Route: ["a.test:80 basic-auth=users", "b.test:80 basic-auth=other"]}',
        'x-argosy: {Route: "c.test:80"}',
      ],
      "secrets: {users: {file: users.txt, name: staff}}",
    ),
    "users.txt": "me:pw",
  });
  t.strictSame(
    specs.map(({ routes, secrets }) => [routes.map(({ basicAuth }) => basicAuth), secrets]),
    [
      [["staff", "other"], []],
      [[undefined], []],
    ],
  );
  t.strictSame(application.secrets, [{ name: "staff", value: btoa("me:pw") }]);
  t.match((await read(t, compose("x-argosy: {Route: [a.test: 80]}"))).said, /line 2: .*single quotes/);
});
