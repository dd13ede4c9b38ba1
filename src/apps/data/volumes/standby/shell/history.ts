/** The clock of one project's snapshots, and the records about them. core/history.ts has the rules. */
import { unlessAgentError } from "../../../../../base/errors.ts";
import { type Snapshot, sortedSnapshots } from "../../../../replicas/driver/core/pool-layout.ts";
import { hostName } from "../../../../rollout/controller/core/observe.ts";
import type { StandbyRecord } from "../../../../spec/model/volumes.ts";
import type { VolumeLeader } from "../../shell/leader.ts";
import { type Calm, calmAfter, dayMs, pruningOf } from "../core/history.ts";
import { newestOf, type PoolReport } from "../core/pool.ts";
import { pooledVolumes } from "../core/project.ts";

/** Less is drift, and would only make the listed times waver. */
const stepMsMin = 2000;
const marksMax = 16;
/** Only the latest snapshots of a list can be those of transfers, which would go within seconds. */
const listing = { latest: 8, heldMs: 900_000, heldMax: 32 } as const;

export class History {
  readonly #project: string;
  readonly #leader: VolumeLeader;
  /** From the leader's monotonic clock. */
  #offsetMs: number;
  #calm: Calm | undefined;
  /** By name, until when a snapshot stays because it was listed. */
  readonly #listed = new Map<string, number>();

  constructor(project: string, leader: VolumeLeader) {
    this.#project = project;
    this.#leader = leader;
    const { wallMs, now, catalog } = leader.cluster;
    this.#offsetMs = wallMs - now - (catalog.standby(project)?.skewMs ?? 0);
  }

  /** The time for a snapshot's name. It starts at the wall clock's, and never falls behind a snapshot. */
  get now(): number {
    return Math.round(this.#leader.cluster.now + this.#offsetMs);
  }

  get skewMs(): number {
    const skewMs = this.#leader.cluster.wallMs - this.now;
    return Math.abs(skewMs) < stepMsMin ? 0 : Math.round(skewMs / 1000) * 1000;
  }

  noteReport(report: PoolReport): void {
    this.#offsetMs += Math.max(0, (newestOf(report)?.time ?? 0) - this.now);
  }

  noteSnapshot(report: PoolReport): void {
    this.noteReport(report);
    this.#calm = calmAfter(this.#calm, report);
  }

  /** Gives a user the time to restore one of these snapshots, which are oldest first. */
  noteListed(snapshots: readonly Snapshot[]): void {
    for (const { name } of snapshots.slice(-listing.latest)) {
      this.#listed.delete(name);
      this.#listed.set(name, this.#leader.cluster.now + listing.heldMs);
    }
    for (const name of [...this.#listed.keys()].slice(0, -listing.heldMax)) this.#listed.delete(name);
  }

  noteEvent(text: string): Promise<void> {
    return this.#record({}, text);
  }

  /** The snapshots to delete. A deletion for lack of space is recorded first. */
  async expiredIn(
    machine: string,
    report: PoolReport,
    needed: readonly string[],
  ): Promise<readonly string[]> {
    const { cluster } = this.#leader;
    const { catalog, wallMs } = cluster;
    const { marks: recorded = [], shortUntil = 0, skewMs = 0 } = catalog.standby(this.#project) ?? {};
    if (Math.abs(skewMs - this.skewMs) >= stepMsMin) await this.#record({ skewMs: this.skewMs });
    const { times = [], precedesLargeChange } = this.#calm ?? {};
    const marks = [...new Set([...recorded, ...(precedesLargeChange ? times : [])])].slice(-marksMax);
    if (marks.at(-1) !== recorded.at(-1)) await this.#record({ marks });
    const calm = precedesLargeChange
      ? []
      : sortedSnapshots(report.snapshots).filter(({ time }) => times.includes(time));
    const { names, early } = pruningOf(report, {
      wallMs,
      skewMs: this.skewMs,
      since: Math.min(wallMs, ...pooledVolumes(this.#project, catalog).map(({ createdAt }) => createdAt)),
      deploys: catalog
        .inProject(this.#project)
        .flatMap((name) => catalog.keptVersions(name).map(({ createdAt }) => createdAt)),
      // An idle project's snapshot may be much older than the change.
      marks: marks.filter((time, index) => this.now - time < dayMs || index >= marks.length - 2),
      needed: [...needed, ...calm.map(({ name }) => name)],
      listed: [...this.#listed].flatMap(([name, until]) => (cluster.now < until ? name : [])),
    });
    if (early.length > 0) {
      const last = new Date(early.at(-1)!.time).toISOString().slice(0, 19);
      await this.#record(
        { shortUntil: Math.max(shortUntil, ...early.map(({ until }) => until)) },
        `the pool on ${hostName(machine, cluster)} is short of space; deleting ${early.length} of its snapshots up to ${last}Z`,
      );
    }
    return names;
  }

  /** A store that takes no writes must not keep a pool full. */
  async #record(changes: Partial<StandbyRecord>, event?: string): Promise<void> {
    await unlessAgentError(
      this.#leader.step(({ records, write }) => {
        const record = records.standby(this.#project);
        if (record) records.putStandby(this.#project, { ...record, ...changes });
        if (event) write.projectEvent(this.#project, event);
      }),
    );
  }
}
