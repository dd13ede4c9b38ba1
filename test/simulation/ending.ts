/**
 * What the cluster owes when the faults have stopped: agreement on a leader and on everything acknowledged; then, with one
 * cut at a time, that nobody can disturb it, and that a leader who hears nobody makes room for another.
 */
import type { MemberId } from "../../src/base/ids.ts";
import { everybody } from "../../src/store/raft/quorum.ts";
import { configurationOf } from "../../src/store/raft/raft.ts";
import type { Agenda } from "../support/agenda.ts";
import { type Checks, Violation } from "./checks.ts";
import type { SimulatedMember } from "./member.ts";

/** The cluster, and what can be done to it. */
export interface Stage {
  readonly agenda: Agenda;
  readonly checks: Checks;
  readonly members: readonly SimulatedMember[];
  /** Ways that are cut, as `1>2`. */
  readonly cut: Set<string>;
  /** The clients say nothing. */
  quiet: boolean;
}

/** Virtual time after which a cluster without faults has to have agreed, and what one entry may take then. */
const agreeWithinMs = 10_000;
const commitWithinMs = 3000;
/** More than every election timeout of a run, several times. */
const undisturbedMs = 5000;

/** One after the other. Throws Violation. */
export function checkEnding(stage: Stage): void {
  stage.agenda.runUntil(stage.agenda.now + agreeWithinMs);
  checkAgreement(stage);
  checkUndisturbed(stage);
  checkTransferGivenUp(stage);
  checkDeafLeader(stage);
}

/** One leader, whom everybody in the configuration follows and keeps up with. */
function checkAgreement(stage: Stage): void {
  const { members, checks } = stage;
  const leader = leaderOf(stage);
  if (!leader) throw new Violation("no leader ten seconds after the faults stopped");
  const before = checks.acknowledged;
  const counted = everybody(configurationOf(leader.raft!));
  commitOne(stage, leader);
  for (const member of members) {
    if (!counted.has(member.id)) continue;
    const lacks = `m${member.id} at ${member.applied} lacks ${before} after the faults stopped`;
    if (member.applied < before || before === 0) throw new Violation(lacks);
    if (member.raft!.leader !== leader.id) throw new Violation(`m${member.id} does not follow m${leader.id}`);
  }
}

/** A voter that does not hear the leader, with a log as good as any, brings nobody to a new term (thesis 6.2, 9.6). */
function checkUndisturbed(stage: Stage): void {
  const { agenda, cut, members } = stage;
  stage.quiet = true;
  agenda.runUntil(agenda.now + commitWithinMs);
  const leader = leaderOf(stage)!;
  const { term } = leader.raft!;
  const { voters } = configurationOf(leader.raft!);
  const deaf = members.find(({ id }) => id !== leader.id && voters.includes(id));
  if (!deaf || voters.length < 3) return;
  cut.add(way(leader.id, deaf.id));
  agenda.runUntil(agenda.now + undisturbedMs);
  if (leader.raft!.role !== "leader" || leader.raft!.term !== term)
    throw new Violation(`m${deaf.id}, which does not hear m${leader.id}, ended its term ${term}`);
  cut.clear();
  agenda.runUntil(agenda.now + commitWithinMs);
}

/** A leader that hands over to somebody who cannot take over leads on, and takes proposals again (thesis 3.10). */
function checkTransferGivenUp(stage: Stage): void {
  const { agenda, cut, members } = stage;
  const leader = leaderOf(stage);
  if (!leader) throw new Violation("no leader a while after the faults stopped");
  const { voters } = configurationOf(leader.raft!);
  const deaf = members.find(({ id }) => id !== leader.id && voters.includes(id));
  if (!deaf || voters.length < 3) return;
  cut.add(way(leader.id, deaf.id));
  leader.event({ type: "transfer-leadership", to: deaf.id });
  agenda.runUntil(agenda.now + undisturbedMs);
  if (leader.raft!.role === "leader") commitOne(stage, leader);
  cut.clear();
  agenda.runUntil(agenda.now + commitWithinMs);
}

/** A leader that reaches all others and hears none of them is replaced (check-quorum). */
function checkDeafLeader(stage: Stage): void {
  const { agenda, cut, members } = stage;
  const deaf = leaderOf(stage);
  if (!deaf) throw new Violation("no leader a while after the faults stopped");
  if (configurationOf(deaf.raft!).voters.length < 3) return;
  for (const { id } of members) if (id !== deaf.id) cut.add(way(id, deaf.id));
  agenda.runUntil(agenda.now + undisturbedMs);
  const successor = leaderOf(stage);
  if (!successor || successor === deaf) throw new Violation(`m${deaf.id} hears nobody and still leads`);
  commitOne(stage, successor);
}

/** Not left to the clients' chance: they may all be asking members that were never added. */
function commitOne(stage: Stage, leader: SimulatedMember): void {
  const { agenda, checks } = stage;
  const before = checks.acknowledged;
  leader.propose([Buffer.from("last")]);
  agenda.runUntil(agenda.now + commitWithinMs);
  if (checks.acknowledged <= before) throw new Violation("nothing is committed after the faults stopped");
}

/** Whoever leads the highest term. */
function leaderOf({ members }: Stage): SimulatedMember | undefined {
  const leaders = members.filter(({ raft }) => raft?.role === "leader");
  return leaders.sort((left, right) => right.raft!.term - left.raft!.term)[0];
}

function way(from: MemberId, to: MemberId): string {
  return `${from}>${to}`;
}
