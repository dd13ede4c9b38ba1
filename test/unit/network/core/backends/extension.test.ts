import { test } from "tap";
import { backendOf } from "../../../../../src/network/core/backends/table.ts";
import { backendConfig, desiredOf, dualStack, lease, self, withIpv6 } from "./host.ts";

const config = backendConfig({
  Type: "extension",
  PreStartupCommand: "cat /etc/key",
  PostStartupCommand: "up",
  SubnetAddCommand: "add",
  SubnetRemoveCommand: "remove",
});

test("commands, their environment and input", async (t) => {
  const peer = lease("10.5.2.0/24", "192.168.0.2", "what it said", "extension");
  const { hooks, devices } = desiredOf(config, [peer]);
  t.same(devices, []);
  t.same(hooks, [
    {
      device: null,
      subnet: "10.5.1.0/24",
      whenSet: "up",
      whenDeleted: null,
      environment: { NETWORK: "10.5.0.0/16", SUBNET: "10.5.1.0/24", PUBLIC_IP: "192.168.0.1" },
      input: "",
    },
    {
      device: null,
      subnet: "10.5.2.0/24",
      whenSet: "add",
      whenDeleted: "remove",
      environment: { SUBNET: "10.5.2.0/24", PUBLIC_IP: "192.168.0.2" },
      input: "what it said\n",
    },
  ]);
  const both = withIpv6(peer, "fc00:5:0:2::/64", "fc00:77::2");
  t.match(desiredOf(config, [both], dualStack(self)).hooks[1]?.environment, {
    SUBNET: "10.5.2.0/24",
    IPV6SUBNET: "fc00:5:0:2::/64",
    PUBLIC_IPV6: "fc00:77::2",
  });
});

test("what peers are told is what the first command printed", async (t) => {
  const backend = backendOf(config);
  t.same(backend.needs?.(config), { type: "command", command: "cat /etc/key" });
  const told = (prepared: string): unknown => backend.attributes(config, { ...self, prepared }).data.ipv4;
  t.equal(told("a key\n"), "a key");
  t.equal(told("\n"), undefined);
  const silent = backendConfig({ Type: "extension" });
  t.equal(backend.needs?.(silent), null);
  t.same(desiredOf(silent, [lease("10.5.2.0/24", "192.168.0.2", "x", "extension")]).hooks, []);
});
