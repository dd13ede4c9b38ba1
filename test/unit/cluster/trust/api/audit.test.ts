import { request } from "node:http";
import fastify from "fastify";
import { test } from "tap";
import { routeAccess } from "../../../../../src/agent/routes.ts";
import { auditKeys, auditRoutes } from "../../../../../src/cluster/trust/api/audit.ts";
import {
  clusterKeysWritten,
  isAuditedRoute,
  routeDetails,
} from "../../../../../src/cluster/trust/core/audit.ts";
import { until } from "../../../../support/until.ts";

test("a change is logged once, also after an error or a disconnect", async (t) => {
  const entries = [];
  const app = fastify();
  t.teardown(() => app.close());
  const audit = (entry) => void entries.push(entry);
  auditRoutes(app, { accessOf: routeAccess, userOf: () => "alice", audit });
  app.put("/secrets/:name", async () =>
    Promise.reject(Object.assign(new Error("stored"), { statusCode: 409 })),
  );
  app.delete("/units/:name", async ({ socket }) => {
    client.destroy();
    await until("the client has disconnected", () => socket.destroyed);
  });
  const url = await app.listen({ host: "127.0.0.1", port: 0 });
  await app.inject({ method: "PUT", url: "/%73ecrets/d%62?x", payload: { value: "c2VjcmV0" } });
  const client = request(`${url}/units/a.service`, { method: "DELETE" }).on("error", () => {});
  client.end();
  await until("the second request is logged", () => entries.length > 1);
  const common = { caller: "alice", address: "127.0.0.1", details: {} };
  t.strictSame(entries, [
    { ...common, action: "PUT /secrets/db", status: 409 },
    { ...common, action: "DELETE /units/a.service" },
  ]);
});

test("only reads and the routine calls of hosts are left out", async (t) => {
  const isAudited = (route: string, caller: string, body = {}) =>
    isAuditedRoute(routeAccess("POST", `/argosy/v1${route}`), { method: "POST", caller, body });
  t.notOk(isAudited("/machines/:id/report", "host:w1"));
  t.ok(isAudited("/machines/:id/report", "alice"));
  t.notOk(isAudited("/engine/services", "host:s2", { operation: "list", args: [] }));
  t.ok(isAudited("/engine/services", "host:s2", { operation: "remove", args: ["web"] }));
  const forwarded = (method) => ({ command: `${method} /argosy/v1/services/:name`, request: {} });
  t.notOk(isAudited("/engine/services", "host:s2", forwarded("GET")));
  t.ok(isAudited("/engine/services", "host:s2", forwarded("DELETE")));
});

test("the details name what was changed", async (t) => {
  const services = [{ name: "web", environment: "PASSWORD=x" }, { name: "db" }, null];
  for (const [body, response, expected] of [
    [{ services, dryRun: true }, "{}", { services: "web,db", dryRun: "true" }],
    [{ operation: "deploy", args: [services] }, "", { operation: "deploy", services: "web,db" }],
    [{ value: "eA==" }, '{"name":"key","changes":[{"name":"web"}]}', { name: "key", services: "web" }],
    ['[{"op":"add","path":"/4be0/metadata/disk"}]', undefined, { patches: "add /4be0/metadata/disk" }],
    [{ services: [{ name: { toString: 1 } }] }, '{"key":"secret"}', {}],
  ])
    t.strictSame(routeDetails(body, response), expected);
});

test("writes to the cluster's own keys are found in ranges and nested transactions", async (t) => {
  const remove = (key: string, end = "") => ({
    request_delete_range: { key: Buffer.from(key), range_end: Buffer.from(end) },
  });
  const success = [
    remove("/app/", "/app0"),
    remove("/b", "/d"),
    remove("/d", "\0"),
    remove("/"),
    remove("/c", "\0"),
  ];
  const failure = [
    { request_txn: { success: [{ request_put: { key: Buffer.from("/_coreos.com/fleet/a") } }] } },
  ];
  t.strictSame(clusterKeysWritten({ request_txn: { success, failure } }).map(String), [
    "/b",
    "/c",
    "/_coreos.com/fleet/a",
  ]);
});

test("the deletion of a range is logged with its end", async (t) => {
  const logged = [];
  const audit = ({ details }) => void logged.push(details);
  const kv = auditKeys({ deleteRange: async () => ({}) }, () => false, audit);
  const key = Buffer.from("/_argosy/a");
  await kv.deleteRange({ key });
  await kv.deleteRange({ key, range_end: Buffer.from("/_argosy/b") });
  t.strictSame(logged, [{ keys: "/_argosy/a" }, { keys: "/_argosy/a", rangeEnd: "/_argosy/b" }]);
});

test("the leader's entry names a forwarded command, its subject and its user, and no value", async (t) => {
  const command = "POST /argosy/v1/services/:name/scale";
  const request = { params: { name: "web.shop" }, body: { replicas: 2, password: "secret" }, user: "ann" };
  t.strictSame(routeDetails({ command, request }, {}), {
    replicas: "2",
    name: "web.shop",
    user: "ann",
    command,
  });
  const deploy = { body: { services: [{ name: "db", environment: { KEY: "secret" } }] } };
  t.strictSame(routeDetails({ command: "deploy", request: deploy }, {}), {
    services: "db",
    command: "deploy",
  });
});
