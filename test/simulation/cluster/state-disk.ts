/**
 * The state databases of one simulated host, in level's place: rows in memory, of which the newest batches are lost at a
 * crash, from the end, each whole and with its applied index. The snapshot stream is the real one.
 */

import { fromLatin1, toLatin1 } from "../../../src/base/bytes.ts";
import { Index, Instant } from "../../../src/base/ids.ts";
import type { Clock } from "../../../src/base/ports.ts";
import type { SnapshotMeta } from "../../../src/store/raft/entry.ts";
import type { StateDatabase, StateDatabases, StateView } from "../../../src/store/server/server-parts.ts";
import type { StoreWrite } from "../../../src/store/state/storage.ts";
import { Table } from "../../../src/store/state/tables.ts";
import { decodeStream, type Row, StreamEncoder } from "../../../src/store/storage/level/stream-format.ts";
import { runKey } from "../../support/memory-records.ts";
import type { SeededRandom } from "../../support/random.ts";

type Rows = Map<string, Uint8Array>;

/** What is on the disk. */
interface Durable {
  rows: Rows;
  appliedIndex: Index;
  received: SnapshotMeta | null;
  /** Hash of all that was written up to `appliedIndex`, in order. */
  chain: number;
}

/** What a batch takes at most on a disk that is busy with something else. */
const slowWriteMs = 3000;
/** Rows of one piece of a snapshot: small, so that there are places to break. */
const sliceRows = 40;

export interface StateDiskModules {
  readonly random: SeededRandom;
  /** The hash of the state at an index, as members that applied it found; what they find is told. */
  readonly chainAt: (index: Index) => number;
  readonly stands: (index: Index, chain: number) => void;
}

const fresh = (): Durable => ({ rows: new Map(), appliedIndex: Index(0), received: null, chain: 0 });

/** Outlives the processes. */
export class StateDisk {
  readonly #modules: StateDiskModules;
  #durable = fresh();
  /** Whether a database was ever made here. */
  exists = false;
  #open: SimDatabase | null = null;

  constructor(modules: StateDiskModules) {
    this.#modules = modules;
  }

  open(clock: Clock): { database: SimDatabase; databases: StateDatabases } {
    this.exists = true;
    let incoming: Durable | null = null;
    const database = (): SimDatabase => {
      this.#open = new SimDatabase(this.#durable, clock, this.#modules);
      return this.#open;
    };
    const databases: StateDatabases = {
      receive: async (meta, chunks) => {
        incoming = null;
        const rows: Rows = new Map();
        let bytes = 0;
        for await (const part of decodeStream(chunks)) {
          if (part.type === "head") {
            if (part.appliedIndex !== meta.index) throw new Error("a stream of another index");
            continue;
          }
          for (const [key, value] of part.rows) {
            rows.set(toLatin1(key), Buffer.from(value));
            bytes += key.length + value.length;
          }
          await pause(clock, this.#modules.random.between(0.5, 5));
        }
        const chain = this.#modules.chainAt(meta.index);
        incoming = { rows, appliedIndex: meta.index, received: meta, chain };
        return { rows: rows.size, bytes };
      },
      install: async () => {
        await pause(clock, this.#modules.random.between(0.5, 20));
        if (incoming === null) throw new Error("nothing was received");
        this.#durable = incoming;
        incoming = null;
        await pause(clock, this.#modules.random.between(0.5, 20));
        return database();
      },
      discard: async () => {
        incoming = null;
      },
    };
    return { database: database(), databases };
  }

  /** The process died: of the batches on their way, some of the oldest are there. */
  crash(): void {
    this.#open?.crash();
    this.#open = null;
  }

  /** All rows of the open database, as text. */
  digest(): string {
    return this.#open?.digest() ?? "";
  }

  /** A new disk. */
  wipe(): void {
    this.#durable = fresh();
    this.exists = false;
    this.#open = null;
  }
}

interface Batch {
  readonly writes: readonly StoreWrite[];
  readonly appliedIndex: Index;
  readonly chain: number;
}

export class SimDatabase implements StateDatabase {
  readonly #durable: Durable;
  readonly #clock: Clock;
  readonly #modules: StateDiskModules;
  readonly #rows: Rows;
  #pending: Batch[] = [];
  #pumping: Promise<void> | null = null;
  #chain: number;
  #closed = false;
  appliedIndex: Index;
  readonly received: SnapshotMeta | null;

  constructor(durable: Durable, clock: Clock, modules: StateDiskModules) {
    this.#durable = durable;
    this.#clock = clock;
    this.#modules = modules;
    this.#rows = new Map(durable.rows);
    this.#chain = durable.chain;
    this.appliedIndex = durable.appliedIndex;
    this.received = durable.received;
  }

  get pendingBytes(): number {
    return this.#pending.length * 100;
  }

  get(key: Uint8Array): Uint8Array | undefined {
    if (this.#closed) throw new Error("the database is closed");
    return this.#rows.get(toLatin1(key));
  }

  write(writes: readonly StoreWrite[], appliedIndex: Index): void {
    if (this.#closed) throw new Error("the database is closed");
    put(this.#rows, writes);
    // What compaction removes is not the same at the same index everywhere.
    if (appliedIndex > this.appliedIndex) {
      this.#chain = hashOf(this.#chain, writes);
      this.#modules.stands(appliedIndex, this.#chain);
    }
    this.appliedIndex = appliedIndex;
    this.#pending.push({ writes, appliedIndex, chain: this.#chain });
    this.#pumping ??= this.#pump();
  }

  drained(): Promise<void> {
    return Promise.resolve();
  }

  async flush(): Promise<Index> {
    const index = this.appliedIndex;
    await this.#settle();
    return index;
  }

  async *rows(): AsyncGenerator<Row[]> {
    await this.#settle();
    yield* slices(sorted(this.#rows));
  }

  async snapshotChunks(): Promise<{ appliedIndex: Index; chunks: AsyncGenerator<Uint8Array> }> {
    await this.#settle();
    const { appliedIndex } = this.#durable;
    return { appliedIndex, chunks: encode(appliedIndex, sorted(this.#durable.rows)) };
  }

  async view(): Promise<StateView> {
    await this.#settle();
    const { appliedIndex } = this.#durable;
    const rows = sorted(this.#durable.rows);
    return {
      appliedIndex,
      table: (table) => slices(rows.filter(([key]) => key[0] === table)),
      close: async () => {},
    };
  }

  async compactFiles(): Promise<void> {
    await this.#settle();
  }

  async close(): Promise<void> {
    await this.#settle();
    this.#closed = true;
  }

  crash(): void {
    this.#closed = true;
    this.#persist(this.#modules.random.below(this.#pending.length + 1));
    this.#pending = [];
  }

  /** All rows, as text: for a comparison of two members at rest. */
  digest(): string {
    return sorted(this.#rows)
      .map(([key, value]) => `${toLatin1(key)}=${toLatin1(value)}`)
      .join("\n");
  }

  async #settle(): Promise<void> {
    const goal = this.#pending.at(-1);
    while (goal !== undefined && this.#pending.includes(goal)) await this.#pumping;
  }

  async #pump(): Promise<void> {
    while (this.#pending.length > 0 && !this.#closed) {
      // Now and then a disk takes very long: what is queued by then is many batches, of which a crash leaves any part.
      const { random } = this.#modules;
      await pause(this.#clock, random.between(1, random.chance(0.2) ? slowWriteMs : 60));
      if (!this.#closed) this.#persist(this.#pending.length);
    }
    this.#pumping = null;
  }

  #persist(count: number): void {
    for (const { writes, appliedIndex, chain } of this.#pending.splice(0, count)) {
      put(this.#durable.rows, writes);
      for (const write of writes) if (write.type === "run") write.release?.();
      this.#durable.appliedIndex = appliedIndex;
      this.#durable.chain = chain;
    }
  }
}

function put(rows: Rows, writes: readonly StoreWrite[]): void {
  for (const write of writes) {
    if (write.type === "run") {
      for (let at = 0; at < write.length; at++)
        rows.set(toLatin1(runKey(write, at)), Buffer.from(write.value(at)));
    } else if (write.type === "put") rows.set(toLatin1(write.key), write.value);
    else rows.delete(toLatin1(write.key));
  }
}

function hashOf(chain: number, writes: readonly StoreWrite[]): number {
  let hash = chain;
  const add = (bytes: Uint8Array): void => {
    for (let at = 0; at < bytes.length; at++) hash = Math.imul(hash ^ bytes[at]!, 0x01000193);
    hash = (hash ^ (hash >>> 15)) >>> 0;
  };
  for (const write of writes) {
    if (write.type === "run") {
      for (let at = 0; at < write.length; at++) {
        add(runKey(write, at));
        add(write.value(at));
      }
      continue;
    }
    // One that joined begins with a table of members of its own, and comes to the same one by other writes.
    if (write.key[0] === Table.member || write.key[0] === Table.removedMember) continue;
    // How far the work of compaction has come is each member's own.
    if (write.key[0] === Table.meta && toLatin1(write.key.subarray(1)) === "compaction") continue;
    add(write.key);
    if (write.type === "put") add(write.value);
  }
  return hash;
}

function sorted(rows: Rows): Row[] {
  return [...rows.keys()].sort().map((key) => [fromLatin1(key), rows.get(key)!]);
}

async function* slices(rows: readonly Row[]): AsyncGenerator<Row[]> {
  for (let at = 0; at < rows.length; at += sliceRows) yield rows.slice(at, at + sliceRows);
}

async function* encode(appliedIndex: Index, rows: readonly Row[]): AsyncGenerator<Uint8Array> {
  const encoder = new StreamEncoder();
  yield encoder.head(appliedIndex);
  for await (const slice of slices(rows)) yield encoder.rows(slice);
  yield encoder.end();
}

function pause(clock: Clock, ms: number): Promise<void> {
  return new Promise((resolve) => void clock.at(Instant(clock.now() + ms), resolve));
}
