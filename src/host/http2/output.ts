/**
 * What is to be sent next, gathered into few pieces: small frames are written side by side into blocks, large payloads are
 * taken as they are. A piece that was handed out is not written again before `recycle`, so the socket may hold it.
 */
import { emptyBytes } from "../../base/bytes.ts";

const firstBlockBytes = 512;
const blockBytesMax = 32 * 1024;
const spareBlocksMax = 32;
/** Copying less than this is cheaper than one more piece in a vectored write. */
export const copyBytesMax = 4096;

export class Output {
  /** The block that is being filled: write at the position that `reserve` gave. */
  block: Uint8Array = new Uint8Array(0);
  /** Bytes that wait to be taken. */
  length = 0;
  private pieces: Uint8Array[] = [];
  /** `block[#start..at)` is written and not yet in `pieces`. */
  private start = 0;
  private at = 0;
  /** Doubles as blocks fill up, so that an idle connection costs little. */
  private nextBlockBytes = firstBlockBytes;

  private readonly filled: () => void;
  private readonly spare: Uint8Array[];
  /** Blocks of the full size that were begun since the last `recycle`. */
  private readonly used: Uint8Array[] = [];

  /** `filled` is called when there is something after all was taken. */
  constructor(filled: () => void, spare: Uint8Array[] = []) {
    this.spare = spare;
    this.filled = filled;
  }

  /** Room for `bytes`, which the caller fills at once: the position in `block`. */
  reserve(bytes: number): number {
    if (this.at + bytes > this.block.length) {
      this.seal();
      const size = Math.max(this.nextBlockBytes, bytes);
      this.block = (size === blockBytesMax && this.spare.pop()) || Buffer.allocUnsafeSlow(size);
      if (size === blockBytesMax && this.used.length < spareBlocksMax) this.used.push(this.block);
      this.nextBlockBytes = Math.min(this.nextBlockBytes * 2, blockBytesMax);
      this.start = 0;
      this.at = 0;
    }
    const at = this.at;
    this.at += bytes;
    this.count(bytes);
    return at;
  }

  /** Appends `bytes`, which must not change any more. */
  append(bytes: Uint8Array): void {
    if (bytes.length <= copyBytesMax) {
      const at = this.reserve(bytes.length);
      this.block.set(bytes, at);
      return;
    }
    this.seal();
    this.pieces.push(bytes);
    this.count(bytes.length);
  }

  /** Everything, in order. */
  take(): Uint8Array[] {
    this.seal();
    const pieces = this.pieces;
    this.pieces = [];
    this.length = 0;
    return pieces;
  }

  /** Call it after `take`. `isSent`: the transport holds nothing that was ever taken, so the blocks can be written again. */
  recycle(isSent: boolean): void {
    const isFree = isSent && this.length === 0;
    for (let block = this.used.pop(); block !== undefined; block = this.used.pop()) {
      if (!isFree || this.spare.length === spareBlocksMax) continue;
      this.spare.push(block);
      if (block === this.block) this.block = emptyBytes;
    }
    if (!isFree) return;
    this.start = 0;
    this.at = 0;
  }

  private count(bytes: number): void {
    const filled = this.length === 0 && bytes > 0;
    this.length += bytes;
    if (filled) this.filled();
  }

  private seal(): void {
    if (this.at > this.start) this.pieces.push(this.block.subarray(this.start, this.at));
    this.start = this.at;
  }
}
