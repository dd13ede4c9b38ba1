/** What the parts of this subsystem share on one host. */
import type { Clock, Logger } from "../../../../base/ports.ts";
import type { Commands } from "../../../../host/command/commands.ts";
import type { ImageChecker } from "../../driver/host/replica-host.ts";
import type { ContentStore } from "./content-store.ts";
import type { HostSettings } from "./host-settings.ts";
import type { ImageRecords } from "./image-records.ts";
import type { Peer, Peers } from "./peers.ts";

export interface ImageHost {
  readonly name: string;
  readonly machineId: string;
  /** As OCI names it. */
  readonly architecture: string;
  readonly store: ContentStore;
  readonly records: ImageRecords;
  readonly settings: HostSettings;
  readonly peers: Peers;
  /** The known hosts, including this one. A worker can call only the servers. Without a leader, the last known list. */
  readonly hosts: () => Promise<readonly Peer[]>;
  /** The hosts that have joined, including those that `hosts` has forgotten while they were down. 0 if the cluster keeps no list. */
  readonly joinedCount: () => Promise<number>;
  /** Null while there is none. */
  readonly leader: () => Promise<{ readonly url: string; readonly self: boolean } | null>;
  readonly commands: Commands;
  readonly imageChecker: () => Promise<ImageChecker>;
  /** Aborts when the agent stops. */
  readonly signal: AbortSignal;
  readonly clock: Clock;
  readonly logger: Logger;
}

/** The images that the leader asks the hosts about at once. A host runs podman for each, and more would time out in its queue. */
export const imageQueriesMax = 3;
