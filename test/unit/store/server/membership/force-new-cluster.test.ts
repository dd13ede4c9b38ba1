/** `--force-new-cluster`: what is put behind the log (src/store/server/membership/force-new-cluster.ts). */
import { existsSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "tap";
import { ClusterId, Index, MemberId, Term } from "../../../../../src/base/ids.ts";
import { silent } from "../../../../../src/base/ports.ts";
import { systemClock } from "../../../../../src/host/clock.ts";
import {
  decodeConfiguration,
  encodeConfiguration,
  votersOnly,
} from "../../../../../src/store/raft/configuration.ts";
import { Entries } from "../../../../../src/store/raft/entries.ts";
import type { Entry } from "../../../../../src/store/raft/entry.ts";
import {
  type ForceModules,
  forceNewCluster,
  planForce,
} from "../../../../../src/store/server/membership/force-new-cluster.ts";
import { identifySelf } from "../../../../../src/store/server/membership/identify.ts";
import { commandOf } from "../../../../../src/store/server/replication/state-machine.ts";
import type { RecoveredLog } from "../../../../../src/store/server/server-parts.ts";
import { decodeCommand, encodeCommand, encodeRequest } from "../../../../../src/store/state/command.ts";
import { Store } from "../../../../../src/store/state/store.ts";
import { Member } from "../../../../../src/store/state/wire/messages.ts";
import { MemoryRecords } from "../../../../support/memory-records.ts";

const id = (n: number): MemberId => MemberId(BigInt(n));
const member = (n: number, isLearner = false): Member =>
  Member.create({ ID: BigInt(n), name: `m${n}`, peerURLs: [`http://h${n}:1`], isLearner });

const empty = (index: number, term: number): Entry => ({
  type: "empty",
  index: Index(index),
  term: Term(term),
  data: new Uint8Array(0),
});

/** A change of membership in the log: who is in after it. */
function change(index: number, term: number, voters: number[], members: Member[]): Entry {
  const body = encodeRequest("member-change", { member: members.at(-1), members, removed: 0n });
  const command = encodeCommand({ kind: "member-change", requestId: 7n, wallMs: 0 }, body);
  return {
    type: "configuration",
    index: Index(index),
    term: Term(term),
    data: encodeConfiguration(votersOnly(voters.map(id)), command),
  };
}

/** The log behind a snapshot at `from`; committed up to `commit` as far as the member knows. */
function log(from: number, commit: number, entries: Entry[]): RecoveredLog {
  return {
    hardState: { term: Term(5), vote: id(2), commit: Index(commit) },
    snapshot: { index: Index(from), term: Term(1), configuration: votersOnly([1, 2, 3].map(id)) },
    entries: Entries.of(entries),
  };
}

const standing = { self: id(1), first: votersOnly([1, 2, 3].map(id)), applied: Index(2), wallMs: 1000 };

/** What each entry says: who votes, who is in, who goes. */
function told(entries: readonly Entry[]): string[] {
  return entries.map((entry) => {
    const command = decodeCommand(commandOf(entry)!);
    if (command.kind !== "member-change") throw new Error("no change of membership");
    const { members, removed } = command.request;
    const list = members.map(({ ID, isLearner }) => `${ID}${isLearner ? "?" : ""}`);
    return `${entry.index}@${entry.term} votes ${decodeConfiguration(entry.data)!.voters} in ${list} removed ${removed}`;
  });
}

test("the others go one by one, in a term of its own, behind all of the log", async (t) => {
  const table = [member(1), member(2), member(3)];
  const { others, hardState, entries } = planForce(
    { ...standing, table },
    log(2, 3, [empty(3, 4), empty(4, 5)]),
  );
  t.strictSame(
    others.map((each) => each.ID),
    [2n, 3n],
  );
  t.strictSame(told(entries), ["5@6 votes 1 in 1,3 removed 2", "6@6 votes 1 in 1 removed 3"]);
  t.strictSame(hardState, { term: 6, vote: 1n, commit: 3 }, "what it knew to be committed stays a hint");
});

test("the table is that at the end of the log, not that which is applied", async (t) => {
  const table = [member(1), member(2), member(3)];
  const later = [member(1), member(4)];
  const { entries } = planForce({ ...standing, table }, log(2, 2, [change(3, 5, [1, 4], later)]));
  t.strictSame(told(entries), ["4@6 votes 1 in 1 removed 4"]);
});

test("a learner goes on as a voter; a member that it does not know of itself is refused", async (t) => {
  const table = [member(1, true), member(2)];
  t.strictSame(told(planForce({ ...standing, table }, log(2, 2, [])).entries), [
    "3@6 votes 1 in 1,3 removed 2",
    "4@6 votes 1 in 1 removed 3",
  ]);
  t.throws(() => planForce({ ...standing, table: [member(2)] }, log(2, 2, [])), { code: "force.unknown" });
});

interface World {
  readonly marked?: boolean;
  readonly answering?: readonly string[];
  readonly members?: number;
  /** The cluster of those who answer; 1 is ours. */
  readonly cluster?: bigint;
  /** So many questions, to whomever, find nobody before one does. */
  readonly busyAsks?: number;
}

async function forced(
  world: World,
): Promise<{ entries: number; appended: number; made: number; asked: number }> {
  const records = new MemoryRecords();
  const store = new Store({}, { records });
  const count = world.members ?? 3;
  store.bootstrapMembers(
    Array.from({ length: count }, (_, i) => member(i + 1)),
    [],
  );
  const seen = { entries: 0, appended: 0, made: 0, asked: 0 };
  const modules: ForceModules = {
    log: {
      append: async (batch) => {
        seen.appended += batch.entries.length;
      },
    },
    store,
    marker: {
      path: "/data/forced",
      exists: async () => world.marked === true,
      make: async () => {
        seen.made++;
      },
    },
    ask: async (url) => {
      seen.asked++;
      if (!world.answering?.includes(url) || seen.asked < (world.busyAsks ?? 0)) throw new Error("refused");
      return { clusterId: ClusterId(world.cluster ?? 1n), members: [] };
    },
    clock: { wallMs: () => 0 },
    logger: silent,
  };
  const first = votersOnly(Array.from({ length: count }, (_, i) => id(i + 1)));
  const recovered = {
    ...log(0, 0, []),
    snapshot: { index: Index(0), term: Term(0), configuration: votersOnly([]) },
  };
  seen.entries = (
    await forceNewCluster({ self: id(1), clusterId: ClusterId(1n), first }, recovered, modules)
  ).entries.length;
  return seen;
}

test("it is done once, and never while another member answers", async (t) => {
  t.match(await forced({}), { entries: 2, appended: 2, made: 1, asked: 6 });
  await t.rejects(forced({ answering: ["http://h3:1"] }), {
    code: "force.not-alone",
    message: /m3 can still be reached/,
  });
  await t.rejects(
    forced({ answering: ["http://h2:1", "http://h3:1"], busyAsks: 5 }),
    { code: "force.not-alone" },
    "one that is busy is asked again",
  );
  await t.rejects(forced({ marked: true }), { code: "force.repeated", message: /\/data\/forced/ });
  const strangers = { answering: ["http://h3:1"], cluster: 2n };
  t.match(await forced(strangers), { appended: 2 }, "somebody of another cluster lives there now");
  t.match(
    await forced({ members: 1 }),
    { entries: 0, appended: 0, made: 1 },
    "already a single-member cluster",
  );
  t.match(await forced({ members: 1, marked: true }), { entries: 0, appended: 0, made: 1 });
});

test("it is no way to begin: without a member in the directory nothing is made", async (t) => {
  const dataDir = join(tmpdir(), `argosy-nothing-${process.pid}`);
  const options = {
    ...{ dataDir, name: "h1", clusterToken: "x" },
    initialCluster: [{ name: "h1", peerUrls: ["http://h1:1"] }],
    membership: { clusterState: "new", forceNewCluster: true },
  } as unknown as Parameters<typeof identifySelf>[0];
  await t.rejects(identifySelf(options, { clock: systemClock, logger: silent }), {
    code: "force.unknown",
    message: /contains no member data; set --data-dir/,
  });
  t.equal(existsSync(dataDir), false);
});
