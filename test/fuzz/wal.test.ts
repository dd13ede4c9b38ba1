/**
 * The log's reader on damaged files. Whatever was done to them, opening ends soon and says one of two things: the log is
 * refused, with nothing changed; or its end was cut, and then what comes back is what had been written, record by record,
 * up to some record of the last write or a whole earlier state of it. Never anything else, and never a crash.
 */
import { test } from "tap";
import { AgentError } from "../../src/base/errors.ts";
import { Index, Instant, MemberId, Term } from "../../src/base/ids.ts";
import { silent } from "../../src/base/ports.ts";
import { Entries } from "../../src/store/raft/entries.ts";
import { recordChecksum } from "../../src/store/storage/wal/record.ts";
import type { WalRecord } from "../../src/store/storage/wal/record-body.ts";
import { Replay, type WalState } from "../../src/store/storage/wal/replay.ts";
import { Wal, type WalBatch } from "../../src/store/storage/wal/wal.ts";
import type { SeededRandom } from "../support/random.ts";
import { SimDisk } from "../support/sim-files.ts";
import { SimInode } from "../support/sim-inode.ts";
import { entry, metadata, snapshot } from "../unit/store/storage/wal/support.ts";
import { fuzz, mutated, randomBytes } from "./support.ts";

const directory = "/wal";
const segmentBytes = 2048;
/** Of one opening; the logs here are a few kilobytes. */
const heapBytesMax = 64 * 1024 * 1024;

/** A clock on which nothing takes time. */
const clock = {
  now: () => Instant(0),
  wallMs: () => 0,
  at: (_: unknown, fire: () => void) => {
    queueMicrotask(fire);
    return { cancel() {} };
  },
};

interface Written {
  readonly files: ReadonlyMap<string, Buffer>;
  /** The state after each record. */
  readonly told: ReadonlySet<string>;
}

function tell(state: WalState): string {
  const log = [...state.entries].map(
    (one) => `${one.index}@${one.term}:${Buffer.from(one.data).toString("latin1")}`,
  );
  return `${state.hardState.term}/${state.hardState.vote} ${state.snapshot.index}@${state.snapshot.term} ${log.join(" ")}`;
}

/** A random log of some segments. */
async function write(random: SeededRandom): Promise<Written> {
  const disk = new SimDisk({}, { random, clock });
  const { wal, recovered } = await Wal.open(
    { directory, metadata, segmentBytes },
    { logger: silent, files: disk.start() },
  );
  const records: WalRecord[] = [];
  const told = new Set([tell(recovered)]);
  const now = (): WalState => {
    const replay = new Replay();
    for (const record of records) replay.add(record);
    return replay.state();
  };
  const add = (record: WalRecord): void => {
    records.push(record);
    told.add(tell(now()));
  };
  for (let i = 2 + random.below(14); i > 0; i--) {
    const state = now();
    const last = state.snapshot.index + state.entries.length;
    if (random.chance(0.15) && state.entries.length > 0) {
      const { index, term } = random.pick([...state.entries]);
      const meta = snapshot(index, term);
      add({ type: "snapshot", meta });
      await wal.recordSnapshot(meta);
      continue;
    }
    const term = state.hardState.term + 1;
    const hardState = random.chance(0.3) ? { term: Term(term), vote: MemberId(3n), commit: Index(0) } : null;
    const back = random.chance(0.2) ? random.below(Math.min(3, state.entries.length + 1)) : 0;
    const entries = Array.from({ length: 1 + random.below(3) }, (_, at) => ({
      ...entry(last - back + 1 + at, term),
      data: random.chance(0.1) ? fakeRecord(random) : randomBytes(random, random.below(300)),
    }));
    if (hardState) add({ type: "hard-state", hardState });
    for (const one of entries) add({ type: "entry", entry: one });
    await wal.append({ hardState, entries: Entries.of(entries), sync: true } satisfies WalBatch);
  }
  await wal.close();
  const files = new Map(disk.names.paths().map((path) => [path, Buffer.from(disk.names.get(path)!.bytes)]));
  return { files, told };
}

/** What a client might store to look like a record. */
function fakeRecord(random: SeededRandom): Buffer {
  const body = randomBytes(random, 8 * (1 + random.below(10)));
  const bytes = Buffer.concat([Buffer.alloc(16), body]);
  bytes.writeUInt32LE(random.pick([body.length, 1, 0xffff_ffff, 0x7fff_fff0]), 0);
  bytes[8] = 1 + random.below(5);
  bytes[9] = random.below(2);
  bytes.writeUInt32LE(
    recordChecksum(bytes, body.length, { sequence: random.below(3), offset: 8 * random.below(100) }),
    12,
  );
  return bytes;
}

type Files = Map<string, Buffer>;

/** Ways to damage a log; each may do nothing. */
const damages: ((random: SeededRandom, files: Files, other: Buffer) => void)[] = [
  (random, files, other) => change(random, files, (bytes) => mutated(random, bytes, other)),
  (random, files) => change(random, files, (bytes) => flipped(random, bytes)),
  (random, files) => change(random, files, (bytes) => bytes.subarray(0, random.below(bytes.length + 1))),
  (random, files) => change(random, files, (bytes) => zeroed(random, bytes)),
  (random, files) =>
    change(random, files, (bytes) =>
      oneRecord(random, bytes, (at, end) =>
        Buffer.concat([bytes.subarray(0, end), bytes.subarray(at, end), bytes.subarray(end)]),
      ),
    ),
  (random, files) =>
    change(random, files, (bytes) =>
      oneRecord(random, bytes, (at, end) => Buffer.concat([bytes.subarray(0, at), bytes.subarray(end)])),
    ),
  // A length that lies, under a checksum that is right for as many of the bytes as there are.
  (random, files) =>
    change(random, files, (bytes, sequence) =>
      oneRecord(random, bytes, (at, end) => lying(random, bytes, { at, end, sequence })),
    ),
  (random, files) => {
    const paths = [...files.keys()].filter((path) => path.endsWith(".wal"));
    const [one, two] = [random.pick(paths), random.pick(paths)];
    const bytes = files.get(one)!;
    files.set(one, files.get(two)!);
    if (random.chance(0.5)) files.set(two, bytes);
  },
  (random, files) => void files.delete(random.pick([...files.keys()])),
];

function change(random: SeededRandom, files: Files, how: (bytes: Buffer, sequence: number) => Buffer): void {
  if (files.size === 0) return;
  const path = random.pick([...files.keys()].sort());
  const sequence = Number.parseInt(path.slice(directory.length + 1, directory.length + 17), 16) || 0;
  files.set(path, Buffer.from(how(files.get(path)!, sequence)));
}

function flipped(random: SeededRandom, bytes: Buffer): Buffer {
  const out = Buffer.from(bytes);
  const used = out.findLastIndex((byte) => byte !== 0) + 1;
  if (used > 0) out[random.below(used)]! ^= 1 << random.below(8);
  return out;
}

function zeroed(random: SeededRandom, bytes: Buffer): Buffer {
  const from = random.below(bytes.length + 1);
  return Buffer.from(bytes).fill(0, from, Math.min(bytes.length, from + random.pick([1, 8, 512, 1 << 20])));
}

function oneRecord(random: SeededRandom, bytes: Buffer, how: (at: number, end: number) => Buffer): Buffer {
  const starts: number[] = [];
  for (let at = 0; at + 16 <= bytes.length && bytes.readUInt32LE(at) !== 0; ) {
    starts.push(at);
    at += 8 * Math.ceil((16 + bytes.readUInt32LE(at)) / 8);
  }
  if (starts.length === 0) return bytes;
  const chosen = random.below(starts.length);
  return how(starts[chosen]!, starts[chosen + 1] ?? bytes.length);
}

function lying(
  random: SeededRandom,
  bytes: Buffer,
  place: { at: number; end: number; sequence: number },
): Buffer {
  const { at, sequence } = place;
  const out = Buffer.from(bytes);
  const rest = out.length - at - 16;
  const length = random.pick([0, rest + 1, rest + 8, 0x7fff_ffff, 0x8000_0000, 0xffff_fff0, 0xffff_ffff]);
  out.writeUInt32LE(length >>> 0, at);
  const record = out.subarray(at);
  out.writeUInt32LE(
    recordChecksum(record, Math.min(length, record.length - 16), { sequence, offset: at }),
    at + 12,
  );
  return out;
}

/** Opens the files as a new process would. */
async function open(files: ReadonlyMap<string, Buffer>, random: SeededRandom) {
  const disk = new SimDisk({}, { random, clock });
  disk.names.makeDirectory(directory);
  for (const [path, bytes] of files) {
    const inode = new SimInode();
    inode.write(bytes, 0);
    inode.sync();
    disk.names.change([[path, inode]]);
  }
  const opened = Wal.open(
    { directory, metadata, segmentBytes, existing: true },
    { logger: silent, files: disk.start() },
  );
  return { disk, opened };
}

test("damaged logs are refused, or cut at their end, and never something else", async (t) => {
  const outcomes = new Map<string, number>();
  let before: Buffer = Buffer.alloc(64, 7);
  const cases = await fuzz(1500, async (random) => {
    const { files, told } = await write(random);
    const damaged: Files = new Map(files);
    for (let times = 1 + random.below(2); times > 0 && damaged.size > 0; times--)
      random.pick(damages)(random, damaged, before);
    before = random.pick([...files.values()]);
    const heap = process.memoryUsage().arrayBuffers;
    const { disk, opened } = await open(damaged, random);
    const outcome = await opened.then(
      ({ wal, recovered }) => ({ wal, recovered }),
      (error: unknown) => ({ error }),
    );
    const grown = process.memoryUsage().arrayBuffers - heap;
    if (grown > heapBytesMax) throw new Error(`${grown} bytes of memory`);
    if ("error" in outcome) {
      const { error } = outcome;
      if (!(error instanceof AgentError)) throw error;
      for (const [path, bytes] of damaged)
        if (!disk.names.get(path)?.bytes.equals(bytes))
          throw new Error(`refused (${error.message}), and ${path} changed`);
      outcomes.set(error.code, (outcomes.get(error.code) ?? 0) + 1);
      return;
    }
    if (!told.has(tell(outcome.recovered)))
      throw new Error(`came back: ${JSON.stringify(tell(outcome.recovered)).slice(0, 300)}`);
    const kind = outcome.recovered.repaired ? "cut" : "whole";
    outcomes.set(kind, (outcomes.get(kind) ?? 0) + 1);
  });
  t.comment(`${cases} cases: ${[...outcomes].map(([what, count]) => `${count} ${what}`).join(", ")}`);
  for (const what of ["wal.corrupt", "cut", "whole"]) t.ok((outcomes.get(what) ?? 0) > cases / 50, what);
});

test("a value full of things that look like records does not hold a start", async (t) => {
  const random = (await import("../support/random.ts")).seededRandom(1);
  const disk = new SimDisk({}, { random, clock });
  const { wal } = await Wal.open(
    { directory, metadata, segmentBytes: 8 << 20 },
    { logger: silent, files: disk.start() },
  );
  await wal.append({ hardState: null, entries: Entries.of([entry(1)]), sync: true });
  const data = Buffer.alloc(3 << 20);
  // Behind the 17 bytes in front of an entry's data, where records may begin.
  for (let at = 7; at + 16 < data.length; at += 16) {
    data.writeUInt32LE(1 << 20, at);
    data[at + 8] = 2;
    data[at + 9] = 1;
  }
  await wal.append({ hardState: null, entries: Entries.of([{ ...entry(2), data }, entry(3)]), sync: true });
  await wal.close();
  const files: Files = new Map(
    disk.names.paths().map((path) => [path, Buffer.from(disk.names.get(path)!.bytes)]),
  );
  const [path] = [...files.keys()] as [string];
  files.get(path)!.fill(0xff, 400, 404);
  const { opened } = await open(files, random);
  const outcome = await opened.then(
    ({ recovered }) => recovered.entries.length,
    (error: AgentError) => error.code,
  );
  // Whether it was durable cannot be told in a bounded time: refused, nothing lost.
  t.equal(outcome, "wal.corrupt");
});
