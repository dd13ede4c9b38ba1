import fs from "node:fs";
import { join } from "node:path";
import { test } from "tap";
import { Index } from "../../../../../src/base/ids.ts";
import { auditDatabase } from "../../../../../src/store/storage/level/audit.ts";
import { auditLog } from "../../../../../src/store/storage/level/audit-log.ts";
import { auditTables, type TablesToAudit } from "../../../../../src/store/storage/level/audit-tables.ts";
import { auditAllTables, auditInThread } from "../../../../../src/store/storage/level/audit-thread.ts";
import { seededRandom } from "../../../../support/random.ts";
import { openLevel, put } from "./support.ts";

/** A closed database with tables and a write log that holds some batches. */
async function filled(path: string): Promise<void> {
  let storage = await openLevel(path);
  for (let i = 1; i <= 3000; i++) storage.write([put(`k${i}`, "v".repeat(200))], Index(i));
  await storage.close();
  storage = await openLevel(path);
  for (let i = 3001; i <= 3040; i++) {
    storage.write([put(`k${i}`, "w".repeat(1000))], Index(i));
    if (i % 10 === 0) await storage.flush();
  }
  await storage.close();
}

test("what leveldb wrote is whole, and so is nothing", async (t) => {
  const path = join(t.testdir(), "db");
  t.match(await auditDatabase(path), { bytes: 0 });
  await (await openLevel(path)).close();
  await auditDatabase(path);
  await filled(path);
  const { bytes } = await auditDatabase(path);
  t.ok(bytes > 600_000, `${bytes} bytes`);
  await (await openLevel(path)).close();
  await auditDatabase(path);
});

test("no flipped bit in tables, manifest or CURRENT passes, and in the write log only one that looks torn", async (t) => {
  const path = join(t.testdir(), "db");
  await filled(path);
  const random = seededRandom(Number(process.env.SEED ?? 1));
  const names = fs.readdirSync(path).filter((name) => /^(CURRENT|MANIFEST.*|.*\.(ldb|log))$/.test(name));
  for (const name of names) {
    const file = join(path, name);
    const good = fs.readFileSync(file);
    const starts = name.endsWith(".log") ? auditLog(good).records.length : 0;
    let passed = 0;
    for (let i = 0; i < 150; i++) {
      const bytes = Buffer.from(good);
      const at = random.below(good.length);
      bytes[at]! ^= 1 << random.below(8);
      fs.writeFileSync(file, bytes);
      const error = await auditDatabase(path).catch((caught) => caught);
      if (error.code === "level.damaged") continue;
      passed++;
      // A record with something whole behind it is never passed over: it is in the last one.
      if (name.endsWith(".log")) t.equal(auditLog(bytes).records.length, starts - 1, `${name} at ${at}`);
    }
    fs.writeFileSync(file, good);
    // A footer has bytes that mean nothing.
    if (!name.endsWith(".log")) t.ok(passed <= 1, `${name}: ${passed} of 150 passed`);
  }
  await auditDatabase(path);
});

test("cut and missing files are found", async (t) => {
  const path = join(t.testdir(), "db");
  await filled(path);
  for (const name of fs.readdirSync(path).filter((each) => /^(CURRENT|MANIFEST.*|.*\.ldb)$/.test(each))) {
    const file = join(path, name);
    const good = fs.readFileSync(file);
    fs.truncateSync(file, Math.floor(good.length / 2));
    // Half a manifest may be one of an earlier moment, with files that are not there any more.
    await t.rejects(auditDatabase(path), { code: "level.damaged" }, `${name} cut`);
    fs.rmSync(file);
    await t.rejects(auditDatabase(path), { code: "level.damaged" }, `${name} gone`);
    fs.writeFileSync(file, good);
  }
  const log = join(path, fs.readdirSync(path).find((name) => name.endsWith(".log"))!);
  const good = fs.readFileSync(log);
  fs.rmSync(log);
  await t.rejects(auditDatabase(path), { code: "level.damaged", message: /the file is missing/ });
  fs.writeFileSync(log, good.subarray(0, good.length - 100));
  await auditDatabase(path);
  const later = join(path, "999999.log");
  fs.writeFileSync(later, good);
  await t.rejects(
    auditDatabase(path),
    { code: "level.damaged", message: /corrupt record/ },
    "rows after a torn log",
  );
  fs.writeFileSync(later, "");
  await t.resolves(auditDatabase(path), "the empty log of an open that found no space");
  const storage = await openLevel(path);
  t.ok(storage.appliedIndex < 3040, "a torn write log is an earlier moment");
  await storage.close();
});

test("several threads share the tables of a large database, and each tells what it finds", async (t) => {
  const path = join(t.testdir(), "db");
  await filled(path);
  const name = fs.readdirSync(path).find((each) => each.endsWith(".ldb"))!;
  const bytes = fs.readFileSync(join(path, name));
  const whole = { path: join(path, name), bytes: bytes.length };
  bytes[bytes.length >>> 1]! ^= 1;
  const damaged = { path: join(path, "damaged"), bytes: bytes.length };
  fs.writeFileSync(damaged.path, bytes);
  const share = (...tables: (typeof whole)[]): TablesToAudit => ({
    tables,
    withRows: false,
    taken: new Int32Array(new SharedArrayBuffer(4)),
  });
  for (const audit of [auditTables, auditInThread]) {
    t.match(await audit(share(whole, whole, whole)), { damage: null });
    const block = { path: damaged.path, problem: /corrupt block/ };
    t.match(await audit(share(whole, whole, damaged, whole)), { damage: block });
    const short = { path: whole.path, problem: /expected 7 bytes/ };
    t.match(await audit(share({ ...whole, bytes: 7 })), { damage: short });
    const taken = share(damaged, whole);
    Atomics.add(taken.taken, 0, 1);
    t.match(await audit(taken), { damage: null }, "what another has taken is left to it");
  }
  // What cannot be handed to a thread stands for a system that has none left: either is an exception where the thread is made.
  const unsendable = { ...share(whole), kept: () => {} };
  t.equal(await auditInThread(unsendable), "lost", "no thread: the start looks at all tables itself");
  // So many that a thread is started; the damaged one is found whoever takes it.
  const many = Array.from({ length: Math.ceil(2 ** 27 / whole.bytes) }, () => whole);
  t.match(await auditAllTables(many, {}), { damage: null });
  t.match(await auditAllTables([...many, damaged], {}), { damage: { path: damaged.path } });
});
