/** A backup repository in memory, in place of restic on the leader and on the hosts. */
import { backupKeys, defaults } from "../../../src/apps/data/backup/core/records.ts";
import { pendingTag } from "../../../src/apps/data/backup/core/snapshots.ts";
import { Repository } from "../../../src/apps/data/backup/shell/repository.ts";
import { conflict } from "../../../src/cluster/records/core/service-error.ts";
import type { World } from "./world.ts";

export class FakeRestic {
  readonly #world: World;
  #snapshots: { readonly id: string; tags: string[]; readonly rows: readonly string[] }[] = [];
  #count = 0;
  /** By machine and host path. */
  readonly #staged = new Map<string, readonly string[]>();

  constructor(world: World) {
    this.#world = world;
  }

  /** A process simulates one cluster at a time. */
  async setUp(): Promise<void> {
    Repository.prototype.restic = () => this;
    const settings = { ...defaults, format: 1, schedule: null, repository: "/srv/repo", cluster: "one" };
    await this.#world.controller.change((_cluster, write) => write.record(backupKeys.settings, settings));
  }

  async snapshots() {
    return this.#snapshots;
  }

  async commit(ids: readonly string[], tags: readonly string[]): Promise<void> {
    for (const each of this.#snapshots)
      if (ids.includes(each.id)) each.tags = [...each.tags.filter((tag) => tag !== pendingTag), ...tags];
  }

  async forget(ids: readonly string[]): Promise<void> {
    this.#snapshots = this.#snapshots.filter(({ id }) => !ids.includes(id));
  }

  /** The response of a host to a request of the leader. */
  onHost(machine: string, call) {
    const { disks, clock } = this.#world;
    if (call.type === "restore") {
      const { rows } = this.#snapshots.find(({ id }) => id === call.snapshot)!;
      disks.disk(machine, call.staged).staged.set(call.staged.generation, { rows: [...rows] });
      return null;
    }
    const { paths } = this.#world.host(machine);
    if (call.type === "stage-path") {
      const { rows } = this.#snapshots.find(({ id }) => id === call.snapshot)!;
      this.#staged.set(`${machine} ${call.location.path}`, rows);
      return null;
    }
    if (call.type === "replace-path") {
      const previous = paths.get(call.location.path);
      if (previous) paths.set(`${call.location.path}.kept-${++this.#count}`, previous);
      paths.set(call.location.path, { rows: [...this.#staged.get(`${machine} ${call.location.path}`)!] });
      return { isReplaced: true, kept: null };
    }
    const snapshots = call.volumes.map((volume) => {
      const { location } = volume;
      const { active, staged } = location
        ? { active: paths.get(location.path) ?? (location.hasData ? null : { rows: [] }), staged: new Map() }
        : disks.disk(machine, volume);
      if (!active || staged.has(volume.generation)) throw conflict(`${volume.name} is missing`);
      const id = `${++this.#count}`.padStart(8, "0");
      this.#snapshots.push({ id, tags: [pendingTag, ...volume.tags], rows: [...active.rows] });
      return id;
    });
    return { time: clock.wallMs(), snapshots, method: "idle", pauseMs: 0 };
  }
}
