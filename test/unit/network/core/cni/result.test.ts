/** The result of ADD in the form of each version. */
import { test } from "tap";
import { containerOf, formatResult } from "../../../../../src/network/core/cni/result.ts";

const result = {
  interfaces: [
    { name: "cni0", mac: "0a:00:00:00:00:01", mtu: 1450, sandbox: null },
    { name: "veth1", mac: "0a:00:00:00:00:02", mtu: 1450, sandbox: null },
    { name: "eth0", mac: "0a:00:00:00:00:03", mtu: 1450, sandbox: "/run/netns/c" },
  ],
  addresses: [
    { address: "10.5.56.2/24", gateway: "10.5.56.1" },
    { address: "fc00::2/64", gateway: "fc00::1" },
  ],
  routes: [{ destination: "10.5.0.0/16", gateway: null }],
  dns: {},
};

test("each version has its own fields", async (t) => {
  const old = JSON.stringify(formatResult(result, "0.3.1"));
  t.match(old, '"ips":[{"version":"4","interface":2,"address":"10.5.56.2/24"');
  t.match(old, '"version":"6"');
  const middle = JSON.stringify(formatResult(result, "1.0.0"));
  t.notMatch(middle, '"version"');
  t.notMatch(middle, '"mtu"');
  t.match(
    JSON.stringify(formatResult(result, "1.1.0")),
    '"name":"eth0","mac":"0a:00:00:00:00:03","mtu":1450',
  );
});

test("CHECK finds in it what ADD has said", async (t) => {
  const read = containerOf(JSON.parse(JSON.stringify(formatResult(result, "1.0.0"))), "eth0");
  t.same(read, { mac: "0a:00:00:00:00:03", addresses: ["10.5.56.2/24", "fc00::2/64"] });
  t.same(containerOf({}, "eth0"), { mac: null, addresses: [] });
});

test("versions before 0.3.0 have one address per family", async (t) => {
  for (const cniVersion of ["0.1.0", "0.2.0"] as const)
    t.strictSame(formatResult(result, cniVersion), {
      cniVersion,
      ip4: { ip: "10.5.56.2/24", gateway: "10.5.56.1", routes: [{ dst: "10.5.0.0/16" }] },
      ip6: { ip: "fc00::2/64", gateway: "fc00::1" },
      dns: {},
    });
});

test("keys of a previous result match in any letter case", async (t) => {
  const previous = { Interfaces: [{ Name: "eth0", Mac: "m", Sandbox: "/n" }], IPs: [{ Address: "a" }] };
  t.same(containerOf(previous, "eth0"), { mac: "m", addresses: ["a"] });
});
