/** Who should vote (src/store/server/membership/voters.ts): tables of standing -> change, and what holds for every change. */
import fc from "fast-check";
import { test } from "tap";
import { MemberId } from "../../../../../src/base/ids.ts";
import { isValid, mayFollow } from "../../../../../src/store/raft/configuration.ts";
import {
  planVoters,
  type ServerHealth,
  type VotersStanding,
} from "../../../../../src/store/server/membership/voters.ts";
import type { Member } from "../../../../../src/store/state/kv.ts";

const limits = { wanted: 3, replaceAfterMs: 30_000, steadyMs: 10_000 };

/**
 * One word a server: `1` a voter that answers, `2!40` one silent for 40 s, `3?` a standby that answers since a minute and has the log,
 * `3?5` since 5 s, `3?-` lacks the log, `3?!9` silent for 9 s, `3?new` has not started. 1 is the leader.
 */
function standing(text: string): VotersStanding {
  const members: Member[] = [];
  const voters: MemberId[] = [];
  const learners: MemberId[] = [];
  const health = new Map<MemberId, ServerHealth>();
  for (const word of text.split(" ")) {
    const [, digits, mark, note = ""] = /^(\d+)(\??)(.*)$/.exec(word)!;
    const id = MemberId(BigInt(digits!));
    (mark ? learners : voters).push(id);
    const silentMs = note.startsWith("!") ? Number(note.slice(1)) * 1000 : 0;
    const aliveMs = silentMs > 0 ? 0 : /^\d/.test(note) ? Number(note) * 1000 : 60_000;
    health.set(id, { aliveMs, silentMs, isCaughtUp: note !== "-" });
    members.push({
      ID: id,
      name: note === "new" ? "" : `m${id}`,
      peerURLs: [],
      clientURLs: [],
      isLearner: mark === "?",
    });
  }
  return { self: MemberId(1n), members, configuration: { voters, votersOutgoing: [], learners }, health };
}

function told(text: string, wanted = 3): string {
  const plan = planVoters(standing(text), { ...limits, wanted });
  if (plan === null) return "nothing";
  const { voters, votersOutgoing, learners } = plan.configuration;
  const joint = votersOutgoing.length > 0 ? ` joint ${votersOutgoing}` : "";
  return `${voters}${joint}${learners.length > 0 ? ` standby ${learners}` : ""}: ${plan.reason}`;
}

test("given standing -> the next change", async (t) => {
  const silent = "a voter is unresponsive and a standby is up to date";
  const fewer = "fewer voters than the target";
  const more = "more voters than the target";
  const cases: readonly (readonly [standing: string, expected: string, wanted?: number])[] = [
    ["1 2 3", "nothing"],
    ["1 2 3 4?", "nothing"],
    ["1 2 3!29 4?", "nothing"],
    ["1 2 3!31 4?", `1,2,4 joint 1,2,3 standby 3: ${silent}`],
    ["1 2 3!31", "nothing"],
    // A standby that comes and goes, that lacks the log, or that never told its name.
    ["1 2 3!31 4?5", "nothing"],
    ["1 2 3!31 4?-", "nothing"],
    ["1 2 3!31 4?!40", "nothing"],
    ["1 2 3!31 4?new", "nothing"],
    // Of two standbys the steadier one, of two silent voters the one silent longer.
    ["1 2 3!31 4?20 5?50", `1,2,5 joint 1,2,3 standby 3,4: ${silent}`],
    ["1 2 3 4!31 5!90 6?", `1,2,3,4,6 joint 1,2,3,4,5 standby 5: ${silent}`, 5],
    // No living majority could carry it.
    ["1 2!31 3!31 4?", "nothing"],
    ["1 2!31 3?", `nothing`],
    // Fewer than wanted: all vote, one after the other.
    ["1 2?", `1,2: ${fewer}`],
    ["1 2 3?", `1,2,3: ${fewer}`],
    ["1 2?new", "nothing"],
    ["1 2 3 4?", `1,2,3,4: ${fewer}`, 5],
    // More than wanted: silent ones first, never the leader.
    ["1 2 3 4", `1,2,3 standby 4: ${more}`],
    ["1 2 3!31 4", `1,2,4 standby 3: ${more}`],
    ["1 2 3!2 4", `1,2,4 standby 3: ${more}`],
    ["1 2 3 4 5", `1,2,3,4 standby 5: ${more}`],
    ["1 2", `1 standby 2: ${more}`, 1],
    ["1", "nothing", 1],
  ];
  for (const [given, expected, wanted] of cases) t.equal(told(given, wanted), expected, given);
});

test("while a configuration is joint, nothing is planned", async (t) => {
  const given = standing("1 2 3!31 4?");
  const votersOutgoing = [...given.configuration.voters];
  const joint = { ...given, configuration: { ...given.configuration, votersOutgoing } };
  t.equal(planVoters(joint, limits), null);
});

test("one who waits for its vote counts as a voter", async (t) => {
  const given = standing("1 2 3? 4?");
  const members = given.members.map((member) =>
    member.ID === 4n ? { ...member, isLearner: false } : member,
  );
  t.equal(planVoters({ ...given, members }, limits), null);
  // One that does not answer is not waited for.
  const gone = new Map(given.health).set(MemberId(4n), { aliveMs: 0, silentMs: 1, isCaughtUp: false });
  t.match(planVoters({ ...given, members, health: gone }, limits), { promoted: 3n, demoted: null });
});

test("every change keeps a living majority, overlaps with the one before, and keeps the leader", async (t) => {
  const server = fc.record({
    isVoter: fc.boolean(),
    silentMs: fc.constantFrom(0, 0, 0, 5000, 31_000, 90_000),
    aliveMs: fc.constantFrom(0, 5000, 60_000),
    isCaughtUp: fc.boolean(),
    isStarted: fc.boolean(),
  });
  const world = fc.record({
    servers: fc.array(server, { maxLength: 8 }),
    wanted: fc.constantFrom(1, 3, 5, 7),
  });
  await fc.assert(
    fc.asyncProperty(world, async ({ servers, wanted }) => {
      const all = [
        { isVoter: true, silentMs: 0, aliveMs: 1e9, isCaughtUp: true, isStarted: true },
        ...servers,
      ];
      const id = (i: number): MemberId => MemberId(BigInt(i + 1));
      const of = (isVoter: boolean): MemberId[] =>
        all.flatMap((each, i) => (each.isVoter === isVoter ? [id(i)] : []));
      const given: VotersStanding = {
        self: id(0),
        members: all.map(({ isVoter, isStarted }, i) => ({
          ID: id(i),
          name: isStarted ? "x" : "",
          peerURLs: [],
          clientURLs: [],
          isLearner: !isVoter,
        })),
        configuration: { voters: of(true), votersOutgoing: [], learners: of(false) },
        health: new Map(all.map((each, i) => [id(i), each])),
      };
      const plan = planVoters(given, { ...limits, wanted });
      if (plan === null) return;
      const { configuration, change } = plan;
      t.ok(isValid(configuration) && mayFollow(given.configuration, configuration));
      t.ok(configuration.voters.includes(given.self), "the leader stays");
      for (const voters of [given.configuration.voters, configuration.voters]) {
        const living = voters.filter((voter) => given.health.get(voter)!.silentMs === 0);
        t.ok(living.length > voters.length / 2, "a living majority");
      }
      const everybody = [...configuration.voters, ...configuration.learners].sort();
      t.strictSame(everybody, [...of(true), ...of(false)].sort(), "nobody is lost");
      const learners = change.members.filter((member) => member.isLearner).map((member) => member.ID);
      t.strictSame([...learners].sort(), [...configuration.learners].sort(), "the table says the same");
    }),
    { seed: 4, numRuns: 2000 },
  );
});
