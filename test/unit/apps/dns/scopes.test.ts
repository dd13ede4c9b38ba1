/** What a name means to the clients of different projects and networks. */
import { test } from "tap";
import { rcodes, resolve } from "../../../../src/apps/dns/core/resolve.ts";
import { service, zonesOf } from "./sample.ts";

const members = {
  db: null,
  legacy: null,
  "db.a": { networks: ["a_back"], aliases: ["a-db"] },
  "web.a": { networks: ["a_back", "a_front", "proxy"] },
  "nginx.a": { networks: ["a_front"] },
  "closed.a": { networks: ["a_back"], isInternal: true },
  "db.b": { networks: ["b_back"] },
  "web.b": { networks: ["b_back", "proxy"] },
  "edge.c": { networks: ["proxy"] },
  "mail.d": { networks: [], aliases: ["example.com"] },
  "api.d": { networks: [] },
  "api.e": { networks: [] },
};
const names = Object.keys(members);
const addressOf = (name) => (names.includes(name) ? `10.1.1.${names.indexOf(name) + 2}` : name);
const zones = zonesOf(names.map((name, at) => service(name, `241.0.0.${at}`, { 1: [addressOf(name)] })));
const { scopes } = zones.cluster;
scopes.subnet = "10.1.1.0/24";

function record(name, { networks, aliases = [], isInternal = false }, address = addressOf(name)) {
  const replicas = [{ unit: name, machine: "m", addresses: [address], networks, isInternal, ports: [] }];
  scopes.set(name, {
    name,
    aliases,
    dnsServers: [],
    networks: networks.map((each) => ({ name: each })),
    replicas,
  });
}
for (const [name, member] of Object.entries(members)) if (member) record(name, member);

/** The service, or else the response code. */
function ask(client, name, type = "A") {
  const result = resolve(
    { ...zones, scope: scopes.of(addressOf(client)) },
    name.replace(/\.$/, ".argosy.internal"),
    type,
  );
  const data = result?.answers?.[0]?.data;
  return result && (data?.startsWith("241.") ? names[data.split(".")[3]] : (data ?? result.rcode));
}

test("a client resolves what it may reach, and its own project first", async (t) => {
  const cases = [
    ["web.a", "db", "db.a"],
    ["web.b", "db.", "db.b"],
    ["legacy", "db", "db"],
    ["web.a", "a-db.a.", "db.a"],
    ["web.a", "db.default.", "db"],
    ["web.a", "legacy.a.", "legacy"],
    ["web.a", "db.b.", rcodes.nameError],
    ["web.a", "replicas.db.b.", rcodes.nameError],
    ["nginx.a", "db.", rcodes.nameError],
    ["nginx.a", "a-db.", rcodes.nameError],
    ["closed.a", "legacy.", rcodes.nameError],
    ["edge.c", "web.", rcodes.nameError],
    ["edge.c", "b_web", "web.b"],
    ["edge.c", "web.a.", "web.a"],
    ["web.b", "edge", "edge.c"],
    ["legacy", "mail", "mail.d"],
    ["legacy", "api.", rcodes.nameError],
    ["legacy", "db.a.", rcodes.nameError],
    ["api.d", "example.com", "mail.d"],
    ["api.e", "example.com", null],
    ["web.a", "tasks.db", addressOf("db.a")],
    ["10.1.9.9", "db.a.", rcodes.serverFailure],
  ];
  for (const [client, name, wanted] of cases)
    t.equal(ask(client, name), wanted, `${client} asks for ${name}`);
  t.equal(ask("web.a", "4.1.1.10.in-addr.arpa", "PTR"), "1.replicas.db.a.argosy.internal");
  t.equal(ask("web.b", "4.1.1.10.in-addr.arpa", "PTR"), rcodes.nameError);
});

test("a reused address gets no networks of its former replica", async (t) => {
  record("new.b", { networks: ["b_back"] }, addressOf("web.a"));
  t.equal(ask("web.a", "db.a."), rcodes.nameError);
  scopes.set("web.a", undefined);
  t.equal(ask("web.a", "db"), "db.b");
});
