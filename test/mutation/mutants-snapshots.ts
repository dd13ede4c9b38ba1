/** Mutants of log trimming, streamed snapshots and the rebuild from the log. */
import type { Mutant } from "./mutant.ts";

const edits: readonly Omit<Mutant, "judge" | "seedsMax">[] = [
  {
    name: "trimmed-term-wrong",
    what: "a snapshot at a trimmed entry carries the term of the oldest trimmed entry",
    file: "src/raft/log.ts",
    find: "if (terms[i]!.index <= index) return terms[i]!.term;",
    replace: "if (terms[i]!.index <= index) return terms[index < this.#base.index ? 0 : i]!.term;",
  },
  {
    name: "rebuild-ends-early",
    what: "a rebuild applies only the first batch of the retained log",
    file: "src/storage/wal/recovery.ts",
    find: "if (entries.at(-1)?.index === end.index) return;",
    replace: "if (entries.length > 0) return;",
  },
];

export const snapshotMutants: readonly Mutant[] = edits.map((edit) => ({
  ...edit,
  judge: "unit",
  seedsMax: 1,
}));
