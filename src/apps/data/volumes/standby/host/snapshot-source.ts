/** The primary's side of both kinds of round: takes snapshots, and sends them. */
import { existsSync } from "node:fs";
import { mkdir, readFile } from "node:fs/promises";
import { unlessMissing } from "../../../../../base/errors.ts";
import { conflict } from "../../../../../cluster/records/core/service-error.ts";
import { replaceFile } from "../../../../../host/replace-file.ts";
import { pooledPath, subvolumePath } from "../../../../replicas/driver/core/pool-layout.ts";
import { createSnapshot, shortDifference, subvolumeInfo } from "../../../../replicas/driver/host/btrfs.ts";
import { volumeId } from "../../../../spec/model/volumes.ts";
import type { RequestOf } from "../../host/requests.ts";
import type { Call } from "../../host/respond.ts";
import { runProgram } from "../../host/run-script.ts";
import type { DiskModules } from "../../host/sender.ts";
import { newestOf, type PooledDirectory } from "../core/pool.ts";
import { manifestName } from "./manifest.ts";
import type { SnapshotList } from "./snapshot-list.ts";

export class SnapshotSource {
  readonly #modules: DiskModules;
  readonly #list: SnapshotList;

  constructor(modules: DiskModules, list: SnapshotList) {
    this.#modules = modules;
    this.#list = list;
  }

  /** Returns a snapshot that has every write from before the call, or null while there is no data. Call it inside `Pools.exclusively`. */
  async take(
    { project, subvolume, time, volumes }: RequestOf<"pool-snapshot">,
    { isDirect = false } = {},
  ): Promise<string | null> {
    const { pools } = this.#modules.directories;
    const live = subvolumePath(pools.root, project, subvolume);
    const present = await this.#present(volumes, subvolume);
    if (present.length === 0) return null;
    const manifest = `${JSON.stringify(present)}\n`;
    if (manifest !== (await unlessMissing(readFile(`${live}/${manifestName}`, "utf8"))))
      await replaceFile(`${live}/${manifestName}`, manifest, { mode: 0o600 });
    const newest = newestOf({ snapshots: await this.#list.names(project) });
    if (newest && newest.subvolume > subvolume)
      throw conflict(`its pool has a later generation of ${project} than the store; see agent volume list`);
    if (newest?.subvolume === subvolume && !(await this.#hasChanged(project, live, newest.name)))
      return newest.name;
    if (await pools.hasNestedSubvolume(live))
      throw conflict(
        `a volume or kept copy contains a btrfs subvolume, which a snapshot would leave out; find it with btrfs subvolume list -o ${live}, and replace it with a directory`,
      );
    if (!newest) await mkdir(this.#list.directoryOf(project), { recursive: true, mode: 0o700 });
    const name = `${subvolume}-${Math.max(time, (newest?.time ?? 0) + 1)}`;
    if (isDirect) this.#list.claim(project, name);
    await createSnapshot(live, this.#list.pathOf(project, name)).catch((error: unknown) => {
      this.#list.release(project, name);
      throw error;
    });
    return name;
  }

  async send(
    { project, snapshot, parent }: RequestOf<"pool-send">,
    { signal, write }: Call,
  ): Promise<undefined> {
    await this.#modules.directories.pools.open(project);
    const path = this.#list.pathOf(project, snapshot);
    const base = parent && this.#list.pathOf(project, parent);
    const chunks = base && (await shortDifference(path, base));
    if (chunks) for (const chunk of chunks) await write?.(chunk);
    else
      await runProgram(
        ["btrfs", "send", "-q", ...(base ? ["-p", base] : []), path],
        { signal, write, isStrict: false },
        this.#modules,
      );
  }

  /** A snapshot is created in a transaction of its own, so any later change gives its source a higher generation. */
  async #hasChanged(project: string, live: string, snapshot: string): Promise<boolean> {
    const [{ createdIn }, { changedIn }] = await Promise.all([
      subvolumeInfo(this.#list.pathOf(project, snapshot)),
      subvolumeInfo(live),
    ]);
    if (changedIn > createdIn) return true;
    // Only a sync shows the writes that are still in the page cache.
    await this.#modules.directories.pools.sync(project);
    return (await subvolumeInfo(live)).generation > createdIn;
  }

  /** The volumes whose replicas use the recorded directory. Rejects if one with data does not, because a copy would be of the wrong files. */
  async #present(
    volumes: RequestOf<"pool-snapshot">["volumes"],
    subvolume: number,
  ): Promise<PooledDirectory[]> {
    const { directories } = this.#modules;
    const present: PooledDirectory[] = [];
    for (const { hasData, ...volume } of volumes) {
      const { generation } = volume;
      const expected = pooledPath(directories.root, volume, subvolume, generation);
      // Settling renames the first to the second.
      const links = [
        directories.sidePath(volume, { kind: "staged", generation }),
        directories.activePath(volume),
      ];
      let isUsed = false;
      for (const link of links)
        isUsed ||= (await directories.pools.targetOf(link)) === expected && existsSync(expected);
      if (isUsed) present.push({ owner: volume.owner, name: volume.name, generation });
      else if (hasData)
        throw conflict(
          `the directory of ${volumeId(volume)} is not in its pool; see agent volume status ${volumeId(volume)}`,
        );
    }
    // The leader and a direct round list them in different orders, which must not count as a change.
    return present.sort((a, b) => (volumeId(a) < volumeId(b) ? -1 : 1));
  }
}
