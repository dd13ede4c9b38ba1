/**
 * The complete snapshots in this host's pools, and which side deletes each.
 *
 * The leader deletes those that it has seen in a report, and any of them may be pinned there. A direct round's snapshot that was never
 * reported is deleted here, by the same rules of retention. After a restart of the agent, all count as reported.
 */
import { readdir } from "node:fs/promises";
import { unlessMissing } from "../../../../../base/errors.ts";
import type { Clock } from "../../../../../base/ports.ts";
import { spaceOf } from "../../../../../host/disk-reserve.ts";
import { isSnapshotName } from "../../../../replicas/driver/core/pool-layout.ts";
import type { Pools } from "../../../../replicas/driver/host/pools.ts";
import { pruningOf } from "../core/history.ts";
import { newestOf } from "../core/pool.ts";

/** The next direct round needs the last one's snapshot as its parent, until a regular round has provided a later one. */
const baseMs = 30_000;

export class SnapshotList {
  readonly #pools: Pools;
  readonly #clock: Clock;
  /** Both hold paths. */
  readonly #unreported = new Set<string>();
  readonly #deleting = new Set<string>();
  /** By project. */
  readonly #pins = new Map<string, { readonly names: readonly string[]; readonly until: number }>();

  constructor(pools: Pools, clock: Clock) {
    this.#pools = pools;
    this.#clock = clock;
  }

  directoryOf(project: string): string {
    return `${this.#pools.pathOf(project)}/snapshots`;
  }

  pathOf(project: string, name: string): string {
    return `${this.directoryOf(project)}/${name}`;
  }

  async names(project: string): Promise<string[]> {
    const deleting = new Set(this.#deleting);
    const names = (await unlessMissing(readdir(this.directoryOf(project)))) ?? [];
    const isDeleted = (path: string): boolean => deleting.has(path) || this.#deleting.has(path);
    return names.filter(
      (name) =>
        isSnapshotName(name) && !names.includes(`${name}.partial`) && !isDeleted(this.pathOf(project, name)),
    );
  }

  /** As `names`, and leaves them to the leader. */
  async report(project: string): Promise<string[]> {
    const names = await this.names(project);
    for (const name of names) this.#unreported.delete(this.pathOf(project, name));
    return names;
  }

  /** Call it before a direct round creates the snapshot. */
  claim(project: string, name: string): void {
    this.#unreported.add(this.pathOf(project, name));
  }

  /** For a snapshot that was not created after all, or that the leader has sent too. */
  release(project: string, name: string): void {
    this.#unreported.delete(this.pathOf(project, name));
  }

  /** Replaces the snapshots that direct rounds need. Without `isInUse`, that lasts for a while only. */
  pin(project: string, names: readonly string[], { isInUse = false } = {}): void {
    this.#pins.set(project, {
      names,
      until: isInUse ? Number.POSITIVE_INFINITY : this.#clock.now() + baseMs,
    });
  }

  /** Keeps the newest and the pinned ones. */
  prune(project: string, expired: readonly string[]): Promise<void> {
    return this.#delete(project, (names) => names.filter((name) => expired.includes(name)));
  }

  /** Deletes the unreported snapshots that are no restore points. The wall clock is `skewMs` ahead of their names. */
  async pruneUnreported(project: string, skewMs: number): Promise<void> {
    const { freeBytes, totalBytes } = await spaceOf(this.#pools.pathOf(project));
    await this.#delete(project, (snapshots) => {
      const wallMs = (newestOf({ snapshots })?.time ?? 0) + skewMs;
      const isOwn = (name: string): boolean => this.#unreported.has(this.pathOf(project, name));
      const needed = snapshots.filter((name) => !isOwn(name));
      const retention = { wallMs, skewMs, since: 0, deploys: [], marks: [], needed };
      return pruningOf({ snapshots, freeBytes, sizeBytes: totalBytes }, retention).names;
    });
  }

  #delete(project: string, choose: (names: string[]) => readonly string[]): Promise<void> {
    return this.#pools.exclusively(project, async () => {
      const snapshots = await this.names(project);
      const pin = this.#pins.get(project);
      const kept = [
        newestOf({ snapshots })?.name,
        ...(pin && this.#clock.now() < pin.until ? pin.names : []),
      ];
      const paths = choose(snapshots).flatMap((name) =>
        kept.includes(name) ? [] : this.pathOf(project, name),
      );
      for (const path of paths) this.#deleting.add(path);
      try {
        await this.#pools.deleteSubvolumes(paths);
      } finally {
        for (const path of paths) {
          this.#deleting.delete(path);
          this.#unreported.delete(path);
        }
      }
    });
  }
}
