/**
 * A small value that must survive the end of this process at any moment, though not that of the host: written in place, in turns to one of
 * two files, so that one of them is always whole. Replacing a file by a rename would do, too, but makes a disk busy each time.
 */
import { closeSync, constants, openSync, readFileSync, writeSync } from "node:fs";

interface Slot {
  readonly sequence: number;
  readonly value: unknown;
}

const flags = constants.O_WRONLY | constants.O_CREAT;

/** The value that was written last; null if there is none. */
export function readKept(path: string): unknown {
  return newest(path)?.value ?? null;
}

/** Writes values to `path` with `.0` and `.1` behind it. */
export class KeptValue {
  readonly #path: string;
  #sequence: number;

  constructor(path: string) {
    this.#path = path;
    this.#sequence = newest(path)?.sequence ?? 0;
  }

  /** Throws file errors; the former value then stands. */
  write(value: unknown): void {
    const sequence = this.#sequence + 1;
    const text = JSON.stringify({ sequence, value } satisfies Slot);
    const file = openSync(`${this.#path}.${sequence % 2}`, flags, 0o600);
    try {
      // What was longer before is left behind the end of the line.
      writeSync(file, `${Buffer.byteLength(text)} ${text}\n`, 0);
    } finally {
      closeSync(file);
    }
    this.#sequence = sequence;
  }
}

function newest(path: string): Slot | null {
  const [one, other] = [readSlot(`${path}.0`), readSlot(`${path}.1`)];
  if (!one || !other) return one ?? other;
  return one.sequence > other.sequence ? one : other;
}

function readSlot(path: string): Slot | null {
  try {
    const bytes = readFileSync(path);
    const start = bytes.indexOf(" ") + 1;
    const end = start + Number(bytes.toString("latin1", 0, start));
    return bytes[end] === 10 ? JSON.parse(bytes.toString("utf8", start, end)) : null;
  } catch {
    return null;
  }
}
