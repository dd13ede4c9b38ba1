/** Mutants of the database's value files. */
import type { Mutant } from "./mutant.ts";

const writer = "src/store/storage/level/batch-writer.ts";
const appender = "src/store/storage/level/values/appender.ts";

const edits: readonly Omit<Mutant, "judge" | "seedsMax">[] = [
  {
    name: "pointer-before-value-sync",
    what: "a pointer is written before its value file is synced",
    file: writer,
    find: "await this.#appender.sync();\n    await this.#write({ sync: true });",
    replace: "await this.#write({ sync: true });\n    await this.#appender.sync();",
  },
  {
    name: "value-file-removed-early",
    what: "a value file is removed before the batch that drops it is durable",
    file: writer,
    find: "    await this.#write({ sync: true });",
    replace: "    await this.retired.retire(dropped);\n    await this.#write({ sync: true });",
  },
  {
    name: "dead-value-moved",
    what: "a record is moved although its key points to a newer one",
    file: writer,
    find: "if (pointer.file !== file || pointer.offset !== offset) return;",
    replace: "",
  },
  {
    name: "deleted-value-moved",
    what: "a record is moved although the same batch deletes its row",
    file: writer,
    find: "if (own !== undefined) return own;",
    replace: "if (own) return own;",
  },
  {
    name: "value-file-name-not-synced",
    what: "the directory is not synced after a value file is created",
    file: appender,
    find: "this.#hasNewFile = true;",
    replace: "",
  },
  {
    name: "full-value-file-not-synced",
    what: "a value file that fills up within a batch is closed without a sync",
    file: appender,
    find: "(isSynced ? Promise.resolve() : file.datasync())",
    replace: "Promise.resolve()",
  },
  {
    name: "pinned-value-file-removed",
    what: "a value file is removed while a snapshot still reads it",
    file: "src/store/storage/level/values/retired-files.ts",
    find: "if (pins.size > 0) continue;",
    replace: "",
  },
];

export const valueMutants: readonly Mutant[] = edits.map((edit) => ({
  ...edit,
  judge: "values",
  seedsMax: 20,
}));
