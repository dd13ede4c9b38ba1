/** Stops a deployer's replica before it fills the disk of the volumes or of podman. core/disk-pressure.ts decides which. */
import { lstat, stat, statfs } from "node:fs/promises";
import { messageOf } from "../../../../base/errors.ts";
import { binarySizeText } from "../../../../base/size-text.ts";
import { TaskLoop } from "../../../../base/task-loop.ts";
import { isNamedVolume } from "../../../spec/model/spec.ts";
import { DiskPressure, type Level } from "../core/disk-pressure.ts";
import { volumePathOf } from "../core/unit.ts";
import { diskUsage, ownFilesOf } from "./disk-usage.ts";
import type { Replica } from "./replica.ts";
import type { ReplicaHost } from "./replica-host.ts";

interface Resource {
  readonly floorMax: number;
  /** The next check is due before a writer of this speed could get there. */
  readonly perMs: number;
  readonly duFlag: string;
  readonly text: (amount: number) => string;
}

const resources = {
  bytes: { floorMax: 2 ** 30, perMs: 2 ** 21, duFlag: "--block-size=1", text: binarySizeText },
  inodes: { floorMax: 65_536, perMs: 100, duFlag: "--inodes", text: (count) => `${Math.ceil(count)} inodes` },
} as const satisfies Record<string, Resource>;

interface Watch {
  readonly path: string;
  readonly device: number;
  readonly kind: keyof typeof resources;
  readonly pressure: DiskPressure;
  /** The services that it has stopped. */
  readonly stopped: Set<string>;
}

const pollMs = { min: 50, max: 2000 } as const;
const measureMs = 120_000;

export class DiskGuard {
  readonly #host: ReplicaHost;
  readonly #replicas: () => readonly Replica[];
  readonly #loop: TaskLoop;
  readonly #watches = new Map<string, Watch>();
  #storage: string | undefined;

  /** `replicas` lists those of deployers. */
  constructor(host: ReplicaHost, replicas: () => readonly Replica[], signal: AbortSignal) {
    this.#host = host;
    this.#replicas = replicas;
    this.#loop = new TaskLoop(
      { action: "watch the free disk space", step: () => this.#step() },
      { ...host, signal },
    );
  }

  /** Call it when a replica has been added. */
  wake(): void {
    this.#loop.wake();
  }

  async #step(): Promise<number> {
    if (this.#replicas().length + this.#host.fullDiskStops.size === 0) {
      this.#watches.clear();
      return Number.POSITIVE_INFINITY;
    }
    let waitMs: number = pollMs.max;
    try {
      for (const [watch, level] of await this.#levels()) {
        await this.#check(watch, level);
        waitMs = Math.min(waitMs, watch.pressure.spare / resources[watch.kind].perMs);
      }
    } catch (error) {
      this.#host.logger.warn({ problem: messageOf(error) }, "failed to measure the directories of replicas");
      return measureMs;
    }
    return Math.max(waitMs, pollMs.min);
  }

  async #levels(): Promise<Map<Watch, Level>> {
    const checker = await this.#host.imageChecker?.();
    this.#storage ??= (await checker?.storage().catch(() => null))?.root ?? "/var/lib/containers";
    const levels = new Map<Watch, Level>();
    for (const path of [this.#host.local.root, this.#storage]) {
      const found = await stat(path).catch(() => null);
      if (!found) continue;
      const { bavail, blocks, bsize, ffree, files } = await statfs(path);
      const both = {
        bytes: { free: bavail * bsize, total: blocks * bsize },
        inodes: { free: ffree, total: files },
      };
      for (const kind of ["bytes", "inodes"] as const)
        if (both[kind].total > 0) levels.set(this.#watchOf(path, found.dev, kind), both[kind]);
    }
    return levels;
  }

  #watchOf(path: string, device: number, kind: Watch["kind"]): Watch {
    const key = `${device} ${kind}`;
    const watch = this.#watches.get(key) ?? {
      path,
      device,
      kind,
      pressure: new DiskPressure(resources[kind].floorMax),
      stopped: new Set(),
    };
    this.#watches.set(key, watch);
    return watch;
  }

  async #check(watch: Watch, level: Level): Promise<void> {
    const { fullDiskStops, local, logger } = this.#host;
    const { path, kind, pressure, stopped } = watch;
    const isDue = pressure.observe(level);
    if (pressure.hasRecovered && stopped.size > 0) {
      for (const service of stopped) fullDiskStops.delete(service);
      stopped.clear();
      local.changed();
    }
    if (!isDue) return;
    const writers = await this.#writersOn(watch.device);
    const directory = pressure.measured(
      await diskUsage([...writers.keys()], resources[kind].duFlag, measureMs, this.#host.commands),
      (path) => writers.get(path)?.every(({ unit }) => unit.settings.lowPriority) === true,
    );
    const problem = `stopped, because it was filling the disk of ${path}; it starts again when ${resources[kind].text(pressure.resumesAt)} are free. Delete files of this or another service, or remove a project`;
    for (const replica of writers.get(directory ?? "") ?? []) {
      const { name: unit, settings } = replica.unit;
      logger.warn({ unit, directory, [kind]: level.free }, "stopping a replica that is filling the disk");
      stopped.add(settings.service);
      fullDiskStops.set(settings.service, problem);
      replica.kill(problem);
    }
  }

  /** By directory. A volume in a standby's pool is a link, and can fill only that pool. */
  async #writersOn(device: number): Promise<Map<string, Replica[]>> {
    const writers = new Map<string, Replica[]>();
    for (const replica of this.#replicas())
      for (const path of directoriesOf(replica)) {
        const found = await lstat(path).catch(() => null);
        if (found?.isDirectory() && found.dev === device)
          writers.set(path, [...(writers.get(path) ?? []), replica]);
      }
    return writers;
  }
}

function directoriesOf({ unit, imageVolumes }: Replica): string[] {
  const { service, volumes } = unit.settings;
  const written = volumes.filter((mount) => isNamedVolume(mount) && !mount.readOnly);
  return [
    ...written.map((mount) => volumePathOf(service, mount)),
    ...imageVolumes.map(({ source }) => source),
    ...ownFilesOf(unit),
  ];
}
