import { test } from "tap";
import { parseConfig } from "../../../../src/agent/config/config.ts";
import type { RunFlags } from "../../../../src/agent/config/flags.ts";
import { ConfigError } from "../../../../src/base/config-error.ts";
import { assertApart, listenAddresses } from "../../../../src/host/urls.ts";

const three = "h1=http://10.0.0.1:2380,h2=http://10.0.0.2:2380,h3=http://10.0.0.3:2380";

test("without flags an agent is alone, on loopback", async (t) => {
  const config = parseConfig({ name: "solo" });
  t.equal(config.role, "server");
  t.equal(config.agentTtlMs, 30_000);
  t.match(config.listenClient, [{ host: "127.0.0.1", port: 2379 }]);
  if (config.store.type !== "member") return t.fail("a server has its own store");
  t.same(config.store.server.initialCluster, [{ name: "solo", peerUrls: ["http://localhost:2380"] }]);
  t.match(config.store.server.listenPeer, [{ host: "127.0.0.1", port: 2380 }]);
});

test("a member of a cluster serves clients where its peers reach it", async (t) => {
  const config = parseConfig({ name: "h2", "initial-cluster": three });
  t.match(config.listenClient, [
    { host: "127.0.0.1", port: 2379 },
    { host: "10.0.0.2", port: 2379 },
  ]);
  t.same(config.advertiseClientUrls, ["http://10.0.0.2:2379"]);
  if (config.store.type !== "member") return t.fail("a server has its own store");
  t.match(config.store.server.listenPeer, [{ host: "10.0.0.2", port: 2380 }]);
});

test("what is said is taken", async (t) => {
  const config = parseConfig({
    name: "h1",
    "initial-cluster": three,
    "listen-client-urls": "http://0.0.0.0:4001",
    "advertise-client-urls": "http://h1.example:4001",
    "agent-ttl": "1m30s",
    metadata: "disk=ssd, zone=a,zone=b",
    "snapshot-count": "100",
  });
  t.match(config.listenClient, [{ host: "0.0.0.0", port: 4001 }]);
  t.same(config.advertiseClientUrls, ["http://h1.example:4001"]);
  t.equal(config.agentTtlMs, 90_000);
  t.same(config.metadata, { disk: "ssd", zone: "b" });
});

test("a comma at the end of --initial-cluster adds nobody", (t) => {
  const [listed, comma] = [three, `${three},`].map((text) =>
    parseConfig({ name: "h1", "initial-cluster": text }),
  );
  t.same(comma, listed);
  t.end();
});

test("the log may be cut after every entry, and 0 means the usual", (t) => {
  for (const [text, expected] of [
    ["1", 1],
    ["0", 10_000],
  ] as const)
    t.match(parseConfig({ "snapshot-count": text }).store, { server: { snapshotCount: expected } });
  t.end();
});

test("who votes", async (t) => {
  const membership = (flags: RunFlags) => {
    const { store } = parseConfig(flags);
    return store.type === "member" ? store.server.membership : null;
  };
  t.match(membership({}), { voters: null, voterReplaceAfterMs: 30_000, forceNewCluster: false });
  t.match(membership({ voters: "5", "voter-replace-after": "10s" }), {
    voters: 5,
    voterReplaceAfterMs: 10_000,
  });
  t.match(membership({ "force-new-cluster": "true" }), { forceNewCluster: true });
});

test("the three stores", async (t) => {
  t.match(parseConfig({ role: "worker", servers: "http://10.0.0.1:2379" }).store, {
    type: "servers",
    endpoints: ["http://10.0.0.1:2379"],
  });
  t.match(parseConfig({ "etcd-endpoints": "http://a:2379,http://b:2379" }).store, {
    type: "etcd",
    endpoints: ["http://a:2379", "http://b:2379"],
  });
});

test("servers and clients need addresses of their own", async (t) => {
  const check = (peer: string, client: string) => () =>
    assertApart([
      listenAddresses("listen-peer-urls", [peer]),
      listenAddresses("listen-client-urls", [client]),
    ]);
  const says = /^--listen-peer-urls: .* is already used by --listen-client-urls/;
  for (const [peer, client] of [
    ["http://127.0.0.1:2379", "http://localhost:2379"],
    ["http://0.0.0.0:2379", "https://10.0.0.1:2379"],
    ["http://10.0.0.1:2379", "http://[::]:2379"],
    ["unix:///run/a", "unix:///run/a"],
  ] as const)
    t.throws(check(peer, client), says, `${peer} ${client}`);
  for (const [peer, client] of [
    ["http://127.0.0.1:2380", "http://127.0.0.1:2379"],
    ["http://10.0.0.1:2379", "http://127.0.0.1:2379"],
    ["http://0.0.0.0:2379", "http://[::1]:2379"],
    ["unix:///run/a", "unix:///run/b"],
  ] as const)
    t.doesNotThrow(check(peer, client), `${peer} ${client}`);
});

const refused: [RunFlags, flag: string, says: RegExp][] = [
  [{ "watch-progress-notify-interval": "50ms" }, "watch-progress-notify-interval", /not between/],
  [{ name: "a b" }, "name", /not a valid name/],
  [{ voters: "4" }, "voters", /is even .* use 3 or 5/],
  [{ voters: "11" }, "voters", /from 1 to 9/],
  [{ "voter-replace-after": "1ms" }, "voter-replace-after", /not between/],
  [{ "data-dir": "" }, "data-dir", /empty/],
  [{ role: "boss" }, "role", /server, worker/],
  [{ role: "worker" }, "servers", /is required/],
  [{ servers: "http://a:1" }, "servers", /--role worker/],
  [{ role: "worker", servers: "http://a:1", "etcd-endpoints": "http://b:1" }, "etcd-endpoints", /choose one/],
  [
    { "etcd-endpoints": "http://b:1", "initial-cluster": three },
    "initial-cluster",
    /cannot be used with --etcd-endpoints/,
  ],
  [{ name: "h9", "initial-cluster": three }, "initial-cluster", /h1, h2, h3/],
  [{ name: "h1", "initial-cluster": "h1" }, "initial-cluster", /name=http/],
  [{ name: "h1", "initial-cluster": "h1=10.0.0.1:2380" }, "initial-cluster", /URL|http/],
  [{ name: "h1", "initial-cluster": "h1=http://10.0.0.1" }, "initial-cluster", /no port; .*:2380$/],
  [{ "listen-client-urls": "http://10.0.0.1" }, "listen-client-urls", /no port; .*:2379$/],
  [{ name: "h1", "initial-cluster": "h1=ftp://10.0.0.1:2380" }, "initial-cluster", /https:/],
  [{ name: "h1", "initial-cluster": "h1=https://10.0.0.1:2380" }, "peer-cert-file", /is required/],
  [{ name: "h1", "initial-cluster": "h1=http://a:1,h2=http://a:1" }, "initial-cluster", /given twice/],
  [
    { name: "h1", "initial-cluster": three, "initial-advertise-peer-urls": "http://10.9.9.9:2380" },
    "initial-advertise-peer-urls",
    /differs/,
  ],
  [{ "listen-client-urls": "http://127.0.0.1:99999" }, "listen-client-urls", /URL/],
  [{ "listen-client-urls": "http://127.0.0.1:2379/x" }, "listen-client-urls", /scheme, host and port/],
  [{ "heartbeat-interval": "fast" }, "heartbeat-interval", /whole number/],
  [{ "heartbeat-interval": "500", "election-timeout": "1000" }, "election-timeout", /5 heartbeat/],
  [{ "agent-ttl": "30" }, "agent-ttl", /duration/],
  [{ "agent-ttl": "1ms" }, "agent-ttl", /between/],
  [{ metadata: "ssd" }, "metadata", /key=value/],
  [{ "public-ip": "10.0.0.256" }, "public-ip", /IPv4/],
  [{ "public-ipv6": "10.0.0.2" }, "public-ipv6", /IPv6/],
  [{ "network-prefix": "coreos" }, "network-prefix", /start with/],
  [{ network: "on" }, "network", /must be auto, off or NAME=/],
  [{ network: "blue=coreos" }, "network", /must be auto, off or NAME=/],
  [{ network: "off,blue=/blue" }, "network", /cannot be combined/],
  [{ network: "blue=/a,blue=/b" }, "network", /two networks have the name blue/],
  [{ network: "auto,blue=/coreos.com/network" }, "network", /two networks have the prefix/],
  [{ "iface-regex": "eth(" }, "iface-regex", /eth\(/],
  [{ "iface-can-reach": "gateway" }, "iface-can-reach", /not an IP address/],
  [{ "subnet-lease-renew-margin": "1440" }, "subnet-lease-renew-margin", /1 to 1439/],
  [
    { "udp-offloads": "tso,tos" },
    "udp-offloads",
    /"tos" is not an offload; use all, none, or a list of tso, uso, gso, gro/,
  ],
  [{ "udp-offloads": "none,tso" }, "udp-offloads", /"none" is not an offload/],
  [{ "log-level": "loud" }, "log-level", /debug, info/],
  [{ units: "maybe" }, "units", /auto, off/],
];

test("networks, and where they are", async (t) => {
  const { network } = parseConfig({
    name: "h1",
    network: "auto blue=/coreos.com/blue/",
    iface: "eth9,10.0.0.7 eth1",
    "iface-regex": "^10\\.1\\. eth[0-9]{1,2}",
    "public-ipv6": "FD00:0::1",
  });
  t.same(network.places, [
    { name: "default", prefix: "/coreos.com/network", subnetFile: "/run/flannel/subnet.env" },
    { name: "blue", prefix: "/coreos.com/blue", subnetFile: "/run/flannel/networks/blue.env" },
  ]);
  t.same(network.choice.ifaces, ["eth9", "10.0.0.7", "eth1"]);
  t.same(network.choice.patterns, [/^10\.1\./, /eth[0-9]{1,2}/]);
  t.equal(network.publicIps.ipv6, "fd00::1");
  const off = parseConfig({ name: "h1", network: "off" }).network;
  t.match(off, { mode: "off", places: [{ prefix: "/coreos.com/network" }] });
});

for (const [flags, flag, says] of refused) {
  test(`refused: ${JSON.stringify(flags)}`, async (t) => {
    try {
      parseConfig({ name: "h1", ...flags });
      t.fail("was accepted");
    } catch (error) {
      if (!(error instanceof ConfigError)) throw error;
      t.equal(error.detail.flag, flag);
      t.match(error.message, says);
      t.match(error.message, new RegExp(`^--${flag}: `));
      t.notOk(error.message.includes("\n"), "is one line");
    }
  });
}

test("only a secured cluster with default timings has slower heartbeats", async (t) => {
  const paceOf = (flags: RunFlags, isSecured: boolean) => {
    const { heartbeatMs, idleHeartbeatMs } = parseConfig({ name: "h1", ...flags }, { isSecured }).store
      .server;
    return [heartbeatMs, idleHeartbeatMs];
  };
  t.same(paceOf({}, true), [200, 330]);
  t.same(paceOf({}, false), [100, 100]);
  t.same(paceOf({ "heartbeat-interval": "200" }, true), [200, 200]);
  t.same(paceOf({ "election-timeout": "500" }, true), [100, 100]);
});
