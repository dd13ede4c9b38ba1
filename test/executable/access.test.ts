/** Every RPC and route, on every listener of a cluster made by `agent init`, tried by every kind of caller. */

import { execFile } from "node:child_process";
import { createHash, X509Certificate } from "node:crypto";
import { once } from "node:events";
import { mkdirSync, readdirSync, statSync } from "node:fs";
import { request as httpRequest } from "node:http";
import { connect as connectHttp2 } from "node:http2";
import { request as httpsRequest } from "node:https";
import { connect as connectPlain } from "node:net";
import { join } from "node:path";
import { createSecureContext } from "node:tls";
import { promisify } from "node:util";
import { test } from "tap";
import { routeGroups } from "../../src/agent/routes.ts";
import { highestFormat } from "../../src/base/format.ts";
import { silent } from "../../src/base/ports.ts";
import { rpcRules } from "../../src/cluster/trust/core/policy.ts";
import { systemClock } from "../../src/host/clock.ts";
import { makeCertificate } from "../../src/host/tls/certificate.ts";
import { v3Methods } from "../../src/store/api/v3/methods.ts";
import { RemoteKv } from "../../src/store/client/remote-kv.ts";
import { notBuilt } from "../support/built-agent.ts";
import { initializedCluster } from "../support/initialized.ts";
import { assignService, serviceCertificate } from "../support/store-access.ts";
import { until } from "../support/until.ts";

/** The expected access, written apart from the policy. A = admin and server, O = operator, V = viewer, P = application, W = worker, S = service. */
const letters = {
  admin: "A",
  server: "A",
  operator: "O",
  viewer: "V",
  application: "P",
  worker: "W",
  service: "S",
  deployer: "D",
  metrics: "M",
};

const rpcs = [
  ["AOVPW", /\/Status$/],
  ["AOVPS", /\/(LeaseTimeToLive|Leader|Observe)$/],
  ["AOVPWS", /\/(Range|RangeStream|Txn|Watch|MemberList|Check|List)$/],
  ["AOVP", /\/(LeaseLeases|Alarm|AuthStatus|UserGet|RoleGet)$/],
  ["APWS", /\/Lease(Grant|Revoke)$/],
  ["APS", /\/(Put|DeleteRange|LeaseKeepAlive|Lock|Unlock|Campaign|Proclaim|Resign)$/],
  [
    "A",
    /\/(Compact|Member(Add|Remove|Update|Promote)|Snapshot|Defragment|Hash|HashKV|MoveLeader|Downgrade)$/,
  ],
  [
    "A",
    /\/(AuthEnable|Authenticate|(User|Role)(Add|List|Delete)|UserChangePassword|User(Grant|Revoke)Role|Role(Grant|Revoke)Permission)$/,
  ],
  ["", /\/AuthDisable$/],
];

const health = /^\/(health|(livez|readyz)(\/\w+)?)$/;

/** Who may read, who may write, and who may use it on a worker. */
const routes = [
  ["AOVM", "", "local", /^\/metrics$/],
  [
    "AOVD",
    "AOD",
    "",
    /^\/argosy\/v1\/(deploys|events|whoami|routes|(images|secrets)(\/:name)?|volumes(\/:id(\/restore-points)?)?|projects(\/:name(\/(stop|start|rollback|state|backup|releases(\/rollback)?))?)?|volumes\/:id\/backup|backup\/(list|jobs\/:id)|rollouts|operations(\/:id(\/cancel)?)?)$/,
  ],
  ["AOVPWS", "", "local", health],
  ["AOVPWS", "", "local", /^\/version$/],
  ["AOV", "", "local", /^\/argosy\/v1\/(status|network|network\/leases|network\/explain(-service)?)$/],
  ["AOV", "", "", /^\/ui(\/:file)?$/],
  ["A", "", "local", /^\/debug\/vars$/],
  ["AOVPS", "AOVPS", "", /^\/v3(beta|alpha)?\/\*$/],
  ["AOV", "AO", "", /^\/(fleet\/v1|v1-alpha)(\/discovery|\/machines|\/(state|units)(\/|\/:name)?)?$/],
  ["AOV", "A", "", /^\/argosy\/v1\/(network|networks\/:name)\/config$/],
  ["AOVP", "", "local", /^\/argosy\/v1\/openapi\.json$/],
  ["A", "A", "", /^\/argosy\/v1\/network\/rotate-keys$/],
  ["", "AO", "local", /^\/argosy\/v1\/(network\/check|leave)$/],
  ["AOV", "", "", /^\/argosy\/v1\/(hosts|units\/:name\/(explain|settled))$/],
  ["", "AO", "", /^\/argosy\/v1\/machines\/:id$/],
  ["", "AW", "", /^\/argosy\/v1\/(machines\/:id\/(report|pairing)|self\/check-in)$/],
  ["AW", "", "", /^\/argosy\/v1\/engine\/machines$/],
  ["A", "", "", /^\/argosy\/v1\/engine\/(states|units|units\/:name\/(explanation|settled))$/],
  [
    "A",
    "A",
    "",
    /^\/argosy\/v1\/(hosts\/:name(\/role)?|tokens(\/:id)?|ca(\/rotate|\/retire)?|recovery-key(\/rotate)?|self\/member)$/,
  ],
  ["A", "A", "", /^\/argosy\/v1\/credentials(\/:name(\/certificate)?)?$/],
  ["AW", "AW", "", /^\/argosy\/v1\/self(\/certificate|\/role\/\w+)?$/],
  [
    "AOV",
    "AO",
    "",
    /^\/argosy\/v1\/(rebalance|events|projects\/:name\/drills|machines\/:id\/(replicas|stop-members|drain))$/,
  ],
  ["AOVD", "AOD", "", /^\/argosy\/v1\/services(\/:name(\/(history|explain|scale|restart|rollback|runs))?)?$/],
  ["", "A", "", /^\/argosy\/v1\/engine\/(services|projects|volumes|backups|reboots)$/],
  ["", "AO", "", /^\/argosy\/v1\/(reboots|reboot-window)$/],
  ["AOV", "AO", "", /^\/argosy\/v1\/volumes(\/:id(\/(move|reset|revert|promote|import|restore))?)?$/],
  [
    "AO",
    "AO",
    "",
    /^\/argosy\/v1\/(volumes\/:id(\/snapshots\/:time)?\/archive|volume-uploads\/:task|backup\/((dumps|archives)\/:snapshot|load-errors\/:id))$/,
  ],
  ["AOV", "AO", "", /^\/argosy\/v1\/backup\/(run|remove|verify|restore(-service)?)$/],
  ["AOV", "A", "", /^\/argosy\/v1\/backup(\/schedule)?$/],
  ["", "A", "server", /^\/argosy\/v1\/host-(backup|volumes\/:operation)$/],
  ["AOV", "AO", "", /^\/argosy\/v1\/(images\/prune|registries(\/:registry)?)$/],
  ["AOD", "AOD", "", /^\/v2\/(argosy\/\*)?$/],
  ["A", "A", "server", /^\/argosy\/v1\/host-images\/(:operation|content\/:digest)$/],
  ["", "AW", "", /^\/argosy\/v1\/tool-images$/],
  ["", "A", "", /^\/argosy\/v1\/tool-images\/refresh$/],
  ["AW", "", "", /^\/argosy\/v1\/image-parts\/:digest$/],
  ["AOV", "AO", "", /^\/argosy\/v1\/certificates(\/(ca|renew|remove))?$/],
  ["", "A", "", /^\/argosy\/v1\/engine\/certificates$/],
  ["AW", "", "", /^\/argosy\/v1\/self\/secrets\/:unit\/:name\/:version$/],
  ["AOV", "A", "", /^\/argosy\/v1\/ingress$/],
  ["", "A", "", /^\/argosy\/v1\/engine\/routes$/],
  ["A", "", "server", /^\/argosy\/v1\/host-(proxy|usage(\/(history|recent|copy))?)$/],
  ["AOV", "", "", /^\/argosy\/v1\/(usage(\/history)?|problems)$/],
  ["", "AO", "", /^\/argosy\/v1\/problems\/acknowledge$/],
  ["AO", "A", "", /^\/argosy\/v1\/alerts(\/:name(\/test)?)?$/],
  ["", "A", "", /^\/argosy\/v1\/engine\/(alerts|hosts|operations)$/],
  ["AOV", "AO", "", /^\/argosy\/v1\/eviction$/],
  ["", "AW", "", /^\/argosy\/v1\/self\/(proxy-secrets|store-access\/:unit)$/],
  ["AOD", "", "", /^\/argosy\/v1\/services\/:name\/session$/],
  ["A", "", "server", /^\/argosy\/v1\/host-sessions\/:unit$/],
  ["AOD", "", "", /^\/argosy\/v1\/logs\/:name$/],
  ["A", "", "server", /^\/argosy\/v1\/host-logs\/:name$/],
  ["AW", "", "host", /^\/argosy\/v1\/host-channel$/],
  ["AW", "", "", /^\/argosy\/v1\/self\/peers$/],
  ["", "", "server", /^\/argosy\/v1\/announce$/],
  ["", "A", "", /^\/argosy\/v1\/open-ports$/],
  ["A", "A", "", /^\/argosy\/v1\/upgrade(\/(continue|cancel))?$/],
  ["AW", "A", "", /^\/argosy\/v1\/(upgrade\/files\/:sha256|self\/upgrade)$/],
  ["A", "A", "server", /^\/argosy\/v1\/host-upgrade(\/:action)?$/],
];

/** Every declared route but those of the anonymous server, and the aliases of the compatible APIs. */
const declared = routeGroups.flatMap(({ routes }) => routes.map(({ key }) => key.split(" ")[1]));
const urls = [
  ...new Set(declared),
  "/fleet/v1",
  "/fleet/v1/state/",
  "/fleet/v1/units/",
  "/v3/*",
  "/v3beta/*",
  "/v3alpha/*",
]
  .filter((url) => url !== "/argosy/v1/join")
  .flatMap((url) => (url.startsWith("/fleet/") ? [url, url.replace("/fleet/v1", "/v1-alpha")] : url));

const methods = ["GET", "POST", "PUT", "PATCH", "DELETE"];
const allRpcs = [...v3Methods({ kv: {}, admin: {}, gate: {} }).keys()];

/** The status, or "closed". The default body is not JSON, so a request that passes the access check still changes nothing. */
function send(place, method, path, { body = method === "GET" ? null : "{", agent = false } = {}) {
  return new Promise((resolve) => {
    const headers =
      body === null ? {} : { "content-type": "application/json", "content-length": Buffer.byteLength(body) };
    const start = place.ca ? httpsRequest : httpRequest;
    const request = start({ ...place, method, path, headers, agent }, (response) => {
      response.resume().on("end", () => resolve(response.statusCode));
    });
    request.on("error", () => resolve("closed")).end(body);
  });
}

/** The gRPC status of each RPC for a message that cannot be decoded, or "closed". */
async function tryRpcs({ host, port, socketPath, ...tls }) {
  const session = socketPath
    ? connectHttp2("http://localhost", { createConnection: () => connectPlain(socketPath) })
    : connectHttp2(`${tls.ca ? "https" : "http"}://${host}:${port}`, tls);
  session.on("error", () => {});
  const call = (path) =>
    new Promise((resolve) => {
      const stream = session.request({
        ":method": "POST",
        ":path": path,
        "content-type": "application/grpc",
        te: "trailers",
      });
      const look = (headers) => headers["grpc-status"] && resolve(Number(headers["grpc-status"]));
      stream
        .on("response", look)
        .on("trailers", look)
        .on("error", () => {});
      stream
        .on("close", () => resolve("closed"))
        .resume()
        .end(Buffer.of(0, 0, 0, 0, 1, 0xff));
    });
  const statuses = await Promise.all(allRpcs.map(call));
  session.destroy();
  return new Map(allRpcs.map((path, at) => [path, statuses[at]]));
}

const servedRpcs = (statuses) =>
  [...statuses].filter(([, status]) => status !== 7 && status !== "closed").map(([path]) => path);

test("every RPC and route has a rule, and an expectation here", async (t) => {
  t.strictSame([...rpcRules.keys()].toSorted(), allRpcs.toSorted());
  t.strictSame(
    allRpcs.filter((path) => !rpcs.some(([, pattern]) => pattern.test(path))),
    [],
  );
  // An agent does not start if it has an undeclared route.
  t.strictSame(
    urls.filter((route) => !routes.some((row) => row[3].test(route))),
    [],
  );
});

test("access to a secured cluster", { skip: notBuilt, timeout: 600_000 }, async (t) => {
  const cluster = await initializedCluster(t, [
    "--fleet-socket=DIRECTORY/fleet.sock",
    "--listen-metrics-urls=http://ADDRESS:2381",
  ]);
  const { address, must, read, directory } = cluster;
  const token = await must("token create --role worker");
  const worker = await cluster.enter("w1", 2, token);
  const removedWorker = await cluster.enter("w2", 3, token);
  const removedServer = await cluster.enter("s2", 4, await must("token create --role server"));
  await Promise.all([
    cluster.run("w1"),
    assignService(cluster, "db", worker),
    ...["admin", "operator", "viewer", "metrics"].map((role) =>
      must(`credentials create ${role} --role ${role}`),
    ),
    must("credentials create shop --prefix /shop/"),
    must("credentials create ci --role deployer --project shop --project pr-*"),
    must("machine remove w2"),
    must("machine remove s2"),
  ]);
  const ca = read("s1/tls/ca.pem");
  const pem = (path) => ({ cert: read(path), key: read(path) });
  const foreign = makeCertificate({
    organization: "argosy:server:00",
    commonName: "host:s1",
    notBefore: new Date(0),
    notAfter: new Date(2e12),
  });
  const accepted = {
    admin: pem("admin.credentials"),
    server: pem("s1/tls/host.pem"),
    operator: pem("operator.credentials"),
    viewer: pem("viewer.credentials"),
    application: { cert: read("shop/cert.pem"), key: read("shop/key.pem") },
    deployer: pem("ci.credentials"),
    metrics: pem("metrics.credentials"),
    worker: worker.tls,
    service: await serviceCertificate(cluster, "db", worker),
  };
  const rejected = {
    "removed worker": removedWorker.tls,
    "removed server": removedServer.tls,
    foreign: { cert: foreign.certificatePem, key: foreign.keyPem },
  };
  const clientPort = (tls) => ({ host: address(1), port: 2379, ca, ...tls });
  const workerPort = (tls) => ({
    host: address(2),
    port: 2379,
    ca,
    checkServerIdentity: () => undefined,
    ...tls,
  });
  // A log route responds with 404 for an unknown unit, like a missing route, but with 400 for a bad query.
  const pathOf = (route) =>
    route
      .replace(/projects\/:name\/(?=rollback|releases)/, "projects/pr-0/")
      .replace("volumes/:id", "volumes/db.shop%2Fdata")
      .replace(":id", worker.machineId)
      .replace(/:name|\*/, "none.service") + (route.includes("logs/") ? "?lines=x" : "");
  const requests = urls.flatMap((route) =>
    methods.map((method) => {
      // This DELETE removes an image that is named prune.
      const matched = method === "DELETE" ? route.replace("images/prune", "images/:name") : route;
      return { route, method, row: routes.find((row) => row[3].test(matched)) };
    }),
  );
  const describe = ({ method, route }) => `${method} ${route}`;

  /** The status of each request. Connections are reused where the listener keeps them. */
  async function tryRoutes(place, list = requests, options = {}) {
    const { Agent } = await import(place.ca ? "node:https" : "node:http");
    // Otherwise each new connection parses the keys again.
    const agent = new Agent({ keepAlive: true, ...place, secureContext: createSecureContext({ ...place }) });
    const statuses = [];
    for (const { method, route } of list)
      statuses.push(await send(place, method, pathOf(route), { agent, ...options }));
    agent.destroy();
    return statuses;
  }
  const passed = (statuses, list = requests) =>
    list.filter((_, at) => ![401, 403, "closed"].includes(statuses[at])).map(describe);

  // A method that a route does not have gets 404, with no access check. An application may change nothing by HTTP.
  const probed = await tryRoutes(clientPort(accepted.application), requests, { body: null });
  const onServer = requests.filter(({ route }, at) => route.startsWith("/v3") || probed[at] !== 404);
  const allowedTo = (letter) =>
    onServer.filter(({ method, row }) => row[method === "GET" ? 0 : 1].includes(letter)).map(describe);
  const rpcsOf = (letter) =>
    allRpcs.filter((path) => rpcs.find(([, pattern]) => pattern.test(path))[0].includes(letter));

  await t.test("a server's client port", async (t) => {
    const unserved = urls.filter((route) => !onServer.some((each) => each.route === route));
    t.strictSame(unserved, ["/argosy/v1/announce"], "every other rule belongs to a route of the server");
    for (const [caller, tls] of Object.entries(accepted)) {
      t.strictSame(
        passed(await tryRoutes(clientPort(tls), onServer), onServer),
        allowedTo(letters[caller]),
        `${caller}: routes`,
      );
      t.strictSame(servedRpcs(await tryRpcs(clientPort(tls))), rpcsOf(letters[caller]), `${caller}: RPCs`);
    }
    t.equal(await send(clientPort(accepted.admin), "GET", "/v2/keys"), 404, "there is no v2 API");
    t.equal(
      await send(clientPort(accepted.worker), "POST", `/argosy/v1/machines/${"0".repeat(32)}/report`),
      403,
      "a worker reports only for itself",
    );
  });

  await t.test("anonymous clients get only health checks, on servers and workers", async (t) => {
    const list = onServer.filter(
      ({ method, route }) =>
        method === "GET" || !/^\/(fleet|v1-alpha|v3|livez|readyz)/.test(route) || method === "PUT",
    );
    for (const place of [clientPort({}), workerPort({})]) {
      t.strictSame(
        passed(await tryRoutes(place, list, { body: null }), list),
        list.filter(({ route }) => health.test(route)).map(describe),
      );
      t.strictSame(servedRpcs(await tryRpcs(place)), []);
      t.equal(
        await send({ host: place.host, port: 2379 }, "GET", "/health"),
        "closed",
        "nothing without TLS",
      );
    }
    t.equal(await send(clientPort({}), "GET", "/health"), 200);
    t.equal(await send(workerPort({}), "GET", "/argosy/v1/join"), 401, "a worker admits no hosts");
  });

  await t.test("revoked and foreign certificates get no connection", async (t) => {
    for (const [caller, tls] of Object.entries(rejected)) {
      const list = requests.filter(({ method }) => method === "GET");
      t.strictSame([...new Set(await tryRoutes(clientPort(tls), list))], ["closed"], caller);
      t.strictSame(servedRpcs(await tryRpcs(clientPort(tls))), [], caller);
    }
  });

  await t.test("the peer port admits only servers", async (t) => {
    for (const [caller, tls] of Object.entries({ ...accepted, ...rejected, anonymous: {} }))
      t.equal(
        await send({ ...clientPort(tls), port: 2380 }, "GET", "/version"),
        caller === "server" ? 200 : "closed",
        caller,
      );
  });

  await t.test(
    "a worker serves root its own state, hosts their own routes, and others nothing",
    async (t) => {
      const [local, remote] = [
        await tryRoutes({ socketPath: cluster.socketOf("w1") }),
        await tryRoutes(workerPort(accepted.server), requests, { body: null }),
      ];
      const onWorker = (_, at) => remote[at] !== 404;
      const list = requests.filter(onWorker);
      const expected = (who) => list.filter(({ row }) => row[2] === who).map(describe);
      t.strictSame(passed(local.filter(onWorker), list), expected("local"));
      t.strictSame(passed(remote.filter(onWorker), list).sort(), [
        "GET /argosy/v1/host-channel",
        "GET /argosy/v1/host-images/content/:digest",
        "GET /argosy/v1/host-logs/:name",
        "GET /argosy/v1/host-proxy",
        "GET /argosy/v1/host-sessions/:unit",
        "GET /argosy/v1/host-upgrade",
        "GET /argosy/v1/host-usage",
        "GET /argosy/v1/host-usage/copy",
        "GET /argosy/v1/host-usage/history",
        "GET /argosy/v1/host-usage/recent",
        "POST /argosy/v1/announce",
        "POST /argosy/v1/host-backup",
        "POST /argosy/v1/host-images/:operation",
        "POST /argosy/v1/host-upgrade/:action",
        "POST /argosy/v1/host-volumes/:operation",
        "PUT /argosy/v1/host-images/content/:digest",
      ]);
      t.strictSame(servedRpcs(await tryRpcs({ socketPath: cluster.socketOf("w1") })), []);
      t.strictSame(servedRpcs(await tryRpcs(workerPort(accepted.server))), []);
      t.strictSame(
        passed(await tryRoutes(workerPort(accepted.worker), list, { body: null }), list),
        expected("host"),
      );
      t.strictSame(servedRpcs(await tryRpcs(workerPort(accepted.worker))), []);
      const {
        server: _server,
        worker: _worker,
        ...others
      } = {
        ...accepted,
        foreign: rejected.foreign,
        removed: removedWorker.tls,
      };
      for (const [caller, tls] of Object.entries(others))
        t.equal(await send(workerPort(tls), "GET", "/health"), "closed", caller);
      t.equal(
        await send({ ...workerPort({}), checkServerIdentity: undefined }, "GET", "/health").catch(
          () => "closed",
        ),
        "closed",
        "a worker cannot pose as a server at its address",
      );
      t.match(await cluster.agent("get a", "w1"), { code: 1, stderr: /this host is a worker/ });
    },
  );

  await t.test("root on a server is an admin", async (t) => {
    const socket = { socketPath: cluster.socketOf("s1") };
    t.strictSame(passed(await tryRoutes(socket, onServer), onServer), allowedTo("A"));
    t.strictSame(servedRpcs(await tryRpcs(socket)), rpcsOf("A"));
  });

  const sockets = [cluster.socketOf("s1"), cluster.socketOf("w1"), join(directory, "fleet.sock")];
  await t.test(
    "other local users cannot open the sockets or the files",
    { skip: process.getuid() !== 0 && "needs root to become another user" },
    async (t) => {
      const asNobody = (...words) =>
        promisify(execFile)(words[0], words.slice(1), { uid: 65534, gid: 65534, cwd: "/" }).catch(
          (error) => error,
        );
      for (const path of sockets)
        t.match(
          await asNobody("curl", "-sSv", "--unix-socket", path, "http://localhost/metrics"),
          { stderr: /Permission denied/ },
          path,
        );
      for (const path of ["s1/cluster.key", "s1/tls/host.pem", "admin.credentials", "shop/key.pem"])
        t.match(await asNobody("cat", join(directory, path)), { stderr: /Permission denied/ }, path);
    },
  );
  t.strictSame(
    sockets.map((path) => statSync(path).mode & 0o777),
    [0o600, 0o600, 0o600],
  );

  await t.test("a metrics address serves only metrics and health checks", async (t) => {
    const statuses = await tryRoutes({ host: address(1), port: 2381 }, requests, { body: null });
    const served = new Set(
      requests.filter((_, at) => ![404, "closed"].includes(statuses[at])).map(({ route }) => route),
    );
    t.strictSame(
      [...served].filter((route) => !health.test(route)),
      ["/metrics"],
    );
    t.strictSame(servedRpcs(await tryRpcs({ host: address(1), port: 2381 })), []);
  });

  const storeAs = (tls) => {
    const options = {
      endpoints: [`https://${address(1)}:2379`],
      requestTimeoutMs: 30_000,
      tls: () => ({ ca, ...tls }),
    };
    const kv = new RemoteKv(options, { clock: systemClock, logger: silent });
    t.teardown(() => kv.close());
    return kv;
  };
  const bytes = (text) => Buffer.from(text);
  const put = (key, value = "") => ({ success: [{ request_put: { key: bytes(key), value: bytes(value) } }] });
  const works = (call) =>
    call.then(
      () => true,
      (error) => (/permission denied|cannot be changed/.test(error.message) ? false : error),
    );

  await t.test("keys", async (t) => {
    const keys = {
      own: "/shop/a",
      other: "/other",
      unit: "/_coreos.com/fleet/job/a/object",
      config: "/coreos.com/network/x",
      ca: "/_argosy/trust/ca/current",
    };
    const expected = {
      admin: ["own other unit config ca", "own other config"],
      operator: ["unit config", ""],
      viewer: ["config", ""],
      worker: ["unit config", ""],
      application: ["own", "own"],
      deployer: ["", ""],
      metrics: ["", ""],
    };
    for (const [caller, [reads, writes]] of Object.entries(expected)) {
      const kv = storeAs(accepted[caller]);
      for (const [name, key] of Object.entries(keys)) {
        t.equal(await works(kv.range({ key: bytes(key) })), reads.includes(name), `${caller} reads ${key}`);
        if (caller !== "admin" || name !== "unit")
          t.equal(await works(kv.txn(put(key))), writes.includes(name), `${caller} writes ${key}`);
      }
    }
    t.match(
      await cluster.agent("del --prefix /"),
      { code: 1, stderr: /cannot be changed directly/ },
      "not even root deletes the CA",
    );
    const viaGateway = (tls, key) =>
      send(clientPort(tls), "POST", "/v3/kv/put", { body: JSON.stringify({ key: btoa(key) }) });
    t.strictSame(
      [
        await viaGateway(accepted.application, keys.own),
        await viaGateway(accepted.application, keys.other),
        await viaGateway(accepted.viewer, keys.own),
        await viaGateway(accepted.admin, keys.ca),
      ],
      [200, 403, 403, 403],
      "the JSON gateway has the same rules",
    );
  });

  await t.test("a deployer has only the secrets, volumes and images of its projects", async (t) => {
    const [ci, operator] = [accepted.deployer, accepted.operator].map(
      (tls) => (method, path, body?) =>
        send(clientPort(tls), method, path, { body: body ? JSON.stringify(body) : null }),
    );
    const value = btoa("x");
    const config = { architecture: "amd64" };
    const bytes = JSON.stringify(config);
    const digest = `sha256:${createHash("sha256").update(bytes).digest("hex")}`;
    const manifest = {
      schemaVersion: 2,
      mediaType: "application/vnd.oci.image.manifest.v1+json",
      config: { mediaType: "application/vnd.oci.image.config.v1+json", digest, size: bytes.length },
      layers: [],
    };
    const byDigest = `sha256:${createHash("sha256").update(JSON.stringify(manifest)).digest("hex")}`;
    const own = "/v2/argosy/shop.project/web";
    for (const [status, caller, method, path, body] of [
      [200, operator, "POST", "/argosy/v1/secrets", { name: "key.blog", value }],
      [200, ci, "POST", "/argosy/v1/secrets", { name: "key.pr-1", value }],
      [200, ci, "PUT", "/argosy/v1/secrets/key.pr-1", { value }],
      [403, ci, "POST", "/argosy/v1/secrets", { name: "key", value }],
      [403, ci, "PUT", "/argosy/v1/secrets/key.blog", { value }],
      [403, ci, "DELETE", "/argosy/v1/secrets/key.pr-1"],
      [403, ci, "DELETE", "/argosy/v1/volumes/db.shop%2Fdata"],
      [403, ci, "GET", "/argosy/v1/volumes/db.blog%2Fdata"],
      [403, ci, "PUT", "/argosy/v1/projects/blog/state", { stopped: true }],
      [403, ci, "PUT", "/argosy/v1/projects/blog/state", { stopped: true }],
      [403, ci, "DELETE", "/argosy/v1/projects/blog"],
      [403, ci, "GET", "/argosy/v1/projects/blog/rollback"],
      [403, ci, "POST", "/argosy/v1/projects/blog/backup", {}],
      [403, ci, "POST", "/argosy/v1/projects/blog/releases", { failure: "build" }],
      [403, ci, "POST", "/argosy/v1/projects/blog/releases/rollback", { to: 1 }],
      [404, ci, "GET", "/argosy/v1/logs/argosy-ingress"],
      [403, ci, "DELETE", "/argosy/v1/images/blog-web"],
      [403, ci, "PUT", "/v2/argosy/nginx/manifests/latest", manifest],
      [201, operator, "POST", `/v2/argosy/blog/blobs/uploads/?digest=${digest}`, config],
      [404, ci, "GET", `${own}/blobs/${digest}`],
      [202, ci, "POST", `${own}/blobs/uploads/?mount=${digest}`],
      [400, ci, "PUT", `${own}/manifests/${byDigest}`, manifest],
      [201, ci, "POST", `${own}/blobs/uploads/?digest=${digest}`, config],
      [201, ci, "PUT", `${own}/manifests/${byDigest}`, manifest],
    ])
      t.equal(await caller(method, path, body), status, `${method} ${path}`);
    const { text } = await cluster.call(1, accepted.deployer, "GET", "/secrets");
    t.same(
      JSON.parse(text).secrets.map(({ name }) => name),
      ["key.pr-1"],
    );
  });

  await t.test("a worker writes one subnet lease, its own", async (t) => {
    const kv = storeAs(accepted.worker);
    const lease = (name, ip) => put(`/coreos.com/network/subnets/${name}`, JSON.stringify({ PublicIP: ip }));
    await storeAs(accepted.admin).txn(lease("10.200.1.0-24", address(1)));
    t.equal(await works(kv.txn(lease("10.200.1.0-24", address(2)))), false, "not another's subnet");
    t.equal(await works(kv.txn(lease("10.200.2.0-24", address(1)))), false, "not for another's address");
    t.match(await kv.txn(lease("10.200.2.0-24", address(2))), { succeeded: true });
    t.equal(await works(kv.txn(lease("10.200.3.0-24", address(2)))), false, "not a second one");
    const { ID } = await storeAs(accepted.admin).leaseGrant({ TTL: 100 });
    const attached = lease("10.200.2.0-24", address(2));
    attached.success[0].request_put.lease = ID;
    t.equal(await works(kv.txn(attached)), false, "not on the lease of another");
    t.equal(await works(kv.leaseRevoke({ ID })), false, "and it revokes no lease of another");
  });

  await t.test("the server decides what a certificate says", async (t) => {
    const { joined } = await cluster.enter("w3", 5, token, { role: "server", user: "root" });
    const { subject, subjectAltName, validFrom, validTo } = new X509Certificate(joined.certificate);
    t.match(subject, /^O=argosy:worker:\w+\nCN=host:w3$/);
    t.match(subjectAltName, /^DNS:\w+\.worker\.argosy\.invalid$/);
    t.equal(Math.round((Date.parse(validTo) - Date.parse(validFrom)) / 86_400_000), 90);
    t.equal(joined.clusterKey, undefined);
    await t.rejects(cluster.enter("s1", 6, token), /s1 is a server, and a worker token cannot replace it/);
    await t.rejects(cluster.enter("w1", 6, token), /a host named w1 is running/);
  });

  await t.test(
    "revocation closes open connections, and a new holder of the name does not revive the old certificate",
    async (t) => {
      for (const [tls, command] of [
        [accepted.viewer, "credentials revoke viewer"],
        [accepted.worker, "machine remove w1"],
      ]) {
        const session = connectHttp2(`https://${address(1)}:2379`, { ca, ...tls }).on("error", () => {});
        await once(session, "remoteSettings");
        await must(command);
        await until("the connection is closed", () => session.closed || session.destroyed);
        t.equal(await send(clientPort(tls), "GET", "/health"), "closed", command);
      }
      await must("credentials create viewer --role viewer --out second");
      t.equal(await send(clientPort(pem("second")), "GET", "/argosy/v1/status"), 200);
      t.equal(await send(clientPort(accepted.viewer), "GET", "/argosy/v1/status"), "closed");
    },
  );

  await t.test("changes are logged with their caller, and without secrets", async (t) => {
    const unit = JSON.stringify({
      desiredState: "inactive",
      user: { toString: 1 },
      options: [{ section: "Service", name: "ExecStart", value: "/bin/true" }],
    });
    t.equal(
      await send(clientPort(accepted.operator), "PUT", "/fleet/v1/units/a.service", { body: unit }),
      201,
    );
    await must("user add bob:hunter2 --credentials admin.credentials");
    const { revision } = (await storeAs(accepted.admin).range({ key: bytes("a") })).header;
    for (const line of [`compaction ${revision}`, "defrag", "auth enable", "put /coreos.com/network/y 1"])
      await must(line);
    await storeAs(accepted.admin).call("Alarm", { action: 2, memberID: 1n, alarm: 1 });
    await send({ socketPath: sockets[2] }, "DELETE", "/fleet/v1/units/a.service", { body: null });
    const key = await must("recovery-key");
    const entries = () =>
      cluster.server.log
        .split("\n")
        .filter((line) => line.includes('"msg":"audit"'))
        .map((line) => JSON.parse(line));
    await until("the log has arrived", () =>
      entries().some(({ action }) => action.endsWith("/recovery-key")),
    );
    const logged = entries().map(({ caller, action }) => `${caller} ${action}`);
    for (const line of [
      "operator PUT /fleet/v1/units/a.service",
      "admin UserAdd",
      ...["root Compact", "root Defragment", "root AuthEnable", "root Put", "admin Alarm"],
      "root DELETE /fleet/v1/units/a.service",
      "root POST /argosy/v1/tokens",
      "root POST /argosy/v1/credentials",
      "root DELETE /argosy/v1/hosts/w1",
    ])
      t.ok(logged.includes(line), line);
    t.ok(logged.some((line) => /^token:\w+ join$/.test(line)));
    await must("snapshot save backup.db");
    const secret = Buffer.from(token.slice(8), "base64url").subarray(-20, -4).toString("hex");
    for (const text of [cluster.server.log, read("backup.db")])
      t.strictSame(
        [key.slice(-64), secret, "hunter2", "PRIVATE KEY"].filter((each) => text.includes(each)),
        [],
      );
  });

  await t.test("init overwrites no files of others", async (t) => {
    mkdirSync(join(directory, "taken/tls"), { recursive: true });
    const outcome = await cluster.agent(
      `init --no-service --name x --data-dir taken --advertise ${address(8)}`,
    );
    t.match(outcome, { code: 1, stderr: /tls already exists/ });
    t.strictSame(readdirSync(join(directory, "taken")), ["tls"]);
  });

  await t.test("the join endpoint limits size and rate, and changes nothing without a token", async (t) => {
    const revision = async () => (await storeAs(accepted.admin).range({ key: bytes("a") })).header.revision;
    const before = await revision();
    const post = (body) =>
      send({ ...clientPort({}), localAddress: address(9) }, "POST", "/argosy/v1/join", { body });
    t.ok([413, "closed"].includes(await post(JSON.stringify({ name: "x".repeat(5000) }))));
    const hex = (digits) => "0".repeat(digits);
    const guess = JSON.stringify({
      token: hex(12),
      secret: hex(32),
      attempt: hex(32),
      name: "x",
      address: "10.0.0.9",
      machineId: hex(32),
      version: "0",
      knownFormat: highestFormat,
      publicKey: "x",
    });
    const statuses = [await post("null"), await post("[]"), await post(guess)];
    t.strictSame(statuses, [400, 400, 403]);
    await until("the rate limit applies", async () => (await post(guess)) === 429);
    t.equal(await revision(), before);
  });
});
