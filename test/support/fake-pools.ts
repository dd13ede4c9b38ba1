/** The pools of several hosts in memory, over the directories of FakeDisks. They refuse what real hosts refuse. */

import { covers, newestOf } from "../../src/apps/data/volumes/standby/core/pool.ts";
import { recordsOf, standbyIn } from "../../src/apps/replicas/driver/core/volume-gate.ts";
import { namesUnder } from "../../src/apps/rollout/controller/core/records.ts";
import { projectOf } from "../../src/apps/spec/model/names.ts";
import { isSameName, volumeId, volumeKeyPrefix } from "../../src/apps/spec/model/volumes.ts";
import { ServiceError } from "../../src/cluster/records/core/service-error.ts";
import type { FakeDisks } from "./fake-volume-hosts.ts";

interface Pool {
  sizeBytes: number;
  /** By name, the directories of each. */
  readonly snapshots: Map<string, { owner: string; name: string; generation: number; rows: string[] }[]>;
  confirmed: { snapshot: string; uptimeMs: number } | null;
}

const failure = (message: string) => new ServiceError("services.unavailable", message);

export class FakePools {
  readonly pools = new Map<string, Pool>();
  /** No snapshot reaches these machines. */
  readonly failing = new Set<string>();
  /** Only whole snapshots reach these machines. */
  readonly rejectsDifferences = new Set<string>();
  /** By machine, the share of each pool that is free. */
  readonly free = new Map<string, number>();
  /** Until the pool is mounted again. */
  readonly readOnly = new Set<string>();
  /** No transfer ends before this. */
  transfers: Promise<unknown> | undefined;
  spareBytes = 2 ** 36;
  readonly #acknowledged = new Map<string, string>();
  readonly #disks: FakeDisks;
  readonly #ports;

  constructor(
    disks: FakeDisks,
    ports: {
      now(): number;
      registryOf(machine: string): unknown;
      isInUse?(machine: string): boolean;
      grantReport?(machine: string, project: string): unknown;
    },
  ) {
    this.#disks = disks;
    this.#ports = ports;
  }

  reboot(machine: string): void {
    for (const [key, pool] of this.pools) if (key.startsWith(`${machine} `)) pool.confirmed = null;
  }

  #open(machine, project): Pool {
    const pool = this.pools.get(`${machine} ${project}`);
    if (pool) return pool;
    throw failure(`the pool of ${project} is missing`);
  }

  #report(machine, project) {
    const {
      sizeBytes = 0,
      snapshots = new Map(),
      confirmed = null,
    } = this.pools.get(`${machine} ${project}`) ?? {};
    const newest = newestOf({ snapshots: [...snapshots.keys()] })?.name;
    const uptimeMs = Math.floor(this.#ports.now());
    return {
      problem: this.readOnly.has(machine) ? "its pool is read-only" : null,
      spareBytes: this.spareBytes,
      sizeBytes,
      freeBytes: sizeBytes * (this.free.get(machine) ?? 0.5),
      snapshots: [...snapshots.keys()],
      directories: (snapshots.get(newest) ?? []).map(({ rows: _rows, ...directory }) => directory),
      ageMs:
        confirmed && covers([...snapshots.keys()], confirmed.snapshot) ? uptimeMs - confirmed.uptimeMs : null,
      uptimeMs,
    };
  }

  #stage(machine, from, to): void {
    const { kept, active } = this.#disks.disk(machine, from);
    const found = !from.snapshot
      ? (kept.get(from.generation) ?? active)
      : this.#open(machine, projectOf(from.owner))
          .snapshots.get(from.snapshot)
          ?.find((each) => isSameName(each, from));
    if (!found) throw failure(`that snapshot does not have ${volumeId(from)}`);
    this.#disks.disk(to.machine ?? machine, to).staged.set(to.generation, { rows: [...found.rows] });
  }

  readonly #operations = {
    "pool-inspect": (machine, { project }) => this.#report(machine, project),
    "pool-prepare": (machine, { project, sizeBytes }) => {
      if (!this.#ports.isInUse?.(machine)) this.readOnly.delete(machine);
      const pool = this.pools.get(`${machine} ${project}`) ?? {
        sizeBytes,
        snapshots: new Map(),
        confirmed: null,
      };
      this.pools.set(
        `${machine} ${project}`,
        Object.assign(pool, { sizeBytes: Math.max(sizeBytes, pool.sizeBytes) }),
      );
    },
    "pool-snapshot": (machine, { project, subvolume, time, volumes }) => {
      const directories = volumes.flatMap(({ hasData, ...volume }) => {
        const { staged, active, marker } = this.#disks.disk(machine, volume);
        const files = staged.get(volume.generation) ?? (marker === volume.generation && active);
        if (!files && hasData) throw failure(`the directory of ${volumeId(volume)} is not in its pool`);
        return files ? { ...volume, rows: [...files.rows] } : [];
      });
      if (directories.length === 0) return this.#report(machine, project);
      const { snapshots } = this.#open(machine, project);
      const newest = newestOf({ snapshots: [...snapshots.keys()] });
      if (newest && newest.subvolume > subvolume) throw failure("its pool has a later generation");
      const isSame = JSON.stringify(snapshots.get(newest?.name)) === JSON.stringify(directories);
      if (newest?.subvolume !== subvolume || !isSame)
        snapshots.set(`${subvolume}-${Math.max(time, (newest?.time ?? 0) + 1)}`, directories);
      return this.#report(machine, project);
    },
    "pool-confirm": (machine, { project, snapshot, uptimeMs }) => {
      this.#open(machine, project).confirmed = { snapshot, uptimeMs };
      return this.#report(machine, project);
    },
    "pool-prune": (machine, { project, snapshots: names }) => {
      const { snapshots } = this.#open(machine, project);
      const newest = newestOf({ snapshots: [...snapshots.keys()] })?.name;
      for (const name of names) if (name !== newest) snapshots.delete(name);
      return this.#report(machine, project);
    },
    "pool-promote": (machine, { project, snapshot, generation, volumes }) => {
      const directories = this.#open(machine, project).snapshots.get(snapshot);
      if (!directories) throw failure(`the snapshot ${snapshot} is missing`);
      const found = volumes.filter((volume) => directories.some((each) => isSameName(each, volume)));
      for (const volume of found) this.#stage(machine, { ...volume, snapshot }, { ...volume, generation });
      return found;
    },
    "pool-clone": (machine, { from, to }) => this.#stage(machine, from, to),
    "pool-measure": () => ({ sizeBytes: 0, ownBytes: 0 }),
    "pool-branch": (machine, { generation, sources, dryRun }) => {
      if (!dryRun) for (const from of sources) this.#stage(machine, from, { ...from, generation });
      return true;
    },
    "pool-grants": (machine, { project }) =>
      this.#ports.grantReport?.(machine, project) ?? {
        promisedMs: 0,
        silentMs: 0,
        isAsked: false,
        isCovered: false,
      },
    "pool-drill": (machine, { project, isWanted }) =>
      isWanted ? this.#report(machine, project).directories : [],
    "pool-delete": (machine, { project }) => {
      if (standbyIn(this.#ports.registryOf(machine), project)?.standby === machine) return false;
      this.pools.delete(`${machine} ${project}`);
      return true;
    },
  };

  /** A round of the gate. `send` calls `store` when the snapshot has arrived. */
  async directRound(
    { from, to, project, subvolume },
    send: (store: () => void) => Promise<unknown>,
  ): Promise<boolean> {
    const registry = this.#ports.registryOf(from);
    const volumes = namesUnder(volumeKeyPrefix, registry.records.keys())
      .flatMap((owner) => (projectOf(owner) === project ? recordsOf(registry, owner) : []))
      .filter((volume) => volume.subvolume === subvolume)
      .map(({ owner, name, generation, hasData }) => ({ owner, name, generation, hasData }));
    if (volumes.length === 0) throw failure("the pool has no volumes");
    const report = this.#operations["pool-snapshot"](from, { project, subvolume, time: 0, volumes });
    const snapshot = newestOf(report)?.name;
    if (snapshot === undefined) throw failure("the pool has no data");
    const directories = this.#open(from, project).snapshots.get(snapshot)!;
    const key = `${from} ${to} ${project}`;
    const isNew = this.#acknowledged.get(key) !== snapshot;
    const uptimeMs = Math.floor(this.#ports.now());
    await send(() => {
      const { snapshots } = this.#open(to, project);
      if (this.failing.has(to) || !report.snapshots.some((name) => snapshots.has(name)))
        throw failure("the transfer failed");
      snapshots.set(snapshot, directories);
      this.#open(to, project).confirmed = { snapshot, uptimeMs };
    });
    this.#acknowledged.set(key, snapshot);
    return isNew;
  }

  /** Adds the pools to `hosts`, the result of `FakeDisks.hosts(on)`. */
  extend(hosts, on: <Result>(machine: string, work: () => Result) => Promise<Result>) {
    return {
      ...hosts,
      pool: (machine, name, request) => on(machine, () => this.#operations[name](machine, request)),
      copy: (from, to, options) =>
        from.snapshot
          ? on(from.machine, () => this.#stage(from.machine, from, to))
          : hosts.copy(from, to, options),
      sendSnapshot: async ({ project, snapshot, parent, from, to }) => {
        const has = (machine, name) => this.#open(machine, project).snapshots.has(name);
        const directories = await on(from, () => {
          if (!has(from, snapshot) || (parent && !has(from, parent))) throw failure("a snapshot is missing");
          return this.#open(from, project).snapshots.get(snapshot)!;
        });
        await this.transfers;
        await on(to, () => {
          if (this.failing.has(to) || (parent && !has(to, parent))) throw failure("the transfer failed");
          if (parent && this.rejectsDifferences.has(to)) throw failure("clone: did not find source subvol");
          if (standbyIn(this.#ports.registryOf(to), project)?.primary === to)
            throw failure("it is the primary");
          this.#open(to, project).snapshots.set(snapshot, directories);
        });
      },
    };
  }
}
