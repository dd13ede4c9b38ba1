/** UnitDriver on hosts without systemd: the supervisor (supervisor.ts), with errors as the port wants them. */
import { rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { messageOf } from "../../../base/errors.ts";
import type { Instant } from "../../../base/ids.ts";
import { removeControlGroups } from "../../../host/processes/control-group-tree.ts";
import type { DriverEvent, FoundUnit, UnitDriver } from "../../core/driver.ts";
import { type DriverStep, UnitsError } from "../../core/errors.ts";
import { isRejectedByDrivers } from "../../core/unit-name.ts";
import type { HostLock } from "../../systemd/host-lock.ts";
import { Control } from "./control.ts";
import { openControlSocket } from "./control-socket.ts";
import type { Launches } from "./launches.ts";
import { Supervisor, type SupervisorModules, type SupervisorOptions } from "./supervisor.ts";

export interface EmbeddedDriverModules extends SupervisorModules {
  readonly launches: Launches;
  readonly orphans: { close(): void };
  /** Released when the driver is closed. */
  readonly lock: HostLock;
}

export class EmbeddedDriver implements UnitDriver {
  readonly supervisor: Supervisor;
  readonly #options: SupervisorOptions;
  readonly #modules: EmbeddedDriverModules;
  #control: { close(): void } | null = null;
  #listener: ((event: DriverEvent) => void) | null = null;
  #closed = false;

  constructor(options: SupervisorOptions, modules: EmbeddedDriverModules) {
    this.#options = options;
    this.#modules = modules;
    this.supervisor = new Supervisor(options, modules, {
      stateChanged: (unit, state) => this.#listener?.({ type: "state", unit, state }),
      fenced: () => this.#listener?.({ type: "fenced" }),
    });
  }

  /** Takes over the units of an earlier agent, and lets users of this host in. If that fails it lets go of everything. */
  async open(): Promise<void> {
    try {
      await this.#takeOver();
    } catch (error) {
      await this.#letGo();
      throw error;
    }
  }

  async #takeOver(): Promise<void> {
    await this.supervisor.open();
    const { directory, logDirectory } = this.#options;
    // journalctl finds the logs by it, also while no agent runs.
    await writeFile(join(directory, "logs"), logDirectory);
    const control = new Control(this.supervisor, join(directory, "units"));
    const path = join(directory, "control");
    this.#control = await openControlSocket(path, (request) => control.answer(request), this.#modules.logger);
  }

  shimsOf(unit: string): readonly number[] {
    return this.supervisor.unit(unit)?.runner?.shims ?? [];
  }

  listen(listener: (event: DriverEvent) => void): void {
    this.#listener = listener;
  }

  async inventory(): Promise<FoundUnit[]> {
    return [...this.supervisor.units()].map((unit) => ({
      name: unit.name,
      text: unit.record.text,
      fenced: unit.record.fenced,
      launched: this.supervisor.isLaunched(unit),
      order: unit.record.order,
      state: this.supervisor.stateOf(unit.name),
    }));
  }

  load(unit: string, text: string, fenced: boolean): Promise<void> {
    return this.#step("load", unit, () => this.supervisor.load(unit, text, fenced));
  }

  start(unit: string, order: number): Promise<void> {
    return this.#step("start", unit, async () => this.supervisor.start(unit, order));
  }

  stop(unit: string): Promise<void> {
    return this.#step("stop", unit, () => this.supervisor.stop(unit));
  }

  async unload(unit: string): Promise<void> {
    // It was never loaded, so nothing of it is here.
    if (!isRejectedByDrivers(unit)) await this.#step("unload", unit, () => this.supervisor.unload(unit));
  }

  arm(until: Instant): Promise<void> {
    return this.#step("arm", "", () => this.supervisor.arm(until));
  }

  async close(): Promise<void> {
    if (this.#closed) return;
    this.#closed = true;
    this.#listener = null;
    // As process 1 of a container we are the last who can ask them to go: the kernel would not.
    if (process.pid === 1) await this.supervisor.stopAll();
    const unused = [...this.supervisor.units()].length === 0;
    await this.#letGo();
    if (!unused) return;
    await removeControlGroups(this.#modules.groups);
    await rm(this.#options.directory, { recursive: true, force: true });
  }

  /** What runs goes on running, and what is remembered of it stays. */
  async #letGo(): Promise<void> {
    this.#control?.close();
    const closing = this.supervisor.close();
    this.#modules.orphans.close();
    await Promise.all([closing, this.#modules.launches.close()]);
    await this.#modules.lock.release();
  }

  async #step(step: DriverStep, unit: string, work: () => Promise<void>): Promise<void> {
    try {
      if (isRejectedByDrivers(unit)) throw new Error('names that begin with "argosy-" are reserved');
      await this.#modules.pace.turn();
      await work();
    } catch (cause) {
      const message = `${step} ${unit}: ${messageOf(cause)}`;
      throw new UnitsError(message, { code: "units.driver-failed", unit, step }, { cause });
    }
  }
}
