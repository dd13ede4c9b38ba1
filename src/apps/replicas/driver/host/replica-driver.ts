/** A UnitDriver that runs replicas on top of another driver, and passes plain units through. See DESIGN.md. */

import { join } from "node:path";
import { messageOf } from "../../../../base/errors.ts";
import { Instant } from "../../../../base/ids.ts";
import { SerialQueue } from "../../../../base/serial-queue.ts";
import { Commands } from "../../../../host/command/commands.ts";
import type { DriverEvent, FoundUnit, UnitDriver } from "../../../../units/core/driver.ts";
import { type DriverStep, UnitsError } from "../../../../units/core/errors.ts";
import { replicaSection } from "../../../../units/core/replica.ts";
import { parseUnitFile } from "../../../../units/core/unit-file.ts";
import { runnableOptions, serviceOfName, settingsOf } from "../../../spec/model/replica-unit.ts";
import { podIdOf, runFilesOf } from "../core/unit.ts";
import type { ClusterView } from "../core/volume-gate.ts";
import type { DiskGuard } from "./disk-guard.ts";
import { HostInspector } from "./host-facts.ts";
import { ImageVolumeCollector } from "./image-volumes.ts";
import { LocalReplicas } from "./local-replicas.ts";
import { Records } from "./records.ts";
import type { Replica } from "./replica.ts";
import type { ReplicaHost, ReplicaHostModules, ReplicaHostOptions } from "./replica-host.ts";

const hourMs = 3_600_000;
const jobRecordMs = 7 * 24 * hourMs;
const attachMs = 20_000;
const emptyCluster: ClusterView = {
  machine: "",
  registry: { revision: 1, records: new Map(), units: new Map() },
  isSoleWriter: () => false,
};

/** After this time, the replicas have had their grace period. */
const lateFenceMs = 8000;

export class ReplicaDriver implements UnitDriver {
  readonly #inner: UnitDriver;
  readonly #host: ReplicaHost;
  readonly #replicas = new Map<string, Replica>();
  readonly #collector: ImageVolumeCollector;
  readonly #stopListening: () => void;
  #listener: ((event: DriverEvent) => void) | null = null;
  /** Events that arrive during the inventory, which may be newer than its result. */
  #deferred: DriverEvent[] | null = null;
  #armedUntil = Number.POSITIVE_INFINITY;
  #pruneAt = 0;
  readonly #closed = new AbortController();
  #linkWatch: Promise<void> | null = null;
  #diskGuard: DiskGuard | null = null;

  constructor(options: ReplicaHostOptions, modules: ReplicaHostModules & { inner: UnitDriver }) {
    this.#inner = modules.inner;
    const commands = new Commands();
    this.#host = {
      ...options,
      ...modules,
      local: modules.local ?? new LocalReplicas(),
      cluster: modules.cluster ?? emptyCluster,
      commands,
      inspector: new HostInspector(options, commands),
      inspections: new Map(),
      checkedImages: new Map(),
      fullDiskStops: new Map(),
      records: new Records(join(options.dataDir, "replicas"), { isDurable: false }),
      jobs: new Records(join(options.dataDir, "replicas", "jobs"), { isDurable: true }),
      podSteps: new SerialQueue(),
      pulls: new Map(),
      stateChanged: (unit, state) => this.#listener?.({ type: "state", unit, state }),
    };
    this.#collector = new ImageVolumeCollector(this.#host, (unit) => this.#replicas.has(unit));
    this.#stopListening = this.#host.local.listen(() => {
      void this.#collector.collect();
      for (const replica of this.#replicas.values()) replica.probeRoutes();
    });
    this.#inner.listen((event) => this.#take(event));
  }

  get canFreeze(): boolean {
    return this.#host.local.freezer.canFreeze;
  }

  listen(listener: (event: DriverEvent) => void): void {
    this.#listener = listener;
  }

  /** After a reboot only the records are left. Those replicas are listed as not found, so they are loaded again or unloaded. */
  inventory(): Promise<FoundUnit[]> {
    return this.#step("inventory", "", async () => {
      const { records } = this.#host;
      for (const name of await records.units()) {
        const record = await records.read(name);
        const replica = record && (this.#replicas.get(name) ?? (await this.#create(name, record.text)));
        if (replica) await replica.recall(record);
        else await records.remove(name);
      }
      // The previous agent may have stopped during a check that hangs.
      if ([...this.#replicas.values()].some(({ hasExecCheck }) => hasExecCheck))
        await (await import("./checks.ts")).killChecks(`${this.#host.runDirectory}/`);
      this.#deferred = [];
      const found = await this.#inner.inventory();
      const byName = new Map(found.map((unit) => [unit.name, unit]));
      for (const [name, replica] of this.#replicas) replica.adopt(byName.get(name));
      const deferred = this.#deferred;
      this.#deferred = null;
      for (const event of deferred) this.#take(event);
      for (const [name, replica] of this.#replicas) byName.set(name, replica.found);
      this.#host.local.follow(this.#replicas);
      this.#host.local.saveImageData = () => this.#collector.scan();
      void this.#collector.scan();
      return [...byName.values()];
    });
  }

  load(unit: string, text: string, fenced: boolean): Promise<void> {
    return this.#step("load", unit, async () => {
      const replica = this.#replicas.get(unit) ?? (await this.#create(unit, text));
      await (replica ? replica.load(text, fenced) : this.#inner.load(unit, text, fenced));
    });
  }

  start(unit: string, order: number): Promise<void> {
    const replica = this.#replicas.get(unit);
    return replica ? this.#step("start", unit, () => replica.start(order)) : this.#inner.start(unit, order);
  }

  stop(unit: string): Promise<void> {
    const replica = this.#replicas.get(unit);
    return replica ? this.#step("stop", unit, () => replica.stop()) : this.#inner.stop(unit);
  }

  unload(unit: string): Promise<void> {
    const replica = this.#replicas.get(unit);
    if (!replica) return this.#inner.unload(unit);
    return this.#step("unload", unit, async () => {
      await replica.unload();
      this.#replicas.delete(unit);
      this.#host.local.changed();
      this.#pruneJobs();
      if (replica.unit.settings.container) await this.#collector.scan();
    });
  }

  arm(until: Instant): Promise<void> {
    this.#armedUntil = until;
    return this.#inner.arm(until);
  }

  async close(): Promise<void> {
    for (const replica of this.#replicas.values()) replica.close();
    this.#stopListening();
    this.#closed.abort();
    this.#host.local.forget(this.#replicas);
    await Promise.all([this.#inner.close(), this.#host.records.close(), this.#host.jobs.close()]);
  }

  /** Null for a plain unit. The code for replicas is loaded with the first one. */
  async #create(name: string, text: string): Promise<Replica | null> {
    if (serviceOfName(name) === null || !text.includes(`[${replicaSection}]`)) return null;
    const options = runnableOptions(parseUnitFile(text));
    const settings = settingsOf(options);
    if (!settings) return null;
    const { Replica } = await import("./replica.ts");
    const files = runFilesOf(this.#host.runDirectory, name, podIdOf(settings));
    const replica = new Replica({ name, options, settings, files }, this.#host);
    this.#replicas.set(name, replica);
    if (settings.network === "overlay") this.#linkWatch ??= this.#watchLinks();
    if (settings.oneOff) this.#endUnattached(replica);
    if (settings.confined) await this.#guardDisks();
    return replica;
  }

  async #guardDisks(): Promise<void> {
    const { DiskGuard } = await import("./disk-guard.ts");
    const confined = (): Replica[] =>
      [...this.#replicas.values()].filter(({ unit }) => unit.settings.confined);
    this.#diskGuard ??= new DiskGuard(this.#host, confined, this.#closed.signal);
    this.#diskGuard.wake();
  }

  /** Its session may never arrive, or may have ended with an earlier agent. */
  #endUnattached(replica: Replica): void {
    const { clock, local } = this.#host;
    clock.at(Instant(clock.now() + attachMs), () => {
      if (this.#closed.signal.aborted || this.#replicas.get(replica.unit.name) !== replica) return;
      if (!local.attached.has(replica)) replica.end();
      this.#endUnattached(replica);
    });
  }

  async #watchLinks(): Promise<void> {
    const { watchLinks } = await import("./link-watch.ts");
    const attached = (): Replica[] => [...this.#replicas.values()].filter(({ isAttached }) => isAttached);
    const repair = async (): Promise<boolean> => {
      let isRepaired = true;
      for (const replica of attached()) if (!(await replica.repairLink())) isRepaired = false;
      return isRepaired;
    };
    return watchLinks(this.#host.clock, this.#closed.signal, repair);
  }

  #take(event: DriverEvent): void {
    const replica = event.type === "state" && this.#replicas.get(event.unit);
    if (this.#deferred && (replica || event.type === "fenced")) this.#deferred.push(event);
    else if (replica) replica.observe(event.state);
    else {
      const isLate = this.#host.clock.now() > this.#armedUntil + lateFenceMs;
      if (event.type === "fenced") for (const each of this.#replicas.values()) each.fenceFired(isLate);
      this.#listener?.(event);
    }
  }

  #pruneJobs(): void {
    const { clock, jobs, logger } = this.#host;
    if (clock.now() < this.#pruneAt) return;
    this.#pruneAt = clock.now() + hourMs;
    jobs
      .removeOlderThan(clock.wallMs() - jobRecordMs, (unit) => this.#replicas.has(unit))
      .catch((error) => logger.warn({ problem: messageOf(error) }, "failed to remove old job records"));
  }

  async #step<Result>(step: DriverStep, unit: string, work: () => Promise<Result>): Promise<Result> {
    try {
      return await work();
    } catch (cause) {
      if (cause instanceof UnitsError) throw cause;
      const message = `${step} ${unit}: ${messageOf(cause)}`;
      throw new UnitsError(message, { code: "units.driver-failed", unit, step }, { cause });
    }
  }
}
