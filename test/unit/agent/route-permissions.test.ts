/** What each route of the client port asks of its callers while auth is on. */
import fastify, { type HTTPMethods } from "fastify";
import { test } from "tap";
import { guardHttp, needs } from "../../../src/agent/route-permissions.ts";
import { routeGroups } from "../../../src/agent/routes.ts";
import type { HttpKeys, HttpNeed } from "../../../src/store/api/http-guard.ts";
import { agentApi } from "../../support/agent-api.ts";

const networkPrefix = "/coreos.com/network";
const text = (bytes: Uint8Array): string => Buffer.from(bytes).toString();
const keysText = ({ key, range_end }: HttpKeys): string => `${text(key)}..${text(range_end)}`;

/** `open`, `root`, `agent`, or the intervals to READ. */
function said(need: HttpNeed | null): string {
  if (need === null) return "open";
  if (need.type !== "read") return need.type;
  return `${need.keys.map(keysText).join(" ")}${need.agents ? " or agent" : ""}`;
}

const fleet = "/_coreos.com/fleet/../_coreos.com/fleet0";
const network = "/coreos.com/network/../coreos.com/network0";
/** The expected permissions, written apart from the declarations. Every other route needs root. */
const expected: Record<string, RegExp> = {
  open: /^GET \/(version|health|metrics|debug\/vars|(livez|readyz)(\/\w+)?|ui(\/:file)?|argosy\/v1\/host-channel)$/,
  agent:
    /^(POST \/argosy\/v1\/(machines\/:id\/(report|pairing)|open-ports|engine\/\w+|tool-images|host-(backup|(volumes|images)\/:operation))|GET \/argosy\/v1\/(host-logs\/:name|host-sessions\/:unit|host-proxy|host-usage(\/(history|recent|copy))?|volumes\/:id(\/snapshots\/:time)?\/archive|(host-images\/content|image-parts)\/:digest)|PUT \/argosy\/v1\/(volume-uploads\/:task|host-images\/content\/:digest))$/,
  probe: /^POST \/argosy\/v1\/network\/check$/,
  [`${fleet} ${network}`]: /^GET \/argosy\/v1\/(status|whoami|network\/explain-service)$/,
  "/coreos.com/network/config..": /^GET \/argosy\/v1\/network\/config$/,
  [network]: /^GET \/argosy\/v1\/network(\/leases|\/explain)?$/,
  [`${fleet} or agent`]: /^GET \/argosy\/v1\/engine\//,
  [fleet]:
    /^GET \/(fleet\/v1\/|argosy\/v1\/(services(?!.*session)|projects|operations|rollouts$|routes$|ingress$|usage(\/history)?$|problems$|eviction$|certificates(\/ca)?$|images$|volumes(\/:id(\/restore-points)?)?$|backup(\/jobs\/:id)?$|units\/|events$|openapi.json$|machines\/:id\/replicas$))/,
};

test("every route has the expected permission", async (t) => {
  const needOf = needs({ networkPrefix });
  for (const { key } of routeGroups.flatMap(({ routes }) => routes)) {
    const [method, url] = key.split(" ");
    const wanted = Object.keys(expected).find((need) => expected[need].test(key)) ?? "root";
    t.equal(said(needOf(method, url)), wanted, key);
    if (method === "GET") t.same(needOf("HEAD", url), needOf("GET", url));
  }
  for (const [line, wanted] of [
    ["GET /something/new", "root"],
    ["PUT /argosy/v1/status", "root"],
    ["GET", "open"],
    ["DELETE", "root"],
    ["PUT /v3/*", "open"],
    ["PUT /v2/keys/*", "open"],
    ["PUT /metrics", "open"],
    ["OPTIONS /v1-alpha/units/", fleet],
    ["POST /v1-alpha/units/:name", "root"],
    ["POST /fleet/v1/discovery", "root"],
  ])
    t.equal(said(needOf(...line.split(" "))), wanted, line);
});

test("the route counts, however the URL is written", async (t) => {
  const app = fastify({ exposeHeadRoutes: true });
  t.teardown(() => app.close());
  const asked: string[] = [];
  const guard = {
    async judge(need: HttpNeed, authorization: string | undefined) {
      asked.push(`${said(need)} ${authorization}`);
      return { ok: false, status: 401, problem: "who are you" } as const;
    },
  };
  app.addHook("onRequest", guardHttp({ networkPrefix }, guard));
  await app.register(agentApi({ networkPrefix }, {} as never));
  await app.ready();
  const urls = [
    "/argosy/v1/status",
    "/argosy/v1/status?x=/v3/",
    "/argosy/v1/%73tatus",
    "http://host/argosy/v1/status",
    "http://host/argosy/v1/status#/health",
  ];
  for (const url of urls) {
    for (const method of ["GET", "HEAD"] as HTTPMethods[]) {
      const answer = await app.inject({ method: method as "GET", url, headers: { authorization: "a" } });
      t.equal(answer.statusCode, 401, `${method} ${url}`);
      t.equal(answer.headers["www-authenticate"], 'Basic realm="argosy"');
    }
  }
  t.same([...new Set(asked)], [`${fleet} ${network} a`]);
});
