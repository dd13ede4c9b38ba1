/** Builds a program for the launcher: system calls, what follows each of them, and the data that they point to. */
import { assert } from "../../base/assert.ts";
import {
  instructionBytes,
  programAddress,
  programBytesMax,
  type SystemCall,
  systemCallNumber,
} from "./launcher.ts";

/** At `at` lies the address of `to`, or of the byte `offset` of it. */
interface Pointer {
  readonly at: number;
  readonly to: Data;
  readonly offset?: number;
}

/** Bytes in the program's memory; as an argument it is their address. */
export class Data {
  readonly bytes: Buffer;
  /** Where in the bytes the addresses of other data go. */
  readonly pointers: readonly Pointer[];

  constructor(bytes: Buffer, pointers: readonly Pointer[] = []) {
    this.bytes = bytes;
    this.pointers = pointers;
  }

  /** A place in these bytes. */
  at(offset: number): Place {
    return { data: this, offset };
  }
}

export interface Place {
  readonly data: Data;
  readonly offset: number;
}

/** An argument of another step: a result that is kept there is what that step gets. */
export interface Slot {
  readonly step: Step;
  readonly argument: number;
}

/** Data, places and slots are given as their address. */
export type Argument = number | bigint | Data | Place | Slot;

/** One call. The next one is the one behind it, unless `zero` or `error` say otherwise for such a result. */
export class Step {
  readonly call: SystemCall;
  readonly args: readonly Argument[];
  /** Where the result is kept: in data, or as an argument of another step. */
  readonly store: Place | Slot | null;
  readonly zero: Step | null;
  error: Step | null;
  /** For loops: set after the step that it leads to exists. */
  next: Step | null = null;

  constructor(
    call: SystemCall,
    args: readonly Argument[],
    after: { store?: Step["store"]; zero?: Step; error?: Step } = {},
  ) {
    this.call = call;
    this.args = args;
    this.store = after.store ?? null;
    this.zero = after.zero ?? null;
    this.error = after.error ?? null;
  }
}

/** Closes descriptors one by one, since close_range(2) needs Linux 5.9. The launcher inherits only those that it is given. */
export function closeAll(descriptors: readonly number[]): Step[] {
  return descriptors.map((descriptor) => new Step("close", [descriptor]));
}

/** Text with the zero that ends it for the kernel. */
export function text(value: string): Data {
  return new Data(Buffer.from(`${value}\0`));
}

/** A list of pointers that ends with a null: the form of arguments and environment. */
export function texts(values: ReadonlyArray<string | Data>): Data {
  const pointers = values.map((value, i) => ({ at: i * 8, to: value instanceof Data ? value : text(value) }));
  return new Data(Buffer.alloc((values.length + 1) * 8), pointers);
}

/** Integers of 32 bits. */
export function words32(...values: number[]): Data {
  const bytes = Buffer.alloc(values.length * 4);
  values.forEach((value, i) => {
    bytes.writeUInt32LE(value >>> 0, i * 4);
  });
  return new Data(bytes);
}

/** Integers of 64 bits. */
export function words64(...values: Array<number | bigint>): Data {
  const bytes = Buffer.alloc(values.length * 8);
  for (const [i, value] of values.entries()) writeWord(bytes, value, i * 8);
  return new Data(bytes);
}

/** Thrown for more arguments and environment than a process can be given: the kernel would say E2BIG. */
export class ProgramTooLarge extends Error {
  override readonly name = "ProgramTooLarge";
}

/** The program as the launcher reads it. The last step must never return. */
export function encodeProgram(steps: readonly Step[], machine: string = process.arch): Buffer {
  return new Encoder(steps, machine).encode();
}

/** Most words are small and positive; bigints would cost more than all the rest. */
function writeWord(bytes: Buffer, word: number | bigint, at: number): void {
  if (typeof word === "number" && word >= 0) {
    bytes.writeUInt32LE(word % 2 ** 32, at);
    bytes.writeUInt32LE(Math.floor(word / 2 ** 32), at + 4);
  } else bytes.writeBigInt64LE(BigInt.asIntN(64, BigInt(word)), at);
}

class Encoder {
  readonly #steps: readonly Step[];
  readonly #machine: string;
  readonly #stepAddress = new Map<Step, number>();
  readonly #dataAddress = new Map<Data, number>();
  #end: number;

  constructor(steps: readonly Step[], machine: string) {
    this.#steps = steps;
    this.#machine = machine;
    for (const [i, step] of steps.entries())
      this.#stepAddress.set(step, programAddress + i * instructionBytes);
    this.#end = programAddress + steps.length * instructionBytes;
  }

  encode(): Buffer {
    // Results that nobody wants go here.
    const nowhere = words64(0);
    const rows = this.#steps.map((step, i) => this.#row(step, this.#steps[i + 1] ?? step, nowhere));
    // Placing data may place more data, which the map then also visits.
    for (const data of this.#dataAddress.keys()) for (const { to } of data.pointers) this.#place(to);
    const bytes = this.#end - programAddress;
    if (bytes > programBytesMax) throw new ProgramTooLarge(`launch program is too large (${bytes} bytes)`);
    const program = Buffer.alloc(bytes);
    for (const [i, row] of rows.entries())
      for (const [k, word] of row.entries()) writeWord(program, word, i * instructionBytes + k * 8);
    for (const [data, address] of this.#dataAddress) {
      const start = address - programAddress;
      data.bytes.copy(program, start);
      for (const { at, to, offset = 0 } of data.pointers)
        writeWord(program, this.#place(to) + offset, start + at);
    }
    return program;
  }

  #row(step: Step, behind: Step, nowhere: Data): Array<number | bigint> {
    const args = Array.from({ length: 6 }, (_, i) => this.#argument(step.args[i] ?? 0));
    const next = this.#step(step.next ?? behind);
    const zero = step.zero ? this.#step(step.zero) : next;
    const error = step.error ? this.#step(step.error) : next;
    return [
      systemCallNumber(step.call, this.#machine),
      ...args,
      this.#store(step.store, nowhere),
      next,
      zero,
      error,
    ];
  }

  #argument(value: Argument): number | bigint {
    if (typeof value === "number" || typeof value === "bigint") return value;
    return value instanceof Data ? this.#place(value) : this.#address(value);
  }

  #store(store: Step["store"], nowhere: Data): number {
    return store === null ? this.#place(nowhere) : this.#address(store);
  }

  #address(at: Place | Slot): number {
    if ("data" in at) return this.#place(at.data) + at.offset;
    return this.#step(at.step) + 8 * (1 + at.argument);
  }

  #step(step: Step): number {
    const address = this.#stepAddress.get(step);
    assert(address !== undefined, "every jump target is part of the program");
    return address;
  }

  #place(data: Data): number {
    const known = this.#dataAddress.get(data);
    if (known !== undefined) return known;
    const address = Math.ceil(this.#end / 8) * 8;
    this.#dataAddress.set(data, address);
    this.#end = address + data.bytes.length;
    return address;
  }
}
