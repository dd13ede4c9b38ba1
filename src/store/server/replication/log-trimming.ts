/**
 * Bounds Raft's log in memory between compactions. Applied entries are read only by followers, so they are dropped as soon as no
 * follower is likely to need them. The log on disk is not affected.
 */
import { Index, type MemberId } from "../../../base/ids.ts";
import { everybody } from "../../raft/quorum.ts";
import type { Raft } from "../../raft/raft.ts";

/** Kept although every member seems to have them: the next leader may find that one does not. */
const recentBytes = 4 << 20;
/** Kept for a member that is behind or unreachable. */
export const catchUpBytes: number = 32 << 20;
/** Kept for a member that is being sent a snapshot, and will need the entries that follow it. */
export function holdBytes(memoryLimitBytes: number = Number.POSITIVE_INFINITY): number {
  return Math.max(catchUpBytes, Math.min(256 << 20, memoryLimitBytes / 8));
}

export interface TrimFacts {
  /** Entries after this one stay. */
  readonly applied: Index;
  /** At most this many entries stay when no member is behind. */
  readonly recentEntries: number;
  /** The first entry after a snapshot that is being sent. */
  readonly held: Index | null;
  readonly memoryLimitBytes?: number | undefined;
  readonly isConnected: (member: MemberId) => boolean;
}

/** The first entry to keep in memory. */
export function firstToKeep(raft: Raft, facts: TrimFacts): Index {
  const { log } = raft;
  const { applied, held } = facts;
  const others = [...everybody(raft.configurations.inForce)].filter((member) => member !== raft.id);
  if (others.length === 0) {
    // A short log that is still complete spares the first joining members a snapshot.
    return log.firstIndex === 1 && log.bytes <= recentBytes ? log.firstIndex : Index(applied + 1);
  }
  const needed = Math.min(applied + 1, ...others.map((member) => firstNeededBy(raft, member, facts)));
  let limit = log.firstIndexWithinBytes(held === null ? catchUpBytes : holdBytes(facts.memoryLimitBytes));
  if (limit < needed) {
    const recent = Math.max(applied + 1 - facts.recentEntries, log.firstIndexWithinBytes(recentBytes));
    limit = Index(Math.min(needed, recent));
  }
  return Index(Math.min(limit, applied + 1));
}

/** Only the leader knows how far a member is. The others assume the worst of one that they cannot reach, in case they lead next. */
function firstNeededBy(raft: Raft, member: MemberId, { isConnected }: TrimFacts): number {
  if (raft.role === "leader") return (raft.progress.get(member)?.match ?? 0) + 1;
  return isConnected(member) ? Number.POSITIVE_INFINITY : 1;
}
