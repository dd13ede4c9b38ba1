/**
 * Random writes, deletions, views and defragmentations on a real database with tiny value files. Before and after every disk
 * operation its directory is copied as kill -9 or a power cut would leave it. Each copy must open, and hold exactly the rows of
 * its applied index.
 */
import assert from "node:assert/strict";
import fs from "node:fs";
import { tmpdir } from "node:os";
import { basename, join } from "node:path";
import { Index } from "../../../../../src/base/ids.ts";
import { silent } from "../../../../../src/base/ports.ts";
import type { StoreWrite } from "../../../../../src/store/state/storage.ts";
import { revisionKey, Table } from "../../../../../src/store/state/tables.ts";
import { LevelStorage } from "../../../../../src/store/storage/level/level-storage.ts";
import type { Row } from "../../../../../src/store/storage/level/stream-format.ts";
import type { AppendableFile, ValueDisk } from "../../../../../src/store/storage/level/values/appender.ts";
import { type SeededRandom, seededRandom } from "../../../../support/random.ts";
import { change, valueFiles } from "./support.ts";

const batches = 14;
const valueFileBytes = 8000;

/** By key in hex. */
type State = Map<string, Buffer>;

interface Image {
  readonly path: string;
  readonly moment: string;
  /** The applied index that was reported durable. */
  readonly durable: number;
}

/** Tracks what is durable, and syncs nothing itself. */
class CrashingDisk implements ValueDisk {
  readonly images: Image[] = [];
  durable = 0;
  readonly #path: string;
  readonly #random: SeededRandom;
  readonly #syncedBytes = new Map<string, number>();
  #syncedNames = new Set<string>();

  constructor(path: string, random: SeededRandom) {
    this.#path = path;
    this.#random = random;
  }

  async create(path: string): Promise<AppendableFile> {
    fs.writeFileSync(path, "");
    this.#syncedBytes.set(basename(path), 0);
    return {
      writev: async (buffers) => {
        const bytes = Buffer.concat(buffers);
        fs.appendFileSync(path, bytes);
        return { bytesWritten: bytes.length };
      },
      datasync: async () => {
        this.crash("before a file is synced");
        this.#syncedBytes.set(basename(path), fs.statSync(path).size);
      },
      close: async () => {},
    };
  }

  async remove(path: string): Promise<void> {
    fs.rmSync(path);
    this.crash("after a file is removed");
  }

  async syncDirectory(path: string): Promise<void> {
    this.crash("before the directory is synced");
    this.#syncedNames = new Set(fs.readdirSync(path));
  }

  crash(moment: string): void {
    const path = `${this.#path}-${this.images.length}`;
    fs.cpSync(this.#path, path, { recursive: true });
    const isPowerCut = this.#random.chance(0.7);
    for (const name of isPowerCut ? valueFiles(path) : []) {
      const file = join(path, name);
      const synced = this.#syncedBytes.get(name)!;
      if (!this.#syncedNames.has(name)) fs.rmSync(file);
      else fs.truncateSync(file, synced + this.#random.below(fs.statSync(file).size - synced + 1));
    }
    this.images.push({
      path,
      moment: `${isPowerCut ? "power cut" : "kill"} ${moment}`,
      durable: this.durable,
    });
  }
}

/** Returns the number of crashes that it checked. Throws an error whose message starts with `seed N: `. */
export async function valueCrashRun(seed: number): Promise<number> {
  const root = fs.mkdtempSync(join(tmpdir(), "value-crash-"));
  try {
    const random = seededRandom(seed);
    const disk = new CrashingDisk(join(root, "db"), random);
    const states = await runLoad(join(root, "db"), disk, random);
    for (const image of disk.images) {
      await verify(image, states).catch((error) => {
        throw new Error(`${image.moment}: ${error.message}`);
      });
    }
    return disk.images.length;
  } catch (cause) {
    const problem = (cause as Error).message.split("\n")[0]!.replaceAll(/\S*value-crash-\S*\//g, "");
    throw new Error(`seed ${seed}: ${problem}`, { cause });
  } finally {
    fs.rmSync(root, { recursive: true, force: true });
  }
}

/** Returns the state at each applied index. */
async function runLoad(path: string, disk: CrashingDisk, random: SeededRandom): Promise<State[]> {
  const timed = (write: () => Promise<void>): Promise<void> =>
    write().then(() => disk.crash("after a batch"));
  const storage = await LevelStorage.open(
    { path, valueFileBytes },
    { logger: silent, valueDisk: disk, timed },
  );
  const states: State[] = [new Map()];
  try {
    let view = await storage.view();
    for (let index = 1; index <= batches; index++) {
      const state = new Map(states.at(-1));
      storage.write(randomWrites(random, state, index), Index(index));
      states.push(state);
      if (random.chance(0.8)) disk.durable = await storage.flush();
      for (const [key, value] of state)
        assert.ok(value.equals(storage.get(Buffer.from(key, "hex"))!), "get returned a wrong value");
      if (!random.chance(0.3)) continue;
      await assertRows(view.table(Table.revision), states[view.appliedIndex]!);
      await view.close();
      view = await storage.view();
    }
    await view.close();
    await storage.compactFiles();
    await assertRows(storage.rows(), states.at(-1)!);
    assertNoDeadBytes(path, states.at(-1)!);
  } finally {
    await storage.close();
  }
  return states;
}

function randomWrites(random: SeededRandom, state: State, index: number): StoreWrite[] {
  return Array.from({ length: 1 + random.below(12) }, (_, sub): StoreWrite => {
    const keys = [...state.keys()];
    const isOld = keys.length > 0 && random.chance(0.5);
    const key = isOld ? Buffer.from(keys[random.below(keys.length)]!, "hex") : revisionKey(index, sub);
    if (isOld && random.chance(0.7)) {
      state.delete(key.toString("hex"));
      return { type: "del", key };
    }
    const value = change(random.chance(0.2) ? 20 : 1024 + random.below(2000), random.below(256));
    state.set(key.toString("hex"), value);
    return { type: "put", key, value };
  });
}

async function verify({ path, durable }: Image, states: readonly State[]): Promise<void> {
  const storage = await LevelStorage.open({ path, valueFileBytes }, { logger: silent });
  try {
    assert.ok(storage.appliedIndex >= durable, "a durable batch was lost");
    await assertRows(storage.rows(), states[storage.appliedIndex]!);
  } finally {
    await storage.close();
  }
}

async function assertRows(slices: AsyncIterable<Row[]>, state: State): Promise<void> {
  const found: State = new Map();
  for await (const rows of slices)
    for (const [key, value] of rows) found.set(Buffer.from(key).toString("hex"), Buffer.from(value));
  assert.deepEqual(found, state, "the rows differ from those written");
}

function assertNoDeadBytes(path: string, state: State): void {
  const recordHeadBytes = 26;
  const live = [...state.values()].reduce(
    (sum, { length }) => sum + (length < 1024 ? 0 : recordHeadBytes + length),
    0,
  );
  const stored = valueFiles(path).reduce((sum, name) => sum + fs.statSync(join(path, name)).size, 0);
  assert.equal(stored, live, "defragmenting left dead bytes");
}
