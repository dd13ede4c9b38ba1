/**
 * The first start of a member that was added to a running cluster (etcd.md 17.4): it asks the others who is in, finds itself by
 * its peer URLs, and takes the id that it was given.
 */
import { AgentError } from "../../../base/errors.ts";
import type { MemberId } from "../../../base/ids.ts";
import type { ClusterIdentity } from "../identity.ts";
import type { InitialMember } from "../initial-cluster.ts";
import type { ClusterView } from "./cluster-view.ts";

/** Nothing was written; the message says what to do. */
export class JoinError extends AgentError<{
  readonly code: "join.unreachable" | "join.mismatch" | "join.lost";
}> {
  override readonly name = "JoinError";
}

/** Rounds over all peers, and the pause between them: it may be started in the moment in which it is added. */
const roundsMax = 10;
const pauseMs = 300;
/** And further rounds while nobody says anything: the cluster may elect a leader, start again as a whole, or be busy. A minute at least. */
const patientRoundsMax = 60;
const patientPauseMs = 1000;

export interface JoinModules {
  /** What the member at this URL says, confirmed by a quorum (cluster-view.ts); rejects if it says nothing. */
  readonly ask: (url: string) => Promise<ClusterView | null>;
  readonly pause: (ms: number) => Promise<void>;
  /** Nobody has answered so far; it goes on asking. Called once. */
  readonly waiting?: (urls: readonly string[]) => void;
}

/** Throws JoinError. */
export async function joinCluster(
  name: string,
  initial: readonly InitialMember[],
  modules: JoinModules,
): Promise<ClusterIdentity> {
  const urls = initial.filter((member) => member.name !== name).flatMap((member) => member.peerUrls);
  let failure = new JoinError(
    "--initial-cluster lists no other member; with --initial-cluster-state existing, it must list all members",
    { code: "join.mismatch" },
  );
  for (let round = 0; urls.length > 0; round++) {
    const isPatient = round >= roundsMax;
    if (isPatient && (failure.code !== "join.unreachable" || round >= roundsMax + patientRoundsMax)) break;
    if (round === roundsMax) modules.waiting?.(urls);
    if (round > 0) await modules.pause(isPatient ? patientPauseMs : pauseMs);
    for (const url of urls) {
      const view = await modules.ask(url).catch(() => null);
      if (view === null) {
        if (failure.code !== "join.mismatch" || round === 0) {
          failure = unreachable(urls);
        }
        continue;
      }
      const found = identify(name, initial, view);
      if (!(found instanceof JoinError)) return found;
      failure = found;
      if (found.code === "join.lost") throw found;
    }
  }
  throw failure;
}

/** Who this member is in a cluster that looks like this, or why it is nobody there. */
export function identify(
  name: string,
  initial: readonly InitialMember[],
  { clusterId, members }: ClusterView,
): ClusterIdentity | JoinError {
  const idOf = (peerUrls: readonly string[]) =>
    members.find((member) => [...member.peerURLs].sort().join() === [...peerUrls].sort().join());
  const own = initial.find((member) => member.name === name)!;
  const self = idOf(own.peerUrls);
  if (self === undefined) {
    return mismatch(
      `the cluster has no member with the peer URLs ${own.peerUrls.join(",")}; add the member first`,
    );
  }
  if (self.name !== "") {
    const problem = `member ${self.name} has already been bootstrapped, but its data is missing; remove the member and add it again`;
    return new JoinError(problem, { code: "join.lost" });
  }
  const strangers = initial.filter((member) => idOf(member.peerUrls) === undefined);
  if (strangers.length > 0 || members.length !== initial.length) {
    const known = members.map((member) => `${member.name || "(new)"}=${member.peerURLs.join(",")}`).join(" ");
    return mismatch(`--initial-cluster does not match the cluster's member list: ${known}`);
  }
  return {
    clusterId,
    memberId: self.ID as MemberId,
    joined: true,
    members: members.map((member) => ({
      id: member.ID as MemberId,
      name: member.name,
      peerUrls: member.peerURLs,
      isLearner: member.isLearner,
    })),
  };
}

function unreachable(urls: readonly string[]): JoinError {
  return new JoinError(
    `cannot fetch the member list from ${urls.join(", ")}; check that these members are running, have a leader and are reachable, ` +
      "and that --initial-cluster lists their peer URLs",
    { code: "join.unreachable" },
  );
}

function mismatch(problem: string): JoinError {
  return new JoinError(problem, { code: "join.mismatch" });
}
