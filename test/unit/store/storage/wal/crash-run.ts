/**
 * One seeded life of a log on a simulated disk: random writes, kills, power cuts and refusals at any moment, and after each
 * of them an opening that is compared with a model. The model is a list of records; what may come back is the state after
 * any prefix of it that is no shorter than what was acknowledged.
 */
import { Index, MemberId, Term } from "../../../../../src/base/ids.ts";
import { silent } from "../../../../../src/base/ports.ts";
import { Entries } from "../../../../../src/store/raft/entries.ts";
import { StorageError } from "../../../../../src/store/storage/wal/errors.ts";
import type { WalRecord } from "../../../../../src/store/storage/wal/record-body.ts";
import { Replay, type WalState } from "../../../../../src/store/storage/wal/replay.ts";
import { Wal, type WalBatch } from "../../../../../src/store/storage/wal/wal.ts";
import { type SeededRandom, seededRandom } from "../../../../support/random.ts";
import { type DiskFaults, SimDisk } from "../../../../support/sim-files.ts";
import { VirtualClock } from "../../../../support/virtual-clock.ts";
import { entry, metadata, snapshot } from "./support.ts";

const directory = "/wal";
const segmentBytes = 4096;
const stepMs = 0.2;

export interface CrashRun {
  readonly disk: SimDisk;
  readonly crashes: number;
  readonly acknowledged: number;
  readonly repairs: number;
  readonly refusals: number;
}

/** Throws, with the seed, if a log came back that may not. */
export async function crashRun(seed: number, rounds: number): Promise<CrashRun> {
  const random = seededRandom(seed);
  const clock = new VirtualClock();
  const disk = new SimDisk({}, { random, clock });
  const model = new Model();
  const counts = { crashes: 0, acknowledged: 0, repairs: 0, refusals: 0 };
  for (let round = 0; round < rounds; round++) {
    setFaults(disk, random);
    const life = new Life(disk, clock, random, model);
    const wal = await life.open(seed);
    if (wal) {
      if (life.repaired) counts.repairs++;
      await life.write(wal, 1 + random.below(40));
      counts.acknowledged += life.acknowledged;
      if (life.refused) counts.refusals++;
    }
    if (random.chance(0.5)) disk.kill();
    else disk.cut();
    // A kill shortly before the power cut: what was read after the kill may be gone after the cut.
    if (random.chance(0.2)) disk.cut();
    counts.crashes++;
  }
  return { disk, ...counts };
}

function setFaults(disk: SimDisk, random: SeededRandom): void {
  const kind = random.below(6);
  const faults: Partial<DiskFaults> = {
    writeFails: kind === 1 ? 0.02 : 0,
    syncFails: kind === 2 ? 0.02 : 0,
    writeShort: kind === 3 ? 0.02 : 0,
    latencyMs: kind === 4 ? [0.1, 5] : [0.05, 0.4],
  };
  Object.assign(disk.faults, faults);
  disk.capacityBytes =
    kind === 5 ? disk.usedBytes() + random.below(3 * segmentBytes) : Number.POSITIVE_INFINITY;
}

/** What was asked of the log, record by record, since it began. */
class Model {
  records: WalRecord[] = [];
  /** So many of them are acknowledged. */
  acknowledged = 0;

  /** Forgets what did not come back. Returns whether `state` may be. */
  accept(state: WalState): boolean {
    for (let count = this.records.length; count >= this.acknowledged; count--) {
      const records = this.records.slice(0, count);
      if (tell(replayed(records)) !== tell(state)) continue;
      this.records = records;
      this.acknowledged = count;
      return true;
    }
    return false;
  }

  state(): WalState {
    return replayed(this.records);
  }
}

function replayed(records: readonly WalRecord[]): WalState {
  const replay = new Replay();
  for (const record of records) replay.add(record);
  return replay.state();
}

function tell(state: WalState): string {
  const { hardState, snapshot: meta, entries } = state;
  const log = [...entries].map((one) => `${one.index}@${one.term}:${one.data.length}`).join(" ");
  return `${hardState.term}/${hardState.vote} ${meta.index}@${meta.term} [${log}]`;
}

/** One process: from opening the log to its death. */
class Life {
  acknowledged = 0;
  refused = false;
  repaired = false;
  readonly #disk: SimDisk;
  readonly #clock: VirtualClock;
  readonly #random: SeededRandom;
  readonly #model: Model;
  /** Small batches only, which the log may write on the event loop's thread. */
  readonly #isLight: boolean;

  constructor(disk: SimDisk, clock: VirtualClock, random: SeededRandom, model: Model) {
    this.#disk = disk;
    this.#clock = clock;
    this.#random = random;
    this.#model = model;
    this.#isLight = random.chance(0.3);
  }

  /** Null if the disk did not let it, or if it died before. */
  async open(seed: number): Promise<Wal | null> {
    const modules = { logger: silent, files: this.#disk.start(), loop: this.#disk.loop() };
    const stepsMax = this.#random.chance(0.1) ? this.#random.below(20) : 100_000;
    const opened = await this.#settled(Wal.open({ directory, metadata, segmentBytes }, modules), stepsMax);
    if (opened === "pending") return null;
    if ("error" in opened) {
      if (opened.error instanceof StorageError || isErrno(opened.error)) return null;
      throw new Error(`seed ${seed}: the log was refused`, { cause: opened.error });
    }
    const { wal, recovered } = opened.value;
    const before = `${tell(this.#model.state())}, ${this.#model.acknowledged} records acknowledged`;
    if (!this.#model.accept(recovered)) {
      throw new Error(`seed ${seed}: came back ${tell(recovered)}, written ${before}`);
    }
    this.repaired = recovered.repaired !== null;
    return wal;
  }

  /** Asks for up to `count` things, some of them before the last is done, and dies somewhere on the way. */
  async write(wal: Wal, count: number): Promise<void> {
    const running = new Set<Promise<void>>();
    for (let i = 0; i < count && !this.refused; i++) {
      const done = this.#one(wal).then(
        (records) => {
          this.acknowledged++;
          this.#model.acknowledged = Math.max(this.#model.acknowledged, records);
        },
        () => {
          this.refused = true;
        },
      );
      running.add(done);
      void done.then(() => running.delete(done));
      const stepsMax = this.#random.chance(0.8) ? 10_000 : this.#random.below(10);
      await this.#settled(done, stepsMax);
    }
  }

  /** Resolves with the number of records that are acknowledged by then. */
  #one(wal: Wal): Promise<number> {
    const { records } = this.#model;
    const state = this.#model.state();
    const last = state.snapshot.index + state.entries.length;
    if (this.#random.chance(0.08) && state.entries.length > 0) {
      const covered = state.entries.at(this.#random.below(state.entries.length))!;
      const meta = snapshot(covered.index, covered.term);
      records.push({ type: "snapshot", meta });
      const count = records.length;
      return wal.recordSnapshot(meta).then(() => count);
    }
    const batch = this.#batch(state, last);
    if (batch.hardState) records.push({ type: "hard-state", hardState: batch.hardState });
    for (const one of batch.entries) records.push({ type: "entry", entry: one });
    const count = records.length;
    return wal.append(batch).then(() => count);
  }

  #batch(state: WalState, last: number): WalBatch {
    const random = this.#random;
    const term = state.hardState.term + (random.chance(0.2) ? 1 : 0);
    const changed = term !== state.hardState.term || state.hardState.term === 0;
    const back = random.chance(0.2) ? random.below(Math.min(4, state.entries.length + 1)) : 0;
    const many = this.#isLight ? 2 : random.chance(0.05) ? 40 : 4;
    const entries = Array.from({ length: 1 + random.below(many) }, (_, i) =>
      entry(last - back + 1 + i, term, "e".repeat(random.below(random.chance(0.1) ? 2000 : 200))),
    );
    const hardState = changed
      ? { term: Term(term), vote: random.chance(0.5) ? MemberId(7n) : null, commit: Index(0) }
      : null;
    return { hardState, entries: Entries.of(entries), sync: true };
  }

  /** Lets time pass until the promise is settled, for so many steps at most. */
  async #settled<Value>(
    promise: Promise<Value>,
    stepsMax: number,
  ): Promise<{ value: Value } | { error: unknown } | "pending"> {
    let outcome: { value: Value } | { error: unknown } | null = null;
    promise.then(
      (value) => {
        outcome = { value };
      },
      (error: unknown) => {
        outcome = { error };
      },
    );
    for (let step = 0; step < stepsMax && outcome === null; step++) {
      this.#clock.agenda.runUntil(this.#clock.agenda.now + stepMs);
      await new Promise((resolve) => setImmediate(resolve));
    }
    return outcome ?? "pending";
  }
}

function isErrno(error: unknown): boolean {
  return error instanceof Error && "code" in error && ["EIO", "ENOSPC"].includes(String(error.code));
}
