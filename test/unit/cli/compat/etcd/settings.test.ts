/** Flags, environment and configuration file of `etcd` together, and what `agent run` is told of them. */
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { test } from "tap";
import { parseConfig } from "../../../../../src/agent/config/config.ts";
import { readSettings } from "../../../../../src/cli/compat/etcd/settings.ts";
import { translate } from "../../../../../src/cli/compat/etcd/translate.ts";

/** What `agent run` would be told, and what the log would say first. */
async function read(words: string[], environment: Record<string, string> = {}) {
  const settings = await readSettings(words, environment);
  if (settings.type !== "start") throw new Error(`it asks for ${settings.type}`);
  const { flags, remarks } = translate(settings.values);
  return { flags, remarks: [...settings.remarks, ...remarks] };
}

test("without flags: etcd's defaults, and nothing but the store", async (t) => {
  const { flags, remarks } = await read([]);
  const config = parseConfig(flags);
  t.match(config, {
    name: "default",
    dataDir: "default.etcd",
    listenClient: [{ host: "127.0.0.1", port: 2379 }],
    advertiseClientUrls: ["http://localhost:2379"],
    units: "off",
    network: { mode: "off" },
    log: { format: "etcd", level: "info", outputs: ["stderr"] },
    store: { type: "member", server: { initialCluster: [{ peerUrls: ["http://localhost:2380"] }] } },
  });
  t.same(remarks, []);
  t.equal((await read(["--name=x"])).flags["data-dir"], "x.etcd");
});

test("what kubeadm writes is understood whole", async (t) => {
  const words = `--advertise-client-urls=https://10.0.0.1:2379 --cert-file=/pki/server.crt --client-cert-auth=true
    --data-dir=/var/lib/etcd --experimental-initial-corrupt-check=true --experimental-watch-progress-notify-interval=5s
    --initial-advertise-peer-urls=https://10.0.0.1:2380 --initial-cluster=cp1=https://10.0.0.1:2380 --key-file=/pki/server.key
    --listen-client-urls=https://127.0.0.1:2379,https://10.0.0.1:2379 --listen-metrics-urls=http://127.0.0.1:2381
    --listen-peer-urls=https://10.0.0.1:2380 --name=cp1 --peer-cert-file=/pki/peer.crt --peer-client-cert-auth=true
    --peer-key-file=/pki/peer.key --peer-trusted-ca-file=/pki/ca.crt --snapshot-count=10000 --trusted-ca-file=/pki/ca.crt`;
  const { flags, remarks } = await read(words.split(/\s+/));
  t.same(remarks, []);
  t.match(parseConfig(flags), {
    name: "cp1",
    tls: { client: { requireCertificate: true } },
    store: {
      server: { watchProgressMs: 5000, maintenance: { initialCorruptCheck: true }, snapshotCount: 10_000 },
    },
  });
});

test("a flag wins over its variable", async (t) => {
  const environment = {
    ETCD_NAME: "e",
    ETCD_DATA_DIR: "/d",
    ETCD_EXPERIMENTAL_MAX_LEARNERS: "2",
    ETCD_FOO: "1",
    ETCD_DISCOVERY: "",
    ETCDCTL_API: "3",
  };
  const { flags, remarks } = await read(["--name=f"], environment);
  t.match(flags, { name: "f", "data-dir": "/d", "max-learners": "2" });
  t.same(
    remarks.map(({ fields }) => fields),
    [{ ignored: ["ETCD_NAME"] }, { ignored: ["ETCD_FOO"] }],
  );
  await t.rejects(read([], { ETCD_PRE_VOTE: "maybe" }), { code: "cli.failed", message: /ETCD_PRE_VOTE/ });
});

test("a configuration file stands alone", async (t) => {
  const path = join(t.testdir(), "etcd.yaml");
  const text = `name: y
listen-client-urls: http://127.0.0.1:1,http://127.0.0.1:2
advertise-client-urls: http://127.0.0.1:1
snapshot-count: 5000
strict-reconfig-check: false
discovery:
log-outputs: [stderr]
nonsense: 1
client-transport-security: { cert-file: c, client-cert-auth: true }
peer-transport-security: { trusted-ca-file: p }
`;
  await writeFile(path, text);
  const { flags, remarks } = await read(["--name=f", "--config-file", path], { ETCD_NAME: "e" });
  t.match(flags, {
    name: "y",
    "listen-client-urls": "http://127.0.0.1:1,http://127.0.0.1:2",
    "snapshot-count": "5000",
    "strict-reconfig-check": "false",
    "cert-file": "c",
    "client-cert-auth": "true",
    "peer-trusted-ca-file": "p",
  });
  t.match(remarks, [{ fields: { path } }, { fields: { keys: ["nonsense"] } }]);
  t.equal((await read([], { ETCD_CONFIG_FILE: path })).flags.name, "y");

  await writeFile(path, "listen-client-urls: http://10.0.0.1:7");
  const { advertiseClientUrls } = parseConfig((await read(["--config-file", path])).flags);
  t.same(advertiseClientUrls, ["http://10.0.0.1:7"], "needed on a command line only");

  const table: ReadonlyArray<readonly [text: string, message: RegExp]> = [
    ["name: [", /config-file .*etcd.yaml: /],
    ["- name", /expected a mapping of `flag: value` lines/],
    ["snapshot-count: many", /"many" for snapshot-count/],
    ["name: { a: 1 }", /name must be a single value/],
  ];
  for (const [content, message] of table) {
    await writeFile(path, content);
    await t.rejects(read(["--config-file", path]), { code: "cli.failed", message }, content);
  }
  await t.rejects(read(["--config-file", "/nowhere"]), { code: "cli.file", message: /ENOENT/ });
});

test("a configuration file as k3s and etcd 3.6 write it", async (t) => {
  const path = join(t.testdir(), "etcd.yaml");
  const text = `experimental-watch-progress-notify-interval: 5000000000
grpc-keepalive-interval: 0
strict-reconfig-check: no
socket-options: { reuse-address: true }
client-transport-security: { allowed-cn: [a, b] }
peer-transport-security: { allowed-hostname: [h], skip-client-san-verification: true, client-cert-file: c }
`;
  await writeFile(path, text);
  const { flags, remarks } = await read(["--config-file", path]);
  t.match(flags, {
    "watch-progress-notify-interval": "5000ms",
    "grpc-keepalive-interval": "0ms",
    "strict-reconfig-check": "false",
    "client-cert-allowed-cn": "a,b",
    "peer-cert-allowed-hostname": "h",
    "peer-skip-client-san-verification": "true",
    "peer-client-cert-file": "c",
  });
  t.match(remarks, [{ fields: { path } }, { fields: { flags: { "socket-reuse-address": /always/ } } }]);
});

test("flags that do nothing here are named with the reason, unless they ask for the default", async (t) => {
  const { flags, remarks } = await read(["--max-wals=5", "--backend-batch-limit=7", "--unsafe-no-fsync"]);
  t.match(remarks, [
    { fields: { flags: { "backend-batch-limit": /bbolt/, "unsafe-no-fsync": /always synced/ } } },
  ]);
  t.notMatch(remarks, [{ fields: { flags: { "max-wals": /./ } } }]);
  t.equal(flags["backend-batch-limit"], undefined);
});

test("flags that only later releases than Debian's have", async (t) => {
  const words = `--v2-deprecation=write-only --raft-read-timeout=10s --raft-write-timeout 10s
    --experimental-downgrade-check-time=1s --experimental-set-member-localaddr --name=n`;
  t.equal((await read(words.split(/\s+/))).flags.name, "n");
});

test("other names, and other words", async (t) => {
  const of = async (...words: string[]) => (await read(words)).flags;
  t.match(await of("--debug"), { "log-level": "debug" });
  t.match(await of("--log-level=panic", "--log-format=console"), {
    "log-level": "error",
    "log-format": "text",
  });
  t.match(await of("--log-outputs=default,/tmp/x"), { "log-outputs": "stderr,/tmp/x" });
  t.match(await of("--feature-gates=InitialCorruptCheck=true,Other=false"), {
    "initial-corrupt-check": "true",
  });
  t.match(await of("--listen-client-http-urls=http://127.0.0.1:9"), {
    "listen-client-urls": "http://localhost:2379,http://127.0.0.1:9",
  });
  t.notMatch((await of("--listen-peer-urls=http://0.0.0.0:7"))["initial-advertise-peer-urls"], "0.0.0.0");
});

test("flags that contradict each other", async (t) => {
  const table: ReadonlyArray<readonly [line: string, message: RegExp]> = [
    [
      "--initial-cluster a=http://a:1 --discovery http://d/x",
      /multiple discovery or bootstrap flags are set/,
    ],
    ["--discovery-srv a.b --discovery http://d/x", /--discovery and --discovery-srv; choose one/],
    ["--listen-client-urls http://127.0.0.1:1", /--advertise-client-urls is required/],
    ["--proxy on", /agent run --role worker/],
    ["--pre-vote false", /'false' is not a valid flag: write a boolean flag as --flag=false/],
    ["stray", /'stray' is not a valid flag/],
    ["--feature-gates X", /not of the form Name=true/],
  ];
  for (const [line, message] of table)
    await t.rejects(read(line.split(" ")), { code: "cli.failed", message }, line);
});
