import { test } from "tap";
import { readApplication } from "../../../../src/apps/spec/application.ts";
import { routeId, routeProblem } from "../../../../src/apps/spec/route.ts";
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
  return { routes, said, application, specs };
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
      using(
        "M.m.chain.middlewares=n,o,p",
        "M.n.compress=true",
        "M.o.ipwhitelist.sourcerange=10.0.0.0/8, ::1",
        "M.p.buffering.maxRequestBodyBytes=5",
      ),
      { allow: ["10.0.0.0/8", "::1"], maxBodyBytes: 5 },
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
      { privateCertificate: true, headers: [{ name: "Server", value: "" }] },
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
    ["(forwardauth)", using("M.m.forwardauth.address=http://auth")],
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
      said.includes(cause) && /^warning: .*c\.yaml, line 2: .*"Route: \S+" under x-argosy/.test(said),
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
  t.match(said, "do not apply to paths such as /admin.php");
});

test("Route=, a proxy in the files and a second claim turn labels off", async (t) => {
  const own = labels(...site);
  const cases: [string[], RegExp][] = [
    [[`${own}, x-argosy: {Route: none}`], /^$/],
    [[`${own}, x-argosy: {Route: "b.test:80"}`], /^$/],
    [[own, 'x-argosy: {Route: "a.test:80"}'], /another service has it/],
    [[own, own], /define it differently/],
    [[own, 'ports: ["443:443"]'], /^warning: .*line 3: b: .*remove the service or those ports$/],
    [[`${own}, ports: ["81:81"]`], /no single exposed port/],
  ];
  for (const [services, warning] of cases) {
    const { application, said } = await routesOf(t, compose(services));
    t.equal(application.labelRoutes, undefined);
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
    [labels("traefik.http.routers=x"), /^$/],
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
