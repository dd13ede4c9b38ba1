/** Mutants of what whole agents do around the core: the shell, the state machine, storage, leases, watches, units, subnets. */
import type { Mutant } from "./mutant.ts";

type OfAgent = Omit<Mutant, "judge" | "seedsMax"> & Partial<Pick<Mutant, "judge" | "seedsMax">>;

const shell: readonly OfAgent[] = [
  {
    name: "persisted-too-early",
    what: "the shell reports a write as durable when it starts",
    file: "src/store/server/replication/raft-shell.ts",
    find: "    this.#writing = batch;\n",
    replace: "    this.#writing = batch;\n    this.#persisted(batch);\n",
  },
  {
    name: "read-before-applied",
    what: "a read is served when its round is confirmed, before its index is applied",
    file: "src/store/server/replication/read-rounds.ts",
    find: "if (group.index > applied) waiting.push(group);",
    replace: "if (group.index < 0) waiting.push(group);",
  },
  {
    name: "read-without-barrier",
    fraction: 0.2,
    what: "every read is served from local state, as if it were serializable",
    file: "src/store/server/kv/client-reads.ts",
    find: "return !serializable || isJoining();",
    replace: "return isJoining();",
  },
  {
    name: "proposed-again",
    fraction: 0.3,
    what: "after a leader change, a member proposes entries that were already appended",
    file: "src/store/server/replication/pending.ts",
    find: "this.attemptedUpTo(term - 1)",
    replace: "this.attemptedUpTo(term)",
  },
];

const storage: readonly OfAgent[] = [
  {
    name: "index-before-data",
    what: "the applied index is written in a separate batch, before the data",
    file: "src/store/server/replication/state-machine.ts",
    find: "this.#storage.write(writes, Index(entries.firstIndex + taken - 1));",
    replace:
      "this.#storage.write([], Index(entries.firstIndex + taken - 1));\n    this.#storage.write(writes, Index(entries.firstIndex + taken - 1));",
  },
  {
    name: "log-cut-before-flush",
    what: "the log is compacted to an index that the database has not flushed",
    file: "src/store/server/replication/log-compaction.ts",
    find: "const index = await this.#storage.current.flush();",
    replace: "const index = this.#storage.current.appliedIndex;",
  },
  {
    name: "snapshot-half-loaded",
    what: "a received snapshot is installed over the old state in memory",
    file: "src/store/server/snapshot/snapshot-transfer.ts",
    find: "      store.reset();\n",
    replace: "",
  },
  {
    name: "snapshot-not-recorded",
    what: "an installed snapshot is not recorded in the log",
    file: "src/store/server/snapshot/snapshot-transfer.ts",
    find: "      await log.recordSnapshot(meta);\n",
    replace: "",
  },
  {
    name: "tail-not-replaced",
    what: "at startup, replaced log entries reappear next to their replacements",
    file: "src/store/storage/wal/replay.ts",
    find: "if (entry.index < next)",
    replace: "if (entry.index < 0)",
  },
];

const store: readonly OfAgent[] = [
  {
    name: "compaction-drops-newest",
    what: "compaction also removes the newest version of a key",
    file: "src/store/state/mvcc/generation.ts",
    find: "for (let i = 0; i < first; i += markSize) drop(marks[i]!, marks[i + 1]!, marks[i + 2]!);",
    replace: "for (let i = 0; i <= first; i += markSize) drop(marks[i]!, marks[i + 1]!, marks[i + 2]!);",
  },
  {
    name: "compare-gone-key",
    fraction: 0.2,
    what: "a transaction's revision comparison succeeds for a deleted key",
    file: "src/store/state/mvcc/compare.ts",
    find: "order(live?.main ?? 0, compare.mod_revision ?? 0)",
    replace: "live === null ? 0 : order(live.main, compare.mod_revision ?? 0)",
  },
  {
    name: "read-half-revision",
    what: "readers see a multi-key entry while it is being applied",
    file: "src/store/state/mvcc/keyspace.ts",
    find: "    this.events.hide();\n",
    replace: "    this.events.hide();\n    this.revision += 1;\n",
  },
  {
    name: "watch-half-revision",
    fraction: 0.2,
    what: "a watcher receives only one change of a revision",
    file: "src/store/state/watch/offer.ts",
    find: "const batch = (this.matched.get(group) ?? this.start).with(event);",
    replace: "const batch = this.start.with(event);",
  },
  {
    name: "watch-gap-at-hand-over",
    what: "a watcher that starts at the newest revision is treated as having received it",
    file: "src/store/state/watch/hub.ts",
    find: "if (watcher.next > (this.#offer?.last ?? this.#cursor)) this.#sync(stream, watcher);",
    replace: "if (watcher.next >= (this.#offer?.last ?? this.#cursor)) this.#sync(stream, watcher);",
  },
  {
    name: "watch-gap-at-snapshot",
    what: "watchers miss the changes in an installed snapshot",
    file: "src/store/state/watch/hub.ts",
    find: "if (!watcher.lagging) this.#fallBehind(stream, watcher, this.#cursor + 1);",
    replace: "if (!watcher.lagging) this.#fallBehind(stream, watcher, this.revision + 1);",
  },
];

const v2: readonly OfAgent[] = [
  {
    name: "v2-late-taken-for-live",
    what: "a v2 watcher with a past index receives only new events",
    file: "src/store/state/v2/watches.ts",
    find: "if (watcher.next < this.#cursor) {",
    replace: "if (watcher.next < 0) {",
  },
];

const leases: readonly OfAgent[] = [
  {
    name: "expire-unconfirmed",
    what: "a stalled leader revokes expired leases without confirming its leadership",
    file: "src/store/server/lease/lease-expiry.ts",
    find: "        await this.#confirmLeadership();\n",
    replace: "",
    also: {
      file: "src/store/server/replication/state-machine.ts",
      find: "if (byClock && command.request.term !== entry.term) {",
      replace: "if (byClock && command.request.term > entry.term) {",
    },
  },
  {
    name: "expire-too-early",
    fraction: 0.3,
    what: "a new leader treats leases as if they were last renewed long ago",
    file: "src/store/state/lease/lease-clock.ts",
    find: "const leftMs = shortened ? lease.remainingMs : lease.ttlSeconds * 1000;",
    replace: "const leftMs = shortened ? lease.remainingMs : lease.ttlSeconds * 250;",
  },
  {
    name: "renewed-after-expiry",
    what: "a lease is renewed although its expiry is already in the log",
    file: "src/store/state/lease/lease-clock.ts",
    find: "if (running.expired || running.deadline <= arrived) return null;",
    replace: "if (running.deadline <= arrived && arrived < 0) return null;",
  },
];

const units: readonly OfAgent[] = [
  {
    name: "subnet-without-compare",
    what: "a subnet is leased without checking that it is free",
    file: "src/network/shell/lease-store.ts",
    find: '...(type === "create" ? this.#unleased(name, removes?.name) : [this.#unchanged(effect)]),',
    replace: '...(type === "create" ? [] : [this.#unchanged(effect)]),',
  },
  {
    name: "given-up-too-early",
    what: "the engine reassigns a silent machine's units before its fence has stopped them",
    file: "src/units/core/machine-table.ts",
    find: "Math.max(known.receivedAt, this.#since) + this.#ttlOf(known)",
    replace: "Math.max(known.receivedAt, this.#since) + this.#ttlOf(known) / 2",
  },
  {
    name: "new-engine-impatient",
    what: "a new engine treats machines that have not reported yet as gone",
    file: "src/units/core/machine-table.ts",
    find: `if (!known) return now >= this.#since + this.#ttlMs ? "gone" : "suspect";`,
    replace: `if (!known) return "gone";`,
  },
  {
    name: "fence-too-late",
    what: "a partitioned machine stops its units after the engine has reassigned them",
    file: "src/units/shell/machine-loop.ts",
    find: "until = Instant(sentAt + fenceMs(ttlMs))",
    replace: "until = Instant(sentAt + 10 * fenceMs(ttlMs))",
  },
];

/** All of them. */
export const clusterMutants: readonly Mutant[] = [
  ...shell,
  ...storage,
  ...store,
  ...v2,
  ...leases,
  ...units,
].map((mutant) => ({ judge: "cluster", seedsMax: 100, ...mutant }));
