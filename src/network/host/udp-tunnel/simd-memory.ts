/**
 * Packet memory whose `copyAndSum` is one WebAssembly function that handles 16 bytes per step. The module is small enough
 * to assemble here, which spares the build a compiler. The encoding is in chapter 5 of the WebAssembly 2.0 specification.
 */
import { fold, memoryBytes, type PacketMemory } from "../../core/udp-tunnel/packet-memory.ts";

type Code = readonly number[];

/** TypeScript declares WebAssembly only with the types of browsers. */
declare const WebAssembly: {
  Module: new (bytes: Uint8Array) => object;
  Instance: new (
    module: object,
  ) => { exports: { memory: { buffer: ArrayBuffer }; copy: PacketMemory["copyAndSum"] } };
};

const i32 = 0x7f;
const v128 = 0x7b;
const pageBytes = 65_536;

/** The parameters, then the local variables. */
const [from, to, length, sum, word, lanes, vector] = [0, 1, 2, 3, 4, 5, 6];

const get = (local: number): Code => [0x20, local];
const set = (local: number): Code => [0x21, local];
const tee = (local: number): Code => [0x22, local];
/** From 0 to 63. */
const constant = (value: number): Code => [0x41, value];
const extractLane = (lane: number): Code => [0xfd, 0x1b, lane];
const op = {
  block: [0x02, 0x40],
  loop: [0x03, 0x40],
  end: [0x0b],
  continue: [0x0c, 0],
  breakIf: [0x0d, 1],
  lessThan: [0x49],
  add: [0x6a],
  subtract: [0x6b],
  load8: [0x2d, 0, 0],
  store8: [0x3a, 0, 0],
  load16: [0x2f, 0, 0],
  store16: [0x3b, 0, 0],
  load128: [0xfd, 0x00, 0, 0],
  store128: [0xfd, 0x0b, 0, 0],
  /** i32x4.extadd_pairwise_i16x8_u: eight words become four sums. */
  addPairs: [0xfd, 0x7f],
  addLanes: [0xfd, 0xae, 0x01],
} as const;

/** While `step` bytes remain: copies them through the variable `value`, and runs `accumulate`. */
function copyLoop(step: number, load: Code, store: Code, value: number, accumulate: readonly Code[]): Code {
  const advance = (local: number, operation: Code): Code =>
    [get(local), constant(step), operation, set(local)].flat();
  return [
    [op.block, op.loop, get(length), constant(step), op.lessThan, op.breakIf],
    [get(to), get(from), load, tee(value), store],
    accumulate,
    [advance(from, op.add), advance(to, op.add), advance(length, op.subtract), op.continue, op.end, op.end],
  ].flat(2);
}

/** Returns the sum of the little-endian 16-bit words. That of 64 KiB fits in 31 bits. */
function copyFunction(): Code {
  const addWord = [get(sum), get(word), op.add, set(sum)];
  return [
    list([
      [2, i32],
      [2, v128],
    ]),
    copyLoop(16, op.load128, op.store128, vector, [
      get(lanes),
      get(vector),
      op.addPairs,
      op.addLanes,
      set(lanes),
    ]),
    copyLoop(2, op.load16, op.store16, word, addWord),
    copyLoop(1, op.load8, op.store8, word, addWord),
    get(sum),
    ...[0, 1, 2, 3].flatMap((lane) => [get(lanes), extractLane(lane), op.add]),
    op.end,
  ].flat();
}

function assemble(): Uint8Array {
  const section = (id: number, entries: readonly Code[]): Code => [id, ...sized(list(entries))];
  const exported = (name: string, kind: number): Code => [...sized([...Buffer.from(name)]), kind, 0];
  return Uint8Array.from([
    ...Buffer.from("\0asm\x01\0\0\0", "latin1"),
    // Types, functions, memories, exports and code.
    ...section(1, [[0x60, ...sized([i32, i32, i32]), ...sized([i32])]]),
    ...section(3, [[0]]),
    ...section(5, [[0, ...leb128(Math.ceil(memoryBytes / pageBytes))]]),
    ...section(7, [exported("copy", 0), exported("memory", 2)]),
    ...section(10, [sized(copyFunction())]),
  ]);
}

function leb128(value: number): Code {
  return value < 0x80 ? [value] : [(value & 0x7f) | 0x80, ...leb128(value >>> 7)];
}

function sized(bytes: Code): Code {
  return [...leb128(bytes.length), ...bytes];
}

function list(entries: readonly Code[]): Code {
  return [...leb128(entries.length), ...entries.flat()];
}

/** Null on a CPU without SSE4.1, or where a limit on address space denies WebAssembly its reservation. */
export function simdMemory(): PacketMemory | null {
  try {
    const { memory, copy } = new WebAssembly.Instance(new WebAssembly.Module(assemble())).exports;
    const copyAndSum = (source: number, target: number, count: number): number => {
      // The sum of byte-swapped words is the byte-swapped sum (RFC 1071, 2.B).
      const swapped = fold(copy(source, target, count));
      return ((swapped & 0xff) << 8) | (swapped >> 8);
    };
    return { bytes: new Uint8Array(memory.buffer), view: new DataView(memory.buffer), copyAndSum };
  } catch {
    return null;
  }
}
