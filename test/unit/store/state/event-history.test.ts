import { test } from "tap";
import type { Keyspace } from "../../../../src/store/state/mvcc/keyspace.ts";
import { type Change, Deletion } from "../../../../src/store/state/mvcc/record.ts";
import { EventHistory } from "../../../../src/store/state/watch/event-history.ts";

test("a revision of very many deletions is looked at in part, and none of their key-values is made", async (t) => {
  let [looked, made] = [0, 0];
  const counted: Change = {
    get name() {
      looked++;
      return "a-name-of-some-length";
    },
    get kv() {
      made++;
      return new Deletion(this.name, 2, 0, null).kv;
    },
    deleted: true,
    index: 0,
    mark: null,
  };
  const changes = new Array<Change>(100_000).fill(counted);
  const history = new EventHistory({ keyspace: { remembered: () => changes } as unknown as Keyspace });
  t.equal(history.begin(2).changes, changes);
  t.equal(made, 0);
  t.ok(looked < changes.length / 2, `${looked} looked at`);
  t.same(history.begin(2).event(7, false).event.kv?.mod_revision, 2, "who wants an event gets it");
});
