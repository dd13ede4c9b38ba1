/** Members from SRV records, asked of a name server over UDP. */
import { Resolver } from "node:dns/promises";
import { test } from "tap";
import { findByDns, namesOf } from "../../../../../src/store/server/bootstrap/dns.ts";
import { startNameServer } from "../../../../support/name-server.ts";

const hosts: Readonly<Record<string, string>> = {
  "n1.example.com": "10.0.0.1",
  "n2.example.com": "10.0.0.2",
  "10.0.0.2": "10.0.0.2",
};

test("members by DNS", async (t) => {
  const server = await startNameServer([
    "_etcd-server._tcp.example.com SRV 2380 n1.example.com",
    "_etcd-server._tcp.example.com SRV 2380 n2.example.com",
    "_etcd-server-ssl-blue._tcp.example.com SRV 7 n1.example.com",
    "_etcd-server._tcp.twice.com SRV 2380 n1.example.com",
    "_etcd-server._tcp.twice.com SRV 2380 n1.example.com",
  ]);
  t.teardown(() => server.close());
  const resolver = new Resolver();
  resolver.setServers([`127.0.0.1:${server.port}`]);
  const addresses = async (host: string) => (hosts[host] ? [hosts[host]] : []);
  const names = { ...namesOf(resolver), addresses };
  const find = (peerUrl: string, more: { domain?: string; suffix?: string } = {}) =>
    findByDns({ domain: "example.com", suffix: "", name: "me", peerUrls: [peerUrl], ...more }, names);

  const one = { name: "http://n1.example.com:2380", peerUrls: ["http://n1.example.com:2380"] };
  const own = { name: "me", peerUrls: ["http://n2.example.com:2380"] };
  const sorted = async (peerUrl: string) =>
    (await find(peerUrl)).sort((left, right) => left.peerUrls[0]!.localeCompare(right.peerUrls[0]!));
  t.same(await sorted("http://n2.example.com:2380"), [one, own]);
  t.same(
    await sorted("http://10.0.0.2:2380"),
    [one, own],
    "by address; the URL is that of DNS, as others see it",
  );
  t.same(await find("https://n1.example.com:7", { suffix: "-blue" }), [
    { name: "me", peerUrls: ["https://n1.example.com:7"] },
  ]);

  const wrong: ReadonlyArray<readonly [peerUrl: string, more: object, message: RegExp]> = [
    ["http://n2.example.com:1", {}, /none of the members in DNS .* matches this member/],
    ["https://n2.example.com:2380", {}, /none of the members/],
    ["http://n1.example.com:2380", { domain: "twice.com" }, /more than one/],
    [
      "http://n1.example.com:2380",
      { domain: "nowhere.com" },
      /no SRV records found for _etcd-server-ssl._tcp.nowhere/,
    ],
  ];
  for (const [peerUrl, more, message] of wrong)
    await t.rejects(find(peerUrl, more), { code: "bootstrap.mismatch", message });
});
