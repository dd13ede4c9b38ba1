/** The volume directories of several hosts in memory. They follow the real rules for mounting and settling, and refuse what real hosts refuse. */
import { Readable } from "node:stream";
import { nextSettleStep } from "../../src/apps/replicas/driver/core/volume-layout.ts";
import { Catalog } from "../../src/apps/rollout/controller/core/catalog.ts";
import { isHostPath, mountVerdict, volumeId, waysOut } from "../../src/apps/spec/model/volumes.ts";
import { ServiceError } from "../../src/cluster/records/core/service-error.ts";

/** The content of a directory. */
export interface Files {
  rows: string[];
}

interface Disk {
  active: Files | null;
  marker: number;
  readonly staged: Map<number, Files>;
  readonly kept: Map<number, Files>;
}

export interface FakeVolumePorts {
  /** That host's copy of the registry. */
  registryOf(machine: string): unknown;
  isInUse(machine: string, files: Files): boolean;
}

const failure = (message: string) => new ServiceError("services.unavailable", message);

export class FakeDisks {
  readonly #disks = new Map<string, Disk>();
  readonly #ports: FakeVolumePorts;
  /** By "MACHINE PATH". */
  readonly pathSizes = new Map<string, number>();

  constructor(ports: FakeVolumePorts) {
    this.#ports = ports;
  }

  disk(machine, { owner, name }): Disk {
    const key = JSON.stringify([machine, isHostPath({ name }) ? "" : owner, name]);
    if (!this.#disks.has(key))
      this.#disks.set(key, { active: null, marker: 0, staged: new Map(), kept: new Map() });
    return this.#disks.get(key)!;
  }

  all(): Files[] {
    return [...this.#disks.values()].flatMap(({ active, staged, kept }) => [
      ...(active ? [active] : []),
      ...staged.values(),
      ...kept.values(),
    ]);
  }

  recordsOn(machine, owner) {
    return new Catalog(this.#ports.registryOf(machine)).volumes(owner)?.volumes ?? [];
  }

  settle(machine, name) {
    const disk = this.disk(machine, name);
    const records = { volumes: this.recordsOn(machine, name.owner), name, machine };
    for (;;) {
      const sides = [...disk.staged.keys()].map((generation) => ({ kind: "staged", generation }));
      const step = nextSettleStep({ hasActive: disk.active !== null, marker: disk.marker, sides }, records);
      if (!step) return;
      if (step.type === "keep-staged") {
        disk.kept.set(step.generation, disk.staged.get(step.generation)!);
        disk.staged.delete(step.generation);
        continue;
      }
      if (step.type === "mark") disk.marker = step.generation;
      if (step.type === "keep") disk.kept.set(step.generation, disk.active!);
      if (step.type !== "mark") disk.active = step.type === "keep" ? null : disk.staged.get(step.generation)!;
      if (step.type === "activate") disk.staged.delete(step.generation);
    }
  }

  /** What a host does before a launch. Returns the directory, or why the replica has to wait. */
  mount(machine, name): Files | string {
    const verdict = mountVerdict(this.recordsOn(machine, name.owner), name, machine);
    if (verdict.type === "wait") return verdict.problem;
    if (!isHostPath(name)) this.settle(machine, name);
    const disk = this.disk(machine, name);
    if (!disk.active && verdict.volume?.hasData) return `it is missing; ${waysOut(verdict.volume)}`;
    disk.active ??= { rows: [] };
    return disk.active;
  }

  #find({ machine, generation, ...name }): Files | undefined {
    const disk = this.disk(machine, name);
    return disk.kept.get(generation) ?? (disk.marker >= generation ? (disk.active ?? undefined) : undefined);
  }

  /** A test replaces it to have a host save the data of an image's VOLUME. */
  saveImageData = (_machine: string): unknown => undefined;

  #survey(machine, wanted) {
    return [...this.#disks].flatMap(([key, { active, marker, staged, kept }]) => {
      const [host, owner, name] = JSON.parse(key);
      if (host !== machine || isHostPath({ name }) || (wanted !== null && owner !== wanted)) return [];
      const found = (state, entries) =>
        [...entries].map(([generation, { rows }]) => ({
          owner,
          name,
          generation,
          state,
          sizeBytes: rows.length,
        }));
      return [
        ...found("active", active ? [[marker, active]] : []),
        ...found("staged", staged),
        ...found("kept", kept),
      ];
    });
  }

  #delete({ machine, generation, ...name }, state) {
    const disk = this.disk(machine, name);
    disk.staged.delete(generation);
    if (state === "staged" || disk.kept.delete(generation) || disk.marker !== generation) return;
    if (disk.active && this.#ports.isInUse(machine, disk.active)) throw failure("a replica uses it");
    Object.assign(disk, { active: null, marker: 0 });
  }

  /** `on` runs work on a host, and rejects if that cannot be reached. */
  hosts(on: <Result>(machine: string, work: () => Result) => Promise<Result>) {
    const read = (from, isFinal) =>
      on(from.machine, () => {
        const files = this.#find(from);
        if (!files) throw failure(`${volumeId(from)} is missing on ${from.machine}`);
        if (isFinal && this.#ports.isInUse(from.machine, files)) throw failure(`${volumeId(from)} is in use`);
        return [...files.rows];
      });
    const stage = (to, rows) =>
      on(to.machine, () => void this.disk(to.machine, to).staged.set(to.generation, { rows }));
    return {
      survey: (machine, owner) => on(machine, () => this.#survey(machine, owner)),
      hasFiles: (machine, path) => {
        const [owner, name] = path.split("/").slice(-2);
        return on(machine, () => (this.disk(machine, { owner, name }).active?.rows.length ?? 0) > 0);
      },
      saveImageData: (machine) => on(machine, () => this.saveImageData(machine)),
      measurePath: (machine, path) => on(machine, () => this.pathSizes.get(`${machine} ${path}`) ?? null),
      checkTarget: async () => {},
      pullImage: (machine) => on(machine, () => {}),
      awaitUnused: async (machine, name) => {
        const { active } = this.disk(machine, name);
        while (await on(machine, () => active && this.#ports.isInUse(machine, active)));
      },
      copy: async (from, to, { isFinal }) => stage(to, await read(from, isFinal)),
      import: async (to, tar) => stage(to, await tar.toArray()),
      export: async (from) => Readable.from(await read(from, false)),
      exportInstant: async (from) => Readable.from(await read(from, false)),
      settle: (machine, name) => on(machine, () => this.settle(machine, name)),
      delete: (directory, state) => on(directory.machine, () => this.#delete(directory, state)),
    };
  }
}
