/** One host's directories for the VOLUME of an image. The real rules decide which are inherited, copied and saved. */
import { hash } from "node:crypto";
import type { ImageLookup } from "../../../src/apps/deploy/services/core/image-choice.ts";
import {
  type ImageData,
  imageDataOf,
  isAwaited,
  isSameSlot,
  isSuperseded,
  ownPaths,
  pathsIn,
  serialOf,
} from "../../../src/apps/replicas/driver/core/image-data.ts";
import type { ReplicaUnit } from "../../../src/apps/replicas/driver/core/unit.ts";
import type { ClusterView } from "../../../src/apps/replicas/driver/core/volume-gate.ts";
import { isCachePath, savedVolumeName } from "../../../src/apps/spec/model/image-data.ts";
import { serviceOfName } from "../../../src/apps/spec/model/replica-unit.ts";
import type { VolumeName } from "../../../src/apps/spec/model/volumes.ts";
import type { Files } from "../../support/fake-volume-hosts.ts";
import { imageVolumePath, isPath } from "./steps.ts";

interface Directory extends Files {
  readonly data: ImageData;
  /** The unit whose data a named volume has received. */
  seededBy?: string;
}

/** Marks the tokens that a named volume has from an image's VOLUME. */
export const seedPrefix = "seed:";

/** True for a volume that a deploy has added for the image's VOLUME. The generated files have no such name. */
export function isImageVolume(name: string): boolean {
  return /^\w+\.b(-\d+)?$/.test(name);
}

/** The leader knows the VOLUME of some images at the deploy, and that of the others only from the replicas. */
async function lookUp(image: string): Promise<ImageLookup> {
  if (!/volume-\d*[02468]/.test(image)) return { type: "hosts", problem: null };
  const pin = {
    digest: `sha256:${hash("sha256", image)}`,
    source: "pushed",
    size: 1,
    architectures: [],
  } as const;
  return { type: "found", pin, volumes: [imageVolumePath] };
}

/** For `World.images`. */
export const imagesWithVolumes = { lookUp, isBroken: () => false };

export class ImageVolumes {
  /** By unit. */
  readonly #directories = new Map<string, Directory>();
  readonly #cluster: () => ClusterView;
  readonly #isLoaded: (unit: string) => boolean;

  constructor(cluster: () => ClusterView, isLoaded: (unit: string) => boolean) {
    this.#cluster = cluster;
    this.#isLoaded = isLoaded;
  }

  of(unit: string): Files | undefined {
    return this.#directories.get(unit);
  }

  /** Prepares a launch. `mounted` has the directory of each mount. Returns why the unit has to wait, if it does. */
  prepare(unit: ReplicaUnit, mounted: readonly Files[]): string | undefined {
    const { container, volumes, service, mode } = unit.settings;
    const declared = container!.image.includes("volume") ? [imageVolumePath] : [];
    if (mode === "job" || declared.length + this.#directories.size === 0) return;
    const paths = ownPaths(unit, declared, this.#cluster()).filter(
      (path) => !isCachePath(unit.settings, path),
    );
    const own = imageDataOf(
      unit,
      paths.map((target) => ({ source: "", target })),
    )!;
    const { units } = this.#cluster().registry;
    const deleted = [...this.#directories].filter(
      ([name, { data }]) => serviceOfName(name) === service && !units.has(name) && isSameSlot(data, own),
    );
    if (deleted.some(([name]) => this.#isLoaded(name))) return "waiting for its predecessor to stop";
    const predecessors = deleted
      .filter(([name, { data }]) => this.#isAwaited(name, data))
      .sort(([a], [b]) => serialOf(b) - serialOf(a));
    for (const [index, { source, target, readOnly }] of volumes.entries()) {
      const [name, seed] =
        predecessors.find(([, { data }]) => pathsIn(target, data, own, unit).length > 0) ?? [];
      if (!seed || isPath(source) || readOnly) continue;
      mounted[index]!.rows.push(...seed.rows.map((row) => seedPrefix + row));
      seed.seededBy = name;
    }
    if (own.targets.length === 0 || this.#directories.has(unit.name)) return;
    const [name, inherited] = predecessors[0] ?? [];
    if (name) this.#directories.delete(name);
    this.#directories.set(unit.name, { data: own, rows: inherited?.rows ?? [] });
  }

  collect(seconds: number, save: (volume: VolumeName, files: Files) => void): void {
    for (const [name, { data, rows, seededBy }] of this.#directories) {
      if (this.#isLoaded(name)) continue;
      const { machine, registry } = this.#cluster();
      const unit = registry.units.get(name);
      const isNeeded = unit ? (unit.target ?? machine) === machine : this.#isAwaited(name, data);
      if (isNeeded) continue;
      this.#directories.delete(name);
      const volume = {
        owner: serviceOfName(name)!,
        name: savedVolumeName(serialOf(name), seconds, imageVolumePath),
      };
      if (rows.length > 0 && !(seededBy === name && isSuperseded(data, this.#cluster())))
        save(volume, { rows: rows.map((row) => seedPrefix + row) });
    }
  }

  #isAwaited(name: string, data: ImageData): boolean {
    return isAwaited(name, data, this.#cluster(), (unit) => this.#directories.has(unit));
  }
}
