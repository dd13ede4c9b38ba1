/** Mutants of the consensus core. */
import type { Mutant } from "./mutant.ts";

type Core = Omit<Mutant, "judge" | "seedsMax"> & Partial<Pick<Mutant, "judge" | "seedsMax">>;

const promises: readonly Core[] = [
  {
    name: "answer-before-persist",
    what: "responses and vote requests are sent before the state they promise is durable",
    file: "src/store/raft/effects.ts",
    find: `raft.effects.push({ type: "send-after-persist", message });`,
    replace: `raft.effects.push({ type: "send", message });`,
  },
  {
    name: "leader-counts-undurable",
    what: "a leader counts itself for entries that are not yet durable locally",
    file: "src/store/raft/replication.ts",
    find: "member === raft.id ? persistence.durable :",
    replace: "member === raft.id ? log.lastIndex :",
    seedsMax: 2000,
  },
  {
    name: "forget-vote",
    what: "the vote is lost at every restart",
    file: "src/store/raft/raft.ts",
    find: "vote: hardState.vote,",
    replace: "vote: null,",
    seedsMax: 2000,
  },
  {
    name: "forget-term",
    what: "a restart resets the term to that of the last entry",
    file: "src/store/raft/raft.ts",
    find: "term: hardState.term,",
    replace: "term: log.lastTerm,",
  },
  {
    name: "truncation-not-persisted",
    what: "entries that replace a conflicting tail are treated as already durable",
    file: "src/store/raft/replication.ts",
    find: "  raft.persistence.truncate(from);\n",
    replace: "",
  },
];

const elections: readonly Core[] = [
  {
    name: "vote-for-shorter-log",
    what: "a member votes for a candidate with the same last term but a shorter log",
    file: "src/store/raft/log.ts",
    find: "(id.term === this.lastTerm && id.index >= this.lastIndex)",
    replace: "id.term === this.lastTerm",
  },
  {
    name: "vote-twice",
    what: "a member votes twice in a term that has no known leader",
    file: "src/store/raft/receive/request-vote.ts",
    find: "raft.vote === to || (raft.vote === null && raft.leader === null)",
    replace: "raft.vote === to || raft.leader === null",
  },
  {
    name: "joint-one-majority",
    what: "in a joint configuration, the incoming majority alone commits and confirms",
    file: "src/store/raft/quorum.ts",
    find: "return Math.min(incoming, majorityValue(configuration.votersOutgoing, reached));",
    replace: "return incoming;",
    seedsMax: 2000,
  },
  {
    name: "learner-counts",
    what: "learners count towards the quorum",
    file: "src/store/raft/quorum.ts",
    find: "const incoming = majorityValue(configuration.voters, reached);",
    replace: "const incoming = majorityValue([...configuration.voters, ...configuration.learners], reached);",
    seedsMax: 2000,
  },
  {
    name: "pre-vote-raises-term",
    what: "a pre-vote makes its receivers advance to the proposed term",
    file: "src/store/raft/receive/receive.ts",
    find: `  if (message.type === "pre-vote") return true;\n`,
    replace: "",
  },
  {
    name: "vote-against-fresh-leader",
    what: "a member grants a vote although it has recent contact with its leader",
    file: "src/store/raft/receive/receive.ts",
    find: "if (isVote && !isTransfer && isLeaderFresh(raft)) {",
    replace: "if (isVote && !isTransfer && isLeaderFresh(raft) && false) {",
  },
  {
    name: "no-check-quorum",
    what: "a leader that receives no responses does not step down",
    file: "src/store/raft/check-quorum.ts",
    find: "return Instant(heardAt + raft.limits.electionMs);",
    replace: "return Instant(heardAt + Number.POSITIVE_INFINITY);",
  },
];

const replication: readonly Core[] = [
  {
    name: "skip-log-matching",
    what: "a follower accepts an append without checking the previous entry's term",
    file: "src/store/raft/receive/append-entries.ts",
    find: "raft.log.matches({ index: previousIndex, term: previousTerm })",
    replace: "raft.log.termAt(previousIndex) !== null",
  },
  {
    name: "keep-conflicting-entries",
    what: "a follower keeps entries that conflict with the leader's and appends only later ones",
    file: "src/store/raft/receive/append-entries.ts",
    find: "entries.findIndex((entry) => !raft.log.matches(entry))",
    replace: "entries.findIndex((entry) => entry.index > raft.log.lastIndex)",
  },
  {
    name: "overtaken-append-cuts",
    what: "a delayed append truncates entries from a later one",
    file: "src/store/raft/receive/append-entries.ts",
    find: "entries.findIndex((entry) => !raft.log.matches(entry))",
    replace: "entries.length - 1",
  },
  {
    name: "heartbeat-commits-unmatched",
    what: "a heartbeat makes a follower commit beyond the index known to match the leader",
    file: "src/store/raft/receive/heartbeat.ts",
    find: "Math.min(message.commit, agreedTo(raft))",
    replace: "raft.log.lastIndex",
  },
  {
    name: "commit-old-term",
    what: "a leader commits entries of old terms by counting (paper, figure 8)",
    file: "src/store/raft/replication.ts",
    find: "reached <= raft.commit || log.termAt(Index(reached)) !== raft.term",
    replace: "reached <= raft.commit",
    seedsMax: 2000,
  },
  {
    name: "paused-for-ever",
    what: "a lost probe is never retried",
    file: "src/store/raft/progress.ts",
    find: "    this.#askedAt = now;\n    this.#probing = false;\n",
    replace: "    this.#askedAt = now;\n",
  },
  {
    name: "window-never-freed",
    what: "acknowledged appends still occupy the follower's window",
    file: "src/store/raft/progress.ts",
    find: `if (this.state === "replicate") this.#free(match);`,
    replace: `if (this.state === "replicate") void this.#free;`,
  },
  {
    name: "transfer-never-ends",
    what: "a leadership transfer to a failed target never times out",
    file: "src/store/raft/transfer.ts",
    find: "deadline: Instant(raft.now + raft.limits.electionMs)",
    replace: "deadline: Instant(Number.POSITIVE_INFINITY)",
  },
];

const reads: readonly Core[] = [
  {
    name: "stale-read",
    what: "a leader serves reads without confirming its leadership",
    file: "src/store/raft/read-index.ts",
    find: "if (isAlone(configurationOf(raft), raft.id)) {",
    replace: `if (isAlone(configurationOf(raft), raft.id) || raft.role === "leader") {`,
  },
  {
    name: "read-before-own-commit",
    what: "a new leader serves reads before an entry of its own term is committed",
    file: "src/store/raft/read-index.ts",
    find: "if (reads.waiting.length === 0 || raft.log.termAt(raft.commit) !== raft.term) return;",
    replace: "if (reads.waiting.length === 0) return;",
  },
  {
    name: "read-older-round",
    what: "any heartbeat response confirms the newest read round",
    file: "src/store/raft/receive/heartbeat-response.ts",
    find: "Math.max(progress.roundAnswered, message.round)",
    replace: "raft.reads.lastRound",
  },
];

const configurations: readonly Core[] = [
  {
    name: "configuration-survives-truncation",
    what: "a configuration stays in effect after its entry is replaced",
    file: "src/store/raft/replication.ts",
    find: "  raft.configurations.truncate(from);\n",
    replace: "",
    seedsMax: 1000,
  },
  {
    name: "two-changes-at-once",
    what: "a configuration change starts before the previous one is committed",
    file: "src/store/raft/proposal.ts",
    find: "const isSettled = raft.configurations.inForceSince <= raft.commit;",
    replace: "const isSettled = raft.commit >= 0;",
    seedsMax: 2000,
  },
  {
    name: "snapshot-newest-configuration",
    what: "a snapshot carries the current configuration instead of the one at its index",
    file: "src/store/raft/snapshot.ts",
    find: "configuration: raft.configurations.at(index)",
    replace: "configuration: raft.configurations.inForce",
  },
  {
    name: "proposals-vanish",
    what: "proposals without a leader are dropped silently",
    file: "src/store/raft/proposal.ts",
    find: `raft.effects.push({ type: "proposals-dropped", proposals: [...proposals], reason: "no-leader" });`,
    replace: "return;",
  },
];

const seedsMaxDefault = 500;

/** All of the core. */
export const raftMutants: readonly Mutant[] = [
  ...promises,
  ...elections,
  ...replication,
  ...reads,
  ...configurations,
].map((mutant) => ({ judge: "core", seedsMax: seedsMaxDefault, ...mutant }));
