/** A server that requires client certificates, its workers, and the commands of an operator. */
import { test } from "tap";
import { freePorts } from "../support/ports.ts";
import { run, securedServer, serve } from "../support/secured.ts";
import { until } from "../support/until.ts";

const unit = JSON.stringify({
  desiredState: "inactive",
  options: [{ section: "Service", name: "ExecStart", value: "/bin/true" }],
});
const json = { "content-type": "application/json" };
const requests: [path: string, init: RequestInit][] = [
  ["/v3/kv/put", { method: "POST", body: '{"key":"YQ=="}' }],
  ["/v3/kv/range", { method: "POST", body: '{"key":"YQ=="}' }],
  ["/v2/keys/a?value=1", { method: "PUT" }],
  ["/fleet/v1/units/a.service", { method: "PUT", body: unit, headers: json }],
  ["/fleet/v1/units", {}],
  ["/argosy/v1/status", {}],
  ["/argosy/v1/network/config", { method: "PUT", body: '{"Network":"10.5.0.0/16"}', headers: json }],
];

test("a worker's port is no way around client certificates", async (t) => {
  const server = await securedServer(t);
  const [fleetPort] = await freePorts(1);
  const fleet = `http://127.0.0.1:${fleetPort}`;
  const plain = await server.worker("w1", ["--network=off", `--fleet-listen=${fleet}`]);
  for (const [path, init] of requests) {
    const response = await fetch(plain.endpoint + path, init);
    t.match([response.status, await response.text()], [403, /--share-servers-cert/], path);
  }
  t.equal((await fetch(`${fleet}/fleet/v1/units`)).status, 403, "the port of fleet's API");
  t.equal((await fetch(`${plain.endpoint}/argosy/v1/engine/units`)).status, 401, "agents may send a token");
  for (const line of ["put a 1", "watch a", "lease grant 9", "member list", "status", "unit list"]) {
    const outcome = await run([...line.split(" "), `--endpoint=${plain.endpoint}`]);
    t.match(outcome, { ok: false, text: /require a client certificate/ }, line);
  }
  t.equal((await fetch(`${plain.endpoint}/health`)).status, 200, "its own calls go on");

  const sharing = await server.worker("w2", ["--network=off", "--share-servers-cert"]);
  for (const [path, init] of requests)
    t.ok((await fetch(sharing.endpoint + path, init)).ok, `shared: ${path}`);

  const verifying = await server.worker(
    "w3",
    ["--network=off", ...server.portFlags, ...server.verifying],
    "https",
  );
  t.match(await run(["put", "a", "1", ...server.as("app", verifying.endpoint)]), { ok: true });

  const proxy = `127.0.0.1:${(await freePorts(1))[0]}`;
  const [, ...asApp] = server.as("app");
  const start = ["grpc-proxy", "start", `--endpoints=${server.url}`, `--listen-addr=${proxy}`];
  t.match((await serve(t, [...start, ...asApp])).log(), /every client of this proxy reaches the servers/);
});

test("servers that require no certificate serve the clients of a worker that has one", async (t) => {
  const server = await securedServer(t, { verifies: false });
  const { endpoint } = await server.worker("w1", ["--network=off"]);
  for (const [path, init] of requests) t.ok((await fetch(endpoint + path, init)).ok, path);
});

test("with auth on, a client certificate names the user of every command", async (t) => {
  const server = await securedServer(t);
  await server.enableAuth();
  await server.asRoot(
    ...["role add viewer", "role grant-permission viewer --prefix=true read /_coreos.com/fleet/"],
    ...["user add viewer --no-password", "user grant-role viewer viewer"],
  );
  const set = 'net config set {"Network":"10.5.0.0/16"}';
  const lines = [
    "status",
    "unit list",
    "machine list",
    "unit default-lost stop",
    set,
    "net config get",
    "net leases",
  ];
  for (const line of [...lines, "member list", "put a 1"])
    t.match(await run([...line.split(" "), ...server.as("root")]), { ok: true }, line);
  t.match(await run(["unit", "list", ...server.as("viewer")]), { ok: true });
  t.match(await run(["leave", ...server.as("viewer")]), {
    ok: false,
    text: /"viewer": permission denied: .* root role/,
  });
  t.match(await run(["status", ...server.as("stranger")]), {
    ok: false,
    text: /"stranger", which does not exist/,
  });
  t.match(
    await run(["status", "--user=root:wrong", ...server.as("root")]),
    { ok: false },
    "a password comes first",
  );
});

test("a worker that lacks rights says which, and recovers", async (t) => {
  const server = await securedServer(t);
  await server.enableAuth();
  await server.asRoot("role add worker", "user add worker --no-password", "user grant-role worker worker");
  const worker = await server.worker("w1", ["--network=off", "--share-servers-cert"]);
  const status = async () =>
    (await run(["status", "--user=root:secret", `--endpoint=${worker.endpoint}`])).text;
  const advice = /read and write access to \/_coreos.com\/fleet\//;
  await until("the log names the prefix", () => advice.test(worker.log()));
  t.match(await status(), advice);
  await server.asRoot("role grant-permission worker --prefix=true readwrite /_coreos.com/fleet/");
  await until(
    "the rights are enough",
    async () => /h1/.test(await status()) && !/units: /.test(await status()),
  );
});

test("wrong passwords are logged on every path", async (t) => {
  const [port] = await freePorts(1);
  const url = `http://127.0.0.1:${port}`;
  const server = await securedServer(t, { alsoListen: url, more: ["--discovery-password", "hunter2"] });
  await server.enableAuth();
  const basic = (user: string) => ({ headers: { authorization: `Basic ${btoa(`${user}:hunter2`)}` } });
  await run(["get", "a", "--user=root:hunter2", `--endpoint=${url}`]);
  await fetch(`${url}/v3/auth/authenticate`, {
    method: "POST",
    body: '{"name":"gateway","password":"hunter2"}',
  });
  await fetch(`${url}/v2/keys/a`, basic("v2-keys"));
  await fetch(`${url}/v2/auth/users`, basic("v2-auth"));
  await fetch(`${url}/fleet/v1/units`, basic("fleet"));
  const failures = () =>
    server
      .log()
      .split("\n")
      .filter((line) => line.includes("authentication failed"));
  await until("all are logged", () => failures().length === 5);
  t.match(
    failures().map((line) => JSON.parse(line)),
    ["root", "gateway", "v2-keys", "v2-auth", "fleet"].map((user) => ({
      user,
      remoteAddress: "127.0.0.1",
      reason: user === "root" ? "wrong password" : "unknown user",
    })),
  );
  t.notMatch(server.log(), /hunter2/);
  const { cmdline } = (await (await fetch(`${url}/debug/vars`)).json()) as { cmdline: string[] };
  t.same(cmdline.slice(-2), ["--discovery-password", "xxxxx"]);
});

test("without a CA file the host's trust store counts, and Node's variables do not", async (t) => {
  const server = await securedServer(t, { verifies: false });
  const { ca, directory } = server.own;
  const environments: [Record<string, string>, trusts: boolean][] = [
    [{}, false],
    [{ NODE_EXTRA_CA_CERTS: ca, NODE_TLS_REJECT_UNAUTHORIZED: "0" }, false],
    [{ SSL_CERT_FILE: ca }, true],
    [{ SSL_CERT_DIR: `/nonexistent:${directory}` }, true],
  ];
  for (const [environment, trusts] of environments) {
    // The gRPC commands would retry until their timeout.
    const lines = trusts ? ["status", "member list", "get a"] : ["status"];
    for (const line of lines) {
      const outcome = await run([...line.split(" "), `--endpoint=${server.url}`], environment);
      t.match(
        outcome,
        trusts ? { ok: true } : { ok: false, text: /certificate/ },
        `${line}, ${Object.keys(environment)}`,
      );
    }
  }
  await until("the server logs the cause", () => /may not trust this port's certificate/.test(server.log()));

  const worker = async (name: string, environment: Record<string, string>) => {
    const url = `http://127.0.0.1:${(await freePorts(1))[0]}`;
    const flags = [
      `--servers=${server.url}`,
      `--data-dir=${directory}/${name}`,
      `--listen-client-urls=${url}`,
    ];
    return {
      url,
      ...(await serve(t, ["run", "--role=worker", "--units=off", "--network=off", ...flags], {
        environment,
      })),
    };
  };
  t.ok((await fetch(`${(await worker("w1", { SSL_CERT_FILE: ca })).url}/health`)).ok);
  const { log } = await worker("w2", environments[1]![0]);
  await until("the worker logs the cause", () =>
    /issuer certificate.*TLS handshake with the store failed/.test(log()),
  );
});

test("every program restores a snapshot for https peers, without certificates", async (t) => {
  const server = await securedServer(t);
  const file = `${server.own.directory}/backup.db`;
  await server.asRoot(`snapshot save ${file}`);
  const url = "https://127.0.0.1:2380";
  const member = ["--name=h1", `--initial-cluster=h1=${url}`, `--initial-advertise-peer-urls=${url}`];
  for (const name of ["agent", "etcdctl", "etcdutl"]) {
    const words = ["snapshot", "restore", file, `--data-dir=${server.own.directory}/${name}`, ...member];
    t.match(await run(words, {}, name), { ok: true }, name);
  }
});
