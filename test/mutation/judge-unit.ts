/** The checker for mutants that unit tests detect. It runs the files below as seed 1, and names each test that fails. */
import root from "tap";

// prove.ts has the time limit. tap's own would delete the directories of running tests.
root.setTimeout(0);
root.on("subtestEnd", (test) => {
  if (!test.passing()) console.error(`\nseed 1: ${test.name}`);
});
await import("../unit/server/replication/log-trimming.test.ts");
await import("../unit/storage/snapshot/crash.test.ts");
await import("../unit/storage/wal/base.test.ts");
