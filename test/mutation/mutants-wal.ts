/** Mutants of the write-ahead log. */
import type { Mutant } from "./mutant.ts";

type OfLog = Omit<Mutant, "judge" | "seedsMax"> & Partial<Pick<Mutant, "judge" | "seedsMax">>;

const writing: readonly OfLog[] = [
  {
    name: "acknowledge-before-sync",
    what: "a write is acknowledged before it is on disk",
    file: "src/store/storage/wal/segment-writer.ts",
    find: "written = await this.#file.write(bytes, this.#offset);",
    replace: "written = (this.#file.write(bytes, this.#offset).catch(() => {}), bytes.length);",
  },
  {
    name: "blocking-write-unchecked",
    what: "a partial write on the event loop's thread is acknowledged",
    file: "src/store/storage/wal/segment-writer.ts",
    find: "written = await this.#file.writeBlocking(bytes, this.#offset);",
    replace: "written = (await this.#file.writeBlocking(bytes, this.#offset), bytes.length);",
  },
  {
    name: "short-write-accepted",
    what: "a partial write is acknowledged",
    file: "src/store/storage/wal/segment-writer.ts",
    find: `if (written !== bytes.length) throw writeFailed(this.path, shortWrite());`,
    replace: "",
  },
  {
    name: "write-after-failure",
    what: "the log keeps writing after a failed write",
    file: "src/store/storage/wal/wal.ts",
    find: "      if (this.#failure !== null) throw this.#failure;\n",
    replace: "",
  },
  {
    name: "hard-state-not-written",
    what: "term and vote are kept in memory until the next segment begins",
    file: "src/store/storage/wal/wal.ts",
    find: "      this.#hardStateDirty = true;\n",
    replace: "",
  },
];

const rotating: readonly OfLog[] = [
  {
    name: "tail-lost-at-rotation",
    what: "the batch that fills a segment is acknowledged and never written",
    file: "src/store/storage/wal/wal.ts",
    find: "if (!this.#segment.fits(needed)) await this.#rotate(needed);",
    replace: "if (!this.#segment.fits(needed)) return this.#rotate(needed);",
  },
  {
    name: "vote-lost-at-rotation",
    what: "a new segment begins without the vote",
    file: "src/store/storage/wal/wal.ts",
    find: "headOf(name, this.#metadata, this.#hardState, this.#snapshot)",
    replace: "headOf(name, this.#metadata, { ...this.#hardState, vote: null }, this.#snapshot)",
  },
  {
    name: "segment-name-not-synced",
    what: "the directory is not synced after a segment is renamed",
    file: "src/store/storage/wal/segment-writer.ts",
    find: "    await files.syncDirectory(segment.directory);\n",
    replace: "",
  },
  {
    name: "segment-head-not-synced",
    what: "a segment is renamed before its initial records are synced",
    file: "src/store/storage/wal/segment-writer.ts",
    find: "files.openDurable(segment.temporary)",
    replace: "await files.openToFill(segment.temporary)",
  },
  {
    name: "sealed-too-early",
    what: "the old segment is sealed before the next one is renamed into place",
    file: "src/store/storage/wal/wal.ts",
    find: "    await nameSegment(this.#files, { directory: this.#directory, temporary, name, head }, this.#withSpace);\n    await this.#withSpace(() => old.write(seal));\n",
    replace:
      "    await old.write(seal);\n    await nameSegment(this.#files, { directory: this.#directory, temporary, name, head });\n",
  },
  {
    name: "segment-released-too-early",
    what: "a segment is deleted while its last entry is still needed",
    file: "src/store/storage/wal/wal.ts",
    find: "next.firstIndex - 1 > behind",
    replace: "next.firstIndex - 2 > behind",
  },
  {
    name: "released-before-recorded",
    what: "segments are deleted while the snapshot record that covers them is still being written",
    file: "src/store/storage/wal/wal.ts",
    find: "    const lists = meta.configuration;\n",
    replace: "    void this.#release(meta.index).catch(() => {});\n    const lists = meta.configuration;\n",
  },
];

const recovering: readonly OfLog[] = [
  {
    name: "repair-cuts-too-much",
    what: "repairing a torn tail also truncates the preceding complete write",
    file: "src/store/storage/wal/recovery.ts",
    find: "from: end.offset, to: ",
    replace: "from: end.lastWrite, to: ",
  },
  {
    name: "torn-end-left",
    what: "a torn tail is partly overwritten instead of truncated",
    file: "src/store/storage/wal/recovery.ts",
    find: "const repaired = end.damage === null ? null : await repair(",
    replace: "const repaired = end.damage === null || end.offset >= 0 ? null : await repair(",
  },
  {
    name: "recovered-not-confirmed",
    what: "recovered records count as durable although they may be only in the page cache",
    file: "src/store/storage/wal/wal.ts",
    find: "    await confirm(files, directory, recovered.lastWrites);\n",
    replace: "",
  },
];

/** All of the log. */
export const walMutants: readonly Mutant[] = [...writing, ...rotating, ...recovering].map((mutant) => ({
  judge: "wal",
  seedsMax: 200,
  ...mutant,
}));
