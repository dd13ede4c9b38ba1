/** The replicas of this host and their volumes, as other subsystems see them. It outlasts a driver that is lost and opened again. */

import { lazy } from "../../../../base/lazy.ts";
import { unavailable } from "../../../../cluster/records/core/service-error.ts";
import type { FoundUnit } from "../../../../units/core/driver.ts";
import { isSameName, nameOfMount, type VolumeName, volumesDirectory } from "../../../spec/model/volumes.ts";
import type { ImageData } from "../core/image-data.ts";
import type { ReplicaUnit } from "../core/unit.ts";
import type { ClusterView } from "../core/volume-gate.ts";
import { Freezer } from "./freezer.ts";
import type { VolumeDirectories } from "./volume-directories.ts";

export interface LocalReplica {
  readonly unit: ReplicaUnit;
  readonly found: FoundUnit;
  readonly imageData: ImageData | null;
  /** True from the start of a launch until the service manager confirms that the unit's last process has ended. */
  readonly mayRun: boolean;
  /** Its systemd slice, unless that is the default. */
  readonly slice?: string | undefined;
  /** Whether the other replicas of its pod may start. */
  readonly isReady: boolean;
  /** Stops and launches it again, unless it is stopped or has finished. */
  relaunch(): void;
  /** Why a deployer may not enter its container, if there is a reason on this host. */
  checkImage(): Promise<{ readonly problem: string } | null>;
  /** Stops a one-off replica for good. */
  end(): void;
  /** Holds back the agent's health checks and restarts until the returned function is called. An order to stop still applies. */
  suspend(): () => void;
}

type Replicas = ReadonlyMap<string, LocalReplica>;

export class LocalReplicas {
  readonly root: string;
  readonly freezer: Freezer;
  /** The one-off replicas that have a session. */
  readonly attached = new Set<LocalReplica>();
  /** The driver sets it. Saves the data in an image's VOLUME that no replica can inherit. */
  saveImageData: () => Promise<void> = async () => {};
  readonly #cluster: ClusterView | undefined;
  readonly #listeners = new Set<() => void>();
  #replicas: Replicas | null = null;
  /** Loaded at the first use. */
  readonly directories: () => Promise<VolumeDirectories> = lazy(async () => {
    const { VolumeDirectories } = await import("./volume-directories.ts");
    return new VolumeDirectories(this.root, this.#cluster);
  });

  constructor(root: string = volumesDirectory, cluster?: ClusterView, freezer: Freezer = new Freezer()) {
    this.freezer = freezer;
    this.root = root;
    this.#cluster = cluster;
  }

  /** Throws `services.unavailable` while no driver has said what runs on this host. */
  all(): LocalReplica[] {
    if (this.#replicas) return [...this.#replicas.values()];
    throw unavailable(
      "the agent is not connected to a service manager and cannot tell which replicas run; see agent doctor",
    );
  }

  /** As `all`, but empty without a driver. */
  known(): LocalReplica[] {
    return [...(this.#replicas?.values() ?? [])];
  }

  /** The other replicas in its network namespace. */
  podOf(unit: ReplicaUnit): LocalReplica[] {
    const all = unit.settings.pod ? this.known() : [];
    return all.filter((other) => other.unit !== unit && other.unit.files.namespace === unit.files.namespace);
  }

  /** The replicas that may have a process on a named volume, or on a host path of their service. */
  usersOf(volume: VolumeName): LocalReplica[] {
    return this.all().filter(
      ({ mayRun, unit: { settings } }) =>
        mayRun && settings.volumes.some((mount) => isSameName(nameOfMount(settings.service, mount), volume)),
    );
  }

  /** Rejects with the signal's reason. */
  async awaitUnused(volume: VolumeName, signal: AbortSignal): Promise<void> {
    while (this.#replicas === null || this.usersOf(volume).length > 0) {
      signal.throwIfAborted();
      await this.nextChange(signal);
    }
  }

  /** Also resolves when the signal is aborted. */
  nextChange(signal?: AbortSignal): Promise<void> {
    return new Promise((resolve) => {
      const wake = (): void => {
        stop();
        signal?.removeEventListener("abort", wake);
        resolve();
      };
      const stop = this.listen(wake);
      signal?.addEventListener("abort", wake);
    });
  }

  /** Calls `listener` when a replica with volumes or the registry has changed, until the returned function is called. */
  listen(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => void this.#listeners.delete(listener);
  }

  /** The remaining methods are for the driver. */
  follow(replicas: Replicas): void {
    this.#replicas = replicas;
    this.changed();
  }

  forget(replicas: Replicas): void {
    if (this.#replicas === replicas) this.#replicas = null;
    this.changed();
  }

  changed(): void {
    for (const listener of this.#listeners) listener();
  }
}
