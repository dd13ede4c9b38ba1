/** The front `flanneld`: its flags and variables become flags of `agent run`, and it ends as Go's programs do. */
import { test } from "tap";
import { parseConfig } from "../../../../../src/agent/config/config.ts";
import { flanneldFront } from "../../../../../src/cli/compat/flanneld/front.ts";
import { readSettings } from "../../../../../src/cli/compat/flanneld/settings.ts";
import { translate } from "../../../../../src/cli/compat/flanneld/translate.ts";
import { call } from "../../fake-terminal.ts";

function translated(line: string, environment: Record<string, string> = {}) {
  const settings = readSettings(line.split(" ").filter(Boolean), environment);
  if (settings.type !== "start") throw new Error(settings.type);
  return { ...translate(settings.values), unknown: settings.unknown };
}

test("flags and variables", async (t) => {
  const usual = translated("");
  t.match(usual, {
    flags: {
      "etcd-endpoints": "http://127.0.0.1:4001,http://127.0.0.1:2379",
      "ip-masq": "false",
      "ip-forward": "false",
      "data-dir": "/run/flannel",
    },
    alone: { health: null, login: null },
    remarks: [],
  });
  const table: [line: string, environment: Record<string, string>, expected: object][] = [
    ["-etcd-prefix /a -ip-masq", {}, { "network-prefix": "/a", "ip-masq": "true" }],
    ["--iface=eth0 --iface eth1", {}, { iface: "eth0 eth1" }],
    [
      "",
      { FLANNELD_IP_MASQ: "true", FLANNELD_SUBNET_FILE: "/x/y.env" },
      { "ip-masq": "true", "data-dir": "/x" },
    ],
    ["-iface eth1", { FLANNELD_IFACE: "eth0" }, { iface: "eth1" }],
    ["-networks a,b -etcd-prefix /n", {}, { network: "a=/n/a,b=/n/b" }],
    ["-etcd-cafile ca -v 2", {}, { "servers-ca-file": "ca", "log-level": "debug" }],
  ];
  for (const [line, environment, expected] of table)
    t.match(translated(line, environment).flags, expected, `${line} ${JSON.stringify(environment)}`);
  t.match(
    translated("-healthz-port 8471", { FLANNELD_ETCD_USERNAME: "u", FLANNELD_ETCD_PASSWORD: "p" }).alone,
    {
      health: { host: "0.0.0.0", port: 8471 },
      login: { name: "u", password: "p" },
    },
  );
  t.match(translated("-iptables-resync 5").remarks, [], "as it is anyway");
  t.match(translated("-iptables-resync 9").remarks, [{ fields: { flags: { "iptables-resync": String } } }]);
  t.same(translated("", { FLANNELD_NETWROK: "x", FLANNELD_V: "" }).unknown, ["FLANNELD_NETWROK"]);
  t.match(parseConfig(usual.flags), {
    store: { type: "etcd", endpoints: ["http://127.0.0.1:4001", "http://127.0.0.1:2379"] },
  });
});

test("values that flannel accepts", async (t) => {
  const endpoints = (...list: string[]) => ({ store: { endpoints: list } });
  const place = (fields: object) => ({ network: { places: [fields] } });
  const table: [line: string, expected: object][] = [
    [
      "-etcd-endpoints 10.0.0.1:2379,[fd00::1]:2379",
      endpoints("http://10.0.0.1:2379", "http://[fd00::1]:2379"),
    ],
    ["-etcd-endpoints :2379,http://:4001,", endpoints("http://127.0.0.1:2379", "http://127.0.0.1:4001")],
    ["-etcd-endpoints h:2379 -etcd-cafile ca", endpoints("https://h:2379")],
    ["-etcd-endpoints HTTP://h:2379/", endpoints("http://h:2379")],
    ["-etcd-prefix coreos.com/network/", place({ prefix: /^coreos.com\/network$/ })],
    ["-subnet-file run/subnet.env", place({ subnetFile: `${process.cwd()}/run/subnet.env` })],
    ["-subnet-lease-renew-margin 0x10", { network: { renewMarginMinutes: 16 } }],
    ["-subnet-lease-renew-margin 010", { network: { renewMarginMinutes: 8 } }],
    ["-subnet-lease-renew-margin +1_000", { network: { renewMarginMinutes: 1000 } }],
    ["--logtostderr=false --log_dir=/var/log -ip-masq=T", { network: { firewall: { masquerade: true } } }],
  ];
  for (const [line, expected] of table) t.match(parseConfig(translated(line).flags), expected, line);
  t.equal(translated("-healthz-port -1").alone.health, null);
  t.match(translated("-etcd-password x"), {
    alone: { login: null },
    remarks: [{ fields: { flags: { "etcd-password": String } } }],
  });
  t.match(readSettings([], { FLANNELD_VERSION: "0.11.0", FLANNELD_IFACE: "eth1" }), {
    type: "start",
    invalid: [/FLANNELD_VERSION/],
  });
});

test("-iface-regex has Go's syntax", async (t) => {
  const pattern = (source: string) =>
    parseConfig(translated(`-iface-regex ${source}`).flags).network.choice.patterns![0]!;
  for (const source of [
    "^eth0.[[:digit:]]+$",
    "(?i)ETH0\\.\\d\\d$",
    "\\Aeth0.12\\z",
    "^(?P<name>eth)0.12",
    "^\\Qeth0.\\E12",
  ])
    t.same(
      ["eth0.12", "eth0.d]", "veth0x12z"].filter((name) => pattern(source).test(name)),
      ["eth0.12"],
      source,
    );
  t.throws(() => pattern("\\pL+"), /is not supported/);
});

test("how it ends", async (t) => {
  const run = (line: string) => call(line, {}, { front: flanneldFront });
  t.match(await run("-version"), { code: 0, out: "", err: /^v0\.28\.\d+\+argosy\.\d/ });
  t.match(await run("-h"), { code: 0, out: /-etcd-endpoints 'http(.|\n)*-healthz-port '0'/, err: "" });
  t.match(await run("-ifcae eth0"), {
    code: 2,
    err: /^flanneld: flag provided but not defined: -ifcae; did you mean/,
  });
  t.match(await run("-kube-subnet-mgr"), { code: 1, err: /Kubernetes/ });
  t.match(await run("-etcd-endpoints ftp://h:1"), { code: 1, err: /^flanneld: -etcd-endpoints: / });
  t.match(await run("-healthz-port 70000"), { code: 1, err: /-healthz-port: 70000/ });
});
