import { test } from "tap";
import { readUpgrade, updateUpgrade } from "../../../../src/agent/upgrade/shell/store.ts";
import { BackupLeader } from "../../../../src/apps/data/backup/shell/leader.ts";
import { AlertStore } from "../../../../src/apps/monitoring/alerts/shell/store.ts";
import { ImageRecords } from "../../../../src/apps/replicas/images/shell/image-records.ts";
import { storeKey } from "../../../../src/apps/rollout/controller/core/records.ts";
import { Controller } from "../../../../src/apps/rollout/controller/shell/controller.ts";
import { CertificateStore } from "../../../../src/apps/traffic/certificates/shell/store.ts";
import { IngressOperations } from "../../../../src/apps/traffic/ingress/shell/operations.ts";
import { silent } from "../../../../src/base/ports.ts";
import { readRecord, updateRecords, writerTo } from "../../../../src/cluster/records/update.ts";
import { RecordStore } from "../../../../src/cluster/trust/shell/record-store.ts";
import { systemClock } from "../../../../src/host/clock.ts";
import { registryKeys } from "../../../../src/units/core/registry.ts";
import { put } from "../../../../src/units/core/registry-writes.ts";
import { RegistryView } from "../../../../src/units/shell/registry-view.ts";
import { MemoryKv } from "../../../support/memory-kv.ts";

/** Its pauses end at once. */
const clock = {
  now: () => 0,
  wallMs: () => 0,
  at(_time, fire) {
    const timer = setImmediate(fire);
    return { cancel: () => clearImmediate(timer) };
  },
};

async function world(t) {
  const kv = new MemoryKv();
  const view = new RegistryView({ kv, clock: systemClock, logger: silent });
  t.teardown(() => view.close());
  const store = async (key, text) => {
    const { revision } = (await kv.txn({ success: [put(key, text), put(storeKey("other"), "")] })).header;
    await view.reached(revision);
    return revision;
  };
  const claim = await store(registryKeys.engineLeader(), "{}");
  const context = {
    view,
    table: { machines: new Map(), silences: () => new Map() },
    claim: () => claim,
    informed: Promise.resolve(),
  };
  const controller = new Controller(context, { kv, clock, logger: silent });
  return { kv, view, store, controller, clock, server: { kv, identity: { clusterId: 1n } } };
}

const ofLeader = {
  [storeKey("backup/state")]: ({ controller }) =>
    new BackupLeader({ controller, signal: controller.signal }, {}).updateState(() => ({})),
  [storeKey("ingress/settings")]: ({ controller }) =>
    new IngressOperations(controller, { secrets: { currentVersions: () => new Map() } }).configure({}, true),
  [storeKey("certificates/ca")]: ({ controller }) =>
    new CertificateStore(controller).change(() => ({ "certificates/ca": { format: 1 } })),
};
const ofAnyServer = {
  "/_argosy/alerts": ({ kv }) => new AlertStore(kv, clock).update((state) => ({ ...state })),
  [storeKey("images/logins")]: (modules) => new ImageRecords(modules).update("images/logins", () => null),
  "/_argosy/upgrade": (modules) => updateUpgrade(modules, (_upgrade, write) => write({ format: 1 })),
  "/_argosy/trust/ca/current": (modules) =>
    new RecordStore(modules, clock).change(() => [["ca", "current", { format: 1 }]]),
};

for (const [key, change] of Object.entries({ ...ofLeader, ...ofAnyServer }))
  test(`${key} is left alone if a later release wrote it`, async (t) => {
    const modules = await world(t);
    const revision = await modules.store(key, '{"format":2}');
    await t.rejects(change(modules), /from a later release; upgrade all servers/);
    t.match(await readRecord(modules.kv, key), { revision, isNewer: true });
  });

test("an upgrade of a later release does not count as absent", async (t) => {
  const { server, store } = await world(t);
  await store("/_argosy/upgrade", '{"format":2}');
  await t.rejects(readUpgrade(server, "local"), /later release/);
});

for (const [key, change] of Object.entries(ofLeader))
  test(`a deposed leader cannot write ${key}`, async (t) => {
    const modules = await world(t);
    await change(modules);
    const { revision } = await readRecord(modules.kv, key);
    await modules.store(registryKeys.engineLeader(), "{}");
    await t.rejects(change(modules), /the leader changed and nothing was written/);
    t.equal((await readRecord(modules.kv, key)).revision, revision);
  });

test("concurrent updates all take effect, and endless conflicts end with an error", async (t) => {
  const { kv, store } = await world(t);
  const increment = (meanwhile) =>
    updateRecords(writerTo(kv, clock), async (write) => {
      const record = await readRecord(kv, "/count");
      await meanwhile?.();
      write.set(record, (record.value ?? 0) + 1);
    });
  await Promise.all(Array.from({ length: 10 }, () => increment()));
  t.equal((await readRecord(kv, "/count")).value, 10);
  await t.rejects(
    increment(() => store("/count", "0")),
    { code: "services.busy" },
  );
});
