/** Performs the leader's operations on the snapshots in this host's pools (replicas/driver/core/pool-layout.ts). */

import { existsSync } from "node:fs";
import { mkdir, mkdtemp, readdir, readFile, rename } from "node:fs/promises";
import { basename, dirname } from "node:path";
import { messageOf } from "../../../../../base/errors.ts";
import { conflict } from "../../../../../cluster/records/core/service-error.ts";
import { assertSpace, DiskReserveError, spaceOf } from "../../../../../host/disk-reserve.ts";
import {
  drillPath,
  pathIn,
  pooledPath,
  subvolumePath,
} from "../../../../replicas/driver/core/pool-layout.ts";
import { standbyIn } from "../../../../replicas/driver/core/volume-gate.ts";
import { reclaimSpace } from "../../../../replicas/driver/host/btrfs.ts";
import type { Pools } from "../../../../replicas/driver/host/pools.ts";
import { projectOf } from "../../../../spec/model/names.ts";
import { isSameName, type VolumeName } from "../../../../spec/model/volumes.ts";
import type { RequestOf, ResultOf } from "../../host/requests.ts";
import type { Call } from "../../host/respond.ts";
import { runScript } from "../../host/run-script.ts";
import { sizeOf, sourcePath } from "../../host/sender.ts";
import { covers, newestOf, type PooledDirectory, type PoolReport } from "../core/pool.ts";
import { DirectRounds } from "./direct-rounds.ts";
import { directoryInSnapshot, manifestOf } from "./manifest.ts";
import { RunFiles, uptimeMs } from "./run-files.ts";
import { SnapshotList } from "./snapshot-list.ts";
import { SnapshotSource } from "./snapshot-source.ts";
import { SnapshotTarget, type TargetModules } from "./snapshot-target.ts";

/** What a promoted snapshot had besides the volumes. */
const trashName = ".trash";

export class Snapshots {
  readonly source: SnapshotSource;
  readonly target: SnapshotTarget;
  readonly direct: DirectRounds;
  readonly #modules: TargetModules;
  readonly #pools: Pools;
  readonly #list: SnapshotList;
  readonly #runFiles: RunFiles;

  constructor(modules: TargetModules, runDirectory: string) {
    this.#modules = modules;
    this.#pools = modules.directories.pools;
    this.#list = new SnapshotList(this.#pools, modules.clock);
    this.#runFiles = new RunFiles(runDirectory);
    this.source = new SnapshotSource(modules, this.#list);
    this.target = new SnapshotTarget(modules, this.#list);
    this.direct = new DirectRounds(modules, {
      list: this.#list,
      source: this.source,
      target: this.target,
      runFiles: this.#runFiles,
    });
  }

  async inspect(project: string): Promise<PoolReport> {
    const pools = this.#pools;
    const sizeBytes = await pools.sizeOf(project);
    const spare = await assertSpace(pools.imageOf(project)).catch((error: unknown) =>
      error instanceof DiskReserveError ? 0 : Promise.reject(error),
    );
    const base = { problem: null, spareBytes: Math.min(spare, 2 ** 48), sizeBytes, uptimeMs: uptimeMs() };
    if (sizeBytes === 0)
      return {
        ...base,
        problem: await this.#problem(),
        freeBytes: 0,
        snapshots: [],
        directories: [],
        ageMs: null,
      };
    const path = await pools.open(project);
    await pools.mountLast(project);
    // Read first, because a direct round may confirm a snapshot that is still in the journal.
    const confirmed = this.#runFiles.confirmationOf(project);
    const failed = await this.target.catchUp(project);
    const snapshots = await this.#list.report(project);
    const newest = newestOf({ snapshots })?.name;
    // An unknown age rules out an automatic failover, which would lose a round that was acknowledged.
    const isKnown =
      confirmed && covers(snapshots, confirmed.snapshot) && covers(snapshots, failed ?? confirmed.snapshot);
    const ageMs = isKnown ? uptimeMs() - confirmed.uptimeMs : -1;
    return {
      ...base,
      problem: (await pools.isReadOnly(project))
        ? "its pool is read-only after an error; check the kernel log"
        : null,
      freeBytes: (await spaceOf(path)).freeBytes,
      snapshots,
      directories: newest ? await manifestOf(`${path}/snapshots/${newest}`) : [],
      ageMs: ageMs >= 0 ? ageMs : null,
    };
  }

  async prepare({ project, sizeBytes }: RequestOf<"pool-prepare">): Promise<undefined> {
    const { directories } = this.#modules;
    const image = this.#pools.imageOf(project);
    await directories.disks.assertMounted(image);
    await this.#pools.prepare(project, sizeBytes);
    await directories.disks.remember(image);
    const path = this.#pools.pathOf(project);
    // The agent may have stopped while it was deleting it. A promotion that is under way still needs its own.
    const names = await this.#pools.exclusively(project, () => readdir(path));
    for (const name of names) if (name.startsWith("data-")) this.#emptyTrash(`${path}/${name}`);
  }

  async take(request: RequestOf<"pool-snapshot">): Promise<PoolReport> {
    const { project, time } = request;
    const pools = this.#pools;
    const { skewMs = 0 } = standbyIn(this.#modules.cluster.registry, project) ?? {};
    this.#runFiles.setClock(project, { offsetMs: time - uptimeMs(), skewMs });
    if ((await pools.sizeOf(project)) > 0) await pools.open(project);
    await pools.exclusively(project, () => this.source.take(request));
    return this.inspect(project);
  }

  async confirm({ project, ...confirmation }: RequestOf<"pool-confirm">): Promise<PoolReport> {
    this.#runFiles.confirm(project, confirmation);
    return this.inspect(project);
  }

  async prune({ project, snapshots }: RequestOf<"pool-prune">): Promise<PoolReport> {
    const path = await this.#pools.open(project);
    await this.target.catchUp(project);
    await this.#list.prune(project, snapshots);
    await reclaimSpace(path);
    return this.inspect(project);
  }

  /** Makes a writable subvolume of a snapshot, and stages its volumes. Returns those that it has. */
  async promote({
    project,
    snapshot,
    generation,
    volumes,
  }: RequestOf<"pool-promote">): Promise<VolumeName[]> {
    const pools = this.#pools;
    await this.target.stop(project);
    const source = `${await pools.open(project)}/snapshots/${snapshot}`;
    await this.target.catchUp(project);
    const found = await pools.exclusively(project, async () => {
      if (!(await this.#list.names(project)).includes(snapshot))
        throw conflict(`the snapshot ${snapshot} is missing; try again`);
      const manifest = await manifestOf(source);
      const wanted = manifest.filter(
        (each) => projectOf(each.owner) === project && volumes.some((volume) => isSameName(volume, each)),
      );
      if (wanted.length === 0) return [];
      for (const each of wanted) await directoryInSnapshot(source, each);
      await this.#createSubvolume(project, generation, source, wanted);
      return wanted.map(({ owner, name }) => ({ owner, name }));
    });
    await this.#stageSubvolume(project, generation, found);
    return found;
  }

  /** As `promote`, for kept copies or the directories of a snapshot in the primary's own pool. */
  async branch({ project, generation, sources, dryRun }: RequestOf<"pool-branch">): Promise<boolean> {
    const found: PooledDirectory[] = [];
    const bases = new Set<string>();
    for (const source of sources) {
      const path = await this.#modules.directories.resolve(await sourcePath(source, this.#modules));
      if (!path.startsWith(`${this.#pools.pathOf(project)}/`)) return false;
      const parent = dirname(dirname(path));
      bases.add(dirname(parent));
      found.push({ owner: source.owner, name: source.name, generation: Number(basename(parent)) });
    }
    const [base] = bases;
    if (base === undefined || bases.size > 1 || (await this.#pools.hasNestedSubvolume(base))) return false;
    if (dryRun) return true;
    await this.#pools.exclusively(project, () => this.#createSubvolume(project, generation, base, found));
    await this.#stageSubvolume(project, generation, found);
    return true;
  }

  /** Makes a writable snapshot of `source`, in which only `wanted` are directories of volumes. Call it inside `Pools.exclusively`. */
  async #createSubvolume(
    project: string,
    generation: number,
    source: string,
    wanted: readonly PooledDirectory[],
  ): Promise<void> {
    const pools = this.#pools;
    const live = subvolumePath(pools.root, project, generation);
    if (existsSync(live)) throw conflict(`${live} exists already; try again`);
    await pools.run("btrfs", "subvolume", "snapshot", source, live);
    // Another host may have written all of this, so only the checked directories are used again.
    const entries = await readdir(live);
    const trash = await mkdtemp(`${live}/${trashName}`);
    for (const name of entries) await rename(`${live}/${name}`, `${trash}/${name}`);
    for (const each of wanted) {
      const target = pooledPath(pools.root, each, generation, generation);
      await mkdir(dirname(target), { recursive: true, mode: 0o700 });
      await rename(pathIn(trash, each, each.generation), target);
    }
  }

  async #stageSubvolume(project: string, generation: number, volumes: readonly VolumeName[]): Promise<void> {
    const { directories } = this.#modules;
    const { root } = this.#pools;
    for (const volume of volumes)
      await directories.exclusively(volume, () =>
        directories.link(
          directories.sidePath(volume, { kind: "staged", generation }),
          pooledPath(root, volume, generation, generation),
        ),
      );
    if (volumes.length > 0) this.#emptyTrash(subvolumePath(root, project, generation));
  }

  /** Stages a kept copy, or a directory of a snapshot, in the same pool. It shares the blocks of all but the smallest files. */
  async clone({ from, to }: RequestOf<"pool-clone">, { signal }: Call): Promise<undefined> {
    const { directories } = this.#modules;
    const source = await directories.resolve(await sourcePath(from, this.#modules));
    const target = await directories.stage(to, to.generation, { isFresh: true });
    await runScript(
      'exec cp --archive --reflink=auto --no-target-directory -- "$@"',
      [source, target],
      { signal },
      this.#modules,
    );
    await directories.sync(target, signal);
  }

  async measure(request: RequestOf<"pool-measure">, { signal }: Call): Promise<ResultOf<"pool-measure">> {
    const path = await this.#modules.directories.resolve(await sourcePath(request, this.#modules));
    let output = "";
    const write = async (chunk: Uint8Array): Promise<void> => {
      output = (output + Buffer.from(chunk).toString("latin1")).slice(0, 1000);
    };
    // btrfs leaves out small files, which it stores in its metadata, so the size comes from du, as that of the volume does.
    const [sizeBytes] = await Promise.all([
      sizeOf(path, signal, this.#modules),
      runScript(
        'exec btrfs filesystem du --summarize --raw "$@"',
        [path],
        { signal, write, isStrict: false },
        this.#modules,
      ),
    ]);
    const [, total, own] = /^\s*(\d+)\s+(\d+)/m.exec(output) ?? [];
    if (total === undefined) throw conflict("btrfs did not report the size");
    return { sizeBytes: Math.max(sizeBytes ?? 0, Number(total)), ownBytes: Number(own) };
  }

  async drill({ project, isWanted }: RequestOf<"pool-drill">): Promise<PooledDirectory[]> {
    const pools = this.#pools;
    const [pool, path] = [await pools.open(project), drillPath(pools.root, project)];
    return pools.exclusively(project, async () => {
      await pools.deleteSubvolumes([path]);
      if (!isWanted) return [];
      const newest = newestOf({ snapshots: await this.#list.names(project) });
      if (!newest) throw conflict("the standby has no complete copy");
      await pools.run("btrfs", "subvolume", "snapshot", `${pool}/snapshots/${newest.name}`, path);
      const manifest = await manifestOf(path);
      for (const each of manifest) await directoryInSnapshot(path, each);
      return manifest;
    });
  }

  async delete(project: string): Promise<boolean> {
    const { registry, machine } = this.#modules.cluster;
    if (standbyIn(registry, project)?.standby === machine) return false;
    await this.target.stop(project);
    const isDeleted = await this.#pools.destroy(project);
    if (isDeleted) this.target.forget(project);
    return isDeleted;
  }

  #emptyTrash(live: string): void {
    const { logger } = this.#modules;
    readdir(live)
      .then(async (names) => {
        for (const name of names.filter((each) => each.startsWith(trashName)))
          await this.#pools.run("rm", "-rf", "--one-file-system", "--", `${live}/${name}`);
      })
      .catch((error: unknown) =>
        logger.warn({ problem: messageOf(error) }, "failed to delete unused files in a pool"),
      );
  }

  async #problem(): Promise<string | null> {
    const { commands } = this.#modules;
    const hasBtrfs = async (): Promise<boolean> =>
      /\tbtrfs$/m.test(await readFile("/proc/filesystems", "utf8"));
    if (!(await hasBtrfs())) await commands.run("modprobe", ["btrfs"]).catch(() => {});
    if (!(await hasBtrfs())) return "its kernel has no btrfs; use another host, or a kernel that has it";
    return existsSync("/dev/loop-control") ? null : "it has no loop devices; run modprobe loop there";
  }
}
