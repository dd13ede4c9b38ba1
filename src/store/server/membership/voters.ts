/**
 * Who should vote, when the operator said how many (`--voters`): servers beyond that number are standbys, learners to raft and to
 * clients (etcd 0.4 called them so). A voter that has been silent for long changes places with a standby that has the log. Pure:
 * how things stand on the leader -> one change with its reason, or none.
 *
 *     3 wanted   voters a b c   standby d    c silent 40 s, d steady   -> a b d, standby c   in one joint change
 *     3 wanted   voters a b     standby d    d steady                  -> a b d
 *     3 wanted   voters a b c d                                        -> a b c, standby d
 *
 * A change needs a living majority of the voters before it and of those after it. Nobody loses the vote without a
 * successor, except those beyond the number; fewer servers than wanted all vote.
 */
import type { MemberId } from "../../../base/ids.ts";
import type { Configuration } from "../../raft/entry.ts";
import type { Member } from "../../state/kv.ts";
import type { MemberChange } from "../../state/wire/admin-messages.ts";
import { sorted } from "./plan.ts";

/** One server as the leader sees it. */
export interface ServerHealth {
  /** How long it has answered without a break; 0 while it does not answer. The leader itself always has. */
  readonly aliveMs: number;
  /** How long it has not answered; 0 while it does. */
  readonly silentMs: number;
  /** It lacks no more entries than come in a heartbeat or two. */
  readonly isCaughtUp: boolean;
}

export interface VotersStanding {
  readonly self: MemberId;
  readonly members: readonly Member[];
  readonly configuration: Configuration;
  /** Of everybody in the configuration. */
  readonly health: ReadonlyMap<MemberId, ServerHealth>;
}

export interface VotersLimits {
  /** How many should vote; odd. */
  readonly wanted: number;
  /** A voter that was silent for so long is replaced. */
  readonly replaceAfterMs: number;
  /** A standby must have answered for so long before it gets the vote, so that one that comes and goes does not. */
  readonly steadyMs: number;
}

/** One change of who votes. The configuration is joint when two members change places. */
export interface VotersPlan {
  readonly promoted: MemberId | null;
  readonly demoted: MemberId | null;
  readonly reason: string;
  readonly change: MemberChange;
  readonly configuration: Configuration;
}

/** The next change, or null: all is as it should be, or it cannot be mended safely now. */
export function planVoters(standing: VotersStanding, limits: VotersLimits): VotersPlan | null {
  const { configuration } = standing;
  if (configuration.votersOutgoing.length > 0) return null;
  const voters = configuration.voters.length;
  if (voters > limits.wanted) {
    // However short its silence: a living voter is worth more.
    const demoted = longestSilentVoter(standing, 1) ?? lastFollower(standing);
    return demoted === null ? null : plan(standing, null, demoted, "more voters than the target");
  }
  const standby = steadiestStandby(standing, limits);
  if (standby === null) return null;
  const silent = longestSilentVoter(standing, limits.replaceAfterMs);
  if (silent !== null)
    return plan(standing, standby, silent, "a voter is unresponsive and a standby is up to date");
  if (voters + comingVoters(standing) < limits.wanted)
    return plan(standing, standby, null, "fewer voters than the target");
  return null;
}

/**
 * Those who were let in as voters and wait for their vote: it is theirs when they have the log. Nobody waits for one that does not
 * answer; should it come after all, there is one voter too many for a moment.
 */
function comingVoters({ members, configuration, health }: VotersStanding): number {
  const isComing = (id: MemberId): boolean =>
    health.get(id)?.silentMs === 0 && members.some((member) => member.ID === id && !member.isLearner);
  return configuration.learners.filter(isComing).length;
}

/** Null if no living majority would carry it. */
function plan(
  standing: VotersStanding,
  promoted: MemberId | null,
  demoted: MemberId | null,
  reason: string,
): VotersPlan | null {
  const { voters, learners } = standing.configuration;
  const after = sorted(withMember(without(voters, demoted), promoted));
  if (!hasLivingMajority(standing, voters) || !hasLivingMajority(standing, after)) return null;
  const configuration: Configuration = {
    voters: after,
    votersOutgoing: promoted !== null && demoted !== null ? voters : [],
    learners: sorted(withMember(without(learners, promoted), demoted)),
  };
  const members = standing.members.map((member) => {
    if (member.ID !== promoted && member.ID !== demoted) return member;
    return { ...member, isLearner: member.ID === demoted };
  });
  const member = members.find(({ ID }) => ID === (promoted ?? demoted));
  return { promoted, demoted, reason, change: { member, members, removed: 0n }, configuration };
}

function hasLivingMajority({ health }: VotersStanding, voters: readonly MemberId[]): boolean {
  const living = voters.filter((voter) => (health.get(voter)?.silentMs ?? 1) === 0).length;
  return living > voters.length / 2;
}

function longestSilentVoter(
  { self, configuration, health }: VotersStanding,
  silentMsMin: number,
): MemberId | null {
  const silentMs = (id: MemberId): number => health.get(id)?.silentMs ?? 0;
  const silent = configuration.voters.filter((voter) => voter !== self && silentMs(voter) >= silentMsMin);
  return silent.sort((left, right) => silentMs(right) - silentMs(left))[0] ?? null;
}

/** Some voter that is not the leader, always the same one. */
function lastFollower({ self, configuration }: VotersStanding): MemberId | null {
  return configuration.voters.findLast((voter) => voter !== self) ?? null;
}

/** Only one that has told its name: see `isStarted` in leader.ts. */
function steadiestStandby(
  { members, configuration, health }: VotersStanding,
  { steadyMs }: VotersLimits,
): MemberId | null {
  const isStandby = (id: MemberId): boolean =>
    members.some((member) => member.ID === id && member.isLearner && member.name !== "");
  const aliveMs = (id: MemberId): number => health.get(id)?.aliveMs ?? 0;
  const ready = configuration.learners.filter(
    (id) => isStandby(id) && health.get(id)?.isCaughtUp === true && aliveMs(id) >= steadyMs,
  );
  return ready.sort((left, right) => aliveMs(right) - aliveMs(left))[0] ?? null;
}

function without(list: readonly MemberId[], id: MemberId | null): MemberId[] {
  return list.filter((each) => each !== id);
}

function withMember(list: readonly MemberId[], id: MemberId | null): MemberId[] {
  return id === null ? [...list] : [...list, id];
}
