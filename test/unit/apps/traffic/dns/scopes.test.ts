/** What a name means to the clients of different projects and networks. */
import { test } from "tap";
import { rcodes, resolve } from "../../../../../src/apps/traffic/dns/core/resolve.ts";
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
  "mq.f": { networks: [], aliases: ["bus", "node{{.Task.Slot}}", "n{{.Task.Slot}}.mq.test"] },
  "mq-2.f": { networks: [], aliases: ["bus-1"] },
  "db-1.g": { networks: [] },
  "web-1.b": { networks: ["b_other"] },
  "site.pr": { networks: ["pr_default"], confined: true },
  "app.new": { networks: ["new_default", "proxy"], hasOwnNames: true },
  "agent.new": { networks: [], aliases: ["probe"], hasOwnNames: true },
};
const names = Object.keys(members);
const addressOf = (name) => (names.includes(name) ? `10.1.1.${names.indexOf(name) + 2}` : name);
const zones = zonesOf(
  names.map((name, at) => ({
    ...service(name, `241.0.0.${at}`, { 1: [addressOf(name)] }),
    slots: [{ unit: name, addresses: [addressOf(name)] }, null],
  })),
);
const { scopes } = zones.cluster;
scopes.subnet = "10.1.1.0/24";

function record(name, { networks, aliases = [], isInternal = false, ...flags }, address = addressOf(name)) {
  const replicas = [{ unit: name, machine: "m", addresses: [address], networks, isInternal, ports: [] }];
  scopes.set(name, {
    name,
    aliases,
    dnsServers: [],
    ...flags,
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
    ["web.a", "mail", "mail.d"],
    ["site.pr", "mail.", rcodes.nameError],
    ["site.pr", "bus.", rcodes.nameError],
    ["site.pr", "mail.d.", "mail.d"],
    ["site.pr", "legacy", "legacy"],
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

test("after a deploy, a bare name leads into another project only over a shared network", async (t) => {
  for (const name of ["db", "legacy", "mail", "bus", "db-1", "d_mail", "replicas.db"])
    for (const form of [`${name}.`, `${name}.new.`]) t.equal(ask("app.new", form), rcodes.nameError, form);
  for (const [client, name, wanted] of [
    ["app.new", "db", null],
    ["app.new", "tasks.db", null],
    ["app.new", "db.default.", "db"],
    ["app.new", "mail.d.", "mail.d"],
    ["app.new", "edge", "edge.c"],
    ["app.new", "probe", "agent.new"],
    ["edge.c", "app", "app.new"],
    ["legacy", "agent.", rcodes.nameError],
    ["api.d", "probe.", rcodes.nameError],
    ["legacy", "agent.new.", "agent.new"],
  ])
    t.equal(ask(client, name), wanted, `${client} asks for ${name}`);
});

test("the names of slots", async (t) => {
  const forms = ["db-1", "db-1.", "db-1.a.", "a_db-1"];
  for (const [client, name, wanted] of [
    ...forms.map((name) => ["web.a", name, addressOf("db.a")]),
    ["web.a", "db-1.default.", addressOf("db")],
    ["web.a", "legacy-1.a.", addressOf("legacy")],
    ["edge.c", "web-1.a.", addressOf("web.a")],
    ["web.a", "db-2.", rcodes.ok],
    ["web.a", "db-3.", rcodes.nameError],
    ["web.a", "db-01.", rcodes.nameError],
    ["web.a", "db-1.b.", rcodes.nameError],
    ["nginx.a", "db-2.", rcodes.nameError],
    ["10.1.9.9", "db-2.a.", rcodes.serverFailure],
    ["mq.f", "bus-2.", rcodes.ok],
    ["mq.f", "mq-2", "mq-2.f"],
    ["mq.f", "bus-1.f.", "mq-2.f"],
    ["mq.f", "db-1", "db-1.g"],
    ["web.b", "web-1.", rcodes.nameError],
    ["mq.f", "node1.f.", addressOf("mq.f")],
    ["mq.f", "n1.mq.test", addressOf("mq.f")],
    ["api.d", "example-1.com", null],
    ["api.d", "example-1.com.", rcodes.nameError],
  ])
    t.equal(ask(client, name), wanted, `${client} asks for ${name}`);
});

test("a reused address gets no networks of its former replica", async (t) => {
  record("new.b", { networks: ["b_back"] }, addressOf("web.a"));
  t.equal(ask("web.a", "db.a."), rcodes.nameError);
  scopes.set("web.a", undefined);
  t.equal(ask("web.a", "db"), "db.b");
});
