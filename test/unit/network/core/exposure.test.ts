/** When an overlay counts as exposed, and what `agent init`, a join and the status make of that. */
import { test } from "tap";
import { withChosenEncryption } from "../../../../src/cli/setup/procedures/core/overlay-encryption.ts";
import { assertPrivateOrEncrypted } from "../../../../src/cluster/trust/core/join.ts";
import { underlayMtu } from "../../../../src/network/core/backends/underlay.ts";
import { parseNetworkConfig } from "../../../../src/network/core/config.ts";
import {
  plainJoinProblem,
  plainOverlayProblem,
  privateAddressBeside,
} from "../../../../src/network/core/exposure.ts";

const config = (backend: object, more = {}) => JSON.stringify({ Network: "10.200.0.0/16", backend, ...more });
const vxlan = config({ Type: "vxlan" });
const wireguard = config({ Type: "wireguard" });
const accepted = config({ Type: "vxlan" }, { AllowUnencrypted: true });
const hostsAt = (...addresses: string[]) => addresses.map((address) => ({ address }));
const pair = hostsAt("10.0.0.9", "203.0.113.5");

test("only a plain overlay with a public path is a problem", async (t) => {
  for (const address of ["203.0.113.5", "192.0.2.1", "172.32.0.1", "100.128.0.1"])
    t.match(plainOverlayProblem(vxlan, hostsAt("10.0.0.9", address)), { problem: address });
  for (const address of ["10.0.0.1", "172.31.0.1", "192.168.0.1", "100.127.0.1", "127.0.0.1", "169.254.1.1"])
    t.equal(plainOverlayProblem(vxlan, hostsAt("10.0.0.9", address)), null, address);
  for (const Type of ["udp", "ipip", "host-gw"]) t.ok(plainOverlayProblem(config({ Type }), pair), Type);
  for (const text of [wireguard, accepted, "{"]) t.equal(plainOverlayProblem(text, pair), null, text);
  t.equal(plainOverlayProblem(vxlan, hostsAt("203.0.113.5")), null, "one host sends nothing");
  t.equal(plainOverlayProblem(vxlan, [pair[0], { ...pair[1], allowsUnencrypted: true }]), null);
});

test("both remedies end the problem, and keep the other settings", async (t) => {
  const text = config({ Type: "vxlan", VNI: 2, mtu: 1400 }, { SubnetLen: 25, Note: "it's" });
  const [, encrypted, , kept] = plainOverlayProblem(text, pair)!.advice.split("'");
  t.match(parseNetworkConfig(encrypted), {
    config: { subnetLength: 25, backend: { type: "wireguard", mtu: 1400 } },
  });
  t.match(parseNetworkConfig(kept), { config: { subnetLength: 25, backend: { vni: 2 } }, ignored: [{}] });
  for (const remedy of [encrypted, kept]) t.equal(plainOverlayProblem(remedy, pair), null);
});

test("a join is rejected if either end is public", async (t) => {
  const [inside, outside] = pair;
  t.match(plainJoinProblem(vxlan, outside, [inside]), /203\.0\.113\.5.*--no-encrypt$/);
  t.match(plainJoinProblem(vxlan, inside, [outside]), /203\.0\.113\.5.*--no-encrypt$/);
  t.equal(plainJoinProblem(vxlan, { ...outside, allowsUnencrypted: true }, [inside]), null);
  t.doesNotThrow(() => assertPrivateOrEncrypted(null, outside, [inside]), "no overlay");
  t.doesNotThrow(() => assertPrivateOrEncrypted(vxlan, { ...outside, isWitness: true }, [inside]));
  t.doesNotThrow(() => assertPrivateOrEncrypted(vxlan, inside, [{ ...outside, isWitness: true }]));
  t.doesNotThrow(() => assertPrivateOrEncrypted(vxlan, outside, pair), "a returning host");
  t.throws(() => assertPrivateOrEncrypted(vxlan, outside, [inside, { ...outside, joining: {} }]));
});

test("agent init encrypts on a public address, unless a flag or the snapshot says otherwise", async (t) => {
  const cases: [encrypt: boolean | undefined, address: string, stored: string | null, expected: string][] = [
    [undefined, "203.0.113.5", null, "wireguard"],
    [undefined, "10.0.0.1", null, "vxlan"],
    [undefined, "100.64.0.1", null, "vxlan"],
    [true, "10.0.0.1", null, "wireguard"],
    [false, "203.0.113.5", null, "vxlan, accepted"],
    [undefined, "203.0.113.5", vxlan, "wireguard"],
    [undefined, "203.0.113.5", accepted, "vxlan, accepted"],
    [true, "203.0.113.5", accepted, "wireguard"],
    [undefined, "10.0.0.1", wireguard, "wireguard"],
    [false, "10.0.0.1", wireguard, "vxlan, accepted"],
  ];
  for (const [encrypt, address, stored, expected] of cases)
    for (const base of [stored ?? vxlan, vxlan]) {
      const { config } = parseNetworkConfig(withChosenEncryption(base, { encrypt, address, stored }));
      t.equal(config.backend.type + (config.allowUnencrypted ? ", accepted" : ""), expected);
    }
});

test("the suggested address is one that other hosts can reach", async (t) => {
  const address = "203.0.113.5";
  const bridges = { docker0: [{ address: "172.17.0.1" }], cni0: [{ address: "10.200.1.1" }] };
  const eth0 = [{ address }, { address: "10.19.0.5" }];
  const eth1 = [{ address: "fd00::1" }, { address: "10.114.0.2" }];
  t.equal(privateAddressBeside(address, bridges), null);
  t.equal(privateAddressBeside(address, { ...bridges, eth0 }), "10.19.0.5");
  t.equal(privateAddressBeside(address, { ...bridges, eth0, eth1 }), "10.114.0.2");
});

test("jumbo frames stay inside a private network", async (t) => {
  const mtuOf = (own: string, advertised: string, mtu: number, configured: number | null = null) =>
    underlayMtu({ external: { mtu, addresses: { ipv4: own } }, publicIps: { ipv4: advertised } }, configured);
  t.equal(mtuOf("10.0.0.1", "10.0.0.1", 9000), 9000);
  t.equal(mtuOf("10.0.0.1", "203.0.113.5", 9000), 1500, "behind NAT");
  t.equal(mtuOf("203.0.113.5", "203.0.113.5", 9000), 1500, "on a public address");
  t.equal(mtuOf("10.0.0.1", "203.0.113.5", 1460), 1460);
  t.equal(mtuOf("10.0.0.1", "203.0.113.5", 9000, 4000), 4000, "the operator knows the path");
});
