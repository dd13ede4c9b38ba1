/** Takes, sends, receives and promotes the snapshots in this host's pools (replicas/core/pool-layout.ts). */

import { existsSync } from "node:fs";
import { mkdir, mkdtemp, readdir, readFile, rename, rm, writeFile } from "node:fs/promises";
import { uptime } from "node:os";
import { dirname } from "node:path";
import { messageOf, unlessMissing } from "../../../../base/errors.ts";
import { assertSpace, DiskReserveError, spaceOf } from "../../../../host/disk-reserve.ts";
import { replaceFile } from "../../../../host/replace-file.ts";
import {
  drillPath,
  isSnapshotName,
  pathIn,
  pooledPath,
  subvolumePath,
} from "../../../replicas/core/pool-layout.ts";
import type { ClusterView } from "../../../replicas/core/volume-gate.ts";
import { standbyIn } from "../../../replicas/core/volume-gate.ts";
import type { Pools } from "../../../replicas/host/pools.ts";
import { mustRun } from "../../../replicas/host/programs.ts";
import { conflict } from "../../../spec/errors.ts";
import { projectOf } from "../../../spec/names.ts";
import { isSameName, type VolumeName, volumeId } from "../../../spec/volumes.ts";
import type { RequestOf, ResultOf } from "../../host/requests.ts";
import type { Call } from "../../host/respond.ts";
import { runScript } from "../../host/run-script.ts";
import { type DiskModules, sourcePath } from "../../host/sender.ts";
import { Writers } from "../../host/writers.ts";
import { covers, newestOf, type PooledDirectory, type PoolReport } from "../core/pool.ts";
import { directoryInSnapshot, manifestName, manifestOf } from "./manifest.ts";

interface Modules extends DiskModules {
  readonly cluster: ClusterView;
}

/** What a promoted snapshot had besides the volumes. */
const trashName = ".trash";
const superseded = "another transfer has started";

export class Snapshots {
  readonly #modules: Modules;
  readonly #pools: Pools;
  /** It does not outlast a reboot, and neither does the meaning of an uptime. */
  readonly #runDirectory: string;
  /** Aborts the transfer into each pool. */
  readonly #receivers = new Writers();

  constructor(modules: Modules, runDirectory: string) {
    this.#modules = modules;
    this.#pools = modules.directories.pools;
    this.#runDirectory = runDirectory;
  }

  async inspect(project: string): Promise<PoolReport> {
    const pools = this.#pools;
    const uptimeMs = Math.floor(uptime() * 1000);
    const sizeBytes = await pools.sizeOf(project);
    const spare = await assertSpace(pools.imageOf(project)).catch((error: unknown) =>
      error instanceof DiskReserveError ? 0 : Promise.reject(error),
    );
    const base = { problem: null, spareBytes: Math.min(spare, 2 ** 48), sizeBytes, uptimeMs };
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
    const snapshots = await this.#list(project);
    const newest = newestOf({ snapshots })?.name;
    const [confirmed, at] = (
      (await unlessMissing(readFile(`${this.#runDirectory}/${project}`, "utf8"))) ?? ""
    ).split(" ");
    return {
      ...base,
      problem: (await pools.isReadOnly(project))
        ? "its pool is read-only after an error; check the kernel log"
        : null,
      freeBytes: (await spaceOf(path)).freeBytes,
      snapshots,
      directories: newest ? await manifestOf(`${path}/snapshots/${newest}`) : [],
      ageMs:
        confirmed && covers(snapshots, confirmed) && Number(at) <= uptimeMs ? uptimeMs - Number(at) : null,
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

  async take({ project, subvolume, time, volumes }: RequestOf<"pool-snapshot">): Promise<PoolReport> {
    const pools = this.#pools;
    const live = subvolumePath(pools.root, project, subvolume);
    if ((await pools.sizeOf(project)) > 0) await pools.open(project);
    await pools.exclusively(project, async () => {
      const present = await this.#present(volumes, subvolume);
      if (present.length === 0) return;
      const manifest = `${JSON.stringify(present)}\n`;
      if (manifest !== (await unlessMissing(readFile(`${live}/${manifestName}`, "utf8"))))
        await replaceFile(`${live}/${manifestName}`, manifest, { mode: 0o600 });
      await pools.sync(project);
      const newest = newestOf({ snapshots: await this.#list(project) });
      if (newest && newest.subvolume > subvolume)
        throw conflict(`its pool has a later generation of ${project} than the store; see agent volume list`);
      if (newest?.subvolume === subvolume && !(await this.#hasChanged(project, newest.name))) return;
      if (await pools.hasNestedSubvolume(live))
        throw conflict(
          `a volume or kept copy contains a btrfs subvolume, which a snapshot would leave out; find it with btrfs subvolume list -o ${live}, and replace it with a directory`,
        );
      const snapshots = `${pools.pathOf(project)}/snapshots`;
      await mkdir(snapshots, { recursive: true, mode: 0o700 });
      const name = `${subvolume}-${Math.max(time, (newest?.time ?? 0) + 1)}`;
      await pools.run("btrfs", "subvolume", "snapshot", "-r", live, `${snapshots}/${name}`);
    });
    return this.inspect(project);
  }

  async send(
    { project, snapshot, parent }: RequestOf<"pool-send">,
    { signal, write }: Call,
  ): Promise<undefined> {
    const path = `${await this.#pools.open(project)}/snapshots`;
    const args = [...(parent ? ["-p", `${path}/${parent}`] : []), `${path}/${snapshot}`];
    await runScript('exec btrfs send -q "$@"', args, { signal, write, isStrict: false }, this.#modules);
  }

  /** A new transfer ends the previous one, whose caller has given up on it. */
  receive({ project, snapshot }: RequestOf<"pool-receive">, call: Call): Promise<undefined> {
    return this.#receivers.run(project, superseded, call, (own) => this.#receive(project, snapshot, own));
  }

  async confirm({ project, snapshot, uptimeMs }: RequestOf<"pool-confirm">): Promise<PoolReport> {
    const path = `${this.#runDirectory}/${project}`;
    await mkdir(this.#runDirectory, { recursive: true, mode: 0o700 });
    await writeFile(`${path}.new`, `${snapshot} ${uptimeMs}`);
    await rename(`${path}.new`, path);
    return this.inspect(project);
  }

  async prune({ project, snapshots }: RequestOf<"pool-prune">): Promise<PoolReport> {
    const pools = this.#pools;
    const path = await pools.open(project);
    await pools.exclusively(project, async () => {
      const newest = newestOf({ snapshots: await this.#list(project) })?.name;
      await pools.deleteSubvolumes(
        snapshots.flatMap((name) => (name === newest ? [] : `${path}/snapshots/${name}`)),
      );
      // This wakes the kernel's cleaner, which frees their space.
      await pools.run("btrfs", "filesystem", "sync", path);
    });
    return this.inspect(project);
  }

  /** Makes a writable subvolume of a snapshot, and stages its volumes. Returns those that it has. */
  async promote({
    project,
    snapshot,
    generation,
    volumes,
  }: RequestOf<"pool-promote">): Promise<VolumeName[]> {
    const { directories } = this.#modules;
    const pools = this.#pools;
    await this.#receivers.end(project, superseded);
    const source = `${await pools.open(project)}/snapshots/${snapshot}`;
    const live = subvolumePath(pools.root, project, generation);
    const found = await pools.exclusively(project, async () => {
      if (!(await this.#list(project)).includes(snapshot))
        throw conflict(`the snapshot ${snapshot} is missing; try again`);
      const manifest = await manifestOf(source);
      const wanted = manifest.filter(
        (each) => projectOf(each.owner) === project && volumes.some((volume) => isSameName(volume, each)),
      );
      if (wanted.length === 0) return [];
      for (const each of wanted) await directoryInSnapshot(source, each);
      if (existsSync(live)) throw conflict(`${live} exists already; try again`);
      await pools.run("btrfs", "subvolume", "snapshot", source, live);
      // Another host wrote all of this, so only the checked directories are used again.
      const entries = await readdir(live);
      const trash = await mkdtemp(`${live}/${trashName}`);
      for (const name of entries) await rename(`${live}/${name}`, `${trash}/${name}`);
      for (const each of wanted) {
        const target = pooledPath(pools.root, each, generation, generation);
        await mkdir(dirname(target), { recursive: true, mode: 0o700 });
        await rename(pathIn(trash, each, each.generation), target);
      }
      return wanted.map(({ owner, name }) => ({ owner, name }));
    });
    for (const volume of found)
      await directories.exclusively(volume, () =>
        directories.link(
          directories.sidePath(volume, { kind: "staged", generation }),
          pooledPath(pools.root, volume, generation, generation),
        ),
      );
    if (found.length > 0) this.#emptyTrash(live);
    return found;
  }

  /** Stages a kept copy, or a directory of a snapshot, in the same pool. It shares its blocks, so it takes no space. */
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
    await runScript(
      'exec btrfs filesystem du --summarize --raw "$@"',
      [path],
      { signal, write, isStrict: false },
      this.#modules,
    );
    const [, total, own] = /^\s*(\d+)\s+(\d+)/m.exec(output) ?? [];
    if (total === undefined) throw conflict("btrfs did not report the size");
    return { sizeBytes: Number(total), ownBytes: Number(own) };
  }

  async drill({ project, isWanted }: RequestOf<"pool-drill">): Promise<PooledDirectory[]> {
    const pools = this.#pools;
    const [pool, path] = [await pools.open(project), drillPath(pools.root, project)];
    return pools.exclusively(project, async () => {
      await pools.deleteSubvolumes([path]);
      if (!isWanted) return [];
      const newest = newestOf({ snapshots: await this.#list(project) });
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
    await this.#receivers.end(project, superseded);
    return this.#pools.destroy(project);
  }

  async #receive(project: string, snapshot: string, call: Call): Promise<undefined> {
    const { registry, machine } = this.#modules.cluster;
    if (standbyIn(registry, project)?.primary === machine) throw conflict(`it is the primary of ${project}`);
    const pools = this.#pools;
    const path = `${await pools.open(project)}/snapshots`;
    const marker = `${path}/${snapshot}.partial`;
    await mkdir(path, { recursive: true, mode: 0o700 });
    const complete = await this.#list(project);
    if (complete.includes(snapshot)) throw conflict(`it has the snapshot ${snapshot} already`);
    await this.#deleteExcept(project, complete);
    await writeFile(marker, "");
    try {
      await runScript(
        'exec btrfs receive -e --chroot "$@"',
        [path],
        { ...call, isStrict: false },
        this.#modules,
      );
      const { output } = await this.#modules.commands.run("btrfs", [
        "property",
        "get",
        "-ts",
        `${path}/${snapshot}`,
        "ro",
      ]);
      if (output.trim() !== "ro=true") throw conflict("the snapshot arrived incomplete");
      // btrfs marks the snapshot as read-only before its data is on disk.
      await pools.sync(project);
      await rm(marker);
    } finally {
      await this.#deleteExcept(project, existsSync(marker) ? complete : [...complete, snapshot]);
    }
    await pools.sync(project);
  }

  /** The markers go last. */
  #deleteExcept(project: string, kept: readonly string[]): Promise<void> {
    const path = `${this.#pools.pathOf(project)}/snapshots`;
    return this.#pools.exclusively(project, async () => {
      const others = (await readdir(path, { withFileTypes: true })).filter(
        ({ name }) => !kept.includes(name),
      );
      await this.#pools.deleteSubvolumes(
        others.flatMap((each) => (each.isDirectory() ? `${path}/${each.name}` : [])),
      );
      for (const { name } of others) await rm(`${path}/${name}`, { force: true });
    });
  }

  async #list(project: string): Promise<string[]> {
    const names = (await unlessMissing(readdir(`${this.#pools.pathOf(project)}/snapshots`))) ?? [];
    return names.filter((name) => isSnapshotName(name) && !names.includes(`${name}.partial`));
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
        isUsed ||= (await this.#pools.targetOf(link)) === expected && existsSync(expected);
      if (isUsed) present.push({ owner: volume.owner, name: volume.name, generation });
      else if (hasData)
        throw conflict(
          `the directory of ${volumeId(volume)} is not in its pool; see agent volume status ${volumeId(volume)}`,
        );
    }
    return present;
  }

  /** A snapshot is created in a transaction of its own, so any later change gives its source a higher generation. */
  async #hasChanged(project: string, snapshot: string): Promise<boolean> {
    const list = await mustRun(this.#modules.commands, "btrfs", [
      "subvolume",
      "list",
      "-c",
      this.#pools.pathOf(project),
    ]);
    const numberOf = (field: string, path: string): number =>
      Number(new RegExp(` ${field} (\\d+) .*path ${path}$`, "m").exec(list)?.[1]);
    return !(numberOf("gen", `data-${snapshot.split("-")[0]}`) <= numberOf("cgen", `snapshots/${snapshot}`));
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
