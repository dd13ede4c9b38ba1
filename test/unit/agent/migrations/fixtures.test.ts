/** Every migration on the records that each release has stored. */
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "tap";
import { mergedHistory } from "../../../../src/agent/migrations/004-usage-files.ts";
import { migrations, migrationWrites } from "../../../../src/agent/migrations/migrations.ts";
import { migrateUsageFiles } from "../../../../src/agent/upgrade/host/usage-files.ts";
import { HistoryFiles } from "../../../../src/apps/monitoring/usage/host/history-files.ts";
import { Catalog } from "../../../../src/apps/rollout/controller/core/catalog.ts";
import { storedProject } from "../../../../src/apps/rollout/controller/core/projects/project-record.ts";
import { unrecordedHosts } from "../../../../src/apps/rollout/controller/core/slots/unrecorded.ts";
import {
  hasPrivateValues,
  privateValuesOf,
  withPrivateValues,
} from "../../../../src/apps/spec/model/private-values.ts";
import { settingsOf } from "../../../../src/apps/spec/model/replica-unit.ts";
import { formats, highestFormat } from "../../../../src/base/format.ts";
import { differInHiddenValues } from "../../../../src/base/previous-release/units.ts";
import { systemClock } from "../../../../src/host/clock.ts";
import { recordsPrefix, registryKeys } from "../../../../src/units/core/registry.ts";
import { remove } from "../../../../src/units/core/registry-writes.ts";
import { type ClusterFixture, clusterFixtures, fleetKeys, unpack } from "../../../fixtures/fixtures.ts";
import { Store } from "../../../simulation/edits/store.ts";
import { slotOf } from "../../../simulation/edits/wiring.ts";
import { fakeValuesKey } from "../../../support/values-key.ts";

const named = (name: string): ClusterFixture => clusterFixtures.find((each) => each.name === name)!;

function storeOf(fixture: ClusterFixture): Store {
  const store = new Store(() => {});
  store.load(fleetKeys(fixture), fixture.facts.revision);
  return store;
}

function clusterOf({ registry }: Store, { facts }: ClusterFixture) {
  const hostName = (id: string) => facts.hosts.find(({ machine }) => machine === id)?.name;
  return { catalog: new Catalog(registry), cipher: fakeValuesKey, wallMs: facts.recordedAt, hostName };
}

/** `survivors` picks the writes of each round that a leader gets through before it dies. */
async function migrate(store: Store, fixture: ClusterFixture, survivors = (writes) => writes): Promise<void> {
  for (let round = 0; store.registry.format < highestFormat; round++) {
    if (round > 200) throw new Error("the migrations do not end");
    for (const write of survivors(migrationWrites(clusterOf(store, fixture), highestFormat)))
      if (!(await store.txn(write)).succeeded) throw new Error("a write of one round undid another");
  }
}

const recordsOf = ({ registry }: Store) =>
  Object.fromEntries(
    [...registry.records].map(([key, { value }]) => [key, JSON.parse(value.replace(/^[^[{].*/, '"$&"'))]),
  );

test("each format has its migration, and each of those has work in some fixture", async (t) => {
  t.same(
    Object.values(formats),
    migrations.map((_, index) => index + 1),
  );
  t.equal(migrations.length, highestFormat);
  const used = new Set([
    formats.usageFiles,
    formats.keptData,
    formats.checkedReleases,
    formats.pairs,
    formats.forwardedRequests,
  ]);
  for (const fixture of clusterFixtures) {
    const store = storeOf(fixture);
    await migrate(store, fixture, (writes) => {
      const [{ request_put: put, request_delete_range: removal }] = writes[0].success;
      const key = Buffer.from((put ?? removal).key).toString();
      if (key.startsWith(recordsPrefix)) used.add(store.registry.format + 1);
      return writes;
    });
  }
  t.same(
    [...used].sort((a, b) => a - b),
    Object.values(formats),
  );
});

for (const fixture of clusterFixtures) {
  const { name, facts } = fixture;

  test(`${name}: every directory is recorded where it lies, in the slot that served it`, async (t) => {
    const store = storeOf(fixture);
    await migrate(store, fixture);
    const catalog = new Catalog(store.registry);
    t.same([...catalog.names].sort(), facts.services.toSorted());
    for (const { service, slot, machine, host } of facts.volumes) {
      const volume = catalog.allVolumes().find((each) => each.owner === service && each.machine === machine);
      if (slot === null) {
        t.ok(volume || unrecordedHosts(service, catalog).includes(machine), `${service} on ${host} is known`);
        continue;
      }
      const unit = catalog.replicasOf(service).find(({ target }) => target === machine);
      t.same(
        [volume?.slot, volume?.host, slotOf(unit, store.registry)],
        [slot, host, slot],
        `${service} on ${host}`,
      );
    }
    t.ok(catalog.allVolumes().every(({ slot }) => slot > 0));
    t.notMatch(JSON.stringify([catalog.states(), catalog.allVolumes()]), /"homes":\["|"rank"/);
    t.notMatch(JSON.stringify(recordsOf(store)), facts.secret, "no record has a program's output");
    t.equal(
      Boolean(facts.standby && catalog.standby(facts.standby.project)?.standby),
      facts.standby !== null,
    );
  });

  test(`${name}: the private values are only in sealed versions, and every replica goes on as it is`, async (t) => {
    const store = storeOf(fixture);
    const units = [...store.registry.units.values()];
    const specsOf = (catalog: Catalog) =>
      facts.services.map((service) => catalog.keptVersions(service).map(({ spec }) => spec));
    const specs = specsOf(new Catalog(store.registry));
    await migrate(store, fixture);
    const catalog = new Catalog(store.registry, fakeValuesKey);
    t.strictSame(specsOf(catalog), specs);
    for (const { container } of specsOf(new Catalog(store.registry)).flat())
      t.notMatch(JSON.stringify(container?.command ?? []), /"(?!\(hidden\)"|\])/);
    for (const { content, ...unit } of units) {
      const { content: migrated, ...rest } = store.registry.units.get(unit.name);
      t.strictSame(rest, unit);
      const settings = settingsOf(content.options);
      if (!settings || !hasPrivateValues({ options: content.options, settings })) {
        t.equal(migrated.text, content.text);
        continue;
      }
      t.ok(differInHiddenValues(content.text, migrated.text), `${unit.name} does not restart`);
      const hidden = { options: migrated.options, settings: settingsOf(migrated.options) };
      const { spec } = catalog.version(settings.service, hidden.settings.valuesOf);
      t.strictSame(withPrivateValues(hidden, privateValuesOf(spec)).settings, settings);
    }
  });

  test(`${name}: the result is the same after a leader's death at any write, and when it is repeated`, async (t) => {
    const whole = storeOf(fixture);
    await migrate(whole, fixture);
    const expected = recordsOf(whole);
    for (const survivors of [(writes) => writes.slice(0, 1), (writes) => writes.slice(-1)]) {
      const interrupted = storeOf(fixture);
      await migrate(interrupted, fixture, survivors);
      t.same(recordsOf(interrupted), expected);
    }
    await whole.txn({ success: [remove(registryKeys.format())] });
    await migrate(whole, fixture);
    const withoutEmptySlots = (records) => JSON.parse(JSON.stringify(records).replaceAll(',"slots":{}', ""));
    t.same(withoutEmptySlots(recordsOf(whole)), withoutEmptySlots(expected));
  });
}

test("a project's record can undo its last deploy, where the release has recorded which one that was", async (t) => {
  for (const fixture of clusterFixtures.filter(({ facts }) => facts.releases[0] >= "0.4.0")) {
    const store = storeOf(fixture);
    await migrate(store, fixture);
    const catalog = new Catalog(store.registry, fakeValuesKey);
    for (const [project, releases] of Object.entries(fixture.facts.projects)) {
      const [last] = storedProject(project, catalog).deploys;
      const { version } = last.undo.find(({ name }) => name === `web.${project}`);
      const { spec } = catalog.version(`web.${project}`, version.version);
      t.match(JSON.stringify(spec), releases.at(-2), `${fixture.name}: ${project}`);
    }
  }
});

test("0.2.0 has stored the output that the migration removes", async (t) => {
  const fixture = named("0.2.0");
  t.match(JSON.stringify(recordsOf(storeOf(fixture))), fixture.facts.secret);
});

test("the usage history of 0.3.0 and 0.4.0 is read from the new files", async (t) => {
  for (const fixture of [named("0.3.0"), named("0.4.0"), named("0.4.0+0.6.0")]) {
    const root = t.testdir();
    await unpack(fixture, root);
    const [path] = readdirSync(root, { recursive: true }).filter((each) => each.endsWith("/usage/host"));
    const directory = join(root, path, "..");
    const old = readFileSync(join(root, path));
    const at = old.length - 44;
    const window = { first: old.readUInt32LE(at), stepMinutes: 1, steps: 1 };
    await migrateUsageFiles(directory);
    t.same(
      readdirSync(directory).filter((name) => !name.startsWith("v2-")),
      [],
    );
    const { memoryBytes, waitedMsPerSecond } = await new HistoryFiles(directory, systemClock).read(
      {},
      window,
    );
    t.ok(memoryBytes[0] > 0, `${fixture.name}: ${memoryBytes[0]} bytes`);
    if (!fixture.name.includes("+"))
      t.same([memoryBytes[0], waitedMsPerSecond[0]], [old.readFloatLE(at + 8), null]);
    const current = readFileSync(join(directory, "v2-host"));
    t.ok(mergedHistory(old, current).equals(current), "a repetition changes nothing");
  }
});
