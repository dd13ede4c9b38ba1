import { setImmediate as nextTurn } from "node:timers/promises";
import { test } from "tap";
import { CompactionHashes } from "../../../../../src/store/server/maintenance/compaction-hashes.ts";

function hashesOf() {
  const running = [];
  const hashKv = (revision) => {
    const { promise, resolve, reject } = Promise.withResolvers();
    running.push({ finish: () => resolve({ hash: revision }), fail: () => reject(new Error("stopped")) });
    return promise;
  };
  return { running, hashes: new CompactionHashes({ hashKv }) };
}

test("the last ten are kept, except one that was interrupted", async (t) => {
  const { running, hashes } = hashesOf();
  for (let revision = 1; revision <= 11; revision++) {
    hashes.compacted(revision, revision - 1);
    running.pop()[revision === 5 ? "fail" : "finish"]();
    await nextTurn();
  }
  t.strictSame(await Promise.all([1, 2, 5, 11].map((revision) => hashes.at(revision))), [
    null,
    { hash: 2 },
    null,
    { hash: 11 },
  ]);
});

test("compactions that come faster than their hashes cannot pin history for ever", async (t) => {
  const { running, hashes } = hashesOf();
  for (let revision = 1; revision <= 4; revision++) hashes.compacted(revision, revision - 1);
  for (let revision = 5; running.length > 0; revision++) {
    hashes.compacted(revision, revision - 1);
    t.equal(await hashes.at(revision), null);
    running.shift().finish();
    await nextTurn();
  }
  hashes.compacted(20, 8);
  t.equal(running.length, 1, "hashing resumes once nothing is pinned");
});
