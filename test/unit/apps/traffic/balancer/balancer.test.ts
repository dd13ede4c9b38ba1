import { test } from "tap";
import type { Endpoints } from "../../../../../src/apps/spec/model/endpoints.ts";
import type { PublishedPort } from "../../../../../src/apps/spec/model/spec.ts";
import { TableUpdates } from "../../../../../src/apps/traffic/balancer/core/elements.ts";
import {
  type Destination,
  explainService,
  findDestination,
  type HostFacts,
} from "../../../../../src/apps/traffic/balancer/core/explain.ts";
import { Frontends, frontendsOf } from "../../../../../src/apps/traffic/balancer/core/frontends.ts";
import {
  type Flow,
  isStale,
  strandsFlows,
} from "../../../../../src/apps/traffic/balancer/core/stale-flows.ts";
import type { Explanation } from "../../../../../src/network/core/explain.ts";
import { service } from "./records.ts";

const host = { network: "10.5.0.0/16", subnet: "10.5.1.0/24", gateway: "10.5.1.1", machineId: "m1" };
const [vip, local, remote] = ["241.0.0.1", "10.5.1.2", "10.5.2.2"];
const port: PublishedPort = { hostPort: 80, port: 8080, protocol: "udp" };
const web = (replicas: string[], ports = [port]): Endpoints => service("web", vip, replicas, ports);

test("the targets of a service's frontends", async (t) => {
  const cases: [string, Endpoints, string[][]][] = [
    ["local replicas are preferred", web([remote, local]), [[local, remote], [`${local}:8080`]]],
    ["remote replicas", web([remote]), [[remote], [`${remote}:8080`]]],
    [
      "a host keeps using its own silent replica",
      { ...web([remote]), silent: web([local]).replicas },
      [[remote], [`${local}:8080`]],
    ],
    ["a port that a program of this host owns", { ...web([local]), leftTo: { "80/udp": ["m1"] } }, [[local]]],
    ["or of another host", { ...web([local]), leftTo: { "80/udp": ["m2"] } }, [[local], [`${local}:8080`]]],
    ["no replica", web([]), [[], []]],
    ["local-only without a local replica", web([remote], [{ ...port, localOnly: true }]), [[remote]]],
    ["addresses that are not IPv4", web(["fd00::1", "1.2.3", "abc"], []), [[]]],
    ["a virtual IP outside the range", service("web", "10.0.0.1", [local]), []],
  ];
  for (const [name, record, expected] of cases)
    t.same(
      frontendsOf(record, host).map(({ targets }) => targets),
      expected,
      name,
    );
});

test("a change touches only its own elements, and rules only for a new number of targets", async (t) => {
  const [frontends, updates] = [new Frontends(host), new TableUpdates()];
  const set = (record: Endpoints): string[] => {
    frontends.setService(record.name, record);
    return updates
      .commands(frontends.takeChanges())
      .replaceAll(" ip argosy-services", "")
      .split("\n")
      .slice(0, -1);
  };
  set(service("other", "241.0.0.2", [local, remote]));
  t.same(set(web([local], [])), [`add element virtual_targets { ${vip} . 0:1 : ${local} }`]);
  t.same(set(web([local], [])), []);
  t.same(set(web([local, remote], [])), [
    `add element virtual_targets { ${vip} . 0:4 : ${local}, ${vip} . 0:5 : ${remote} }`,
  ]);
  const rules = set(web([local, remote, "10.5.3.2"], [])).flatMap(
    (line) => /mod \d+ offset \d+/.exec(line) ?? [],
  );
  t.same(rules, ["mod 3 offset 9"]);
  const growth = Array.from({ length: 12 }, (_, count) => set(web(Array(count + 4).fill(local), [])));
  t.match(
    growth.filter((lines) => lines.includes("flush chain virtual_pick")).map((lines) => lines.slice(-3)),
    [[/mod 1 /, /mod 2 /, /mod 1\d /]],
    "unused rules are removed, and the rule for slot 1 stays last",
  );
});

test("a port passes from one service to another in either order", async (t) => {
  const frontends = new Frontends(host);
  frontends.setService("web", web([local]));
  frontends.setService("next", service("next", "241.0.0.2", [remote], [port]));
  frontends.takeChanges();
  frontends.setService("web", undefined);
  frontends.takeChanges();
  t.same(frontends.active.get("80/udp")?.targets, [`${remote}:8080`]);
});

test("stale flows", async (t) => {
  const frontends = new Frontends(host);
  const strands = (record: Endpoints): boolean => {
    frontends.setService("web", record);
    return frontends.takeChanges().some(strandsFlows);
  };
  t.same([web([remote]), web([remote, local, "10.5.3.2"]), web([remote, local])].map(strands), [
    true,
    false,
    true,
  ]);
  const suspects = new Set(["80/udp", "81/udp", `${vip}/virtual`]);
  const scope = { suspects, active: frontends.active, localAddresses: new Set(["192.0.2.1"]) };
  const flow: Flow = {
    protocol: "udp",
    address: "192.0.2.1",
    port: 80,
    targetAddress: "10.5.3.2",
    targetPort: 8080,
    isReplied: true,
  };
  const cases: [string, Partial<Flow>, boolean][] = [
    ["to a replica that left", {}, true],
    ["to a healthy remote replica", { targetAddress: remote }, false],
    ["from before the port was published", { targetAddress: "192.0.2.1", targetPort: 80 }, true],
    ["to the same port of another host", { address: "192.0.2.9" }, false],
    ["to a port that is no longer published", { port: 81 }, true],
    ["to a program that now has the port", { port: 81, targetAddress: "192.0.2.1" }, false],
    ["established TCP", { protocol: "tcp", address: vip }, false],
    ["unreplied TCP", { protocol: "tcp", address: vip, isReplied: false }, true],
  ];
  for (const [name, change, expected] of cases)
    t.equal(isStale({ ...flow, ...change }, scope), expected, name);
});

test("established connections to a lost replica are stale", async (t) => {
  const frontends = new Frontends(host);
  for (const record of [web([remote, local]), web([local])]) frontends.setService("web", record);
  frontends.takeChanges();
  const scope = {
    suspects: new Set([`${vip}/virtual`]),
    active: frontends.active,
    localAddresses: new Set(),
  };
  const flow = {
    protocol: "tcp",
    address: vip,
    port: 80,
    targetAddress: remote,
    targetPort: 80,
    isReplied: true,
  };
  t.notOk(isStale(flow, scope), "its host may only be silent");
  frontends.setService("web", { ...web([local]), lost: [remote] });
  t.ok(frontends.takeChanges().some(strandsFlows));
  t.same([isStale(flow, scope), isStale({ ...flow, targetAddress: local }, scope)], [true, false]);
});

test("destinations to explain", async (t) => {
  const find = (text: string) => findDestination(text, new Map([["web", web([remote])]]), ["h1"]);
  for (const text of ["web", "web:8080", "WEB.argosy.internal.:1/udp", vip, `${vip}:80`])
    t.match(find(text), { service: { name: "web" }, published: null }, text);
  for (const text of ["h1:80", "localhost:80/udp", "192.0.2.1:80", "www.example.org:80"])
    t.match(find(text), { published: { hostPort: 80 } }, text);
  const errors: [string, RegExp][] = [
    ["host2", /"host2" is not a valid IP address/],
    ["wbe:80", /or the name of a service/],
    ["241.0.0.9", /no service has the virtual IP/],
    ["h1:80/tcp", /no service publishes port 80\/tcp/],
    ["web:70000", /must be/],
    ["http://web/", /must be/],
  ];
  for (const [text, error] of errors) t.match(find(text), error, text);
});

test("an explanation names the first problem", async (t) => {
  const listing = [
    { rule: { chain: "udp_pick", expr: [{ numgen: { mod: 1, offset: 1 } }] } },
    { map: { name: "udp_targets", elem: [[{ concat: [80, "0:1"] }, { concat: [remote, 8080] }]] } },
  ];
  const report = { revision: 1, busyPorts: [] };
  const broken = { target: "peer", arrives: false, advice: "a route is missing" } as Explanation;
  const cases: [Partial<Destination>, Partial<HostFacts>, RegExp][] = [
    [{}, {}, /^true .*rules are in place/],
    [{ service: web([]) }, {}, /^false .*until a replica is healthy/],
    [{}, { report: { ...report, problem: "no nft" } }, /^false no nft/],
    [{}, { report: { ...report, busyPorts: ["80/udp"] } }, /^false Another program/],
    [{}, { listing: listing.slice(1) }, /^false The agent restores/],
    [{}, { listing: listing.slice(0, 1) }, /^false The agent restores/],
    [{}, { paths: new Map([[remote, broken]]) }, /^false a route is missing/],
  ];
  for (const [destination, facts, expected] of cases) {
    const { arrives, advice } = explainService(
      { text: "h1:80", service: web([remote]), published: port, ...destination },
      { host, report, listing, paths: new Map(), ...facts },
    );
    t.match(`${arrives} ${advice}`, expected);
  }
});
