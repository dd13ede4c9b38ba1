/** When the cluster's format rises, and what a host that does not know it may do. */

import { test } from "tap";
import { allowedFormat, laterFormatError, oldHostError } from "../../../../src/agent/upgrade/core/format.ts";
import { Operations } from "../../../../src/apps/deploy/services/shell/operations.ts";
import { storeKey } from "../../../../src/apps/rollout/controller/core/records.ts";
import { replicaText } from "../../../../src/apps/rollout/controller/core/template.ts";
import { Write } from "../../../../src/apps/rollout/controller/core/writes.ts";
import { LeaderCommands } from "../../../../src/apps/rollout/controller/shell/leader-commands.ts";
import { runnableOptions } from "../../../../src/apps/spec/model/replica-unit.ts";
import { utf8 } from "../../../../src/base/bytes.ts";
import { highestFormat, lowestFormat } from "../../../../src/base/format.ts";
import { formatKnownTo } from "../../../../src/base/previous-release/hosts.ts";
import { assertKnowsFormat } from "../../../../src/cluster/trust/core/join.ts";
import { KvError } from "../../../../src/store/state/errors.ts";
import { registryKeys } from "../../../../src/units/core/registry.ts";
import { put, remove, writeUnit } from "../../../../src/units/core/registry-writes.ts";
import { hashOfUnitText, parseUnitFile } from "../../../../src/units/core/unit-file.ts";
import { commandOf } from "../../../support/leader-commands.ts";
import { servicesWorld, spec } from "../../../support/services-world.ts";

const storedState = ({ view }, name) => JSON.parse(view.registry.records.get(`state/${name}`).value);

test("a host's format follows from its version only where its release reports none", async (t) => {
  const cases = [
    [{ version: "0.2.0-dev" }, 0],
    [{ version: "0.5.0" }, 0],
    [{ version: "0.6.0" }, lowestFormat],
    // It went back, and a leader of that release has updated its record.
    [{ version: "0.6.0", knownFormat: 5 }, lowestFormat],
    // It has checked in only with a leader of the previous release.
    [{ version: "0.7.0" }, lowestFormat],
    [{ version: "0.7.0", knownFormat: 5 }, 5],
    [{ version: "0.10.0", knownFormat: 9 }, 9],
  ];
  for (const [host, format] of cases) t.equal(formatKnownTo(host), format, JSON.stringify(host));
});

test("the format rises when all hosts know it and no upgrade is unfinished", async (t) => {
  t.equal(allowedFormat([highestFormat, highestFormat + 1], false), highestFormat);
  t.equal(allowedFormat([highestFormat, highestFormat], true), lowestFormat);
  t.equal(allowedFormat([highestFormat, lowestFormat], false), lowestFormat);
  t.equal(
    allowedFormat([highestFormat, 0], false),
    lowestFormat,
    "a restored store lists hosts that are gone",
  );
});

test("an agent does not run in a later format, or beside a host that is too old", async (t) => {
  t.equal(laterFormatError(highestFormat), null);
  t.match(laterFormatError(highestFormat + 1)?.message, /use a newer release/);
  t.equal(oldHostError([{ name: "h2", version: "0.6.0" }]), null);
  t.match(oldHostError([{ name: "h2", version: "0.5.0" }])?.message, /^h2 runs 0.5.0, .* to 0.6.0 first$/);
});

test("a host joins only if it knows the cluster's format", async (t) => {
  t.doesNotThrow(() => assertKnowsFormat({ name: "h4", version: "0.6.0" }, lowestFormat));
  t.throws(
    () => assertKnowsFormat({ name: "h4", version: "0.6.0" }, highestFormat),
    /h4 runs 0.6.0, which is too old/,
  );
  t.throws(() => assertKnowsFormat({ name: "h4", version: "0.5.0" }, 0), /too old/);
});

test("a store gets its format with the first change", async (t) => {
  const world = await servicesWorld(t);
  t.equal((await world.kv.range({ key: utf8.encode(registryKeys.format()) })).count, 0);
  await world.deploy(spec("web"));
  t.equal(world.view.registry.format, highestFormat);
  t.hasStrict(storedState(world, "web"), { homes: [], slots: {} }, "0.6.0 can still read it");
});

test("a later migration waits for the hosts, and runs beside the controller", async (t) => {
  let allowed = lowestFormat;
  const world = await servicesWorld(t, undefined, { allowedFormat: async () => allowed });
  await world.deploy(spec("web", "good", { replicas: 2 }));
  const running = [...world.running.keys()];
  t.equal(world.view.registry.format, lowestFormat);
  const written = JSON.stringify({ ...storedState(world, "web"), homes: ["h1"] });
  await world.kv.txn({ success: [put(storeKey("state/web"), written)] });
  await world.pass(5000);
  t.same(storedState(world, "web").homes, ["h1"]);
  const { catalog } = world.cluster();
  const late = new Write(catalog, 0).edit({ state: { ...catalog.state("web"), name: "late" } });

  allowed = highestFormat;
  await world.pass(5000);
  t.equal(world.view.registry.format, highestFormat);
  t.same(storedState(world, "web").homes, []);
  t.same([...world.running.keys()], running);
  const { succeeded } = await world.kv.txn(late.request(world.view.registry.engine.revision, 0));
  t.notOk(succeeded, "a write that was decided in the old format fails");
});

function withPassword(value: string, replicas = 20) {
  const plain = spec("web", "good", { replicas });
  return { ...plain, unit: [...plain.unit, { section: "Service", name: "Environment", value }] };
}

test("the migration takes the variables out of the store and its history, and restarts nothing", async (t) => {
  let allowed = lowestFormat;
  const world = await servicesWorld(t, undefined, { allowedFormat: async () => allowed });
  const stored = async (revision = 0) => {
    const { kvs } = await world.kv.range({ key: utf8.encode("/"), range_end: utf8.encode("0"), revision });
    return kvs.map(({ value }) => utf8.decode(value)).join();
  };
  await world.deploy(withPassword("KEY=hunter2"));
  await world.pass(60_000);
  t.match(await stored(), "hunter2", "hosts of the previous release need it there");
  const { revision } = world.view.registry;
  const running = [...world.running.values()];

  allowed = highestFormat;
  await world.pass(5000);
  t.equal(world.view.registry.format, highestFormat);
  t.notMatch(await stored(), "hunter2");
  await t.rejects(stored(revision), { code: "kv.compacted" });
  t.ok(running.length === 20 && [...world.running.values()].every((each, index) => each === running[index]));

  await world.replaceLeader();
  await world.pass(5000);
  t.match(await world.deploy(withPassword("KEY=hunter2")), [{ action: "none" }]);
  t.match(await world.deploy(withPassword("KEY=hunter3")), [{ diff: [/- .*hunter2/, /\+ .*hunter3/] }]);
  t.notMatch(await stored(), "hunter");
});

test("a store that gets a key later has its variables encrypted then", async (t) => {
  let hasKey = false;
  const world = await servicesWorld(t, undefined, { hasKey: () => hasKey });
  await world.deploy(withPassword("KEY=hunter2", 1));
  const key = utf8.encode(storeKey("versions/web/1"));
  const stored = async (revision = 0) => utf8.decode((await world.kv.range({ key, revision })).kvs[0].value);
  const { format, revision } = world.view.registry;
  t.match([format, await stored()], [highestFormat, /hunter2/]);
  hasKey = true;
  await world.replaceLeader();
  await world.pass(5000);
  t.notMatch(await stored(), "hunter2");
  await t.rejects(stored(revision), { code: "kv.compacted" });
  t.match(await world.deploy(withPassword("KEY=hunter2", 1)), [{ action: "none" }]);
});

test("without its key, a version is not deployed with placeholders", async (t) => {
  const world = await servicesWorld(t);
  await world.deploy(withPassword("KEY=hunter2", 1));
  await world.kv.deleteRange({ key: utf8.encode("/_argosy/secrets/values/.values-key/0") });
  await world.replaceLeader();
  await world.pass(5000);
  await t.rejects(world.call("restart", "web"), /encrypted with another key; deploy it again from its files/);
  t.match(await world.deploy(withPassword("KEY=hunter2", 1)), [{ action: "update" }]);
  await t.rejects(world.call("rollback", "web", 1), /version 1 of web were encrypted with another key/);
  t.match(await world.call("restart", "web"), { changes: [{ action: "update" }] });
});

/** Makes the next leader find a store of format 0 that rejects puts. Returns the function that frees its space. */
async function fillOldStore(world, ...writes) {
  const txn = world.kv.txn.bind(world.kv);
  await txn({ success: [remove(registryKeys.format()), ...writes] });
  world.kv.txn = (request, options) =>
    request.success?.some((each) => each.request_put)
      ? Promise.reject(new KvError("kv.no-space"))
      : txn(request, options);
  await world.replaceLeader();
  return () => {
    world.kv.txn = txn;
  };
}

test("a full store holds up the controller only if records must change, and commands then say so", async (t) => {
  const world = await servicesWorld(t);
  await world.deploy(spec("web"));
  const list = () => {
    const commands = new LeaderCommands({ name: "services" }, {});
    commands.lead(
      world.controller(),
      () => new Operations(world.controller(), { clock: world.clock, secrets: world.store }),
    );
    return commands.run(commandOf("GET /services"), {});
  };
  const stored = (changes) =>
    put(storeKey("state/web"), JSON.stringify({ ...storedState(world, "web"), ...changes }));
  let free = await fillOldStore(world, stored({ slots: {} }));
  t.match(await list(), { result: { services: [{ name: "web" }] } });
  free();

  free = await fillOldStore(world, stored({ slots: undefined }));
  t.match(await list(), { error: { message: /the store is full/ } });
  free();
  await world.pass(30_000);
  t.equal(world.view.registry.format, highestFormat);
  t.match(await list(), { result: { services: [{ name: "web" }] } });
});

test("a controller stops when a restore takes the store back to an older format", async (t) => {
  const world = await servicesWorld(t);
  await world.deploy(spec("web"));
  await world.kv.txn({ success: [remove(registryKeys.format())] });
  await world.pass(100);
  t.same([world.controller().isClosed, world.engine().superseded], [true, true]);
  await world.replaceLeader();
  t.same([world.view.registry.format, world.engine().superseded], [highestFormat, false]);
});

test("a host that does not know the format keeps its replicas, and gets no new ones", async (t) => {
  const world = await servicesWorld(t, { h1: {}, h2: {} });
  await world.deploy(spec("web", "good", { replicas: 2 }));
  world.describe("h2", { version: "0.6.0", offer: { ...world.cluster().table.descriptionOf("h2").offer } });
  await world.pass();
  await world.deploy(spec("api", "good", { replicas: 2 }));
  t.same([world.hostsOf("web"), world.hostsOf("api")], ["h1 h2", "h1 h1"]);
  t.match((await world.call("explain", "api")).hosts, [{}, { obstacle: /runs 0.6.0, which is too old/ }]);
});

test("a unit of the previous release runs, although no host offers its settings", async (t) => {
  const world = await servicesWorld(t, { h1: {} });
  const current = replicaText({ version: 1, spec: spec("web"), network: "host", secretVersions: {} }, {});
  const needs = "[X-Replica]\nNeeds=setting:routes.host\nNeeds=images\nNeeds=one-off\n";
  const text = `[Unit]\nRequires=argosy-upgrade-required.service\n${current.replace("[X-Replica]\n", needs)}`;
  await world.kv.txn(writeUnit("web@1.service", { hash: hashOfUnitText(text), text }, "launched", null));
  await world.pass();
  t.equal(world.hostsOf("web"), "h1");
  t.notMatch(JSON.stringify(runnableOptions(parseUnitFile(text))), /upgrade-required/);
});
