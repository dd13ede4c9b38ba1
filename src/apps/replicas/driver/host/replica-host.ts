/** What the replicas of one host share, and the ports through which they reach the rest of the agent. */

import type { Clock, Logger } from "../../../../base/ports.ts";
import type { SerialQueue } from "../../../../base/serial-queue.ts";
import type { Commands } from "../../../../host/command/commands.ts";
import type { OverlayAttacher } from "../../../../network/shell/cni/attacher.ts";
import type { UnitDriver } from "../../../../units/core/driver.ts";
import type { SystemdState } from "../../../../units/core/state.ts";
import type { ImagePin } from "../../../spec/model/image.ts";
import type { ClusterView } from "../core/volume-gate.ts";
import type { LocalReplicas } from "./local-replicas.ts";
import type { Owner } from "./process-settings.ts";
import type { JobRecord, Records, ReplicaRecord } from "./records.ts";

export interface ReplicaHostOptions {
  readonly dataDir: string;
  /** Holds namespaces and secrets, so it must be on a tmpfs. */
  readonly runDirectory: string;
  readonly driver: "systemd" | "embedded";
}

/** This host's DNS server. */
export interface ClusterDns {
  /** False if it is turned off, or the host has no subnet. */
  readonly isExpected: boolean;
  /** Starts the server if necessary. Empty if it cannot listen. */
  nameservers(): Promise<readonly string[]>;
}

export interface Admission {
  /** Resolves when the cluster knows the replica's address, and this host filters its packets. Rejects with ServiceError. */
  admit(replica: { service: string; unit: string; address: string; isIsolated: boolean }): Promise<void>;
}

export interface StoreAccess {
  /** Writes the replica's `store` and `storeVariables`. With a `reader`, no other user can read the key. Rejects with ServiceError. */
  prepare(unit: string, reader: Owner | null): Promise<void>;
}

/** Why a launch or a health check failed. */
export interface Failure {
  /** Reported to the leader, stored, and shown to viewers. It must not contain text from another program. */
  readonly problem: string;
  /** Written only to the replica's log. */
  readonly output?: string;
  /** The HTTP status that a health check received. */
  readonly status?: number;
  readonly isTimeout?: true;
}

export interface ImageFetch {
  readonly service: string;
  readonly version: number;
  readonly image: string;
  readonly pin: ImagePin;
  /** A deployer may have chosen the image. */
  readonly isUntrusted?: boolean;
  readonly signal: AbortSignal;
  /** Called with the bytes received so far. */
  readonly progress: (bytes: number) => void;
  /** podman's flags for another store, into which the image is pulled even if this host has it. */
  readonly storageFlags?: readonly string[];
}

export interface Refetch {
  /** podman's flags for an empty store. */
  readonly storageFlags: readonly string[];
  /** Of the damaged image's manifest. */
  readonly digest: string;
}

export interface ImageUse {
  /** podman's ID or full name. */
  readonly name: string;
  /** The previous start may have failed because of the image. */
  readonly hasFailed: boolean;
  readonly fetch: (refetch: Refetch) => Promise<Failure | null>;
}

export interface ImageChecker {
  storage(): Promise<{ readonly root: string }>;
  prepare(use: ImageUse): Promise<Failure | null>;
}

/** Gets the exact images of versions into podman. */
export interface PinnedImages {
  /** What podman calls the image once it is fetched. */
  nameOf(image: string, pin: ImagePin): string;
  fetch(fetch: ImageFetch): Promise<Failure | null>;
}

/** Health checks that have run on this host. */
export type CheckCounts = Record<"passed" | "failed", number>;

export interface ReplicaHostModules {
  readonly checks?: CheckCounts;
  readonly hasExternalEtcd?: boolean;
  readonly local?: LocalReplicas;
  /** Without it, the cluster counts as empty. Call `local.changed` when it changes. */
  readonly cluster?: ClusterView;
  readonly admission?: Admission;
  readonly storeAccess?: () => StoreAccess;
  readonly dns?: ClusterDns;
  readonly images?: () => Promise<PinnedImages>;
  readonly imageChecker?: () => Promise<ImageChecker>;
  readonly clock: Clock;
  readonly logger: Logger;
  /** Resolves when the agent's network has started; to null if replicas cannot be attached to an overlay. */
  readonly overlay: Promise<OverlayAttacher | null>;
  /** The secrets of a replica on this host, by name. */
  readonly fetchSecrets?: (unit: string) => Promise<ReadonlyMap<string, Uint8Array>>;
}

export interface ReplicaHost extends ReplicaHostOptions, ReplicaHostModules {
  readonly local: LocalReplicas;
  readonly cluster: ClusterView;
  readonly inner: UnitDriver;
  readonly commands: Commands;
  readonly inspector: { passesOutput(): Promise<boolean>; runtimePath(): Promise<string | null> };
  /** Recent outputs of `podman image inspect`, by service, version and image. */
  readonly inspections: Map<string, Promise<string | null>>;
  readonly records: Records<ReplicaRecord>;
  readonly jobs: Records<JobRecord>;
  /** Image pulls under way, each resolving to its failure or null. */
  readonly pulls: Map<string, Promise<Failure | null>>;
  /** By service: the image and mount points that last passed `checkImageDevices`. */
  readonly checkedImages: Map<string, string>;
  /** By service: why disk-guard.ts keeps its replicas stopped. Call `local.changed` after deleting an entry. */
  readonly fullDiskStops: Map<string, string>;
  /** Changes to namespaces, by pod. */
  readonly podSteps: SerialQueue;
  readonly stateChanged: (unit: string, state: SystemdState) => void;
}
