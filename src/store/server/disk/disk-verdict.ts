/**
 * What a server does about its own full or stalled disk. It steps aside only if the other voters can go on without it, so a single
 * server, or a cluster whose disks are all slow, keeps its leader and its clients.
 */
import type { MemberId } from "../../../base/ids.ts";
import type { Configuration } from "../../raft/entry.ts";
import { agreed } from "../../raft/quorum.ts";

export interface PeerDisk {
  readonly id: MemberId;
  /** It has recently reported that it has space and is not behind. */
  readonly isSound: boolean;
  /** It has just reported writes that are fast enough for an election. */
  readonly isFast: boolean;
  /** It was offered the leadership during this fault. A host with another fault hands it back, which must not repeat for ever. */
  readonly wasTried: boolean;
  /** The end of its log, if this server leads and is replicating to it. */
  readonly match: number | null;
}

export interface DiskFacts {
  readonly configuration: Configuration;
  readonly isLow: boolean;
  /** Committed entries have waited for a while and this server has applied none, or it needs disk space to go on. */
  readonly isStuck: boolean;
  /** It has not yet applied what it missed. */
  readonly isLagging: boolean;
  /** The previous verdict. */
  readonly wasBehind: boolean;
  readonly peers: readonly PeerDisk[];
}

export interface DiskVerdict {
  /** Clients must use another server. */
  readonly isBehind: boolean;
  /** The voter that should take the leadership. */
  readonly successor: MemberId | null;
}

export function diskVerdict({
  configuration,
  isLow,
  isStuck,
  isLagging,
  wasBehind,
  peers,
}: DiskFacts): DiskVerdict {
  const fast = peers.filter(({ isFast }) => isFast);
  const sound = fast.filter(({ isSound }) => isSound);
  const isQuorum = (some: readonly PeerDisk[]): boolean =>
    hasQuorum(configuration, (member) => some.some(({ id }) => id === member));
  const handsOver = (isStuck && isQuorum(fast)) || (isLow && isQuorum(sound));
  const [best] = (isStuck ? fast : sound.filter(({ wasTried }) => !wasTried))
    .filter(({ id, match }) => match !== null && configuration.voters.includes(id))
    .sort(
      (left, right) =>
        Number(left.wasTried) - Number(right.wasTried) ||
        Number(right.isSound) - Number(left.isSound) ||
        right.match! - left.match!,
    );
  return {
    isBehind: wasBehind ? isStuck || isLagging : isStuck && isQuorum(fast),
    successor: handsOver && best ? best.id : null,
  };
}

export function hasQuorum(configuration: Configuration, counts: (member: MemberId) => boolean): boolean {
  return agreed(configuration, (member) => Number(counts(member))) > 0;
}
