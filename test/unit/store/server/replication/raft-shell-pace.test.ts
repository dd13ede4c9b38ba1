/**
 * What keeps a leader in office: heartbeats and their answers go before client work in every turn, wait for no disk, and a
 * slow disk by itself costs nobody's leadership. Counted in turns and in virtual time.
 */
import { test } from "tap";
import { Index, type MemberId, Term } from "../../../../../src/base/ids.ts";
import { silent } from "../../../../../src/base/ports.ts";
import { votersOnly } from "../../../../../src/store/raft/configuration.ts";
import type { Message } from "../../../../../src/store/raft/message.ts";
import { RaftShell } from "../../../../../src/store/server/replication/raft-shell.ts";
import { HandClock, settled } from "../../../../support/hand-clock.ts";
import { VirtualClock } from "../../../../support/virtual-clock.ts";
import { m, members, raftOf } from "../../raft/support.ts";

const three = votersOnly(members(1, 2, 3));

/** Member 1 of three; the others are played by the test. */
function lone() {
  const clock = new HandClock();
  const sent: Message[] = [];
  const calls: { entries: number; deadline: number }[] = [];
  /** Entries that the machine takes in one call. */
  const takes = { max: Number.POSITIVE_INFINITY };
  const shell = new RaftShell(
    { raft: raftOf({ configuration: three }) },
    {
      log: { append: async () => {} },
      machine: {
        apply(entries, deadline) {
          calls.push({ entries: entries.length, deadline });
          return Math.min(entries.length, takes.max);
        },
        drained: async () => {},
        roleChanged() {},
        dropped() {},
        sendSnapshot() {},
        termApplied() {},
        snapshotInstalled() {},
      },
      send: (message) => void sent.push(message),
      clock,
      // Other work of clients has always used up the turn.
      turn: { until: () => clock.now(), leftOver() {} },
      logger: silent,
      fatal: (error) => {
        throw error;
      },
      metrics: { syncSeconds() {} },
    },
  );
  const types = (): string[] => sent.splice(0).map(({ type }) => type);
  return { clock, shell, sent, calls, takes, types };
}

const work = (shell: RaftShell, count: number): void => {
  for (let i = 0; i < count; i++) shell.propose(Buffer.from(`p${i}`));
};

test("a follower answers its leader before it passes on what clients want, however much that is", async (t) => {
  const { shell, sent, types } = lone();
  t.teardown(() => shell.close());
  shell.start();
  const heartbeat = { from: m(2), to: m(1), term: Term(1), commit: Index(0) };
  shell.receive({ type: "heartbeat", ...heartbeat, round: 0 });
  await settled();
  t.same(types(), ["heartbeat-response"]);
  work(shell, 20_000);
  shell.read({ isOver: false, serve: () => {} });
  shell.receive({ type: "heartbeat", ...heartbeat, round: 7 });
  await settled();
  t.match(sent[0], { type: "heartbeat-response", round: 7 });
  t.same([...new Set(types())], ["heartbeat-response", "read-index", "propose"]);
});

test("a leader's heartbeats leave in the turn in which they are due, whatever waits to be proposed and applied", async (t) => {
  const { clock, shell, calls, takes, types, sent } = lone();
  t.teardown(() => shell.close());
  await elect(shell, clock, sent);
  types();
  takes.max = 10;
  // Committed work for thousands of turns, while more comes in every turn.
  work(shell, 30_000);
  await settled();
  const last = sent.findLast((message) => message.type === "append-entries")!;
  t.ok(last.entries.length > 0);
  for (let index = last.previousIndex; shell.commit < shell.lastIndex; ) {
    index = Index(Math.min(shell.lastIndex, index + 20_000));
    acknowledge(shell, 2, index);
    await settled();
  }
  t.ok(shell.applyBacklog > 20_000);
  for (let beat = 0; beat < 20; beat++) {
    // A delayed commit notice leaves first, so that the next timer is the heartbeat's.
    await clock.advance(20);
    types();
    calls.length = 0;
    work(shell, 1000);
    // Follower 3 has not answered an append, so its progress is the one that shows nothing but heartbeats.
    acknowledge(shell, 2, shell.lastIndex);
    const passing = clock.advance(80);
    t.ok(
      sent.some(({ type }) => type === "heartbeat"),
      "from the timer itself, behind nobody's work",
    );
    await passing;
    const seen = types();
    t.ok(seen.indexOf("heartbeat") >= 0, "one interval, one heartbeat");
    t.ok(seen.filter((type) => type === "heartbeat").length <= 4, "and not one for every client");
    t.ok(
      calls.length > 0 && calls.every(({ deadline }) => deadline - clock.now() <= 3),
      "apply has a budget",
    );
  }
  t.equal(shell.role, "leader");
  t.equal(shell.heartbeatsLate, 0);
});

test("a slow disk costs nobody's leadership: 200 ms a write, on the leader, on all, and 900 ms on the leader", async (t) => {
  for (const diskMs of [
    [200, 1, 1],
    [200, 200, 200],
    [900, 1, 1],
  ]) {
    const world = trio(diskMs);
    t.teardown(() => world.close());
    world.start();
    await world.clock.pass(8000);
    const leader = world.shells[0]!;
    t.equal(leader.role, "leader", "the first one leads");
    const [term, commit] = [leader.term, leader.commit];
    for (let ms = 0; ms < 30_000; ms += 100) {
      work(leader, 20);
      await world.clock.pass(100);
    }
    const disks = diskMs.join(", ");
    t.same([leader.role, leader.term], ["leader", term], `half a minute of writes with ${disks} ms`);
    t.ok(leader.commit >= commit + 20 * 290, `committed ${leader.commit - commit} of 6000 with ${disks} ms`);
    t.ok(
      world.shells.every((shell) => shell.term === term),
      "nobody campaigned",
    );
    await world.close();
  }
});

/** Three shells on a network of 1 ms, each with its own disk; member 1, whose disk is first, leads. */
function trio(diskMs: readonly number[]) {
  const clock = new VirtualClock();
  const later = (ms: number, act: () => void): void => void clock.agenda.after(ms, act);
  const shells: RaftShell[] = [];
  for (const [i, ms] of diskMs.entries()) {
    const raft = raftOf({ id: m(i + 1), configuration: three, seed: i + 1 });
    const shell = new RaftShell(
      { raft },
      {
        log: { append: () => new Promise((resolve) => later(ms, resolve)) },
        machine: {
          apply: (entries) => entries.length,
          drained: async () => {},
          roleChanged() {},
          dropped() {},
          sendSnapshot() {},
          termApplied() {},
          snapshotInstalled() {},
        },
        send: (message) => later(1, () => shells[Number(message.to) - 1]!.receive(message)),
        clock,
        logger: silent,
        fatal: (error) => {
          throw error;
        },
        metrics: { syncSeconds() {} },
      },
    );
    shells.push(shell);
  }
  let closed = false;
  return {
    clock,
    shells,
    start() {
      for (const shell of shells) shell.start();
      // The one with the slow disk shall lead: it is told to campaign.
      const [first] = shells;
      const hint = { from: m(2), to: m(1), term: Term(0) } as const;
      first!.receive({ type: "timeout-now", ...hint });
    },
    async close(): Promise<void> {
      if (closed) return;
      closed = true;
      const all = Promise.all(shells.map((shell) => shell.close()));
      await clock.pass(2000);
      await all;
    },
  };
}

async function elect(shell: RaftShell, clock: HandClock, sent: Message[]): Promise<void> {
  shell.start();
  for (let ms = 0; shell.role === "follower" && ms < 3000; ms += 100) await clock.advance(100);
  const answer = (type: "pre-vote-response" | "request-vote-response", from: MemberId): void => {
    const asked = sent.findLast(({ term }) => term > 0)!;
    shell.receive({ type, from, to: m(1), term: asked.term, granted: true });
  };
  answer("pre-vote-response", m(2));
  await settled();
  await settled();
  answer("request-vote-response", m(2));
  await settled();
  await settled();
  acknowledge(shell, 2, shell.lastIndex);
  await settled();
}

function acknowledge(shell: RaftShell, from: number, match: number): void {
  const zero = { rejectedIndex: Index(0), hintIndex: Index(0), hintTerm: Term(0) };
  const head = { from: m(from), to: m(1), term: shell.term };
  shell.receive({
    type: "append-entries-response",
    ...head,
    success: true,
    matchIndex: Index(match),
    ...zero,
  });
}
