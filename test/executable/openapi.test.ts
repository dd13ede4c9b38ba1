/** The OpenAPI document of the built executable, compared with its routes and with real responses. */
import { request } from "node:https";
import { text as readText } from "node:stream/consumers";
import { test } from "tap";
import { pki } from "../../src/apps/traffic/certificates/shell/pki.ts";
import { highestFormat } from "../../src/base/format.ts";
import { parseToken } from "../../src/cluster/trust/core/token.ts";
import { newKeyPair, randomHex } from "../../src/cluster/trust/host/ca.ts";
import { BuiltAgent, notBuilt } from "../support/built-agent.ts";
import { initializedCluster } from "../support/initialized.ts";
import { isolatedHost } from "../support/isolated-host.ts";
import { DocumentedApi, type Send } from "../support/openapi.ts";
import { until } from "../support/until.ts";

const skip = notBuilt || (process.getuid?.() !== 0 && "needs root, for units and a network in namespaces");
const v1 = "/argosy/v1";

/** Other spellings of documented routes, and the root of fleet's API, which only responds with 405. */
const aliases = /^\/(v1-alpha|v3beta|v3alpha)\b|^\/(fleet\/v1|v2\/auth)\/\w+\/$|^\/fleet\/v1\/?$/;

function undocumented({ document, operations }: DocumentedApi): string[] {
  return document["x-registered-routes"].flatMap(({ url, methods }) => {
    const documented = operations.filter((each) => each["x-route"] === url).map(({ method }) => method);
    if (aliases.test(url)) return [];
    // The compatible APIs register every method, to respond to wrong ones as etcd and fleet do.
    if (methods.length > 5) return documented.length > 0 ? [] : url;
    return methods
      .filter((each) => each !== "HEAD" && !documented.includes(each))
      .map((each) => `${each} ${url}`);
  });
}

function curlTo(agent: BuiltAgent): Send {
  return async (method, path, body, type) => {
    const data = body === undefined ? "" : `-H 'content-type: ${type}' --data-binary '${body}'`;
    const { stdout } = await agent.shell(
      `curl -si -H Expect: -X ${method} ${data} 'http://${agent.endpoint}${path}'`,
    );
    const [, status, head, text] = /^HTTP\S+ (\d+)(.*?)\r\n\r\n(.*)$/s.exec(stdout)!;
    const headers = [...head.matchAll(/^([\w-]+): (.*)/gm)].map(([, name, value]) => [
      name.toLowerCase(),
      value,
    ]);
    return { status: Number(status), headers: Object.fromEntries(headers), text };
  };
}

function httpsTo(place: object): Send {
  return (method, path, body, type) =>
    new Promise((resolve, reject) => {
      const headers = body === undefined ? {} : { "content-type": type };
      request({ ...place, port: 2379, method, path, headers, agent: false }, async (response) =>
        resolve({ status: response.statusCode, headers: response.headers, text: await readText(response) }),
      )
        .on("error", reject)
        .end(body);
    });
}

const exec = (value: string) => [{ section: "Service", name: "ExecStart", value }];
const service = (name: string, more = {}) => ({
  name,
  network: "host",
  unit: exec("/bin/sleep 300"),
  rollout: { healthyForMs: 0, drainForMs: 0 },
  ...more,
});

async function plainCluster(t): Promise<DocumentedApi> {
  const agent = await BuiltAgent.create("a", await isolatedHost(t));
  t.teardown(async () => {
    await agent.shell("agent leave");
    await agent.close();
  });
  await agent.start({ units: "auto", "unit-driver": "embedded", network: "auto", metadata: "k=v" });
  const send = curlTo(agent);
  const api = new DocumentedApi((await send("GET", `${v1}/openapi.json`)).text);
  const call = api.client(send);
  const get = async (path: string) => (await call(`GET ${path}`)).body;

  await call(`GET ${v1}/network/config`, undefined, 404);
  for (const path of ["network", "networks/default"])
    await call(`PUT ${v1}/${path}/config`, { Network: "10.5.0.0/16", Backend: { Type: "vxlan" } });
  const { subnet } = await until("the overlay is up", async () => {
    const report = await get(`${v1}/network`);
    return report.device !== null && report;
  });
  await call(`POST ${v1}/network/check`, { subnets: [subnet] });
  await call(`GET ${v1}/network/rotate-keys`, undefined, 400);
  const machine = await until(
    "the machine has reported",
    async () => (await get("/fleet/v1/machines")).machines?.[0].id,
  );

  await call("PATCH /fleet/v1/machines", [{ op: "add", path: `/${machine}/metadata/zone`, value: "a" }]);
  await call("PUT /fleet/v1/units/a.service", { desiredState: "loaded", options: exec("/bin/true") }, 201);
  const services = [
    service("web"),
    service("idle", { replicas: 0 }),
    service("once", { mode: "job", unit: exec("/bin/echo hello") }),
  ];
  await call(`POST ${v1}/deploys`, { services, dryRun: true });
  await call(`POST ${v1}/deploys`, { services });
  const deployed = () =>
    until("web is deployed", async () => (await get(`${v1}/services/web`)).rollout.phase === "deployed");
  await deployed();
  await until(
    "the job has run",
    async () => (await get(`${v1}/services/once`)).runs[0]?.state === "succeeded",
  );
  await until("its output can be read", async () => (await get(`${v1}/logs/once`))?.text);
  await until("it is deployed", async () => (await get(`${v1}/services/once`)).rollout.phase === "deployed");
  await call(`POST ${v1}/services/web/runs`, undefined, 409);
  await until("it can run again", async () =>
    (await get("/fleet/v1/state")).states.every(({ name }) => !name.startsWith("once")),
  );
  await call(`POST ${v1}/services/once/runs`);
  await call(`POST ${v1}/services/web/restart`);
  await deployed();

  await t.test("pages", async (t) => {
    const first = await call(`GET ${v1}/services?limit=2`);
    t.match(first.body.services, [{ name: "idle" }, { name: "once" }]);
    t.equal(first.headers.link, `<?limit=2&cursor=${first.body.nextCursor}>; rel="next"`);
    await call(`DELETE ${v1}/services/idle`);
    const last = await call(`GET ${v1}/services?limit=2&cursor=${first.body.nextCursor}`);
    t.strictSame(
      last.body.services.map(({ name }) => name),
      ["web"],
      "a deletion does not shift the next page",
    );
    t.strictSame([last.body.nextCursor, last.headers.link], [undefined, undefined]);
    t.match(await get(`${v1}/services/web/history?limit=1`), {
      versions: [{ version: 2 }],
      nextCursor: String,
    });
    t.match(await get(`${v1}/network/leases?limit=1`), [{ subnet }], "a bare array stays one");
    t.match(
      await get(`${v1}/network/leases?limit=x`),
      [{ subnet }],
      "a released route accepts what it used to",
    );
    t.match(await get(`${v1}/network/leases?cursor=zzzz`), [{ subnet }]);
    const { nextCursor: ofVersions } = await get(`${v1}/services/web/history?limit=1`);
    const cursors = ["a%20b", "zzzz", first.body.nextCursor.slice(0, -2), ofVersions];
    const limits = ["limit=0", "limit=1001", "limit=1e2", "limit=", "limit=1&limit=2"];
    for (const query of [...limits, ...cursors.map((cursor) => `cursor=${cursor}`)])
      t.match(
        await call(`GET ${v1}/services?${query}`, undefined, 400),
        { body: { error: { message: /^the parameter/ } } },
        query,
      );
  });

  await t.test("invalid requests", async (t) => {
    const cases = [
      [
        "POST /deploys",
        { services, dryrun: true },
        'unknown field "dryrun"; the fields are services, dryRun',
      ],
      ["POST /deploys", { services, dryRun: "yes" }, '"dryRun" must be true or false'],
      ["POST /deploys", [], "the request body must be a JSON object"],
      ["POST /deploys", { services: [service("web", { retries: -1 })] }, /^service web: retries must be/],
      ["POST /services/web/scale", {}, /^the number of replicas must be a whole number from 0 to 1000/],
      ["POST /rebalance", { services: [1] }, '"services" must be a list of names'],
      ["GET /events?after=-1", undefined, 'the parameter "after" must be a whole number'],
    ];
    for (const [line, body, message] of cases) {
      const response = await call(line.replace(" ", ` ${v1}`), body, 400);
      t.match(response.body.error, { code: "services.invalid", message }, String(message));
    }
  });

  await call("PUT /v2/keys/d/k", { value: "1", ttl: 600 });
  await call("POST /v2/keys/d", { value: "2" });
  await call("PUT /v2/keys/d/k?prevValue=0", { value: "2" }, 412);
  await call("PUT /v2/auth/roles/app", { role: "app", permissions: { kv: { read: ["/app/*"] } } });
  await call("PUT /v2/auth/users/app", { user: "app", password: "secret", roles: ["app"] });
  for (const path of [
    "kv/put",
    "kv/range",
    "kv/txn",
    "lease/grant",
    "lease/leases",
    "cluster/member/list",
    "maintenance/status",
  ]) {
    const { example } = api.document.paths[`/v3/${path}`].post.requestBody.content["application/json"];
    await call(`POST /v3/${path}`, example);
  }
  await call("POST /v3/kv/put", {}, 400);

  const values = {
    services: "web",
    logs: "web",
    projects: "default",
    operations: (await get(`${v1}/operations`)).operations[0].id,
    units: "a.service",
    state: "a.service",
    networks: "default",
    machines: machine,
    keys: "d",
    users: "app",
    roles: "app",
    ui: "index.html",
  };
  const queries = {
    [`${v1}/network/explain`]: "?destination=10.5.0.1",
    [`${v1}/network/explain-service`]: "?destination=web",
  };
  for (const { key, method, path, tags, "x-internal": isInternal } of api.operations) {
    const needsInit =
      ["Security", "Upgrades", "Volumes", "Images"].includes(tags[0]) ||
      /secrets|certificates\/ca|rotate-keys/.test(path);
    if (method !== "GET" || isInternal || needsInit || path.endsWith("/rollback")) continue;
    const filled = key.replace(/(\w+)\/\{\w+\}/, (_, kind) => `${kind}/${values[kind]}`);
    await call(
      filled + (queries[path] ?? ""),
      undefined,
      path === "/ui" ? 302 : path.endsWith("/session") ? 400 : undefined,
    );
  }

  await call(`GET ${v1}/services/web/rollback?version=1`);
  await call(`POST ${v1}/services/web/rollback`, { version: 1 });
  await deployed();
  await call(`POST ${v1}/rebalance`);
  await call(`POST ${v1}/deploys`, {
    services: [service("broken", { mode: "job", unit: exec("/bin/false") })],
  });
  const { id } = await until("the failure is a problem", async () =>
    (await get(`${v1}/problems`)).problems.find(({ canAcknowledge }) => canAcknowledge),
  );
  await call(`POST ${v1}/problems/acknowledge`, { id });
  await call(`POST ${v1}/problems/acknowledge`, { id }, 404);
  const { body: slow } = await call(`POST ${v1}/deploys`, {
    services: [service("slow", { rollout: { healthyForMs: 60_000 } })],
  });
  await call(`POST ${v1}/operations/${slow.operation}/cancel`);
  await call(`POST ${v1}/deploys`, {
    services: [service("tool.shop", { project: "shop", network: "host", rollout: { healthyForMs: 60_000 } })],
  });
  await call(`GET ${v1}/projects/shop/rollback`);
  await call(`POST ${v1}/projects/shop/rollback`);
  await until(
    "it is rolled back",
    async () => (await get(`${v1}/services/tool.shop`)).rollout.phase === "rolled-back",
  );
  await call(`POST ${v1}/projects/shop/releases`, { failure: "build", release: { message: "Spring sale" } });
  await call(`POST ${v1}/projects/shop/releases/rollback`);
  await call(`GET ${v1}/projects/shop`);
  await call(`POST ${v1}/projects/shop/drills`, { everyMs: 0 });
  await call(`POST ${v1}/reboots`, { machines: [], dryRun: true });
  await call(`POST ${v1}/reboot-window`, {});
  await call(`PUT ${v1}/projects/shop/state`, { stopped: true });
  await call(`DELETE ${v1}/projects/shop`);
  await call(`POST ${v1}/machines/${machine}/stop-members`, undefined, 409);
  const draining = `/${machine}/metadata/argosy.draining`;
  await call("PATCH /fleet/v1/machines", [{ op: "add", path: draining, value: "true" }]);
  await call(`POST ${v1}/machines/${machine}/stop-members`);
  await call(`POST ${v1}/machines/${machine}/drain`);
  await call("PATCH /fleet/v1/machines", [{ op: "remove", path: draining }]);
  await call(`POST ${v1}/services/web/scale`, { replicas: 0 });
  await call(`GET ${v1}/services/none`, undefined, 404);
  await call(`DELETE ${v1}/machines/${machine}`, undefined, 409);
  await call(`DELETE ${v1}/machines/${randomHex(16)}`);
  for (const path of [
    "/fleet/v1/units/a.service",
    "/v2/keys/d/k",
    "/v2/auth/users/app",
    "/v2/auth/roles/app",
  ])
    await call(`DELETE ${path}`);
  await call(`POST ${v1}/leave?keepRunning`);
  return api;
}

async function securedCluster(t): Promise<DocumentedApi> {
  const { address, must, read } = await initializedCluster(t);
  await Promise.all(["admin", "viewer"].map((role) => must(`credentials create ${role} --role ${role}`)));
  const place = { host: address(1), ca: read("s1/tls/ca.pem") };
  const as = (role: string) =>
    httpsTo({ ...place, cert: read(`${role}.credentials`), key: read(`${role}.credentials`) });
  const api = new DocumentedApi((await as("viewer")("GET", `${v1}/openapi.json`)).text);
  const [call, viewer, anonymous] = [as("admin"), as("viewer"), httpsTo(place)].map((send) =>
    api.client(send),
  );
  const { publicKey } = newKeyPair();

  await anonymous(`GET ${v1}/openapi.json`, undefined, 401);
  await anonymous("GET /metrics", undefined, 401);
  await anonymous("POST /v3/kv/put", {}, 401);
  await viewer("POST /v3/kv/put", { key: "YQ==" }, 403);
  await viewer(`POST ${v1}/tokens`, { role: "none" }, 403);
  await viewer(`GET ${v1}/tokens?limit=0`, undefined, 403);
  for (const [body, message] of [
    [{ role: "none" }, 'the request field "role" must be one of server, worker'],
    [{ role: "worker", ttlMs: 1 }, "the TTL must be between 1s and 8760h"],
  ])
    t.match((await call(`POST ${v1}/tokens`, body, 400)).body.error, { code: "trust.invalid", message });

  const executables = [{ architecture: "x64", sha256: "0".repeat(64), bytes: 1 }];
  const hostIsUp = async () => (await call(`GET ${v1}/hosts`)).body.hosts[0].state === "up";
  await until("the server is up", hostIsUp);
  await call(`GET ${v1}/upgrade`);
  await call(`POST ${v1}/upgrade`, { executables, dryRun: true, skip: ["s1"] });
  const { error } = (await call(`POST ${v1}/upgrade`, { executables }, 409)).body;
  t.match(error.message, /s1 runs in a container, or without argosy.service/);
  for (const command of ["continue", "cancel"]) await call(`POST ${v1}/upgrade/${command}`, {}, 409);

  const { id, secret } = parseToken((await call(`POST ${v1}/tokens`, { role: "worker" })).body.token);
  await anonymous(`GET ${v1}/join`);
  const host = {
    name: "w1",
    address: address(2),
    machineId: randomHex(16),
    version: "0",
    knownFormat: highestFormat,
  };
  await anonymous(`POST ${v1}/join`, { ...host, token: id, secret, attempt: randomHex(16), publicKey });
  await call(`POST ${v1}/credentials`, { name: "shop", role: "application", prefix: "/shop/", publicKey });
  await call(`POST ${v1}/credentials/shop/certificate`, { publicKey, ttlMs: 60_000 });
  for (const path of ["images", "registries"]) await call(`GET ${v1}/${path}`);
  await call(`POST ${v1}/images/prune`, { all: true });
  await call(`POST ${v1}/tool-images/refresh`, { tool: "restic" });
  await call(`DELETE ${v1}/images/shop`, undefined, 404);
  await call(`DELETE ${v1}/registries/registry.example.com`, undefined, 404);
  await call(`POST ${v1}/secrets`, { name: "db", value: "YQ==" });
  await call(`PUT ${v1}/ingress`, { changes: { acmeEmail: "ops@example.com" } });
  await call(`PUT ${v1}/eviction`, { enabled: true });
  await call(`POST ${v1}/alerts`, { name: "ops", url: `http://${address(1)}:2379/` });
  await call(`POST ${v1}/alerts/ops/test`);
  await call(`GET ${v1}/alerts`);
  await call(`DELETE ${v1}/alerts/ops`);
  await call(`PUT ${v1}/secrets/db`, { value: "Yg==" });
  const { pem } = pki.signerOf(pki.newCa(Date.now()))("shop.example.com", Date.now());
  await call(`POST ${v1}/certificates`, { pem });
  await call(`POST ${v1}/certificates/remove`, { name: "shop.example.com" });
  const routes = [{ host: "wiki.internal", port: 8080 }];
  await call(`POST ${v1}/deploys`, { services: [service("wiki", { replicas: 0, routes })] });
  await until(
    "the route has a certificate",
    async () => (await viewer(`GET ${v1}/certificates`)).body.certificates[0]?.state === "valid",
  );
  await call(`POST ${v1}/certificates/renew`, { name: "wiki.internal" });
  await viewer(`GET ${v1}/certificates/ca`);
  await call(`PUT ${v1}/network/config`, { Network: "10.200.0.0/16", Backend: { Type: "wireguard" } });
  for (const path of ["status", "whoami", "ca"]) await call(`GET ${v1}/${path}`);
  for (const path of ["hosts", "tokens", "credentials", "secrets", "network/rotate-keys"]) {
    const listOf = async (query: string) => Object.values((await call(`GET ${v1}/${path}${query}`)).body)[0];
    t.equal(
      (await listOf("?limit=1")).length,
      Math.min(1, (await listOf("")).length),
      `${path} is paginated`,
    );
  }
  await call(`PUT ${v1}/hosts/w1/role`, { role: "worker" });
  for (const path of [`tokens/${id}`, "credentials/shop", "secrets/db", "hosts/w1"])
    await call(`DELETE ${v1}/${path}`);
  for (const path of ["network/rotate-keys", "recovery-key", "recovery-key/rotate", "ca/retire", "ca/rotate"])
    await call(`POST ${v1}/${path}`);
  return api;
}

test("the OpenAPI document", { skip, timeout: 300_000 }, async (t) => {
  const plain = await plainCluster(t);
  const secured = await securedCluster(t);
  const { operations, document } = plain;
  const keysOf = (wanted) => operations.filter(wanted).map(({ key }) => key);

  t.strictSame([...plain.mismatches, ...secured.mismatches], [], "every response matches its schema");
  t.strictSame(
    [...undocumented(plain), ...undocumented(secured)],
    [],
    "every registered route is documented",
  );
  const routes = [plain, secured].flatMap((api) => api.document["x-registered-routes"]);
  t.strictSame(
    keysOf(
      (each) => !routes.some(({ url, methods }) => url === each["x-route"] && methods.includes(each.method)),
    ),
    [`GET ${v1}/join`, `POST ${v1}/join`, `POST ${v1}/announce`],
    "every documented route is registered, except those of the anonymous server and of workers",
  );
  // The routes of volumes need several hosts, so test/lab/volume-routes.ts calls them. Those of images need a registry or a push.
  // An upgrade needs systemd, so test/lab/upgrade.test.ts runs one. The WebSocket is in exec.test.ts.
  const isOwn = (each) =>
    /^\/(argosy|fleet)\//.test(each.path) &&
    !each["x-internal"] &&
    !each.path.endsWith("/session") &&
    !["Upgrades", "Volumes", "Images"].includes(each.tags[0]);
  t.strictSame(
    keysOf((each) => isOwn(each) && !plain.succeeded.has(each.key) && !secured.succeeded.has(each.key)),
    [],
    "every public operation was called",
  );
  t.strictSame(
    keysOf((each) => isOwn(each) && !each["x-roles"]?.length),
    [],
    "each names its roles",
  );
  t.strictSame(document.paths[`${v1}/logs/{name}`].get["x-roles"], ["admin", "operator", "deployer"]);
  t.strictSame(document.paths["/v3/kv/put"].post["x-roles"], ["admin", "application", "service"]);
  t.equal(
    new Set(operations.map(({ operationId }) => operationId)).size,
    operations.length,
    "operation IDs are unique",
  );

  const wrongExamples = operations.flatMap(({ key, requestBody, responses, parameters }) => {
    const successes = Object.entries(responses).flatMap(([status, each]) => (status < "300" ? each : []));
    const bodies = [requestBody, ...successes].flatMap((each) => Object.values(each?.content ?? {}));
    const queries = parameters.flatMap(({ schema }) =>
      (schema.examples ?? []).map((example) => ({ schema, example })),
    );
    return [...bodies, ...queries].flatMap(({ schema, example }) => {
      const problem = plain.problemOf(schema, example);
      return problem === null ? [] : `${key}: ${problem}`;
    });
  });
  t.strictSame(wrongExamples, [], "every example matches its schema");

  const { schema, example } = document.paths[`${v1}/status`].get.responses[200].content["application/json"];
  t.match(
    plain.problemOf(schema, { ...example, extra: 1 }),
    /additional/,
    "an undocumented field is detected",
  );
  document["x-registered-routes"].push({ url: `${v1}/status`, methods: ["PUT"] });
  t.strictSame(undocumented(plain), [`PUT ${v1}/status`], "an undocumented route is detected");
});
