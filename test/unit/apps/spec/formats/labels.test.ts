import { test } from "tap";
import { readApplication } from "../../../../../src/apps/spec/model/application.ts";
import { isBlock } from "../../../../../src/apps/spec/model/proxy-labels.ts";
import { routeId, routeProblem } from "../../../../../src/apps/spec/model/route.ts";
import { compose, quadlet, read } from "./files.ts";

const bcrypt = `$2y$05$${"a".repeat(53)}`;

/** `R.`, `M.` and `S.` are short for Traefik's routers, middlewares and services. */
function labels(...lines: string[]): string {
  const kinds = { R: "routers", M: "middlewares", S: "services" };
  const full = lines.map((line) =>
    line.replace(/^([RMS])\./, (_, kind) => `traefik.http.${kinds[kind]}.`).replaceAll("$", "$$$$"),
  );
  return `expose: [80], labels: ${JSON.stringify(full)}`;
}

const host = "R.r.rule=Host(`a.test`)";
const site = [host, "R.r.tls=true"];
const using = (...lines: string[]) => [...site, "R.r.middlewares=m@docker", ...lines];
const plainTwin = ["R.p.rule=Host(`a.test`)", "R.p.entrypoints=web"];
const admin = ["R.x.rule=Host(`a.test`) && PathPrefix(`/admin`)", "R.x.tls=true", "R.x.middlewares=m"];
const caddy = ["caddy=a.test", "caddy.reverse_proxy={{upstreams 80}}"];

async function routesOf(t, files) {
  const { specs, application, said } = await read(t, files);
  if (!specs) throw new Error(said);
  const routes = (readApplication(application).labelRoutes ?? []).flatMap((each) => each.routes);
  if (routes.some(routeProblem) || new Set(routes.map(routeId)).size < routes.length)
    t.fail("the leader would refuse these");
  return {
    routes: routes.filter((route) => !isBlock(route)),
    blocked: routes.filter(isBlock).map(routeId),
    said: said.replace(/\n?note: these keys have no effect.*/, ""),
    notes: said,
    application,
    specs,
  };
}

test("labels that become routes", async (t) => {
  const cases: [string[], ...object[]][] = [
    [site, {}],
    [[host], { http: "allow" }],
    [plainTwin, { http: "only" }],
    [[host, "R.r.entryPoints=websecure,vpn"], {}],
    [[...site, ...plainTwin], { http: "allow" }],
    [[...site, ...plainTwin, "R.p.middlewares=https-redirect@file"], {}],
    [[...site, ...plainTwin, "R.p.middlewares=m", "M.m.redirectscheme.scheme=https"], {}],
    [[...site, "R.p.rule=HostRegexp(`{any:.+}`)", "R.p.entrypoints=web", "R.p.middlewares=up"], {}],
    [
      [
        ...site,
        "S.s.loadbalancer.server.port=9",
        "S.s.loadbalancer.server.scheme=h2c",
        "S.s.loadbalancer.sticky.cookie.name=c",
      ],
      { port: 9, h2c: true, sticky: true },
    ],
    [
      ["R.r.tls=true", "R.r.rule=(Host(`A.test`) || HostRegexp(`^.+\\.a\\.test$`)) && Path(`/x`)"],
      { path: "/x", exact: true },
      { host: "*.a.test", path: "/x", exact: true },
    ],
    [
      ["R.r.tls=true", "R.r.rule=Host(`a.test`,`b.test`) || HostRegexp(`{s:[a-z0-9-]+}.a.test`)"],
      {},
      { host: "b.test" },
      { host: "*.a.test" },
    ],
    [[...admin, "M.m.stripprefix.prefixes=/other,/admin"], { path: "/admin", stripPrefix: true }],
    [
      using("M.m.chain.middlewares=n,o", "M.n.compress=true", "M.o.ipwhitelist.sourcerange=10.0.0.0/8, ::1"),
      { allow: ["10.0.0.0/8", "::1"], compress: true },
    ],
    [using("M.m.ratelimit.average=100"), { rateLimit: { requests: 100, periodMs: 1000, burst: 1 } }],
    [
      using("M.m.rateLimit.average=6", "M.m.ratelimit.period=1m", "M.m.ratelimit.burst=9"),
      { rateLimit: { requests: 6, periodMs: 60_000, burst: 9 } },
    ],
    [
      [
        ...caddy,
        ...["=z", ".key={remote_host}", ".events=6", ".window=1m"].map(
          (each) => `caddy.rate_limit.zone${each}`,
        ),
      ],
      { rateLimit: { requests: 6, periodMs: 60_000 } },
    ],
    [
      using("M.m.headers.STSSeconds=9", "M.m.headers.stsPreload=true"),
      { headers: [{ name: "Strict-Transport-Security", value: "max-age=9; preload" }] },
    ],
    [
      [
        "traefik.frontend.rule=Host:a.test;PathPrefixStrip:/x",
        "traefik.port=9",
        "traefik.frontend.redirect.entryPoint=https",
      ],
      { path: "/x", port: 9, stripPrefix: true },
    ],
    [[...site, "traefik.enable=false"]],
    [
      [...caddy, "caddy.encode=gzip", "caddy.tls=internal", "caddy.header.-Server="],
      { privateCertificate: true, headers: [{ name: "Server", value: "" }], compress: true },
    ],
    [
      [
        "caddy_0=http://a.test",
        "caddy_0.handle_path=/x/*",
        "caddy_0.handle_path.0_reverse_proxy={{ upstreams h2c 9 }}",
      ],
      { path: "/x", port: 9, h2c: true, stripPrefix: true, http: "only" },
    ],
  ];
  for (const [lines, ...expected] of cases) {
    const { routes, said } = await routesOf(t, compose(labels(...lines)));
    t.strictSame(
      [routes, said],
      [expected.map((each) => ({ host: "a.test", path: "/", port: 80, ...each })), ""],
      lines.join(" "),
    );
  }
});

test("labels name a login service as a container would", async (t) => {
  const login = `container_name: sso, ${labels("R.l.rule=Host(`login.test`)", "R.l.tls=true")}`;
  for (const lines of [
    using("M.m.forwardAuth.address=http://sso/check?a=b", "M.m.forwardauth.authResponseHeaders=A, B"),
    [
      ...caddy,
      "caddy.forward_auth=sso:80",
      "caddy.forward_auth.uri=/check?a=b",
      "caddy.forward_auth.copy_headers=A B",
    ],
  ]) {
    const { routes, specs, said } = await routesOf(t, compose([labels(...lines), login]));
    t.strictSame(
      [routes.find(({ host }) => host === "a.test")?.forwardAuth, said],
      [{ service: specs[1].name, port: 80, path: "/check?a=b", headers: ["A", "B"] }, ""],
    );
  }
});

test("redirects from www", async (t) => {
  for (const lines of [
    [
      "R.r.rule=Host(`a.test`,`www.a.test`)",
      ...using(
        "M.m.redirectregex.regex=^https?://www\\.(.+)",
        "M.m.redirectregex.replacement=https://$\x7b1}",
      ).slice(1),
    ],
    [...caddy, "caddy_1=www.a.test", "caddy_1.redir=https://a.test{uri}"],
  ])
    t.strictSame((await routesOf(t, compose(labels(...lines)))).routes, [
      { host: "a.test", path: "/", port: 80 },
      { host: "www.a.test", path: "/", redirect: "https://a.test", temporary: true },
    ]);
});

test("nothing is published without its protection", async (t) => {
  const cases: [string, string[]][] = [
    ["m is not defined", using()],
    ["m is not defined", [...using(), ...plainTwin]],
    ["auth has no route to port 80", using("M.m.forwardauth.address=http://auth")],
    ["service of the cluster", using("M.m.forwardauth.address=https://auth.example.com")],
    ["sourcecriterion", using("M.m.ratelimit.average=1", "M.m.ratelimit.sourcecriterion.requesthost=true")],
    ["ipstrategy.depth", using("M.m.ipallowlist.sourcerange=::1", "M.m.ipallowlist.ipstrategy.depth=1")],
    ["expected an IP address", using("M.m.ipallowlist.sourcerange=")],
    ["bcrypt", using("M.m.basicauth.users=me:$apr1$12345678$1234567890123456789012")],
    ["contains itself", using("M.m.chain.middlewares=m")],
    [
      "whole host",
      using("M.m.redirectregex.regex=^https://a.test/admin(.*)", "M.m.redirectregex.replacement=/"),
    ],
    ["not valid", using("M.m.headers.customresponseheaders.x=\u00e9")],
    ["client certificates", [...site, "R.r.tls.options=mtls@file"]],
    ["middleware of the router", [...site, "R.r.middleware=m"]],
    ["may be internal", [host, "R.r.entrypoints=vpn"]],
    ["ClientIP", ["R.r.rule=Host(`a.test`) && ClientIP(`::1`)"]],
    ["negation", ["R.r.rule=Host(`a.test`) && !PathPrefix(`/admin`)"]],
    ["names no host", ["R.r.rule=PathPrefix(`/`)"]],
    ["cannot be read", [`R.r.rule=${"(".repeat(900)}`]],
    ["api@internal", [...site, "R.r.service=api@internal"]],
    ["also serve a.test/admin", [...site, ...admin]],
    ["also serve a.test/admin", [...plainTwin, ...admin]],
    [
      "also serve a.test/admin",
      [
        "R.r.rule=HostRegexp(`{s:.+}.a.test`) || Host(`a.test`)",
        "R.y.rule=Host(`b.a.test`)",
        "R.y.middlewares=m",
        ...admin,
      ],
    ],
    ["also serve *", [...site, "R.x.rule=PathRegexp(`admin`)", "R.x.middlewares=m"]],
    ["also serve a.test ", [...using(), "R.r.priority=99", ...admin.slice(0, 2)]],
    [
      "frontend.auth.forward",
      ["traefik.frontend.rule=Host:a.test", "traefik.frontend.auth.forward.address=x"],
    ],
    ["forward_auth", [...caddy, "caddy.forward_auth=auth:80"]],
    ["basic_auth", [...caddy, "caddy.basic_auth=/admin/*", `caddy.basic_auth.me=${bcrypt}`]],
    ["only one reverse_proxy", [...caddy, "caddy.handle=/admin/*", "caddy.handle.respond=403"]],
  ];
  for (const [cause, lines] of cases) {
    const { routes, said } = await routesOf(t, compose(labels(...lines)));
    t.strictSame(routes, [], lines.join(" ").slice(0, 200));
    t.ok(
      said.includes(cause) && /^warning: .*c\.yaml, line 2: .*"Route: .+" under x-argosy/s.test(said),
      said,
    );
  }
  t.strictSame(
    (await routesOf(t, compose([labels(...caddy), labels("caddy=a.test", "caddy.import=auth")]))).routes,
    [],
  );
});

test("basic authentication that another service defines becomes a secret", async (t) => {
  const files = compose([labels(...site, ...admin), labels(`M.m.basicauth.users=me:${bcrypt}`)]);
  const { routes, application, specs, said } = await routesOf(t, files);
  t.strictSame(application.secrets, [{ name: routes[1].basicAuth, value: btoa(`me:${bcrypt}\n`) }]);
  t.strictSame([routes[0].basicAuth, specs[0].routes], [undefined, undefined]);
  t.strictSame([routes[1].partial, said], [true, ""]);
});

test("Route=, a proxy in the files and a second claim turn labels off", async (t) => {
  const own = labels(...site);
  const cases: [string[], RegExp][] = [
    [[`${own}, x-argosy: {Route: none}`], /^$/],
    [[`${own}, x-argosy: {Route: "b.test:80"}`], /a.test has no route of its own; add "Route: a.test:80"/],
    [[own, 'x-argosy: {Route: "a.test:80"}'], /another service has it/],
    [[own, own], /define it differently/],
    [[own, 'ports: ["443:443"]'], /^warning: .*line 3: b: .*remove the service or those ports$/],
    [[`${own}, ports: ["81:81"]`], /no single exposed port/],
  ];
  for (const [services, warning] of cases) {
    const { routes, said } = await routesOf(t, compose(services));
    t.strictSame(routes, []);
    t.match(said, warning);
  }
});

test("deploy.labels and Quadlet's Label=", async (t) => {
  for (const files of [
    compose(`deploy: {labels: {caddy: a.test, caddy.reverse_proxy: "{{upstreams}}"}}`),
    quadlet(
      "PublishPort=8080:80\nLabel=traefik.http.routers.r.rule=Host(`a.test`) traefik.http.routers.r.tls=true",
    ),
  ])
    t.strictSame((await routesOf(t, files)).application.labelRoutes, [
      { service: "a", routes: [{ host: "a.test", path: "/", port: 80 }] },
    ]);
});

test("labels that would give a broken or unprotected route give none", async (t) => {
  const cases: [string, RegExp][] = [
    [labels("traefik.http.routers=x"), /is not translated/],
    [`${labels(...site)}, network_mode: host`, /uses port 80 or 443 on the host's network/],
    [labels(...caddy, `caddy.basicauth.me=${bcrypt.replace("05", "14")}`), /cost above 12/],
    [
      labels(...site, "R.r.middlewares=", "R.r.Middlewares=m", `M.m.basicauth.users=me:${bcrypt}`),
      /differ only in case/,
    ],
  ];
  for (const [service, warning] of cases) {
    const { routes, said } = await routesOf(t, compose([service]));
    t.strictSame(routes, []);
    t.match(said, warning);
  }
});

const login = `M.m.basicauth.users=me:${bcrypt}`;
const guarded = (rule: string, ...more: string[]) =>
  labels(`R.x.rule=${rule}`, "R.x.middlewares=sso@file", ...more);

test("a refused route blocks its path", async (t) => {
  const front = labels(...site);
  const cases: [string[], served: string[], blocked: string[]][] = [
    [[labels(...admin)], [], ["a.test/admin"]],
    [[front, labels(...admin)], ["a.test"], ["a.test/admin"]],
    [[front, labels(admin[0], "R.x.entrypoints=vpn")], ["a.test"], ["a.test/admin"]],
    [[front, labels(admin[0], admin[2], "R.x.entrypoints=web")], ["a.test"], ["a.test/admin"]],
    [[front, `${labels(...admin)}, x-argosy: {Mode: job}`], ["a.test"], ["a.test/admin"]],
    [[front, guarded("PathPrefix(`/admin`)")], ["a.test"], ["a.test/admin"]],
    [[front, guarded("Host(`a.test`) && PathPrefix(`/x//y`)")], ["a.test"], ["a.test/x"]],
    [[front, guarded("Host(`a.test`) && PathRegexp(`admin`)")], [], ["a.test"]],
    [[front, guarded("Host(`192.0.2.1`)")], ["a.test"], []],
    [
      [labels("R.r.rule=Host(`b.a.test`)"), guarded("HostRegexp(`{s:.+}.a.test`) && PathPrefix(`/x`)")],
      ["b.a.test"],
      ["*.a.test/x", "b.a.test/x"],
    ],
    [['x-argosy: {Route: "a.test:80"}', labels(...admin)], [], ["a.test/admin"]],
    [[`${labels(...site, ...admin, login)}, x-argosy: {Route: "a.test:80"}`], [], ["a.test/admin"]],
    [[`${labels(...site, ...admin)}, x-argosy: {Route: "a.test:80 allow=::1"}`], [], []],
    [[front, `${labels(...admin)}, x-argosy: {Route: none}`], ["a.test"], []],
    [[labels("caddy=a.test", "caddy.handle=/admin/*", "caddy.handle.respond=403")], [], ["a.test/admin"]],
  ];
  for (const [services, ...expected] of cases) {
    const { routes, blocked } = await routesOf(t, compose(services));
    t.strictSame([routes.map(routeId), blocked], expected, services.join());
  }
});

test("a restriction of a prefix also covers the rest of its segment", async (t) => {
  for (const [lines, partial] of [
    [admin, true],
    [
      [
        ...admin,
        login,
        "R.y.rule=Host(`a.test`) && PathPrefix(`/admin/`)",
        "R.y.tls=true",
        "R.y.middlewares=m",
      ],
      true,
    ],
    [[admin[0].replace("/admin", "/admin/"), admin[2], login], undefined],
    [["caddy=a.test", "caddy.handle=/admin*", "caddy.handle.respond=403"], true],
    [["caddy=a.test", "caddy.handle=/admin/*", "caddy.handle.respond=403"], undefined],
  ]) {
    const { application } = await routesOf(t, compose(labels(...lines)));
    t.strictSame(
      application.labelRoutes[0].routes.map((route) => route.partial),
      [partial],
      lines.join(" "),
    );
  }
  const own = `${labels(...site, ...admin)}, x-argosy: {Route: ["a.test:80", "a.test/admin:80 allow=::1"]}`;
  t.match((await routesOf(t, compose(own))).said, /admin.php.*partial/);
  t.equal((await routesOf(t, compose(own.replace("::1", "::1 partial")))).said, "");
});

test("the advice keeps the other routes and all options", async (t) => {
  const lines = [
    ...using(login),
    "R.y.rule=HostRegexp(`{s:.+}.b.test`) && PathPrefix(`/api/`)",
    "M.n.ipallowlist.sourcerange=10.0.0.0/8,::1",
    "M.o.stripprefix.prefixes=/api",
    "M.p.headers.contentsecuritypolicy=default-src 'self' $x 5%",
  ];
  const expected = await routesOf(t, compose(labels(...lines, "R.y.middlewares=n,o,p")));
  const own = labels(...lines, "R.y.middlewares=limit@file,n,o,p");
  const [, advice] = /write "(Route: .*)" under/.exec((await routesOf(t, compose(own))).said);
  const applied = await routesOf(t, compose(`${own}, x-argosy: {${advice}}`));
  t.strictSame(
    [applied.specs[0].routes, applied.application.secrets, applied.blocked, applied.said],
    [expected.routes, expected.application.secrets, [], ""],
  );

  const unit = JSON.parse(own.split("labels: ")[1])
    .map((label) => `Label="${label}"\n`)
    .join("")
    .concat("PublishPort=8080:80");
  const [, settings] = /write (Route=.*) in \[X-Deploy/.exec((await routesOf(t, quadlet(unit))).said);
  const { specs } = await routesOf(t, quadlet(`${unit}\n[X-Deploy]\n${settings.replaceAll(" and ", "\n")}`));
  t.strictSame(specs[0].routes, expected.routes);
});

test("an option keeps its meaning, or the deploy names it", async (t) => {
  const header = (name: string) => `M.${name}.headers.customresponseheaders.x=${name}`;
  const cases: [string[], RegExp, object?][] = [
    [using("M.m.buffering.maxRequestBodyBytes=5"), /^$/, { streamBody: true, maxBodyBytes: 5 }],
    [using("M.m.buffering.maxResponseBodyBytes=5"), /no effect.*maxresponsebodybytes/],
    [using(login, "M.m.basicauth.removeheader=true", "M.m.basicauth.realm=x"), /realm/, { stripAuth: true }],
    [
      [...site, "S.s.loadbalancer.sticky.cookie.name=c", "S.s.loadbalancer.healthcheck.path=/"],
      /cookie.name.*healthcheck/,
    ],
    [[...site, "traefik.frontend.priority=1"], /frontend.priority/],
    [
      [host, "R.r.middlewares=m", "M.m.headers.customrequestheaders.X-Forwarded-Proto=https"],
      /trusted proxy/,
    ],
    [[...site, "R.r.middlewares=m,n", header("m"), header("n")], /^$/, { headers: [{ value: "m" }] }],
    [using("M.m.headers.referrerpolicy="), /^$/, { headers: undefined }],
    [[...caddy, "caddy.request_body.max_size=2MB"], /^$/, { streamBody: true, maxBodyBytes: 2e6 }],
    [[...caddy, "caddy.request_body.max_size=2MiB"], /^$/, { streamBody: true, maxBodyBytes: 2 ** 21 }],
    [[...caddy, "caddy.log=", "caddy_1.email=a@a.test"], /caddy_1.email.*log/],
    [
      ["caddy=a.test", "caddy.redir=https://b.test{uri}", "caddy.reverse_proxy=/x/* {{upstreams}}"],
      /higher priority/,
    ],
  ];
  for (const [lines, notes, route = {}] of cases)
    t.match(await routesOf(t, compose(labels(...lines))), { notes, routes: [route] }, lines.join(" "));
});

test("protection that no router names keeps the routes closed", async (t) => {
  const sso = "M.m.forwardauth.address=http://b/check";
  const cases: [string[], served: string[]][] = [
    [[labels(...site, login)], []],
    [[labels(...site), labels("M.m.ipallowlist.sourcerange=::1", "M.n.chain.middlewares=m")], []],
    [[labels(...site), labels(sso, "R.l.rule=Host(`login.test`)")], ["login.test"]],
    [[labels(...site, "traefik.frontend.auth.basic=x")], []],
    [[labels(...caddy, "caddy_1.default_bind=10.0.0.1")], []],
    [[labels(...site, "M.m.compress=true")], ["a.test"]],
    [[labels(...site, "R.r.middlewares=n", "M.n.chain.middlewares=m@docker", login)], ["a.test"]],
  ];
  for (const [services, served] of cases) {
    const { routes, said } = await routesOf(t, compose(services));
    t.strictSame(routes.map(routeId), served, services.join());
    if (!served.includes("a.test")) t.match(said, /write "Route: a.test:80" under x-argosy/);
  }
  const { said } = await routesOf(t, compose(`${labels(...site, login)}, x-argosy: {Route: "a.test:80"}`));
  t.equal(said, "", "the advised line goes on");
});

test("Route= cannot publish what the labels restrict", async (t) => {
  const withRoute = (lines: string[], options = "") =>
    read(t, compose(`${labels(...lines)}, x-argosy: {Route: "a.test:80${options}"}`));
  for (const lines of [
    using(),
    using(login),
    [host, "R.r.entrypoints=vpn"],
    ["R.r.rule=Host(`a.test`) && ClientIP(`::1`)"],
    [...site, "R.r.tls.options=mtls@file"],
    [...caddy, "caddy.import=auth"],
  ]) {
    const { specs, said } = await withRoute(lines);
    t.match([specs, said], [undefined, /would make it public; add allow=.*or remove the labels/], `${lines}`);
    t.ok((await withRoute(lines, " allow=::1")).specs);
  }
  for (const lines of [
    [...site, ...plainTwin, "R.p.middlewares=https-redirect@file"],
    using("M.m.compress=true", "S.s.loadbalancer.server.scheme=https"),
  ])
    t.ok((await withRoute(lines)).specs, `${lines}`);
});
