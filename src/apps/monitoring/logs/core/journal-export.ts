/**
 * Parses `journalctl --output export` (https://systemd.io/JOURNAL_EXPORT_FORMATS/), which journalctl writes in half the time of JSON.
 * A field is `NAME=text\n`, or `NAME\n`, a 64-bit length, that many bytes and `\n`. An empty line ends an entry.
 */
import { type JournalFields, journalFields } from "./journal-entry.ts";

/** A larger entry is left out. journald splits the output of a unit at 48 KiB. */
export const entryBytesMax = 1024 * 1024;
const lengthBytes = 8;
const wanted = new Map([...journalFields, "__REALTIME_TIMESTAMP"].map((name) => [name, name]));

export class ExportParser {
  /** The start of an incomplete field. */
  #rest: Buffer = Buffer.alloc(0);
  #fields: Record<string, string | string[]> = {};
  #entryBytes = 0;
  /** Inside a field that is too large: the bytes to discard, before the rest of that line. */
  #discard: number | null = null;

  /** Returns the entries that the chunk completes. As in JSON, a repeated field is an array. */
  push(chunk: Buffer): JournalFields[] {
    const bytes = Buffer.concat([this.#rest, this.#afterDiscarded(chunk)]);
    // A string is faster to search. Values are copied from the bytes, so that a kept line does not keep the whole chunk alive.
    const text = bytes.toString("latin1");
    const entries: JournalFields[] = [];
    let at = 0;
    for (let newline = text.indexOf("\n"); newline !== -1; newline = text.indexOf("\n", at)) {
      if (newline === at) {
        if (this.#entryBytes <= entryBytesMax) entries.push(this.#fields);
        this.#fields = {};
        this.#entryBytes = 0;
        at++;
        continue;
      }
      const equals = text.indexOf("=", at);
      const isText = equals !== -1 && equals < newline;
      const start = isText ? equals + 1 : newline + 1 + lengthBytes;
      if (start > text.length) break;
      const end = isText ? newline : start + Number(bytes.readBigUInt64LE(newline + 1));
      if (end >= text.length) {
        if (end - at > entryBytesMax) this.#discard = end - text.length;
        break;
      }
      this.#entryBytes += end - at;
      const name = wanted.get(text.slice(at, isText ? equals : newline));
      if (name && this.#entryBytes <= entryBytesMax) this.#add(name, bytes.toString("utf8", start, end));
      at = end + 1;
    }
    if (text.length - at > entryBytesMax) this.#discard ??= 0;
    if (this.#discard !== null) this.#entryBytes = Number.POSITIVE_INFINITY;
    this.#rest = bytes.subarray(this.#discard === null ? at : bytes.length);
    return entries;
  }

  #add(name: string, value: string): void {
    const earlier = this.#fields[name];
    this.#fields[name] = earlier === undefined ? value : [earlier, value].flat();
  }

  #afterDiscarded(chunk: Buffer): Buffer {
    if (this.#discard === null) return chunk;
    const newline = chunk.indexOf("\n", this.#discard);
    this.#discard = newline === -1 ? Math.max(0, this.#discard - chunk.length) : null;
    return chunk.subarray(newline === -1 ? chunk.length : newline + 1);
  }
}
