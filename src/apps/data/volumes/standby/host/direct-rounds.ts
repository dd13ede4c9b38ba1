/**
 * A round that the primary runs itself, without the leader:
 *
 * 1. `round-begin`: the standby lists the snapshots that it has durably, and its uptime.
 * 2. The primary takes a snapshot, unless nothing has changed since its newest.
 * 3. `round-send`: it sends what differs from the newest that both have. If the standby has that snapshot, `round-confirm` sends nothing.
 * 4. The standby notes that it was current at the uptime of step 1, and responds.
 */
import { readdir } from "node:fs/promises";
import { messageOf, unlessMissing } from "../../../../../base/errors.ts";
import { conflict, unavailable } from "../../../../../cluster/records/core/service-error.ts";
import {
  parsePooledPath,
  sortedSnapshots,
  subvolumePath,
} from "../../../../replicas/driver/core/pool-layout.ts";
import { recordsOf } from "../../../../replicas/driver/core/volume-gate.ts";
import { isDirectoryName } from "../../../../replicas/driver/core/volume-layout.ts";
import { projectOf } from "../../../../spec/model/names.ts";
import { isSameName, volumeKeyPrefix } from "../../../../spec/model/volumes.ts";
import type { PeerRequestOf, PeerResultOf, RequestOf } from "../../host/requests.ts";
import type { Call } from "../../host/respond.ts";
import type { Upload } from "../channel/connection.ts";
import { newestOf, type PooledDirectory } from "../core/pool.ts";
import type { RoundRequest } from "../shell/peer-ports.ts";
import { manifestOf } from "./manifest.ts";
import { type RunFiles, uptimeMs } from "./run-files.ts";
import type { SnapshotList } from "./snapshot-list.ts";
import type { SnapshotSource } from "./snapshot-source.ts";
import type { SnapshotTarget, TargetModules } from "./snapshot-target.ts";

export type RoundMethod = `round-${"begin" | "send" | "confirm"}`;

export type CallStandby = <Name extends RoundMethod>(
  method: Name,
  request: PeerRequestOf<Name>,
  upload?: Upload,
) => Promise<PeerResultOf<Name>>;

interface Parts {
  readonly list: SnapshotList;
  readonly source: SnapshotSource;
  readonly target: SnapshotTarget;
  readonly runFiles: RunFiles;
}

type Volumes = RequestOf<"pool-snapshot">["volumes"];

export class DirectRounds {
  readonly #modules: TargetModules;
  readonly #parts: Parts;

  constructor(modules: TargetModules, parts: Parts) {
    this.#modules = modules;
    this.#parts = parts;
  }

  /** On the primary, one at a time for each project. False if nothing had to be sent. */
  async copy({ project, subvolume, key }: RoundRequest, callStandby: CallStandby): Promise<boolean> {
    const { list, source, runFiles } = this.#parts;
    const { pools } = this.#modules.directories;
    const clock = runFiles.clockOf(project);
    if (!clock) throw unavailable(`the leader has not run a round of ${project} on this host yet`);
    await pools.open(project);
    const begun = await callStandby("round-begin", { project, key });
    if ((newestOf(begun)?.subvolume ?? 0) > subvolume)
      throw conflict("the standby has later data than the primary");
    const volumes = await this.#volumesOf(project, subvolume);
    let pinned: string[] = [];
    try {
      const { snapshot, parent } = await pools.exclusively(project, async () => {
        const common = (await list.names(project)).filter((name) => begun.snapshots.includes(name));
        const parent = sortedSnapshots(common).at(-1)?.name;
        if (!parent) throw conflict("the standby has no copy yet that a round could build on");
        const request = { project, subvolume, volumes, time: uptimeMs() + clock.offsetMs };
        const snapshot = await source.take(request, { isDirect: true });
        if (!snapshot) throw conflict(`${project} has no volume in its pool`);
        pinned = [parent, snapshot];
        list.pin(project, pinned, { isInUse: true });
        return { snapshot, parent };
      });
      const request = { project, key, snapshot, uptimeMs: begun.uptimeMs };
      if (snapshot === parent) {
        await callStandby("round-confirm", request);
        return false;
      }
      await callStandby("round-send", { ...request, skewMs: clock.skewMs }, (write, signal) =>
        source.send({ project, snapshot, parent }, { signal, write }),
      );
      return true;
    } finally {
      if (pinned.length > 0) list.pin(project, pinned);
      if (pinned[0] !== pinned[1]) this.#prune(project, clock.skewMs);
    }
  }

  /** This and the next two run on the standby. */
  async begin(project: string): Promise<PeerResultOf<"round-begin">> {
    const { list, target } = this.#parts;
    const snapshots = await target.durable(project);
    list.pin(project, [newestOf({ snapshots })?.name ?? ""]);
    return { snapshots, uptimeMs: uptimeMs() };
  }

  async receive(request: PeerRequestOf<"round-send">, call: Call): Promise<void> {
    await this.#parts.target.receiveDirect(request, call);
    this.confirm(request);
  }

  confirm({ project, snapshot, uptimeMs }: PeerRequestOf<"round-confirm">): void {
    this.#parts.runFiles.confirm(project, { snapshot, uptimeMs });
  }

  #prune(project: string, skewMs: number): void {
    this.#parts.list
      .pruneUnreported(project, skewMs)
      .catch((error) =>
        this.#modules.logger.warn({ problem: messageOf(error) }, "failed to delete a snapshot"),
      );
  }

  /** A replica starts only after this host has seen its volume's record, so these include every volume that has writes. */
  async #volumesOf(project: string, subvolume: number): Promise<Volumes> {
    const { registry } = this.#modules.cluster;
    if (registry.revision === 0) return this.#volumesOnDisk(project, subvolume);
    const volumes: Volumes[number][] = [];
    for (const key of registry.records.keys()) {
      if (!key.startsWith(volumeKeyPrefix) || projectOf(key.slice(volumeKeyPrefix.length)) !== project)
        continue;
      const records = recordsOf(registry, key.slice(volumeKeyPrefix.length));
      if (typeof records === "string") throw conflict(records);
      for (const { owner, name, generation, hasData } of records.filter((each) => each.subvolume))
        volumes.push({ owner, name, generation, hasData });
    }
    return volumes;
  }

  /** For an agent that has started while no server responds: the links into the subvolume, and the rest of the last manifest. */
  async #volumesOnDisk(project: string, subvolume: number): Promise<Volumes> {
    const { directories } = this.#modules;
    const { root, pools } = directories;
    const linked: PooledDirectory[] = [];
    for (const owner of (await readdir(root)).filter(
      (each) => isDirectoryName(each) && projectOf(each) === project,
    ))
      for (const name of ((await unlessMissing(readdir(`${root}/${owner}`))) ?? []).filter(isDirectoryName)) {
        const place = parsePooledPath(
          root,
          (await pools.targetOf(directories.activePath({ owner, name }))) ?? "",
        );
        if (place?.subvolume === subvolume) linked.push({ owner, name, generation: place.generation });
      }
    const listed = await manifestOf(subvolumePath(root, project, subvolume));
    const others = listed.filter((each) => !linked.some((link) => isSameName(link, each)));
    return [...linked, ...others].map((each) => ({ ...each, hasData: true }));
  }
}
