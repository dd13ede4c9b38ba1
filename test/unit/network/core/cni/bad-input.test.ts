/** Law: whatever stands in the fields of a configuration, the answer is a network or an error of CNI, never a bug. */
import fc from "fast-check";
import { test } from "tap";
import { parseBridgeNetwork } from "../../../../../src/network/core/cni/bridge-network.ts";
import { parseCall } from "../../../../../src/network/core/cni/call.ts";
import { delegateConfig } from "../../../../../src/network/core/cni/delegate.ts";
import { CniError } from "../../../../../src/network/core/cni/errors.ts";
import { natTransaction } from "../../../../../src/network/core/cni/nat.ts";
import { parseSubnetFacts } from "../../../../../src/network/core/cni/subnet-facts.ts";

const facts = parseSubnetFacts(
  "FLANNEL_NETWORK=10.5.0.0/16\nFLANNEL_SUBNET=10.5.56.1/24\nFLANNEL_MTU=1450\nFLANNEL_IPMASQ=false\n",
  "subnet.env",
);
const environment = { CNI_COMMAND: "ADD", CNI_CONTAINERID: "c", CNI_NETNS: "/n", CNI_IFNAME: "eth0" };

/** Any JSON, and often something that is almost right. */
const value = fc.oneof(
  fc.jsonValue({ maxDepth: 2 }),
  fc.constantFrom("10.5.56.9", "10.5.56.9/33", "::1/64", "tcp", 80, -1, 1e99, true, "", "02:00:00:00:00:01"),
);
const route = fc.record({ dst: value, gw: value }, { requiredKeys: [] });
const mapping = fc.record(
  { hostPort: value, containerPort: value, protocol: value, hostIP: value },
  { requiredKeys: [] },
);
const config = fc.record(
  {
    bridge: value,
    mtu: value,
    ipMasq: value,
    isGateway: value,
    vlan: value,
    dns: value,
    args: fc.oneof(value, fc.record({ cni: fc.oneof(value, fc.record({ ips: value })) })),
    ipam: fc.oneof(
      value,
      fc.record(
        { type: value, dataDir: value, routes: fc.oneof(value, fc.array(route)) },
        { requiredKeys: [] },
      ),
    ),
    delegate: fc.oneof(value, fc.record({ type: value, ipam: value, mtu: value }, { requiredKeys: [] })),
    runtimeConfig: fc.oneof(
      value,
      fc.record(
        { ips: value, mac: value, portMappings: fc.oneof(value, fc.array(mapping)) },
        { requiredKeys: [] },
      ),
    ),
  },
  { requiredKeys: [] },
);

/** Undefined if an error of CNI says what is wrong; any other error goes through. */
function answer<Result>(work: () => Result): Result | undefined {
  try {
    return work();
  } catch (error) {
    if (error instanceof CniError && error.detail.number > 0 && error.message !== "") return undefined;
    throw error;
  }
}

test("law: a network or an error of CNI", async (t) => {
  let taken = 0;
  // Some fields at a time, or none would ever be taken.
  const check = (all: object, kept: number): void => {
    const fields = Object.fromEntries(Object.entries(all).slice(0, kept));
    const call = parseCall(environment, JSON.stringify({ cniVersion: "1.0.0", name: "net", ...fields }));
    answer(() => delegateConfig(call, facts));
    const network = answer(() => parseBridgeNetwork(call, facts));
    if (!network) return;
    taken++;
    // What is taken can be carried out.
    const { bridge, overlay, subnets, portMappings: ports } = network;
    natTransaction([
      {
        containerId: "c",
        ifname: "eth0",
        network: "net",
        bridge,
        addresses: subnets,
        subnets,
        ports,
        overlay,
      },
    ]);
  };
  fc.assert(fc.property(config, fc.nat(3), check), { numRuns: 3_000 });
  t.ok(taken > 30, `${taken} were taken`);
});

test("law: any text is a call or an error of CNI", async (t) => {
  const text = fc.oneof(fc.string(), fc.json());
  fc.assert(
    fc.property(text, text, text, (input, args, container) => {
      answer(() => parseCall({ ...environment, CNI_ARGS: args, CNI_CONTAINERID: container }, input));
      answer(() =>
        parseSubnetFacts(`FLANNEL_NETWORK=${input}\nFLANNEL_SUBNET=${args}\nFLANNEL_MTU=${container}`, "x"),
      );
    }),
  );
  t.pass();
});
