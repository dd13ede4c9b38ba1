/** The tables of a database looked at by several threads: each takes the next one that nobody has taken. */
import { open } from "node:fs/promises";
import { errnoOf } from "../../../base/errors.ts";
import { auditTable } from "./audit-table.ts";
import { type PackedRows, RowPacker } from "./packed-rows.ts";

export interface TableFile {
  readonly path: string;
  /** As the manifest says. */
  readonly bytes: number;
}

/** What all threads have before them. `taken[0]` is the number of tables that somebody looks at or has looked at. */
export interface TablesToAudit {
  readonly tables: readonly TableFile[];
  readonly taken: Int32Array<SharedArrayBuffer>;
  /** Whether somebody wants the rows, too. */
  readonly withRows: boolean;
}

export interface TableDamage {
  readonly path: string;
  readonly offset: number;
  readonly problem: string;
}

/** What one thread has found. */
export interface AuditedTables {
  readonly damage: TableDamage | null;
  /** Of each table that it took; null where only level can read them, or nobody asked. */
  readonly rows: (PackedRows | null)[];
}

/** Looks at tables until none is left, or one is damaged. While it looks at one, it reads the next. */
export async function auditTables({ tables, taken, withRows }: TablesToAudit): Promise<AuditedTables> {
  // Two, used again and again: hundreds of new buffers would keep V8's collector busy.
  let [here, there] = [new Room(), new Room()];
  const packer = withRows ? new RowPacker() : undefined;
  const rows: (PackedRows | null)[] = [];
  const take = (room: Room): Promise<Buffer | TableDamage> | null => {
    const table = tables[Atomics.add(taken, 0, 1)];
    room.path = table?.path ?? "";
    return table === undefined ? null : readTable(table, room);
  };
  for (let reading = take(here); reading !== null; ) {
    const found = await reading;
    reading = take(there);
    const damage = "problem" in found ? found : damageIn(found, here.path, packer);
    if (damage !== null) {
      Atomics.store(taken, 0, tables.length);
      await reading;
      return { damage, rows: [] };
    }
    rows.push(packer?.take() ?? null);
    [here, there] = [there, here];
  }
  return { damage: null, rows };
}

function damageIn(table: Buffer, path: string, packer: RowPacker | undefined): TableDamage | null {
  const offset = auditTable(table, packer);
  return offset === null ? null : { path, offset, problem: "corrupt block" };
}

/** Memory for one table. */
class Room {
  path = "";
  #memory: Buffer = Buffer.alloc(0);

  of(bytes: number): Buffer {
    if (this.#memory.length < bytes) this.#memory = Buffer.allocUnsafeSlow(bytes);
    return this.#memory.subarray(0, bytes);
  }
}

/** Never rejects: a file that cannot be read is as good as damaged. */
async function readTable({ path, bytes }: TableFile, room: Room): Promise<Buffer | TableDamage> {
  const damage = (offset: number, problem: string): TableDamage => ({ path, offset, problem });
  try {
    const file = await open(path, "r");
    try {
      const { size } = await file.stat();
      if (size !== bytes) return damage(Math.min(size, bytes), `expected ${bytes} bytes`);
      const into = room.of(size);
      for (let at = 0; at < size; ) {
        const { bytesRead } = await file.read(into, at, size - at, at);
        if (bytesRead === 0) return damage(at, "the file was truncated while being read");
        at += bytesRead;
      }
      return into;
    } finally {
      await file.close();
    }
  } catch (error) {
    const errno = errnoOf(error);
    return damage(0, errno === "ENOENT" ? "the file is missing" : `the file cannot be read (${errno})`);
  }
}
