import { test } from "tap";
import { Instant } from "../../../../src/base/ids.ts";
import { MachineTable } from "../../../../src/units/core/machine-table.ts";
import { readReport } from "../../../../src/units/core/report.ts";
import { reportLimits, validateReport } from "../../../../src/units/core/report-validation.ts";
import { registryOf, reportOf, tableOf, ttlMs } from "./build.ts";

const registry = registryOf([
  { name: "own.service", target: "m1" },
  { name: "released.service", releasedFrom: "m1" },
  { name: "global.service", fleet: ["Global=true"] },
  { name: "ssd.service", fleet: ["Global=true", "MachineMetadata=disk=ssd"] },
  { name: "other.service", target: "m2", releasedFrom: "m3" },
  { name: "unplaced.service" },
]);
const worker = {
  ...{ name: "h1", address: "10.0.0.1", clientUrl: "https://10.0.0.1:2379", isServer: false },
  subnets: ["10.5.1.0/24", "fc00:5:0:1::/64"],
};
const honest = reportOf({ id: "m1", units: ["own.service"] });

/** Passes the report through JSON and `readReport`, as the API does. */
function validate({ machine = {}, unit = {}, ...rest }, context = {}) {
  const units = [{ ...honest.units[0], ...unit }];
  const json = JSON.stringify({ ...honest, machine: { ...honest.machine, ...machine }, units, ...rest });
  return validateReport(readReport(JSON.parse(json))!, {
    registry,
    known: undefined,
    host: null,
    ...context,
  });
}

test("an honest report is unchanged", async (t) => {
  const machine = {
    ...{
      ...honest.machine,
      version: "1.2.3",
      knownFormat: 5,
      memberId: "a1",
      clientUrl: "http://h1:2379",
      metadata: { a: "b" },
    },
    offer: {
      cpuMillis: 2000,
      memoryBytes: 2 ** 34,
      features: ["overlay", "systemd", "host=m1", "role=server", "machine=m1"],
    },
    balancer: { revision: 9, busyPorts: ["80/tcp"], problem: "nft is missing" },
  };
  const unit = {
    restarts: 2,
    exitStatus: 137,
    health: "stable",
    problem: "no",
    address: "10.5.1.2",
    address6: "fc00::2",
  };
  const report = {
    ...honest,
    machine,
    formerly: "earlier",
    periodMs: 1000,
    units: [{ ...honest.units[0], ...unit }],
  };
  t.strictSame(validate(report), { report, isComplete: true });
});

test("identity comes from the host record", async (t) => {
  const machine = { name: "server", primaryIp: "10.0.0.254", clientUrl: "http://elsewhere", memberId: "a1" };
  t.strictSame(validate({ machine }, { host: worker }).report.machine, {
    ...{ ...honest.machine, name: "h1", primaryIp: "10.0.0.1" },
    ...{ clientUrl: "https://10.0.0.1:2379", memberId: "" },
  });
  const offer = { cpuMillis: 1, memoryBytes: 1, features: ["overlay", "systemd"] };
  const { report } = validate({ machine: { offer } }, { host: { ...worker, subnets: [] } });
  t.strictSame(
    report.machine.offer?.features,
    ["systemd", "host=h1", "role=worker", "machine=m1"],
    "a host without a lease offers no overlay",
  );
});

test("a replica's addresses must be in the host's subnets", async (t) => {
  const rows: [string, boolean][] = [
    ["10.5.1.2", true],
    ["fc00:5:0:1::2", true],
    ["10.5.2.2", false],
    ["10.0.0.1", false],
    ["fc00:5:0:2::2", false],
    ["::ffff:10.5.1.2", false],
    ["010.5.1.2", false],
    ["10.5.1.2/32", false],
    ["10.5.1.2 }; flush ruleset", false],
    ["fc00:5:0:1::2%eth0", false],
  ];
  for (const [text, isValid] of rows)
    for (const field of ["address", "address6"]) {
      const { report, isComplete } = validate({ unit: { [field]: text } }, { host: worker });
      t.strictSame([report.units[0][field], isComplete], [isValid ? text : undefined, isValid], text);
    }
});

test("only units that the machine was given count", async (t) => {
  const { units } = reportOf({
    id: "m1",
    units: [...registry.units.keys(), "deleted.service", "own.service"],
  });
  const names = (context = {}) => validate({ units }, context).report.units.map(({ name }) => name);
  t.strictSame(names(), ["own.service", "released.service", "global.service"]);
  t.equal(validate({ units }).isComplete, false);
  const known = tableOf([{ id: "m1", units: ["deleted.service"] }], 0).machines.get("m1");
  t.ok(names({ known }).includes("deleted.service"), "also while it stops one that left no release");
  const { report } = validate({ gone: ["deleted.service", "invented.service"] }, { known });
  t.strictSame(report.gone, ["deleted.service"]);
});

test("every text, list and number is limited, and unknown fields are dropped", async (t) => {
  const [text, count] = [`\u001b[2J\n${"x".repeat(100_000)}`, Number.MAX_SAFE_INTEGER];
  const many = Array.from({ length: 5000 }, (_, at) => `${at}/tcp`);
  const texts = (...fields: string[]) =>
    Object.fromEntries([...fields, "unknown"].map((field) => [field, text]));
  const { report } = validate({
    ...{ ...texts("incarnation", "formerly", "left", "subnets"), revision: count, periodMs: 1 },
    machine: {
      ...texts("name", "primaryIp", "version", "memberId", "clientUrl"),
      metadata: { long: text, ...Object.fromEntries(many.map((key) => [key, "v"])) },
      offer: { ...texts(), cpuMillis: count, memoryBytes: count, features: [text, ...many] },
      balancer: { ...texts("problem"), revision: count, busyPorts: [text, ...many] },
    },
    unit: {
      ...texts("hash", "load", "active", "sub", "health", "problem", "address"),
      restarts: count,
      exitStatus: count,
    },
  });
  const json = JSON.stringify(report);
  t.ok(json.length < 50_000, `${json.length} characters`);
  t.notMatch(json, /"(unknown|health|address|left|subnets|long)"|(?<!\\)\\(u001b|n)/);
  t.notMatch(json, `${count}`);
  t.match(report, {
    revision: registry.revision,
    periodMs: 1000,
    machine: { balancer: { revision: registry.revision } },
  });
  t.equal(Object.keys(report.machine.metadata).length, reportLimits.metadataEntries);
  for (const id of [text, "m\n1", ""])
    t.equal(readReport({ ...honest, machine: { ...honest.machine, id } }), undefined);
});

test("a long TTL delays only the failover of a machine with fenced units", async (t) => {
  const fenced = registryOf([
    { name: "run.service", target: "m1" },
    { name: "stop.service", target: "m2", fleet: ["Lost=stop"] },
    { name: "stopping.service", releasedFrom: "m3", fleet: ["Lost=stop"] },
  ]);
  const table = new MachineTable({
    ttlMs,
    since: Instant(0),
    hasFencedUnits: (id) => fenced.hasFencedUnits(id),
  });
  const ids = ["m1", "m2", "m3"];
  for (const id of ids) table.take({ ...reportOf({ id }), ttlMs: 10 * ttlMs }, Instant(0));
  const at = (now: number) => ids.map((id) => table.conditionOf(id, Instant(now)));
  t.strictSame(at(ttlMs), ["gone", "suspect", "suspect"]);
  t.strictSame(at(10 * ttlMs), ["gone", "gone", "gone"]);
  const hasty = new MachineTable({ ttlMs: 1000, since: Instant(0), hasFencedUnits: () => false });
  hasty.take(reportOf({ id: "m1" }), Instant(0));
  t.equal(hasty.conditionOf("m1", Instant(3000)), "live", "the limit leaves time for the next report");
});

test("request counts are limited and consistent, and malformed ones are rejected", async (t) => {
  const { trafficEntries, requests, failingMs, name, url } = reportLimits;
  const [huge, text] = [2 ** 50, `\u001b${"x".repeat(5000)}`];
  const counts = { requests: huge, failures: huge, unavailable: huge, repeats: huge, failingMs: huge };
  const entry = { ...counts, unit: text, id: text, extra: 1 };
  const ingressOf = (traffic, rejectedRoutes = []) => ({
    revision: 1,
    requests: [],
    connections: [],
    traffic,
    rejectedRoutes,
  });
  const list = [{ ...entry, requests: 3 }, ...Array(trafficEntries).fill(entry)];
  const ingress = ingressOf(
    { replicas: list, routes: list },
    list.map(({ id }) => id),
  );
  const { traffic, rejectedRoutes } = validate({ machine: { ingress } }).report.machine.ingress;
  for (const each of [traffic.replicas, traffic.routes, rejectedRoutes]) t.equal(each.length, trafficEntries);
  for (const [index, count] of [3, requests].entries()) {
    const [{ unit, ...replica }, { id, ...route }] = [traffic.replicas[index], traffic.routes[index]];
    t.strictSame(replica, { requests: count, failures: count, unavailable: count, repeats: count });
    t.strictSame(route, { requests: count, failures: count, repeats: count, failingMs });
    t.ok(unit.length <= name && id.length <= url && rejectedRoutes[index].length <= url);
    t.notOk([unit, id, rejectedRoutes[index]].join().includes("\u001b"));
  }
  const entries = [
    null,
    { ...entry, unit: 1, id: 1 },
    ...[-1, 0.5, "1", null].map((failures) => ({ ...entry, failures })),
  ];
  const lists = entries.flatMap((each) => [
    { replicas: [each], routes: [] },
    { replicas: [], routes: [each] },
  ]);
  for (const bad of [...[null, {}, ...lists].map((each) => ingressOf(each)), ingressOf(undefined, [1])])
    t.equal(readReport({ ...honest, machine: { ...honest.machine, ingress: bad } }), undefined);
});

test("a report on the ingress address is limited", async (t) => {
  const long = "x".repeat(5000);
  const ingressAddress = { address: long, state: "later", isHeld: 1, problem: long, conflict: long, more: 1 };
  const [word, problem] = [reportLimits.word, reportLimits.problem].map((length) => long.slice(0, length));
  t.strictSame(validate({ machine: { ingressAddress } }).report.machine.ingressAddress, {
    address: word,
    state: "unfit",
    isHeld: false,
    problem,
    conflict: word,
  });
  for (const bad of [null, {}, { ...ingressAddress, conflict: 1 }])
    t.equal(readReport({ ...honest, machine: { ...honest.machine, ingressAddress: bad } }), undefined);
});

test("sameOffer repeats the validated offer, and only in a delta", async (t) => {
  const offer = { cpuMillis: 1, memoryBytes: 1, features: ["overlay", "systemd"] };
  const host = { ...worker, subnets: [] };
  const table = new MachineTable({ ttlMs, since: Instant(0) });
  table.take(validate({ machine: { offer }, session: 1, sequence: 1 }, { host }).report, Instant(0));
  const next = (changes = {}, context = {}) =>
    validate(
      { sameOffer: true, session: 1, sequence: 2, since: 1, ...changes },
      { host, known: table.machines.get("m1"), ...context },
    ).report;
  t.same(next().machine.offer, { ...offer, features: ["systemd", "host=h1", "role=worker", "machine=m1"] });
  t.ok(table.follows(next()));
  for (const changes of [{ since: 0 }, { sameOffer: "yes" }]) t.equal(next(changes).machine.offer, undefined);
  t.equal(next({}, { known: undefined }).machine.offer, undefined);
  t.notOk(table.follows(next({ session: 2 })), "a restarted agent must send it again");
  t.notOk(table.follows(next({}, { host: worker })), "so must a host with a new lease");
});
