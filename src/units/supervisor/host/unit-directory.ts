/** What the supervisor remembers of its units: a directory for each, with its file and, if it is a service, its life so far. */
import { statSync } from "node:fs";
import { mkdir, readdir, rm } from "node:fs/promises";
import { join } from "node:path";
import { messageOf } from "../../../base/errors.ts";
import type { Logger } from "../../../base/ports.ts";
import type { ServiceContext } from "../core/service/service.ts";
import type { ServiceData } from "../core/service/service-data.ts";
import { KeptValue, readKept } from "./kept-value.ts";

/** What somebody wants of a unit. */
export interface UnitRecord {
  readonly text: string;
  readonly fenced: boolean;
  /** Under which gate of the fence it was started last; null: it was not, or was stopped since. */
  readonly launched: { readonly gate: string | null } | null;
  readonly order: number;
  /** Its start waits for other units. */
  readonly waits?: boolean;
}

/** A service, with the settings that it was started with. */
export interface ServiceLife {
  readonly context: ServiceContext;
  readonly data: ServiceData;
  /** Launches by run. */
  readonly launches: ReadonlyArray<readonly [run: number, launch: number]>;
  /** INVOCATION_ID. */
  readonly invocation: string;
}

export class UnitDirectory {
  readonly #path: string;
  readonly #logger: Logger;
  readonly #kept = new Map<string, KeptValue>();

  constructor(path: string, logger: Logger) {
    this.#path = path;
    this.#logger = logger;
  }

  async names(): Promise<string[]> {
    return (await readdir(this.#path)).sort();
  }

  async create(unit: string): Promise<void> {
    await mkdir(join(this.#path, unit), { recursive: true, mode: 0o700 });
  }

  async remove(unit: string): Promise<void> {
    for (const name of ["unit", "life", "memory"]) this.#kept.delete(join(this.#path, unit, name));
    await rm(join(this.#path, unit), { recursive: true, force: true });
  }

  record(unit: string): UnitRecord | null {
    return this.#read(unit, "unit") as UnitRecord | null;
  }

  /** Throws file errors. */
  saveRecord(unit: string, record: UnitRecord): void {
    this.#save(unit, "unit", record);
  }

  life(unit: string): ServiceLife | null {
    return this.#read(unit, "life") as ServiceLife | null;
  }

  /** Synchronous, since it must be there before what it says is done; a few kilobytes in memory. */
  saveLife(unit: string, life: ServiceLife): void {
    this.#keep(unit, "life", life);
  }

  /** When something of the unit was last written down, in milliseconds since 1970; 0 if never. */
  savedMs(unit: string): number {
    const found = ["life.0", "life.1", "memory.0", "memory.1"].map((file) =>
      statSync(join(this.#path, unit, file), { throwIfNoEntry: false }),
    );
    return Math.max(0, ...found.map((file) => file?.mtimeMs ?? 0));
  }

  /** What the runner of another kind of unit remembers; null if nothing. */
  memory(unit: string): unknown {
    return this.#read(unit, "memory");
  }

  remember(unit: string, memory: unknown): void {
    this.#keep(unit, "memory", memory);
  }

  /** On a full disk units go on; only another agent would miss what was not kept. */
  #keep(unit: string, name: string, value: unknown): void {
    try {
      this.#save(unit, name, value);
    } catch (error) {
      this.#logger.error(
        { unit, problem: messageOf(error) },
        "failed to save unit state; it will be lost if the agent restarts",
      );
    }
  }

  #read(unit: string, name: string): unknown {
    return readKept(join(this.#path, unit, name));
  }

  #save(unit: string, name: string, value: unknown): void {
    const path = join(this.#path, unit, name);
    const kept = this.#kept.get(path) ?? new KeptValue(path);
    this.#kept.set(path, kept);
    kept.write(value);
  }
}
