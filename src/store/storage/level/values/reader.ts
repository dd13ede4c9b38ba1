/** Reads the values that pointers refer to, and verifies each against its checksum. */
import fs from "node:fs";
import { join } from "node:path";
import { errnoOf } from "../../../../base/errors.ts";
import { LevelError } from "../errors.ts";
import type { Row } from "../stream-format.ts";
import {
  fileName,
  isIntact,
  isPointer,
  type Pointer,
  readPointer,
  recordLength,
  recordValue,
  type ValueFile,
} from "./format.ts";

/** Descriptors kept open, not counting those with a read in progress. */
const openFilesMax = 128;
/** A slice of rows ends with the value that takes it past this size. */
const sliceBytes = 256 * 1024;
/** Records at most this far apart are fetched with one read. */
const gapBytesMax = 4096;
/** Bytes read at a time when scanning a file. */
export const scanBytes: number = 1024 * 1024;

interface OpenFile {
  readonly descriptor: number;
  /** The cache and each read in progress. */
  users: number;
}

/** Neighbouring records of one file, and the rows that point to them. */
interface Span {
  readonly file: number;
  readonly offset: number;
  length: number;
  readonly rows: Array<readonly [Row, Pointer]>;
}

/** Every method throws LevelError `level.damaged` for a file that is missing, short, unreadable or corrupt. */
export class ValueReader {
  readonly #directory: string;
  readonly #open = new Map<number, OpenFile>();
  #closed = false;

  constructor(options: { readonly directory: string }) {
    this.#directory = options.directory;
  }

  /** The value is a view of `scratch` if it fits. */
  get(key: Uint8Array, pointerRow: Uint8Array, scratch: Buffer | null = null): Uint8Array {
    const pointer = readPointer(pointerRow);
    const { descriptor } = this.#file(pointer.file);
    const record =
      scratch !== null && pointer.length <= scratch.length ? scratch : Buffer.allocUnsafe(pointer.length);
    let read: number;
    try {
      read = fs.readSync(descriptor, record, 0, pointer.length, pointer.offset);
    } catch (error) {
      throw this.#unreadable(pointer, error);
    }
    return this.#value(record.subarray(0, read), key, pointer);
  }

  /** Replaces the pointers in `rows` by their values, in slices of bounded size. */
  async *resolve(rows: Row[]): AsyncGenerator<Row[]> {
    for (let from = 0; from < rows.length; ) {
      const { spans, to } = planReads(rows, from);
      for (const span of spans) {
        const bytes = await this.#read(span, Buffer.allocUnsafe(span.length));
        for (const [row, pointer] of span.rows) {
          const at = pointer.offset - span.offset;
          row[1] = this.#value(bytes.subarray(at, at + pointer.length), row[0], pointer);
        }
      }
      yield to - from === rows.length ? rows : rows.slice(from, to);
      from = to;
    }
  }

  /** One or more whole records from `offset` on, not yet verified. They are views into `scratch` if they fit. */
  async scan(file: ValueFile, offset: number, scratch: Buffer): Promise<Buffer[]> {
    const start = { file: file.number, offset };
    const left = file.length - offset;
    const bytes = await this.#read(start, scratch.subarray(0, left));
    const first = recordLength(bytes, 0);
    if (first > left) throw this.#damaged(start, "corrupt record");
    if (first > bytes.length) return [await this.#read(start, Buffer.allocUnsafe(first))];
    const records: Buffer[] = [];
    for (let at = 0, end = first; end <= bytes.length; at = end, end += recordLength(bytes, at))
      records.push(bytes.subarray(at, end));
    return records;
  }

  verify(record: Buffer, file: number, offset: number): void {
    if (!isIntact(record)) throw this.#damaged({ file, offset }, "corrupt record");
  }

  /** Verifies every record of the files. Two files are read at a time, so that reading overlaps with checksumming. */
  async audit(files: readonly ValueFile[]): Promise<void> {
    const left = [...files];
    const work = async (): Promise<void> => {
      const scratch = Buffer.allocUnsafeSlow(scanBytes);
      for (let file = left.pop(); file !== undefined; file = left.pop()) {
        for (let offset = 0; offset < file.length; ) {
          for (const record of await this.scan(file, offset, scratch)) {
            this.verify(record, file.number, offset);
            offset += record.length;
          }
        }
      }
    };
    await Promise.all(files.slice(0, 2).map(work));
  }

  /** Closes the file's descriptor once no read uses it. */
  forget(number: number): void {
    const file = this.#open.get(number);
    this.#open.delete(number);
    if (file !== undefined) release(file);
  }

  close(): void {
    this.#closed = true;
    for (const number of this.#open.keys()) this.forget(number);
  }

  #value(record: Buffer, key: Uint8Array, pointer: Pointer): Buffer {
    const value = recordValue(record, key);
    if (value === null) throw this.#damaged(pointer, "corrupt record");
    return value;
  }

  async #read(start: Omit<Pointer, "length">, into: Buffer): Promise<Buffer> {
    const file = this.#file(start.file);
    file.users++;
    const read = await new Promise<number>((resolve, reject) => {
      fs.read(file.descriptor, into, 0, into.length, start.offset, (error, bytes) => {
        release(file);
        if (error) reject(this.#unreadable(start, error));
        else resolve(bytes);
      });
    });
    if (read < into.length)
      throw this.#damaged({ file: start.file, offset: start.offset + read }, "the file is too short");
    return into;
  }

  #file(number: number): OpenFile {
    let file = this.#open.get(number);
    if (file !== undefined) return file;
    if (this.#closed) throw new LevelError("the database is closed", { code: "level.view-closed" });
    if (this.#open.size >= openFilesMax) this.forget(this.#open.keys().next().value!);
    try {
      file = { descriptor: fs.openSync(join(this.#directory, fileName(number)), "r"), users: 1 };
    } catch (error) {
      throw this.#unreadable({ file: number, offset: 0 }, error);
    }
    this.#open.set(number, file);
    return file;
  }

  #unreadable(start: Omit<Pointer, "length">, cause: unknown): LevelError {
    const errno = errnoOf(cause);
    const problem = errno === "ENOENT" ? "the file is missing" : `the file cannot be read (${errno})`;
    return this.#damaged(start, problem);
  }

  #damaged({ file, offset }: Omit<Pointer, "length">, problem: string): LevelError {
    const path = join(this.#directory, fileName(file));
    return new LevelError(`${path} is damaged at byte ${offset}: ${problem}`, {
      code: "level.damaged",
      path,
      offset,
    });
  }
}

function release(file: OpenFile): void {
  if (--file.users === 0) fs.closeSync(file.descriptor);
}

/** The reads for the slice that starts at row `from`, and the end of that slice. */
function planReads(rows: readonly Row[], from: number): { spans: Span[]; to: number } {
  const spans: Span[] = [];
  let to = from;
  for (let bytes = 0; to < rows.length && bytes < sliceBytes; to++) {
    const row = rows[to]!;
    if (!isPointer(row[0], row[1])) continue;
    const pointer = readPointer(row[1]);
    let span = spans.at(-1);
    const gap = span?.file === pointer.file ? pointer.offset - span.offset - span.length : -1;
    if (span === undefined || gap < 0 || gap > gapBytesMax) {
      span = { file: pointer.file, offset: pointer.offset, length: 0, rows: [] };
      spans.push(span);
    }
    const length = pointer.offset + pointer.length - span.offset;
    bytes += length - span.length;
    span.length = length;
    span.rows.push([row, pointer]);
  }
  return { spans, to };
}
