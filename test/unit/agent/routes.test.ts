/** /argosy/v1: the status as it is given, the network configuration checked and stored as it came. */
import Fastify from "fastify";
import { test } from "tap";
import { utf8 } from "../../../src/base/bytes.ts";
import type { AgentStatus } from "../../../src/cluster/status/document.ts";
import { KvError } from "../../../src/store/state/kv.ts";
import { agentApi } from "../../support/agent-api.ts";
import { MemoryKv } from "../../support/memory-kv.ts";
import { SampleNetwork } from "../cli/net/sample-network.ts";
import { sampleStatus } from "../cli/sample-status.ts";

function setUp(status: () => Promise<AgentStatus> = async () => sampleStatus, network = new SampleNetwork()) {
  const kv = new MemoryKv();
  const app = Fastify();
  app.register(agentApi({ networkPrefix: "/coreos.com/network" }, { kv, status: { status }, network }));
  const key = utf8.encode("/coreos.com/network/config");
  const stored = async () => {
    const { kvs } = await kv.range({ key });
    return kvs[0] && utf8.decode(kvs[0].value);
  };
  return { app, kv, stored };
}

test("status", async (t) => {
  const { app } = setUp();
  const response = await app.inject("/argosy/v1/status");
  t.equal(response.statusCode, 200);
  t.same(response.json(), sampleStatus);

  const failing = setUp(() => Promise.reject(new KvError("kv.no-leader", "there is no leader")));
  const refused = await failing.app.inject("/argosy/v1/status");
  t.equal(refused.statusCode, 503);
  t.same(refused.json(), { error: { code: "kv.no-leader", message: "there is no leader" } });
});

test("an unknown path or method gets the API's error", async (t) => {
  const { app } = setUp();
  for (const [method, path] of [
    ["GET", "/argosy/v1/none"],
    ["POST", "/argosy/v1/status"],
  ] as const) {
    const response = await app.inject({ method, url: `${path}?a=b` });
    t.equal(response.statusCode, 404);
    t.match(response.json().error, { code: "agent-api.unknown-route", message: `${method} ${path};` });
  }
});

test("network configuration", async (t) => {
  const { app, kv, stored } = setUp();
  const url = "/argosy/v1/network/config";
  const put = (payload: string, headers = {}) => app.inject({ method: "PUT", url, payload, headers });

  const none = await app.inject(url);
  t.equal(none.statusCode, 404);
  t.match(none.json(), { error: { code: "agent-api.no-network-config", message: /agent net config set/ } });

  const text = '{ "Network": "10.5.0.0/16" , "Backend": {"Type": "vxlan"} }';
  for (const type of ["application/json", "text/plain", "application/x-www-form-urlencoded"]) {
    const done = await put(text, { "content-type": type });
    t.equal(done.statusCode, 204, done.body);
  }
  t.equal(await stored(), text, "as it came, under flannel's key");
  t.equal((await app.inject(url)).body, text);

  for (const bad of [
    "",
    "{",
    "[]",
    "{}",
    '{"Network":"10.5.0.0/33"}',
    '{"Network":"10.5.0.0/16","SubnetLen":8}',
  ]) {
    const refused = await put(bad, { "content-type": "application/json" });
    t.equal(refused.statusCode, 400, bad);
    t.match(refused.json(), { error: { code: "agent-api.invalid-network-config", message: String } });
  }
  t.equal(await stored(), text, "a refused one changes nothing");

  kv.fail({ code: "kv.timeout", count: 2 });
  t.equal((await put(text)).statusCode, 503);
  t.equal((await app.inject(url)).json().error.code, "kv.timeout");
});

test("the network of this host", async (t) => {
  const network = new SampleNetwork();
  const { app } = setUp(undefined, network);
  const get = async (path: string) => {
    const answer = await app.inject(`/argosy/v1/network${path}`);
    return [answer.statusCode, answer.json()];
  };
  t.match(await get(""), [200, { subnet: "10.5.1.0/24", peers: 2 }]);
  t.match(await get("/leases"), [200, [{ self: true }, { publicIp: "192.168.0.2" }, {}]]);
  t.match(await get("/explain?destination=10.5.2.7"), [200, { target: "peer" }]);
  t.match(await get("/explain?destination=FC00:5:0::7"), [200, { destination: "fc00:5::7" }], "canonical");
  for (const query of ["", "?destination=", "?destination=host2", "?destination=10.5.2.7/24"])
    t.match(await get(`/explain${query}`), [400, { error: { code: "agent-api.invalid-request" } }], query);

  const post = async (payload: string) => {
    const answer = await app.inject({ method: "POST", url: "/argosy/v1/network/check", payload });
    return [answer.statusCode, answer.json()];
  };
  t.match(await post('{"subnets":["10.5.2.0/24"]}'), [200, [{ state: "ok" }]]);
  t.same(network.asked, [{ subnets: ["10.5.2.0/24"], port: 1, offloadOff: false }], "defaults");
  const many = JSON.stringify({ subnets: new Array(65).fill("10.5.2.0/24") });
  for (const bad of ["", "[]", "{}", '{"subnets":"all"}', '{"subnets":[],"port":0}', '{"subnets":[7]}', many])
    t.match(await post(bad), [400, { error: { code: "agent-api.invalid-request" } }], bad.slice(0, 40));

  network.away = "no default route";
  t.match(await get("/explain?destination=10.5.2.7"), [409, { error: { message: /no subnet: no default/ } }]);
});
