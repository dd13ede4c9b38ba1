/**
 * An entry that is applied in steps is seen by nobody before its last step, and then by all: readers, watchers, hashes, leases, the
 * account of the database, and who starts again from the rows. Between any two steps everything that can be asked is asked.
 */
import fc from "fast-check";
import { test } from "tap";
import { Instant } from "../../../../src/base/ids.ts";
import { finish } from "../../../../src/base/steps.ts";
import type { CommandKind, CommandRequests } from "../../../../src/store/state/command.ts";
import * as wire from "../../../../src/store/state/wire/messages.ts";
import { repetitions } from "../../../support/repetitions.ts";
import { hashStore } from "../../../support/store-hash.ts";
import { StoreWorld } from "../../../support/store-world.ts";

const options = { keysPerStep: 1, recentBytesMax: 900, recentRevisionsMax: 4 };
const names = ["a", "b", "c", "d", "e", "f"];
const leaseIds = [1n, 2n, 3n];
const all = { key: Buffer.from([0]), range_end: Buffer.from([0]) };

type Asked = { [Kind in CommandKind]: readonly [Kind, CommandRequests[Kind]] }[CommandKind];

const name = fc.constantFrom(...names);
const lease = fc.constantFrom(0n, ...leaseIds);
const interval = fc
  .tuple(name, fc.constantFrom("c", "e", "g", "\0"))
  .map(([from, to]) => ({ key: Buffer.from(from), range_end: Buffer.from(to) }));
const compare = fc.record({
  ...{ result: fc.nat(3), target: fc.nat(4), keys: interval, number: fc.nat(6) },
});
const operation = fc.oneof(
  fc.tuple(name, lease).map(([key, id]) => ({ request_put: { key: Buffer.from(key), lease: id } })),
  interval.map((keys) => ({ request_delete_range: { ...keys, prev_kv: true } })),
  interval.map((keys) => ({ request_range: keys })),
);
const txn = fc
  .record({
    compares: fc.array(compare, { maxLength: 2 }),
    success: fc.array(operation),
    failure: fc.array(operation),
  })
  .map(({ compares, success, failure }) => ({
    compare: compares.map(({ result, target, keys, number }) => ({
      ...{ result, target, ...keys },
      ...[
        { version: number },
        { create_revision: number },
        { mod_revision: number },
        { value: Buffer.from("v") },
        { lease: BigInt(number) },
      ][target],
    })),
    success: [...success, { request_txn: { success: failure } }],
    failure,
  }));

const asked: fc.Arbitrary<Asked> = fc.oneof(
  { weight: 5, arbitrary: fc.tuple(name, lease).map(([key, id]): Asked => ["put", putOf(key, id)]) },
  fc
    .constantFrom(...leaseIds)
    .map((ID): Asked => ["lease-grant", wire.LeaseGrantRequest.create({ ID, TTL: 60 })]),
  fc.constantFrom(...leaseIds).map((ID): Asked => ["lease-revoke", wire.LeaseRevokeRequest.create({ ID })]),
  fc.constant<Asked>(["lease-expire", wire.LeaseExpire.create({ IDs: [...leaseIds], term: 1 })]),
  interval.map((keys): Asked => ["delete-range", wire.DeleteRangeRequest.create({ ...keys, prev_kv: true })]),
  {
    weight: 3,
    arbitrary: txn.map((request): Asked => ["txn", wire.TxnRequest.decode(wire.TxnRequest.encode(request))]),
  },
  fc.nat(30).map((revision): Asked => ["compact", wire.CompactionRequest.create({ revision })]),
);

function putOf(key: string, id: bigint): wire.PutRequest {
  return wire.PutRequest.create({ key: Buffer.from(key), value: Buffer.from("v"), lease: id });
}

/** Everything that can be asked of a store, as text. */
function look(world: StoreWorld): string {
  const { store } = world;
  const leases = leaseIds.map((ID) =>
    store.leaseTimeToLive(wire.LeaseTimeToLiveRequest.create({ ID, keys: true }), Instant(0)),
  );
  const operands = [
    { version: 1 },
    { create_revision: 4 },
    { mod_revision: 6 },
    { value: Buffer.from("u") },
    {},
  ];
  const targets = operands.map((operand, target) => {
    const one = { target, result: 1, ...all, ...operand };
    return finish(store.readTxnSteps(wire.TxnRequest.decode(wire.TxnRequest.encode({ compare: [one] }))))
      .succeeded;
  });
  const ranges = [];
  for (let revision = Math.max(1, store.compactRevision); revision <= store.revision; revision++) {
    const request = wire.RangeRequest.create({ ...all, revision });
    const count = store.range({ ...request, count_only: true }).count;
    ranges.push([count, store.range(request)]);
  }
  const figures = [store.revision, store.appliedIndex, store.bytesInUse, store.keyspace.liveKeys];
  return text([figures, hashStore(store), leases, store.leases.table.size, targets, ranges]);
}

function text(value: unknown): string {
  return JSON.stringify(value, (_key, each) => (typeof each === "bigint" ? `${each}n` : each));
}

/** HashKV of the present, from the rows. */
function hashKv(world: StoreWorld): number {
  const hasher = world.store.hashKv(0);
  hasher.add(world.records.rows());
  hasher.close();
  return hasher.digest().hash;
}

/** What a watcher of everything is shown: an entry per revision and response, so that a revision in two parts would be two. */
function watch(world: StoreWorld): string[] {
  const shown: string[] = [];
  const deliver = ({ events }: wire.WatchResponse): boolean => {
    const revisions = Map.groupBy(events, ({ kv }) => kv!.mod_revision);
    for (const each of revisions.values()) shown.push(text(each));
    return true;
  };
  const start_revision = Math.max(1, world.store.compactRevision);
  world.store.openWatch({ deliver, closed: () => {} }).create({ ...all, start_revision });
  return shown;
}

test("law: nobody sees an entry before its last step, or a part of it", async () => {
  fc.assert(
    fc.property(
      fc.array(fc.tuple(asked, fc.nat(12)), { maxLength: 25, size: "max" }),
      fc.boolean(),
      (entries, handsOver) => {
        let world = new StoreWorld(options);
        const twin = new StoreWorld(options);
        let shown = watch(world);
        const expected = watch(twin);
        // What the watcher of a member that was killed had been shown, and its successor was not: what is compacted.
        let offset = 0;
        for (const [[kind, request], killedAt] of entries) {
          world.flush();
          world.pumpAll();
          const before = { seen: look(world), hash: hashKv(world), shown: shown.length };
          let steps = world.applySteps(kind, request);
          let outcome = steps.next();
          for (let step = 0; !outcome.done; step++) {
            // What the batch holds of earlier entries may go to the disk at any moment.
            if (handsOver) world.pumpAll(1);
            if (look(world) !== before.seen)
              throw new Error(`after step ${step} of ${kind}: ${look(world)}, before ${before.seen}`);
            if (hashKv(world) !== before.hash) throw new Error("HashKV differs");
            if (shown.length !== before.shown) throw new Error("a watcher was shown what is not there");
            if (step === killedAt) {
              // A member that is killed here begins anew, from the rows and with this entry.
              world = world.restarted(options);
              if (look(world) !== before.seen) throw new Error("the rows hold a part of the entry");
              shown = watch(world);
              world.pumpAll();
              before.shown = shown.length;
              offset = expected.length - shown.length;
              steps = world.applySteps(kind, request);
            }
            outcome = steps.next();
          }
          twin.flush();
          twin.pumpAll();
          const atOnce = twin.apply(kind, request as never);
          if (text(outcome.value) !== text(atOnce))
            throw new Error(`${kind} answers ${text(outcome.value)}, not ${text(atOnce)}`);
          if (look(world) !== look(twin))
            throw new Error(`${kind} comes to ${look(world)}, not ${look(twin)}`);
          world.pumpAll();
          twin.pumpAll();
          if (shown.join() !== expected.slice(offset).join())
            throw new Error(`a watcher was shown ${shown}, not ${expected}`);
        }
      },
    ),
    { numRuns: repetitions(120) },
  );
});

test("a read in steps that began before an entry ends as if there were none", async (t) => {
  const world = new StoreWorld({ keysPerStep: 16 });
  for (let i = 0; i < 1000; i++) world.done("put", putOf(`k${i}`, 0n));
  const everything = wire.RangeRequest.create(all);
  const before = text(world.store.range(everything));
  const [read, condition] = [
    world.store.rangeSteps(everything),
    world.store.readTxnSteps(
      wire.TxnRequest.decode(
        wire.TxnRequest.encode({ compare: [{ ...all, target: 0, result: 0, version: 1 }] }),
      ),
    ),
  ];
  const remove = world.applySteps("delete-range", wire.DeleteRangeRequest.create(all));
  for (let i = 0; i < 5; i++) for (const steps of [read, condition, remove]) t.notOk(steps.next().done);
  finish(remove);
  t.equal(world.store.range(everything).count, 0);
  t.equal(text(finish(read)), before);
  t.equal(finish(condition).succeeded, true);
});

test("no step of a wide entry changes more keys than it may", async (t) => {
  const world = new StoreWorld({ keysPerStep: 100 });
  world.done("lease-grant", wire.LeaseGrantRequest.create({ ID: 1n, TTL: 60 }));
  const put = (): void => {
    for (let i = 0; i < 2000; i++) world.done("put", putOf(`k${i}`, 1n));
  };
  const commands: readonly Asked[] = [
    ["delete-range", wire.DeleteRangeRequest.create(all)],
    [
      "txn",
      wire.TxnRequest.create({
        success: [wire.RequestOp.create({ request_delete_range: wire.DeleteRangeRequest.create(all) })],
      }),
    ],
    ["lease-revoke", wire.LeaseRevokeRequest.create({ ID: 1n })],
  ];
  for (const [kind, request] of commands) {
    put();
    const steps = world.applySteps(kind, request);
    let [most, last] = [0, world.store.keyspace.index.liveKeys];
    for (let done = false; !done; last = world.store.keyspace.index.liveKeys) {
      done = steps.next().done === true;
      most = Math.max(most, last - world.store.keyspace.index.liveKeys);
    }
    t.equal(last, 0, kind);
    t.ok(most <= 100, `${kind}: ${most} at once`);
  }
});
