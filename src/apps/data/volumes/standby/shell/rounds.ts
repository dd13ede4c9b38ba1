/**
 * Copies a project's volumes from its primary to another host, one round at a time:
 *
 * 1. The target reports its snapshots and its uptime.
 * 2. The primary takes a snapshot, unless nothing has changed since its newest.
 * 3. If the target lacks that snapshot, the primary sends what differs from the newest that both have.
 * 4. The target notes that it was current at the uptime of step 1. Whichever server leads after a failure can ask for that age.
 *
 * A round writes nothing to the store. The primary also runs rounds of its own in between (../host/direct-rounds.ts).
 */

import { messageOf } from "../../../../../base/errors.ts";
import { SerialQueue } from "../../../../../base/serial-queue.ts";
import { binarySizeText } from "../../../../../base/size-text.ts";
import { conflict, ServiceError } from "../../../../../cluster/records/core/service-error.ts";
import { sortedSnapshots } from "../../../../replicas/driver/core/pool-layout.ts";
import { hostName } from "../../../../rollout/controller/core/observe.ts";
import type { StandbyRecord } from "../../../../spec/model/volumes.ts";
import type { RequestOf } from "../../host/requests.ts";
import type { VolumeLeader } from "../../shell/leader.ts";
import type { Transfer } from "../../shell/ports.ts";
import { newestOf, type PoolReport, wantedSize } from "../core/pool.ts";
import { pooledVolumes } from "../core/project.ts";
import { History } from "./history.ts";

/** Some incremental streams cannot be applied, however often they are sent. */
const failuresBeforeFullCopy = 4;
/** `prepare` also allocates the blocks that an image has lost. */
const prepareMs = 3_600_000;

interface Sending {
  readonly from: string;
  readonly to: string;
  readonly snapshot: string;
  /** The newest snapshot that both hosts have. */
  readonly parent: string | null;
  /** The parent is from before the project last changed hosts or was restored. */
  readonly isBaseOlder: boolean;
}

/** The store knows neither the generation that the target has, nor the writes that only it has. */
export class LaterDataError extends ServiceError {}

export class Rounds {
  /** The latest report of each host's pool. */
  readonly reports: Map<string, PoolReport> = new Map();
  /** By machine. */
  readonly growthProblems: Map<string, string> = new Map();
  readonly history: History;
  readonly #project: string;
  readonly #leader: VolumeLeader;
  readonly #queue = new SerialQueue();
  readonly #prepared = new Map<string, number>();
  readonly #pins = new Set<{ readonly name: string }>();
  /** By target, the last snapshot that it has received. */
  readonly #bases = new Map<string, string>();
  /** By target, the transfers that have failed in a row. */
  readonly #failures = new Map<string, number>();

  constructor(project: string, leader: VolumeLeader) {
    this.#project = project;
    this.#leader = leader;
    this.history = new History(project, leader);
  }

  get record(): StandbyRecord {
    const record = this.#leader.cluster.catalog.standby(this.#project);
    if (record) return record;
    throw conflict(`${this.#project} has no standby; see agent project status ${this.#project}`);
  }

  async inspect(machine: string, signal: AbortSignal): Promise<PoolReport> {
    const report = await this.#request(machine, "pool-inspect", { project: this.#project }, signal);
    this.history.noteReport(report);
    return report;
  }

  /** Returns the report of a host whose pool has the size that it needs. */
  async prepare(machine: string, signal: AbortSignal): Promise<PoolReport> {
    const { cluster, modules } = this.#leader;
    const { sizeBytes: setting, primary } = this.record;
    const report = await this.inspect(machine, signal);
    const sizeBytes = wantedSize(report, setting, this.reports.get(primary)?.sizeBytes);
    const isReady = report.sizeBytes >= sizeBytes && (report.problem === null || machine === primary);
    if (isReady && cluster.now < (this.#prepared.get(machine) ?? 0)) return report;
    const request = { project: this.#project, sizeBytes, revision: cluster.catalog.registry.revision };
    const host = hostName(machine, cluster);
    try {
      await modules.hosts.pool(machine, "pool-prepare", request, signal);
      this.growthProblems.delete(machine);
      if (sizeBytes > Math.max(setting, report.sizeBytes))
        await this.history.noteEvent(
          `the pool on ${host} has grown to ${binarySizeText(sizeBytes)}, to keep its snapshots`,
        );
    } catch (error) {
      // A pool that cannot grow still works at its present size.
      if (report.sizeBytes === 0) throw error;
      if (!signal.aborted && sizeBytes > report.sizeBytes)
        this.growthProblems.set(
          machine,
          `on ${host} cannot grow to ${binarySizeText(sizeBytes)}: ${messageOf(error)}`,
        );
    }
    this.#prepared.set(machine, cluster.now + prepareMs);
    return this.inspect(machine, signal);
  }

  /** Step 2 alone. */
  async snapshot(signal: AbortSignal): Promise<PoolReport> {
    const { cluster } = this.#leader;
    const { primary, subvolume } = this.record;
    const volumes = pooledVolumes(this.#project, cluster.catalog).map(
      ({ owner, name, generation, hasData }) => ({
        owner,
        name,
        generation,
        hasData,
      }),
    );
    const request = { project: this.#project, subvolume, time: this.history.now, volumes };
    const report = await this.#request(primary, "pool-snapshot", request, signal);
    this.history.noteSnapshot(report);
    return report;
  }

  /** Resolves with the snapshot that `to` has on disk. It has every write from before the call. Null while there is no data. */
  copy(to: string, transfer: Transfer): Promise<string | null> {
    return this.#queue.run(async () => {
      const project = this.#project;
      const { primary: from, subvolume: recorded } = this.record;
      const { signal } = transfer;
      const target = await this.prepare(to, signal);
      const source = await this.snapshot(signal);
      const { name: snapshot, subvolume = 0 } = newestOf(source) ?? {};
      if ((newestOf(target)?.subvolume ?? 0) > recorded)
        throw new LaterDataError(
          "services.conflict",
          `${hostName(to, this.#leader.cluster)} has later data than the primary, as after a restore of the store; return to that with agent volume promote ID --force`,
        );
      if (subvolume > recorded) throw conflict("the primary has changed meanwhile; try again");
      if (snapshot === undefined || subvolume < recorded) return null;
      const common = sortedSnapshots(source.snapshots.filter((name) => target.snapshots.includes(name)));
      const base = common.at(-1);
      if (!target.snapshots.includes(snapshot)) {
        const isBaseOlder = base !== undefined && base.subvolume < subvolume;
        await this.#send({ from, to, snapshot, parent: base?.name ?? null, isBaseOlder }, transfer);
      }
      this.#bases.set(to, snapshot);
      const confirmation = { project, snapshot, uptimeMs: target.uptimeMs };
      const report = await this.#request(to, "pool-confirm", confirmation, signal);
      // A direct round may have brought a later one meanwhile.
      if (report.snapshots.includes(snapshot) && newestOf(report)?.subvolume === subvolume) return snapshot;
      throw conflict("the standby does not report the snapshot that it has received");
    }, to);
  }

  /** Step 3. It sends the whole snapshot if the difference seems unusable. */
  async #send({ isBaseOlder, ...request }: Sending, transfer: Transfer): Promise<void> {
    const { to, snapshot, parent: base } = request;
    const send = (parent: string | null): Promise<void> =>
      this.pinning([snapshot, parent ?? snapshot], () =>
        this.#leader.modules.hosts.sendSnapshot({ ...request, project: this.#project, parent }, transfer),
      );
    const attempt = (this.#failures.get(to) ?? 0) + 1;
    this.#failures.set(to, attempt);
    const parent = attempt % failuresBeforeFullCopy === 0 ? null : base;
    try {
      await send(parent);
    } catch (error) {
      // A former primary has created that base itself, and btrfs-progs 6.2 finds the source of a reflink only in a received snapshot.
      if (!isBaseOlder || parent === null || transfer.signal.aborted) throw error;
      await send(null);
    }
    this.#failures.delete(to);
  }

  /** Keeps the snapshots from being deleted meanwhile. */
  async pinning<Result>(names: readonly string[], work: () => Promise<Result>): Promise<Result> {
    const pins = names.map((name) => ({ name }));
    for (const pin of pins) this.#pins.add(pin);
    try {
      return await work();
    } finally {
      for (const pin of pins) this.#pins.delete(pin);
    }
  }

  /** `keepsBase`: the next round can be incremental, whatever space that takes. */
  async prune(machine: string, keepsBase: boolean, signal: AbortSignal): Promise<void> {
    const report = this.reports.get(machine);
    if (!report) return;
    const base = keepsBase ? this.#bases.get(this.record.standby ?? "") : undefined;
    const pins = (): string[] => [...this.#pins].map(({ name }) => name);
    const expired = await this.history.expiredIn(machine, report, [...pins(), base ?? ""]);
    const request = { project: this.#project, snapshots: expired.filter((name) => !pins().includes(name)) };
    if (request.snapshots.length > 0) await this.#request(machine, "pool-prune", request, signal);
  }

  /** Remembers the report with which the host responds. */
  async #request<Name extends `pool-${"inspect" | "snapshot" | "confirm" | "prune"}`>(
    machine: string,
    name: Name,
    request: RequestOf<Name>,
    signal: AbortSignal,
  ): Promise<PoolReport> {
    const report = await this.#leader.modules.hosts.pool(machine, name, request, signal);
    this.reports.set(machine, report);
    return report;
  }
}
