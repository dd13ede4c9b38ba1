import fs from "node:fs";
import { join } from "node:path";
import { Readable } from "node:stream";
import { test } from "tap";
import { Index } from "../../../../../src/base/ids.ts";
import { silent } from "../../../../../src/base/ports.ts";
import type { Command } from "../../../../../src/store/state/command.ts";
import type { StoreWrite } from "../../../../../src/store/state/storage.ts";
import { Store } from "../../../../../src/store/state/store.ts";
import * as wire from "../../../../../src/store/state/wire/messages.ts";
import { auditDatabase } from "../../../../../src/store/storage/level/audit.ts";
import { LevelStorage } from "../../../../../src/store/storage/level/level-storage.ts";
import { type Row, StreamEncoder } from "../../../../../src/store/storage/level/stream-format.ts";
import { type SeededRandom, seededRandom } from "../../../../support/random.ts";
import { hashStore } from "../../../../support/store-hash.ts";
import { meta, put } from "./support.ts";

const entriesPerStart = 400;

test("a start that takes the rows of the audit has the state that level gives", async (t) => {
  const random = seededRandom(Number(process.env.SEED ?? 1));
  let path = join(t.testdir(), "db0");
  for (let start = 1; start <= 8; start++) {
    const { rows: audited } = await auditDatabase(path, { withRows: true });
    const storage = await LevelStorage.open({ path, audited }, { logger: silent });
    const store = await loaded(storage, storage.rows());
    if (start > 1) {
      const brief = storage.takeBriefRows();
      t.ok(brief, "the audit has found all rows");
      const other = await loaded(storage, brief!, { areBrief: true });
      t.same(factsOf(other), factsOf(store), `start ${start}`);
      t.equal(storage.takeBriefRows(), null, "once");
    }
    for (let i = 0; i < entriesPerStart; i++) {
      const writes: StoreWrite[] = [];
      store.apply(
        Index(store.appliedIndex + 1),
        { ...commandOf(random, store), requestId: BigInt(i), wallMs: 0 } as Command,
        writes,
      );
      while (random.chance(0.3) && store.pump(50, writes, 0));
      storage.write(writes, store.appliedIndex);
      if (random.chance(0.02)) await storage.flush();
    }
    if (random.chance(0.3)) await storage.compactFiles();
    await storage.flush();
    // As a killed process leaves it, now and then: with rows in the write log.
    const next = join(t.testdirName, `db${start}`);
    if (random.chance(0.5)) fs.cpSync(path, next, { recursive: true });
    await storage.close();
    if (!fs.existsSync(next)) fs.renameSync(path, next);
    path = next;
  }
});

test("rows taken along while a database is received are what it holds", async (t) => {
  const random = seededRandom(Number(process.env.SEED ?? 1));
  const source = await LevelStorage.open({ path: join(t.testdir(), "source") }, { logger: silent });
  const store = await loaded(source, source.rows());
  for (let i = 0; i < entriesPerStart; i++) {
    const writes: StoreWrite[] = [];
    const command = { ...commandOf(random, store), requestId: BigInt(i), wallMs: 0 } as Command;
    store.apply(Index(i + 1), command, writes);
    while (store.pump(50, writes, 0));
    source.write(writes, store.appliedIndex);
  }
  const { appliedIndex, chunks } = await source.snapshotChunks();
  const path = join(t.testdirName, "received");
  const { packed } = await LevelStorage.receive({ path, meta: meta(appliedIndex) }, chunks);
  const received = await LevelStorage.open({ path, audited: packed }, { logger: silent });
  const brief = received.takeBriefRows();
  t.ok(brief, "all rows were understood");
  const other = await loaded(received, brief!, { areBrief: true });
  t.same(factsOf(other), factsOf(await loaded(received, received.rows())));
  await Promise.all([source.close(), received.close()]);
});

test("a stream whose rows are not in key order is rejected", async (t) => {
  const encoder = new StreamEncoder();
  const row: Row = [Buffer.from("k"), Buffer.from("v")];
  const chunks = Readable.from([encoder.head(Index(1)), encoder.rows([row, row]), encoder.end()]);
  await t.rejects(LevelStorage.receive({ path: t.testdir(), meta: meta(Index(1)) }, chunks), {
    code: "level.stream-damaged",
  });
});

test("rows that the audit does not understand are left to level", async (t) => {
  const path = join(t.testdir(), "db");
  const write = async (value: string): Promise<void> => {
    const storage = await LevelStorage.open({ path }, { logger: silent });
    storage.write([put("k", value)], Index(1));
    await storage.close();
  };
  await write("no change of a key");
  t.equal((await auditDatabase(path, { withRows: true })).rows, null, "in the write log");
  await (await LevelStorage.open({ path }, { logger: silent })).close();
  t.equal((await auditDatabase(path, { withRows: true })).rows, null, "in a table");
});

test("what was written after the audit is not passed over", async (t) => {
  const path = join(t.testdir(), "db");
  const empty = await LevelStorage.open({ path }, { logger: silent });
  empty.write([], Index(1));
  await empty.close();
  const { rows: audited } = await auditDatabase(path, { withRows: true });
  const former = await LevelStorage.open({ path, audited }, { logger: silent });
  former.write([], Index(2));
  t.equal(former.takeBriefRows(), null);
  await former.close();
  const later = await LevelStorage.open({ path, audited }, { logger: silent });
  t.equal(later.takeBriefRows(), null, "nor by somebody else");
  await later.close();
});

async function loaded(
  records: LevelStorage,
  rows: Parameters<Store["load"]>[0] extends infer Slice ? Iterable<Slice> | AsyncIterable<Slice> : never,
  options?: { readonly areBrief: boolean },
): Promise<Store> {
  const store = new Store({}, { records });
  for await (const slice of rows) store.load(slice, options);
  store.loaded(records.appliedIndex);
  return store;
}

function factsOf(store: Store): object {
  const { revision, compactRevision, bytesInUse, keyspace } = store;
  return { revision, compactRevision, bytesInUse, live: keyspace.liveKeys, hash: hashStore(store) };
}

type Asked = { readonly kind: Command["kind"]; readonly request: unknown };

function commandOf(random: SeededRandom, store: Store): Asked {
  const key = Buffer.from(`k${random.below(40)}`);
  const chance = random.fraction();
  if (chance < 0.6) {
    const lease = random.chance(0.2) ? BigInt(-1 - random.below(3)) : 0n;
    return {
      kind: "put",
      request: wire.PutRequest.create({ key, value: Buffer.alloc(random.below(3000), 1), lease }),
    };
  }
  if (chance < 0.8) return { kind: "delete-range", request: wire.DeleteRangeRequest.create({ key }) };
  if (chance < 0.9) {
    const ID = BigInt(-1 - random.below(3));
    return { kind: "lease-grant", request: wire.LeaseGrantRequest.create({ ID, TTL: 60 }) };
  }
  const revision = random.below(store.revision) + 1;
  return { kind: "compact", request: wire.CompactionRequest.create({ revision }) };
}
