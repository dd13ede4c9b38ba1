import fc from "fast-check";
import { test } from "tap";
import { entriesBytesMax, revisionEntry } from "../../../../../src/store/state/etcd-file/revision-entry.ts";
import type { HistorySize } from "../../../../../src/store/state/mvcc/compaction.ts";
import type { Store } from "../../../../../src/store/state/store.ts";
import { Table } from "../../../../../src/store/state/tables.ts";
import {
  CompactionRequest,
  DeleteRangeRequest,
  PutRequest,
} from "../../../../../src/store/state/wire/messages.ts";
import { StoreWorld } from "../../../../support/store-world.ts";

const step = fc.oneof(
  fc.record({ put: fc.nat({ max: 9 }), bytes: fc.nat({ max: 300 }) }),
  fc.record({ del: fc.nat({ max: 9 }) }),
  fc.constant("compact" as const),
  fc.constant("pump" as const),
);

/** What the entries of history would take in etcd's file. */
function actualBytes(world: StoreWorld): number {
  let bytes = 0;
  for (const [key, row] of world.records.rows()) {
    if (key[0] !== Table.revision) continue;
    bytes += revisionEntry(key, row).reduce((sum, part) => sum + part.length, 0);
  }
  return bytes;
}

function less({ made }: Store["history"], deleted: HistorySize): HistorySize {
  return { rows: made.rows - deleted.rows, bytes: made.bytes - deleted.bytes };
}

test("law: history takes no more than is said, also while a compaction is under way", async () => {
  fc.assert(
    fc.property(fc.array(step, { maxLength: 60 }), fc.nat({ max: 3 }), (steps, lag) => {
      const world = new StoreWorld();
      const deleted = [world.store.history.deleted];
      return steps.every((step) => {
        if (step === "pump") world.pump(2);
        else if (step === "compact") {
          world.apply("compact", CompactionRequest.create({ revision: world.store.revision }));
        } else if ("put" in step) {
          const [key, value] = [Buffer.from(`k${step.put}`), Buffer.alloc(step.bytes)];
          world.done("put", PutRequest.create({ key, value }));
        } else world.done("delete-range", DeleteRangeRequest.create({ key: Buffer.from(`k${step.del}`) }));
        world.flush();
        deleted.push(world.store.history.deleted);
        const size = less(world.store.history, deleted.at(-1 - lag) ?? deleted[0]!);
        return actualBytes(world) <= entriesBytesMax(size, world.store.revision);
      });
    }),
  );
});
