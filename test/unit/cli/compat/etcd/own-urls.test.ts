/** One member, called by a name in one flag and by an address in the other. */
import { test } from "tap";
import { heedNames } from "../../../../../src/cli/compat/etcd/own-urls.ts";

const hosts: Readonly<Record<string, string[]>> = {
  h1: ["10.0.0.1"],
  h2: ["10.0.0.2"],
  "10.0.0.1": ["10.0.0.1"],
};
const names = { srv: async () => [], addresses: async (host: string) => hosts[host] ?? [] };

test("a name that leads to the address is the same", async (t) => {
  const advertisedBy = async (text: string, cluster: string) => {
    const flags = { name: "a", "initial-cluster": cluster, "initial-advertise-peer-urls": text };
    return (await heedNames(flags, names))["initial-advertise-peer-urls"];
  };
  const own = "http://10.0.0.1:2380";
  for (const [cluster, expected] of [
    ["a=http://h1:2380,b=http://h2:2380", "http://h1:2380"],
    ["a=http://h2:2380", own],
    ["a=https://h1:2380", own],
    ["a=http://h1:2381", own],
    ["a=http://nowhere:2380", own],
    ["b=http://h1:2380", own],
    ["a=http://h1:2380,a=http://h2:2380", own],
  ] as const)
    t.equal(await advertisedBy(own, cluster), expected, cluster);
});
