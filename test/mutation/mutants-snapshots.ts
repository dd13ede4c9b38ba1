/** Mutants of log trimming, streamed snapshots and the rebuild from the log. */
import { detectedBy, type Mutant } from "./mutant.ts";

export const snapshotMutants: readonly Mutant[] = [
  {
    name: "trimmed-term-wrong",
    what: "a snapshot at a trimmed entry carries the term of the oldest trimmed entry",
    file: "src/store/raft/log.ts",
    find: "if (terms[i]!.index <= index) return terms[i]!.term;",
    replace: "if (terms[i]!.index <= index) return terms[index < this.#base.index ? 0 : i]!.term;",
    ...detectedBy(
      "test/unit/store/server/replication/log-trimming.test.ts",
      "a snapshot can stand at a trimmed entry",
    ),
  },
  {
    name: "rebuild-ends-early",
    what: "a rebuild applies only the first batch of the retained log",
    file: "src/store/storage/wal/recovery.ts",
    find: "if (entries.at(-1)?.index === end.index) return;",
    replace: "if (entries.length > 0) return;",
    ...detectedBy("test/unit/store/storage/wal/base.test.ts", "a start begins at the newest snapshot"),
  },
];
