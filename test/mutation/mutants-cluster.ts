/** Mutants of what whole agents do around the core: the shell, the state machine, storage, leases, watches, units, subnets. */
import type { Mutant } from "./mutant.ts";

type OfAgent = Omit<Mutant, "judge" | "seedsMax"> & Partial<Pick<Mutant, "judge" | "seedsMax">>;

const shell: readonly OfAgent[] = [
  {
    name: "persisted-too-early",
    what: "the shell tells raft that a write is durable when it begins",
    file: "src/server/replication/raft-shell.ts",
    find: "    this.#writing = batch;\n",
    replace: "    this.#writing = batch;\n    this.#persisted(batch);\n",
  },
  {
    name: "read-before-applied",
    what: "a read is served when its round is confirmed, before its index is applied",
    file: "src/server/replication/read-rounds.ts",
    find: "if (group.index > applied) waiting.push(group);",
    replace: "if (group.index < 0) waiting.push(group);",
  },
  {
    name: "read-without-barrier",
    what: "every read is answered from what this member has, as if it were serializable",
    file: "src/server/kv/member.ts",
    find: "return !serializable || isJoining() ? this.barrier",
    replace: "return isJoining() ? this.barrier",
  },
  {
    name: "proposed-again",
    what: "a change of leader makes a member propose again what was appended already",
    file: "src/server/replication/pending.ts",
    find: "this.#attemptedUpTo(term - 1)",
    replace: "this.#attemptedUpTo(term)",
  },
];

const storage: readonly OfAgent[] = [
  {
    name: "index-before-data",
    what: "the applied index is written in a batch of its own, in front of the data",
    file: "src/server/replication/state-machine.ts",
    find: "this.#storage.write(writes, Index(last.index));",
    replace:
      "this.#storage.write([], Index(last.index));\n    this.#storage.write(writes, Index(last.index));",
  },
  {
    name: "log-cut-before-flush",
    what: "the log is cut at an index that the database has not on its disk yet",
    file: "src/server/replication/log-compaction.ts",
    find: "const index = await this.#storage.current.flush();",
    replace: "const index = this.#storage.current.appliedIndex;",
  },
  {
    name: "snapshot-half-loaded",
    what: "a received snapshot is installed over the old state in memory",
    file: "src/server/snapshot/snapshot-transfer.ts",
    find: "      store.reset();\n",
    replace: "",
  },
  {
    name: "snapshot-not-recorded",
    what: "the log is not told of an installed snapshot",
    file: "src/server/snapshot/snapshot-transfer.ts",
    find: "      await log.recordSnapshot(meta);\n",
    replace: "",
  },
  {
    name: "tail-not-replaced",
    what: "at a start, entries of the log that were replaced come back beside their successors",
    file: "src/storage/wal/replay.ts",
    find: "this.#entries.length = Math.max(0, position);",
    replace: "void position;",
  },
];

const store: readonly OfAgent[] = [
  {
    name: "compaction-drops-newest",
    what: "compaction removes the newest version of a key with it",
    file: "src/store/mvcc/generation.ts",
    find: "for (let i = 0; i < first; i += markSize) drop(marks[i]!, marks[i + 1]!, marks[i + 2]!);",
    replace: "for (let i = 0; i <= first; i += markSize) drop(marks[i]!, marks[i + 1]!, marks[i + 2]!);",
  },
  {
    name: "compare-gone-key",
    what: "a txn's condition on the revision of a key holds when the key is gone",
    file: "src/store/mvcc/compare.ts",
    find: "order(live?.main ?? 0, compare.mod_revision ?? 0)",
    replace: "live === null ? 0 : order(live.main, compare.mod_revision ?? 0)",
  },
  {
    name: "read-half-revision",
    what: "readers see a wide entry while it is being applied",
    file: "src/store/mvcc/keyspace.ts",
    find: "    this.events.hide();\n",
    replace: "    this.events.hide();\n    this.revision += 1;\n",
  },
  {
    name: "watch-half-revision",
    what: "a watcher gets one change of a revision only",
    file: "src/store/watch/offer.ts",
    find: "const batch = (this.#matched.get(group) ?? this.#start).with(event);",
    replace: "const batch = this.#start.with(event);",
  },
  {
    name: "watch-gap-at-hand-over",
    what: "a watcher that begins with the newest revision is taken for one that has seen it",
    file: "src/store/watch/hub.ts",
    find: "if (watcher.next > (this.#offer?.main ?? this.#cursor)) this.#sync(stream, watcher);",
    replace: "if (watcher.next >= (this.#offer?.main ?? this.#cursor)) this.#sync(stream, watcher);",
  },
  {
    name: "watch-gap-at-snapshot",
    what: "watchers are not shown what an installed snapshot brought",
    file: "src/store/watch/hub.ts",
    find: "if (!watcher.lagging) this.#fallBehind(stream, watcher, this.#cursor + 1);",
    replace: "if (!watcher.lagging) this.#fallBehind(stream, watcher, this.revision + 1);",
  },
];

const v2: readonly OfAgent[] = [
  {
    name: "v2-late-taken-for-live",
    what: "a v2 watcher that asks for the past is shown only what comes",
    file: "src/store/v2/watches.ts",
    find: "if (watcher.next < this.#cursor) {",
    replace: "if (watcher.next < 0) {",
  },
];

const leases: readonly OfAgent[] = [
  {
    name: "expire-unconfirmed",
    what: "a leader that stood still revokes what ended meanwhile, without asking whether it still leads",
    file: "src/server/lease/lease-expiry.ts",
    find: "        await this.#confirmLeadership();\n",
    replace: "",
    also: {
      file: "src/server/replication/state-machine.ts",
      find: "if (byClock && command.request.term !== entry.term) {",
      replace: "if (byClock && command.request.term > entry.term) {",
    },
  },
  {
    name: "expire-too-early",
    what: "a new leader lets leases run on as if they had been renewed long ago",
    file: "src/store/lease/lease-clock.ts",
    find: "const leftMs = shortened ? lease.remainingMs : lease.ttlSeconds * 1000;",
    replace: "const leftMs = shortened ? lease.remainingMs : lease.ttlSeconds * 250;",
  },
  {
    name: "renewed-after-expiry",
    what: "a lease is renewed although its expiry is in the log already",
    file: "src/store/lease/lease-clock.ts",
    find: "if (running.expired || running.deadline <= arrived) return null;",
    replace: "if (running.deadline <= arrived && arrived < 0) return null;",
  },
];

const units: readonly OfAgent[] = [
  {
    name: "subnet-without-compare",
    what: "a subnet is taken without asking whether it is free",
    file: "src/network/shell/lease-store.ts",
    find: '...(type === "create" ? this.#unleased(name, removes?.name) : [this.#unchanged(effect)]),',
    replace: '...(type === "create" ? [] : [this.#unchanged(effect)]),',
  },
  {
    name: "given-up-too-early",
    what: "the engine gives a silent machine up before its fence has stopped the units there",
    file: "src/units/core/machine-table.ts",
    find: "Math.max(known.receivedAt, this.#since) + this.#ttlOf(known)",
    replace: "Math.max(known.receivedAt, this.#since) + this.#ttlOf(known) / 2",
  },
  {
    name: "new-engine-impatient",
    what: "a new engine takes machines that have not reported to it yet for gone",
    file: "src/units/core/machine-table.ts",
    find: `if (!known) return now >= this.#since + this.#ttlMs ? "gone" : "suspect";`,
    replace: `if (!known) return "gone";`,
  },
  {
    name: "fence-too-late",
    what: "a machine that is out of touch stops its units after the engine has given them away",
    file: "src/units/shell/machine-loop.ts",
    find: "until: Instant(sentAt + fenceMs(ttlMs))",
    replace: "until: Instant(sentAt + 10 * fenceMs(ttlMs))",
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
