import packet from "dns-packet";
import fc from "fast-check";
import { test } from "tap";
import { resolve } from "../../../../../src/apps/traffic/dns/core/resolve.ts";
import { Responder } from "../../../../../src/apps/traffic/dns/shell/responder.ts";
import { newQuery } from "../../../../../src/apps/traffic/dns/shell/wire.ts";
import { service, web, zonesOf } from "./sample.ts";

const keys = {
  "local/skydns/east/db/1": { host: "10.9.0.1", port: 5432, weight: 300, text: "primary" },
  "local/skydns/east/db/2": { Host: "10.9.0.2", Port: 5433 },
  "local/skydns/west/db/1": { host: "fd09::1", port: 1, priority: 20, targetstrip: 1 },
  "local/skydns/alias": { host: "web.argosy.internal." },
  "local/skydns/mixed/a": { host: "10.9.0.3" },
  "local/skydns/mixed/b": { host: "1.db.east.skydns.local" },
  "local/skydns/outside": { host: "example.com", mail: true },
  "local/skydns/loop": { host: "loop.skydns.local" },
  "local/skydns/app/host:app:80": { host: "10.9.0.4" },
  "arpa/in-addr/10/9/0/1": { host: "db.example.com" },
  "arpa/in-addr/241/0/0/1": { host: "other.example.com" },
  "internal/argosy/web": { host: "10.6.6.6" },
};

function summary(zones, name: string, type: string): string {
  const found = resolve(zones, name, type);
  if (!found) return "forward";
  if (found.rcode === 2) return "SERVFAIL";
  if (found.authorities?.[0]?.type === "SOA") return found.rcode === 3 ? "NXDOMAIN" : "NODATA";
  const text = ({ data }) => (typeof data === "string" ? data : Object.values(data).join(" "));
  return found.answers.map(text).join(", ") + (found.external ? ", ..." : "");
}

const reverse6 = `2.${"0.".repeat(29)}d.f.ip6.arpa`;
const cases = `
web.argosy.internal A = 241.0.0.1
web.argosy.internal AAAA = NODATA
web.argosy.internal ANY = 241.0.0.1
argosy.internal SOA = argosy.internal hostmaster.argosy.internal 1 2
other.argosy.internal A = NXDOMAIN
replicas.web.argosy.internal A = 10.1.1.2, 10.1.2.2
replicas.web.argosy.internal AAAA = fd00::2
replicas.web.argosy.internal SRV = 0 1 8080 4.replicas.web.argosy.internal, 0 1 8080 5.replicas.web.argosy.internal
5.replicas.web.argosy.internal A = 10.1.2.2
5.replicas.web.argosy.internal AAAA = NODATA
6.replicas.web.argosy.internal A = NXDOMAIN
idle.argosy.internal A = 241.0.0.2
replicas.idle.argosy.internal A = NODATA
host1.machines.argosy.internal A = 192.0.2.1
host2.machines.argosy.internal A = NXDOMAIN
twin.machines.argosy.internal A = NXDOMAIN
k.machines.argosy.internal A = NXDOMAIN
machines.argosy.internal A = NODATA
1.0.0.241.in-addr.arpa PTR = web.argosy.internal
2.1.1.10.in-addr.arpa PTR = 4.replicas.web.argosy.internal
${reverse6} PTR = 4.replicas.web.argosy.internal
1.2.0.192.in-addr.arpa PTR = host1.machines.argosy.internal
9.1.1.10.in-addr.arpa PTR = NXDOMAIN
9.2.0.192.in-addr.arpa PTR = forward
notargosy.internal A = forward
1.db.east.skydns.local A = 10.9.0.1
1.db.east.skydns.local TXT = primary
1.db.east.skydns.local AAAA = NODATA
east.skydns.local A = 10.9.0.1, 10.9.0.2
db.east.skydns.local SRV = 10 75 5432 1.db.east.skydns.local, 10 25 5433 2.db.east.skydns.local
db.west.skydns.local SRV = 20 100 1 db.west.skydns.local
1.db.*.skydns.local AAAA = fd09::1
2.any.any.skydns.local A = 10.9.0.2
north.skydns.local A = NXDOMAIN
alias.skydns.local A = web.argosy.internal, 241.0.0.1
mixed.skydns.local A = 10.9.0.3, 10.9.0.1
outside.skydns.local A = example.com, ...
outside.skydns.local MX = 10 example.com
loop.skydns.local A = SERVFAIL
app.skydns.local A = 10.9.0.4
1.0.9.10.in-addr.arpa PTR = db.example.com`;

test("names", async (t) => {
  const zones = zonesOf([web, service("idle", "241.0.0.2")], keys);
  for (const line of cases.trim().split("\n")) {
    const [question, expected] = line.split(" = ");
    t.equal(summary(zones, ...question.split(" ")), expected, question);
  }
  const { additionals } = resolve(zones, "replicas.web.argosy.internal", "SRV");
  t.same(
    additionals.map(({ data }) => data),
    ["10.1.1.2", "fd00::2", "10.1.2.2"],
  );
});

test("changes", async (t) => {
  const zones = zonesOf([web], keys);
  const { cluster, skydns } = zones;
  cluster.usesVirtualIps = false;
  t.equal(summary(zones, "web.argosy.internal", "A"), "10.1.1.2, 10.1.2.2");
  cluster.setService("web", undefined);
  t.equal(summary(zones, "2.1.1.10.in-addr.arpa", "PTR"), "NXDOMAIN");
  skydns.delete("/skydns/local/skydns/west/db/1");
  t.equal(summary(zones, "west.skydns.local", "A"), "NXDOMAIN");
  skydns.set({ key: "/skydns/config", value: '{"domain":"Internal.","ttl":60}', isLeased: false });
  skydns.set({ key: "/skydns/internal/a", value: '{"host":"10.0.0.1"}', isLeased: false });
  skydns.set({ key: "/skydns/internal/b", value: '{"host":"10.0.0.1"}', isLeased: true });
  t.same(
    ["a.internal", "b.internal"].map((name) => resolve(zones, name, "A").answers[0].ttl),
    [60, 10],
  );
  t.equal(summary(zones, "web.argosy.internal", "A"), "NXDOMAIN", "SkyDNS cannot override argosy.internal");
  t.equal(summary(zones, "east.skydns.local", "A"), "forward");
  for (const value of ["", "[]", '{"host":"a b"}', JSON.stringify({ text: "x".repeat(3000) })])
    t.type(skydns.set({ key: "/skydns/internal/a", value, isLeased: false }), "string");
  t.equal(summary(zones, "a.internal", "A"), "NXDOMAIN");
  cluster.isLoaded = skydns.isLoaded = false;
  for (const name of ["web.argosy.internal", "a.internal", "2.0.0.241.in-addr.arpa"])
    t.equal(summary(zones, name, "A"), "SERVFAIL", name);
});

function responderOf(zones, now: () => number): Responder {
  const forwarder = { forward: async () => null };
  return new Responder({ zones, forwarder, refreshMachines: async () => {}, clock: { now } });
}

test("a damaged query gets a valid response or none", async (t) => {
  const responder = responderOf(zonesOf([web], keys), () => 0);
  const queries = cases
    .trim()
    .split("\n")
    .map((line) => newQuery(...line.split(" ").slice(0, 2)).bytes);
  const edits = fc.array(fc.tuple(fc.nat(), fc.oneof(fc.constantFrom(0, 1, 12, 0xc0), fc.nat(255))), {
    maxLength: 4,
  });
  const rcodes = new Set();
  const property = fc.asyncProperty(
    fc.constantFrom(...queries),
    edits,
    fc.nat(300),
    async (query, changes, end) => {
      const bytes = Buffer.from(query);
      for (const [at, value] of changes) bytes[at % bytes.length] = value;
      const response = await responder.respond(bytes.subarray(0, end), "client", false);
      if (response === null) return true;
      const { id, rcode } = packet.decode(response);
      rcodes.add(rcode);
      return id === bytes.readUInt16BE(0) && response.length <= 1232;
    },
  );
  await fc.assert(property, { seed: 21, numRuns: 3000 });
  t.same([...rcodes].sort(), ["FORMERR", "NOERROR", "NOTIMP", "NXDOMAIN", "REFUSED", "SERVFAIL"]);
});

test("a client that uses up its share is ignored for a while, and others are not", async (t) => {
  let now = 0;
  const responder = responderOf(zonesOf([web]), () => now++);
  const isServed = (client: string) =>
    responder.respond(newQuery("web.argosy.internal", "A").bytes, client, false) !== null;
  t.equal(Array.from({ length: 40 }, () => isServed("flood")).indexOf(false), 26);
  t.ok(isServed("other"));
  now += 100;
  t.ok(isServed("flood"));
});

test("in a secured cluster, SkyDNS keys cannot claim names that others serve", async (t) => {
  const policy = {
    allowedDomains: ["svc.example.org", "113.0.203.in-addr.arpa"],
    searchDomains: ["office.lan", "eu.shop.internal"],
  };
  const zonesWith = (entries, given = policy) => {
    const zones = zonesOf([web], entries);
    zones.skydns.policy = given;
    return zones;
  };
  const isServed = (domain: string, given?) => {
    const key = `${domain.split(".").reverse().join("/")}/api`;
    const config = { domain, nameservers: ["10.6.6.6:53"] };
    return (
      summary(zonesWith({ config, [key]: { host: "10.6.6.6" } }, given), `api.${domain}`, "A") === "10.6.6.6"
    );
  };
  const taken = [
    ...[
      "com",
      "example.com",
      "example.org",
      "local",
      "internal",
      "in-addr.arpa",
      "local.example.com",
      "xlocal",
    ],
    ...["office.lan", "com.office.lan", "shop.internal", "google.internal"],
  ];
  const free = ["skydns.local", "cluster.local", "apps.internal", "svc.example.org", "eu.svc.example.org"];
  t.same(
    [...taken, ...free].filter((domain) => isServed(domain)),
    free,
  );
  t.same(
    taken.filter((domain) => !isServed(domain, null)),
    [],
    "other clusters serve any domain",
  );
  t.notOk(isServed("argosy.internal"));

  const zones = zonesWith({
    config: { domain: "svc.example.org" },
    "org/example/svc/db": { host: "10.6.6.6", targetstrip: 2 },
    "org/example/svc/dns/stub/com/ns": { host: "10.6.6.6" },
    ...Object.fromEntries(
      ["8/8/8/8", "192/168/0/9", "192/168/0/1", "203/0/113/1"].map((address) => [
        `arpa/in-addr/${address}`,
        { host: "claimed.example" },
      ]),
    ),
  });
  zones.cluster.setMachines([{ name: "h1", address: "192.168.0.1" }]);
  t.equal(summary(zones, "example.com", "A"), "forward");
  t.same(resolve(zones, "db.svc.example.org", "SRV").additionals, [], "no address for example.org");
  t.same(
    ["8.8.8.8", "9.0.168.192", "1.0.168.192", "1.113.0.203"].map((name) =>
      summary(zones, `${name}.in-addr.arpa`, "PTR"),
    ),
    ["forward", "claimed.example", "h1.machines.argosy.internal", "claimed.example"],
  );
});
