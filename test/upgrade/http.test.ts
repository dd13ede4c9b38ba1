/** The previous release's routes, JSON fields and metric names are all still there. Both builds get the same requests on the same data. */
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { type Test, test } from "tap";
import { BuiltAgent, builtExecutable } from "../support/built-agent.ts";
import { isolatedHost } from "../support/isolated-host.ts";
import { until } from "../support/until.ts";
import { fieldsOf, metricsOf } from "./fields.ts";
import { previousCommit, release } from "./releases.ts";

const previous = await release(previousCommit);
const skip =
  previous.skip || (process.getuid?.() !== 0 && "needs root, for units and a network in namespaces");

const key = '"key":"YQ=="';
const leader = '{"leader":{"name":"ZQ==","key":"ZS83","rev":0,"lease":7}}';

/** `METHOD PATH [BODY]`, in an order in which most succeed. A stream is read up to its first line. */
const requests = [
  ...["/version", "/health", "/livez", "/readyz", "/livez/serializable_read", "/readyz/data_corruption"],
  ...["/readyz/serializable_read", "/readyz/linearizable_read", "/debug/vars"],
  ...["/fleet/v1", "/v1-alpha"].flatMap((prefix) =>
    ["discovery", "machines", "units", "units/a.service", "state", "state/a.service"].map(
      (path) => `${prefix}/${path}`,
    ),
  ),
  ...["status", "network", "network/leases", "network/config", "network/explain?destination=10.5.0.1"].map(
    (path) => `/argosy/v1/${path}`,
  ),
  ...[
    "units/a.service/explain",
    "units/a.service/settled",
    "engine/machines",
    "engine/states",
    "engine/units",
  ].map((path) => `/argosy/v1/${path}`),
  ...["engine/units/a.service/explanation", "engine/units/a.service/settled", "networks/default/config"].map(
    (path) => `/argosy/v1/${path}`,
  ),
  'POST /argosy/v1/network/check {"subnets":[],"port":22}',
  'PUT /argosy/v1/network/config {"Network":"10.5.0.0/16","Backend":{"Type":"vxlan"}}',
  "POST /argosy/v1/machines/none/report {}",
  "DELETE /argosy/v1/machines/none",
  "PATCH /fleet/v1/machines []",
  'PUT /fleet/v1/units/b.service {"desiredState":"inactive","options":[{"section":"Unit","name":"Description","value":"b"}]}',
  "DELETE /fleet/v1/units/b.service",
  "PUT /v2/keys/d/k?value=1&ttl=600",
  "PUT /v2/keys/d/k?value=2&ttl=600",
  "POST /v2/keys/d?value=3",
  ...[
    "keys/d",
    "keys/none",
    "members",
    "members/leader",
    "machines",
    "stats/self",
    "stats/leader",
    "stats/store",
  ].map((path) => `/v2/${path}`),
  "DELETE /v2/keys/d/k",
  ...["/v3", "/v3beta", "/v3alpha"].map(
    (prefix) => `POST ${prefix}/kv/put {${key},"value":"YQ==","prev_kv":true}`,
  ),
  ...[
    `kv/range {${key}}`,
    `kv/txn {"success":[{"request_range":{${key}}},{"request_put":{${key}}}]}`,
    `watch {"create_request":{${key}}}`,
    `kv/deleterange {${key},"prev_kv":true}`,
    'kv/compaction {"revision":2}',
    'lease/grant {"ID":7,"TTL":600}',
    'lease/keepalive {"ID":7}',
    'lock/lock {"name":"bA==","lease":7}',
    'lock/unlock {"key":"bC83"}',
    'election/campaign {"name":"ZQ==","lease":7,"value":"YQ=="}',
    ...["leader", "observe"].map((verb) => `election/${verb} {"name":"ZQ=="}`),
    ...["proclaim", "resign"].map((verb) => `election/${verb} ${leader}`),
    ...['timetolive {"ID":7,"keys":true}', "leases {}", 'revoke {"ID":7}'].flatMap((call) => [
      `lease/${call}`,
      `kv/lease/${call}`,
    ]),
    ...["list", "add", "remove", "update", "promote"].map((verb) => `cluster/member/${verb} {}`),
    ...[
      "alarm",
      "status",
      "defragment",
      "hash",
      "hashkv",
      "snapshot",
      "transfer-leadership",
      "downgrade",
    ].map((verb) => `maintenance/${verb} {}`),
    ...["add", "changepw"].map((verb) => `auth/user/${verb} {"name":"u","password":"p"}`),
    'auth/role/add {"name":"r"}',
    `auth/role/grant {"name":"r","perm":{"permType":"READWRITE",${key}}}`,
    'auth/user/grant {"user":"u","role":"r"}',
    ...['user/get {"name":"u"}', 'role/get {"role":"r"}', "user/list {}", "role/list {}"].map(
      (call) => `auth/${call}`,
    ),
    ...["status", "enable", "disable", "authenticate"].map((verb) => `auth/${verb} {}`),
  ].map((call) => `POST /v3/${call}`),
  ...["enable", "users", "users/u", "roles", "roles/r"].map((path) => `/v2/auth/${path}`),
  'POST /v3/auth/user/revoke {"name":"u","role":"r"}',
  `POST /v3/auth/role/revoke {"role":"r",${key}}`,
  'POST /v3/auth/user/delete {"name":"u"}',
  'POST /v3/auth/role/delete {"role":"r"}',
];

const commands = [
  ...["status", "member list", "machine list", "unit list", "unit explain a"].map(
    (words) => `agent ${words} -o json`,
  ),
  ...["status", "leases", "explain 10.5.0.1"].map((words) => `agent net ${words} -o json`),
  ...["get --prefix /", "member list", "endpoint status", "endpoint health", "endpoint hashkv"].map(
    (words) => `etcdctl ${words} -w json`,
  ),
  "agent snapshot save s.db >/dev/null && agent snapshot status s.db -w json",
  "agent debug wal data --json | head -1",
];

function fieldsOfText(text: string): string[] {
  return /^[[{]/.test(text) ? fieldsOf(JSON.parse(text)) : [];
}

/** Sends `requests` in order, and saves each response in `head-N` and `body-N`. Starting curl costs more than a request, so only a stream has its own. */
function curlScript(endpoint: string): string {
  const lines: string[] = [];
  let batch: string[] = [];
  const flush = () => {
    lines.push(`curl ${batch.join(" --next ")}`);
    batch = [];
  };
  for (const [at, request] of requests.entries()) {
    const [method, path, body] = request.startsWith("/") ? ["GET", request] : request.split(" ");
    const data = body ? `-H 'content-type: application/json' -d '${body}'` : "";
    const words = `-sN -D head-${at} -X ${method} ${data} 'http://${endpoint}${path}'`;
    if (/watch|observe|snapshot/.test(path)) {
      flush();
      lines.push(`head -1 <(curl ${words}) >body-${at}; kill $! 2>/dev/null`);
    } else batch.push(`${words} -o body-${at}`);
  }
  flush();
  return lines.join("\n");
}

async function observe(
  t: Test,
  executable: string,
  lacksFeatures = Promise.resolve(false),
): Promise<Map<string, string[]>> {
  const agent = await BuiltAgent.create("a", await isolatedHost(t));
  t.teardown(() => agent.close());
  await agent.start(
    { units: "auto", "unit-driver": "embedded", network: "auto", metadata: "k=v", metrics: "extensive" },
    executable,
  );
  const started =
    await agent.shell(`set -e; agent net config set '{"Network":"10.5.0.0/16","Backend":{"Type":"vxlan"}}'
    printf '[Service]\\nType=oneshot\\nRemainAfterExit=yes\\nExecStart=/bin/true\\n' >a.service; agent unit start a.service`);
  if (started.code !== 0) throw new Error(started.stderr);
  await until("the overlay is up", async () => (await agent.shell("agent net status")).code === 0);
  // An agent inspects its host in the background, and reports only what is missing.
  if (await lacksFeatures)
    await until("the host has been inspected", async () =>
      (await agent.shell(`curl -s http://${agent.endpoint}/argosy/v1/engine/machines`)).stdout.includes(
        '"missing"',
      ),
    );

  await agent.shell(curlScript(agent.endpoint));
  const seen = new Map<string, string[]>();
  for (const [at, request] of requests.entries()) {
    const [head, body] = ["head", "body"].map((part) => join(agent.directory, `${part}-${at}`));
    const [, status] = /^HTTP\S+ (\d+)/.exec(readFileSync(head, "utf8"))!;
    seen.set(request, [
      `status ${status}`,
      ...fieldsOfText(existsSync(body) ? readFileSync(body, "utf8") : ""),
    ]);
  }
  for (const command of commands)
    seen.set(command, fieldsOf(JSON.parse((await agent.shell(command)).stdout)));
  seen.set("/metrics", metricsOf((await agent.shell(`curl -s http://${agent.endpoint}/metrics`)).stdout));
  return seen;
}

test("routes, JSON fields and metrics", { skip }, async (t) => {
  const released = observe(t, previous.executable);
  const lacksFeatures = released.then((seen) =>
    [...seen.values()].flat().some((fact) => fact.includes(".offer.missing")),
  );
  const [now, old] = await Promise.all([observe(t, builtExecutable, lacksFeatures), released]);
  for (const [what, facts] of old) {
    const missing = facts.filter((fact) => !now.get(what)!.includes(fact));
    t.strictSame([...new Set(missing)], [], `${what}: ${facts[0]}, ${new Set(facts).size} facts`);
  }
});
