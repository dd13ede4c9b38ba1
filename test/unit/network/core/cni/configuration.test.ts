/** Configurations of both types, completed with what subnet.env says. */
import { test } from "tap";
import { parseBridgeNetwork } from "../../../../../src/network/core/cni/bridge-network.ts";
import { type CniCall, parseCall } from "../../../../../src/network/core/cni/call.ts";
import { delegateConfig } from "../../../../../src/network/core/cni/delegate.ts";
import { parseSubnetFacts } from "../../../../../src/network/core/cni/subnet-facts.ts";

const facts = parseSubnetFacts(
  "FLANNEL_NETWORK=10.5.0.0/16\nFLANNEL_SUBNET=10.5.56.1/24\nFLANNEL_MTU=1450\nFLANNEL_IPMASQ=false\n",
  "subnet.env",
);

function callWith(config: object): CniCall {
  const environment = { CNI_COMMAND: "ADD", CNI_CONTAINERID: "c", CNI_NETNS: "/n", CNI_IFNAME: "eth0" };
  return parseCall(environment, JSON.stringify({ cniVersion: "1.0.0", name: "flnet", ...config }));
}

test("what the delegate of type flannel is given (flannel.md 6.2, seen from the original)", async (t) => {
  const call = callWith({ type: "flannel", delegate: { hairpinMode: true, isDefaultGateway: true } });
  t.same(delegateConfig(call, facts), {
    cniVersion: "1.0.0",
    hairpinMode: true,
    ipMasq: true,
    ipam: {
      ranges: [[{ subnet: "10.5.56.0/24" }]],
      routes: [{ dst: "10.5.0.0/16" }],
      type: "host-local",
    },
    isDefaultGateway: true,
    isGateway: true,
    mtu: 1450,
    name: "flnet",
    type: "bridge",
  });
});

test("the outer configuration's ipam is the beginning of the delegate's; its own wishes go first", async (t) => {
  const config = delegateConfig(
    callWith({
      ipam: { dataDir: "/d", routes: [{ dst: "1.2.3.0/24" }] },
      delegate: { type: "macvlan", mtu: 1400, ipMasq: false },
      runtimeConfig: { portMappings: [] },
    }),
    facts,
  );
  t.match(config, { type: "macvlan", mtu: 1400, ipMasq: false, runtimeConfig: { portMappings: [] } });
  t.notOk("isGateway" in config, "only a bridge is one");
  t.match(config.ipam, { dataDir: "/d", routes: [{ dst: "1.2.3.0/24" }, { dst: "10.5.0.0/16" }] });
});

test("a delegate that the plugin cannot complete", async (t) => {
  for (const [delegate, message] of [
    [{ name: "x" }, /must not have the field name/],
    [{ ipam: {} }, /must not have the field ipam/],
    [{ type: "../../bin/sh" }, /delegate.type/],
    [{ type: "flannel" }, /delegate.type/],
    [{ type: 5 }, /delegate.type/],
  ] as const)
    t.throws(() => delegateConfig(callWith({ delegate }), facts), { message });
});

test("our own type needs nothing but its name", async (t) => {
  const network = parseBridgeNetwork(callWith({ type: "argosy" }), facts);
  t.match(network, {
    bridge: "cni0",
    mtu: 1450,
    isDefaultGateway: true,
    masquerade: true,
    subnets: ["10.5.56.1/24"],
    routes: [{ destination: "10.5.0.0/16", gateway: null }],
    addressDirectory: "/var/lib/cni/networks/flnet",
  });
});

test("what the runtime wishes", async (t) => {
  const runtimeConfig = {
    ips: ["10.5.56.9/24"],
    mac: "02:00:00:00:00:AB",
    portMappings: [
      { hostPort: 8080, containerPort: 80, protocol: "TCP", hostIP: "0.0.0.0" },
      { hostPort: 0, containerPort: 90, protocol: "tcp" },
    ],
  };
  const network = parseBridgeNetwork(callWith({ runtimeConfig }), facts);
  t.same(network.requested, ["10.5.56.9"]);
  t.equal(network.mac, "02:00:00:00:00:ab");
  t.same(network.portMappings, [{ protocol: "tcp", hostPort: 8080, containerPort: 80, hostIp: null }]);
});

test("fields that would be ignored are refused, and wrong ones are named", async (t) => {
  for (const [config, number, message] of [
    [{ vlan: 5 }, 2, /vlan is not supported/],
    [{ ipam: { type: "dhcp" } }, 2, /ipam.type/],
    [{ ipam: { subnet: "10.0.0.0/8" } }, 2, /ipam.subnet/],
    [{ bridge: "../x" }, 7, /bridge name "..\/x"/],
    [{ ipam: { dataDir: "here" } }, 7, /ipam.dataDir .* absolute path/],
    [{ mtu: "big" }, 7, /mtu .* integer/],
    [{ ipMasq: "yes" }, 7, /ipMasq .* true or false/],
    [{ ipam: { routes: [{ dst: "everywhere" }] } }, 7, /destination "everywhere"/],
    [{ runtimeConfig: { ips: ["ten"] } }, 7, /address ten/],
    [{ runtimeConfig: { portMappings: [{ hostPort: 70000, containerPort: 1 }] } }, 7, /hostPort/],
    [{ runtimeConfig: { portMappings: [{ hostPort: 1, containerPort: 1, protocol: "icmp" }] } }, 7, /icmp/],
  ] as const)
    t.throws(() => parseBridgeNetwork(callWith(config), facts), { message, detail: { number } });
});

test("a subnet.env of both families, and ones that are not whole", async (t) => {
  const both = parseSubnetFacts(
    "FLANNEL_NETWORK=10.5.0.0/16,10.6.0.0/16\nFLANNEL_SUBNET=10.5.56.1/24\nFLANNEL_IPV6_NETWORK=fc00:5::/48\n" +
      "FLANNEL_IPV6_SUBNET=fc00:5:0:58::1/64\nFLANNEL_MTU=1450\nFLANNEL_IPMASQ=true\n",
    "subnet.env",
  );
  t.same(both, {
    networks: ["10.5.0.0/16", "10.6.0.0/16", "fc00:5::/48"],
    subnets: ["10.5.56.1/24", "fc00:5:0:58::1/64"],
    mtu: 1450,
    masquerades: true,
  });
  for (const text of [
    "",
    "FLANNEL_NETWORK=10.5.0.0/16\n",
    "FLANNEL_NETWORK=ten\nFLANNEL_SUBNET=10.5.56.1/24\n",
  ])
    t.throws(() => parseSubnetFacts(text, "subnet.env"), {
      message: /subnet.env cannot be used/,
      detail: { number: 50 },
    });
});

/** The same JSON value with every key respelled. */
function respelled(value: object, spell: (key: string) => string): object {
  return JSON.parse(JSON.stringify(value).replace(/"\w+":/g, spell));
}

test("every key matches in any letter case", async (t) => {
  const config = {
    cniVersion: "0.4.0",
    name: "other",
    type: "argosy",
    bridge: "br7",
    mtu: 1300,
    isGateway: false,
    isDefaultGateway: false,
    forceAddress: true,
    hairpinMode: false,
    portIsolation: true,
    ipMasq: false,
    ipam: { type: "host-local", dataDir: "/d", routes: [{ dst: "1.2.3.0/24", gw: "10.5.56.9" }] },
    args: { cni: { ips: ["10.5.56.8"] } },
    runtimeConfig: {
      ips: ["10.5.56.7/24"],
      mac: "0a:00:00:00:00:01",
      portMappings: [
        { hostPort: 8080, containerPort: 80, protocol: "udp", hostIP: "192.0.2.1" },
        { hostPort: 0, containerPort: 81 },
      ],
    },
  };
  const expected = parseBridgeNetwork(callWith(config), facts);
  for (const spell of [(key: string) => key.toUpperCase(), (key: string) => key.toLowerCase()]) {
    const call = callWith(respelled(config, spell));
    t.match(call, { version: "0.4.0", name: "other", type: "argosy" });
    t.strictSame(parseBridgeNetwork(call, facts), expected);
  }
  t.throws(() => parseBridgeNetwork(callWith({ VLAN: 7 }), facts), /vlan is not supported/);
});

test("the delegate gets each field once, however it was spelled", async (t) => {
  const config = {
    delegate: { type: "macvlan", ipMasq: false, mtu: 1300 },
    ipam: { type: "dhcp", routes: [{ dst: "1.2.3.0/24" }] },
    runtimeConfig: { mac: "0a:00:00:00:00:01" },
  };
  const read = (given: object) =>
    respelled(delegateConfig(callWith(given), facts), (key) => key.toLowerCase());
  t.strictSame(read(respelled(config, (key) => key.toUpperCase())), read(config));
  t.notOk("cniVersion" in delegateConfig(callWith({ cniVersion: undefined }), facts));
});
