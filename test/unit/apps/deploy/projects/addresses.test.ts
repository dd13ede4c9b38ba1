import { test } from "tap";
import { portAddresses } from "../../../../../src/apps/deploy/projects/core/addresses.ts";

test("a published port has the address of a host that is up", async (t) => {
  const hosts = [
    { address: "10.0.0.1", state: "down" },
    { address: "10.0.0.2", state: "up", isWitness: true },
    { address: "10.0.0.3", state: "up" },
  ];
  for (const [changes, expected, among = hosts] of [
    [{}, "http://10.0.0.3:81"],
    [{ port: 5432 }, "10.0.0.3:81"],
    [{ protocol: "udp" }, "10.0.0.3:81/udp"],
    [{ address: "127.0.0.1" }, "http://127.0.0.1:81"],
    [{ localOnly: true }, "port 81/tcp on the hosts of its replicas"],
    [{}, "http://[fd00::1]:81", [{ address: "fd00::1", state: "up" }]],
    [{}, "port 81/tcp on every host", []],
  ]) {
    const published = [{ hostPort: 81, port: 8080, protocol: "tcp", ...changes }];
    t.equal(portAddresses([{ name: "web", published }, { name: "db" }], among)[0].text, expected);
  }
});
