/**
 * A cluster of a thousand machines in one process: the real engine, registry and machine reconcilers on the real store. Not there are
 * consensus, disk and network, and what starts units; reports still go through their JSON. All share one copy of the
 * registry, which on real hosts each agent has for itself.
 */

import { type Logger, silent } from "../../src/base/ports.ts";
import { systemClock } from "../../src/host/clock.ts";
import type { DriverEvent, UnitDriver } from "../../src/units/core/driver.ts";
import { writeUnit } from "../../src/units/core/registry-writes.ts";
import type { HostOffer } from "../../src/units/core/replica.ts";
import { type ReportAnswer, readReport } from "../../src/units/core/report.ts";
import { hashOfUnitText } from "../../src/units/core/unit-file.ts";
import { EngineLoop, type EngineLoopModules } from "../../src/units/shell/engine-loop.ts";
import { MachineLoop } from "../../src/units/shell/machine-loop.ts";
import { RegistryView } from "../../src/units/shell/registry-view.ts";
import { MemoryKv } from "../support/memory-kv.ts";

export const ttlMs = 30_000;
/** After so long agents hear of a new leader. */
const leaderLookMs = 250;

/** Answers to writes come in another turn of the loop, as from a disk. */
class LaterKv extends MemoryKv {
  override async txn(...call: Parameters<MemoryKv["txn"]>): ReturnType<MemoryKv["txn"]> {
    await new Promise((resolve) => setImmediate(resolve));
    return super.txn(...call);
  }
}

export class ScaleCluster {
  readonly kv: MemoryKv = new LaterKv();
  readonly view: RegistryView = new RegistryView({ kv: this.kv, clock: systemClock, logger: silent });
  readonly machines: Map<string, MachineLoop> = new Map();
  /** Where each unit was started last. */
  readonly running: Map<string, string> = new Map();
  /** Called with each unit that is started. */
  started: (unit: string) => void = () => {};
  reports = 0;
  reportBytes = 0;
  engine: EngineLoop | null = null;

  constructor() {
    this.view.onChange((delta) => {
      this.engine?.registryChanged(delta);
      if (this.#held) return;
      const touched = delta.everywhere ? this.machines.keys() : [...delta.machines, ...delta.metadata];
      for (const id of touched) this.machines.get(id)?.registryChanged(delta);
    });
  }

  /** When the engine last called a machine gone. */
  goneAt = 0;

  #held = false;

  /** Machines go on reporting, and look at the registry only when `release` is called: so the engine can be measured by itself. */
  hold(): void {
    this.#held = true;
  }

  release(): void {
    this.#held = false;
    for (const machine of this.machines.values()) machine.registryChanged(null);
  }

  lead(startController?: EngineLoopModules["startController"]): void {
    const logger: Logger = { ...silent, warn: () => (this.goneAt = performance.now()) };
    const modules = { kv: this.kv, view: this.view, clock: systemClock, logger, startController };
    this.engine = new EngineLoop({ machineId: "m0000", ttlMs }, modules);
    setTimeout(() => {
      for (const machine of this.machines.values()) machine.leaderChanged();
    }, leaderLookMs);
  }

  async addMachine(id: string, metadata: Record<string, string>, offer?: HostOffer): Promise<void> {
    const machine = {
      id,
      name: id,
      primaryIp: "10.0.0.1",
      metadata,
      draining: false,
      ...(offer && { offer }),
    };
    const loop = new MachineLoop(
      { machine, ttlMs, incarnation: id },
      {
        driver: this.#driver(id, offer ? { health: "stable" } : {}),
        view: this.view,
        clock: systemClock,
        logger: silent,
        send: (report) => this.#send(JSON.stringify(report)),
        lost: () => {},
      },
    );
    await loop.start();
    this.machines.set(id, loop);
    loop.registryChanged(null);
  }

  /** Power off: it says nothing more. */
  lose(id: string): void {
    this.machines.get(id)!.close();
    this.machines.delete(id);
  }

  async launch(unit: string, text: string): Promise<void> {
    await this.kv.txn(writeUnit(unit, { hash: hashOfUnitText(text), text }, "launched", null));
  }

  /** Units that have a machine. */
  get assigned(): number {
    let count = 0;
    for (const id of this.machines.keys()) count += this.view.registry.assignedTo(id).size;
    return count;
  }

  /** Writes that the store has taken so far. */
  get writes(): number {
    return this.kv.store.revision;
  }

  close(): void {
    for (const machine of this.machines.values()) machine.close();
    this.engine?.close();
    this.view.close();
  }

  async #send(text: string): Promise<ReportAnswer> {
    this.reports++;
    this.reportBytes += text.length;
    const report = readReport(JSON.parse(text));
    if (!this.engine || !report) throw new Error("no engine");
    return JSON.parse(JSON.stringify(await this.engine.report(report))) as ReportAnswer;
  }

  /** Does at once what it is told, and says so. */
  #driver(machine: string, health: object): UnitDriver {
    let listener: (event: DriverEvent) => void = () => {};
    const say = (unit: string, active: string, sub: string): void =>
      listener({ type: "state", unit, state: { load: "loaded", active, sub, ...health } });
    return {
      inventory: async () => [],
      load: async (unit) => say(unit, "inactive", "dead"),
      start: async (unit) => {
        this.running.set(unit, machine);
        this.started(unit);
        say(unit, "active", "running");
      },
      stop: async (unit) => say(unit, "inactive", "dead"),
      unload: async () => {},
      arm: async () => {},
      listen: (given) => {
        listener = given;
      },
      close: async () => {},
    };
  }
}
