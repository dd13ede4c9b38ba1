/**
 * The directories for the paths that images declare with VOLUME. They outlast an unload, because an agent unloads all units when its host
 * shuts down, and are saved when the replica is given to another machine. core/image-data.ts has the rules for a deleted replica.
 */
import { createHash } from "node:crypto";
import { existsSync } from "node:fs";
import { mkdir, readdir, readFile, rename } from "node:fs/promises";
import { basename, dirname, join } from "node:path";
import { errnoOf, messageOf, unlessMissing } from "../../../../base/errors.ts";
import { jsonOrNull } from "../../../../base/json.ts";
import { replaceFile } from "../../../../host/replace-file.ts";
import { syncDirectory } from "../../../../host/sync-directory.ts";
import { savedVolumeName } from "../../../spec/model/image-data.ts";
import { serviceOfName } from "../../../spec/model/replica-unit.ts";
import { type ImageData, isAwaited, isSameSlot, isSuperseded, serialOf } from "../core/image-data.ts";
import type { ImageVolume } from "../core/unit.ts";
import { hasFiles } from "./disks.ts";
import { copyTree } from "./image-files.ts";
import type { ReplicaHost } from "./replica-host.ts";

type Host = Pick<ReplicaHost, "local" | "cluster" | "logger" | "runDirectory" | "clock" | "commands">;
type Place = Pick<Host, "local" | "runDirectory">;

interface Predecessor {
  readonly name: string;
  readonly data: ImageData;
}

export function imageVolumeOf(unit: string, target: string, host: Place): ImageVolume {
  const name = createHash("sha256").update(target).digest("hex").slice(0, 16);
  return { source: join(directoryOf(host), unit, name), target };
}

/** The name of the run directory tells the agents of one host apart. */
function directoryOf({ local, runDirectory }: Place): string {
  return join(local.root, ".image-volumes", basename(runDirectory));
}

function descriptionOf(unit: string, host: Host): string {
  return join(directoryOf(host), unit, "replica.json");
}

function hasDirectory(unit: string, host: Host): boolean {
  return existsSync(join(directoryOf(host), unit));
}

async function readImageData(unit: string, host: Host): Promise<ImageData | null> {
  const text = serviceOfName(unit) && (await unlessMissing(readFile(descriptionOf(unit, host), "utf8")));
  return jsonOrNull(text);
}

/** Describes the directories of the unit `own.origin` for its successor. */
export async function saveImageData(own: ImageData, host: Host): Promise<void> {
  if (own.targets.length === 0 || !hasDirectory(own.origin, host)) return;
  const saved = await readImageData(own.origin, host);
  const text = JSON.stringify({ ...own, origin: saved?.origin ?? own.origin });
  if (text !== JSON.stringify(saved))
    await replaceFile(descriptionOf(own.origin, host), text, { mode: 0o600 });
}

/** Serializes the work on the directories of one service's units. */
async function exclusively(unit: string, { local }: Host, work: () => Promise<void>): Promise<void> {
  return (await local.directories()).exclusively({ owner: `${unit.split("@")[0]}@`, name: "" }, work);
}

/** Calls `use` with the deleted and unloaded units that have left data for this slot, the best match first. */
export function withPredecessors(
  own: ImageData,
  host: Host,
  use: (predecessors: readonly Predecessor[]) => Promise<void>,
): Promise<void> {
  const { cluster, local } = host;
  return exclusively(own.origin, host, async () => {
    const found: Predecessor[] = [];
    for (const name of (await unlessMissing(readdir(directoryOf(host)))) ?? []) {
      if (serviceOfName(name) !== serviceOfName(own.origin) || cluster.registry.units.has(name)) continue;
      if (local.all().some(({ unit }) => unit.name === name)) continue;
      const data = await readImageData(name, host);
      if (data && isSameSlot(data, own) && isAwaited(name, data, cluster, (unit) => hasDirectory(unit, host)))
        found.push({ name, data });
    }
    await use(
      found.sort((a, b) => (b.data.slot ?? 0) - (a.data.slot ?? 0) || serialOf(b.name) - serialOf(a.name)),
    );
  });
}

/** The directories are renamed, so no two units ever have the same. The description comes first, or a crash would leave them unsaved. */
export function inheritImageData(own: ImageData, host: Host): Promise<void> {
  return withPredecessors(own, host, async (predecessors) => {
    for (const target of own.targets) {
      const sourceOf = (unit: string): string => imageVolumeOf(unit, target, host).source;
      // No program has run on a directory that is still being filled from the image.
      const earlier = predecessors.find(
        ({ name }) => existsSync(sourceOf(name)) && !existsSync(`${sourceOf(name)}.image`),
      );
      if (!earlier || existsSync(sourceOf(own.origin))) continue;
      const directory = join(directoryOf(host), own.origin);
      await mkdir(directory, { recursive: true, mode: 0o700 });
      const text = JSON.stringify({ ...own, origin: earlier.data.origin });
      await replaceFile(descriptionOf(own.origin, host), text, { mode: 0o600 });
      await syncDirectory(directoryOf(host));
      await rename(sourceOf(earlier.name), sourceOf(own.origin));
      for (const parent of [directory, dirname(sourceOf(earlier.name))]) await syncDirectory(parent);
    }
  });
}

/** Turns each directory with files into a volume of the service, which the leader's next survey records. */
async function saveAsVolumes(unit: string, host: Host): Promise<void> {
  const directories = await host.local.directories();
  let seconds = Math.floor(host.clock.wallMs() / 1000);
  const data = await readImageData(unit, host);
  if (!data) return;
  for (const target of data.targets) {
    const { source } = imageVolumeOf(unit, target, host);
    const receipt = await unlessMissing(readFile(`${source}.seeded`, "utf8"));
    // A deploy that failed may have damaged the volume that this directory has seeded.
    const isCopied = receipt?.startsWith(`${unit} `) && isSuperseded(data, host.cluster);
    if (isCopied || target.endsWith("/node_modules") || !(await hasFiles(source))) continue;
    // Two paths can have the same name.
    const volume = { owner: serviceOfName(unit)!, name: savedVolumeName(serialOf(unit), seconds++, target) };
    const path = directories.activePath(volume);
    await directories.disks.assertMounted(path);
    await directories.exclusively(volume, async () => {
      await mkdir(dirname(path), { recursive: true, mode: 0o700 });
      await rename(source, path).catch(async (error: unknown) => {
        // The service's directory is on another disk.
        if (errnoOf(error) !== "EXDEV") throw error;
        const partial = join(dirname(path), ".saving");
        await directories.removeTree(partial);
        await copyTree(source, partial, { commands: host.commands, directories });
        await directories.sync(partial, new AbortController().signal);
        await rename(partial, path);
      });
      for (const parent of [dirname(path), directories.root]) await syncDirectory(parent);
    });
    host.logger.info({ unit, path }, "data of an image's VOLUME saved as a volume");
  }
}

export class ImageVolumeCollector {
  readonly #host: Host;
  readonly #isLoaded: (unit: string) => boolean;
  /** Units that have a directory and are not loaded. */
  readonly #idle = new Map<string, ImageData | null>();

  constructor(host: Host, isLoaded: (unit: string) => boolean) {
    this.#host = host;
    this.#isLoaded = isLoaded;
  }

  async scan(): Promise<void> {
    for (const unit of await readdir(directoryOf(this.#host)).catch(() => []))
      if (!this.#isLoaded(unit))
        await readImageData(unit, this.#host).then(
          (data) => this.#idle.set(unit, data),
          (error) => this.#warn(unit, error),
        );
    await this.collect();
  }

  /** Never rejects. */
  async collect(): Promise<void> {
    if (this.#host.cluster.registry.revision === 0) return;
    for (const [unit, data] of this.#idle) {
      if (!this.#isLoaded(unit) && this.#isNeeded(unit, data)) continue;
      this.#idle.delete(unit);
      await this.#remove(unit).catch((error) => this.#warn(unit, error));
    }
  }

  #isNeeded(unit: string, data: ImageData | null): boolean {
    const { cluster } = this.#host;
    const known = cluster.registry.units.get(unit);
    if (known) return (known.target ?? cluster.machine) === cluster.machine;
    return data !== null && isAwaited(unit, data, cluster, (other) => hasDirectory(other, this.#host));
  }

  #warn(unit: string, error: unknown): void {
    this.#host.logger.warn({ unit, problem: messageOf(error) }, "replica task failed");
  }

  /** The rename keeps a replica that returns after a crash from finding half of its files. */
  async #remove(unit: string): Promise<void> {
    if (this.#isLoaded(unit)) return;
    const directories = await this.#host.local.directories();
    const path = join(directoryOf(this.#host), unit);
    const trash = `${path.replace(/\.trash$/, "")}.trash`;
    await exclusively(unit, this.#host, async () => {
      if (this.#isLoaded(unit)) return;
      await saveAsVolumes(unit, this.#host);
      if (path !== trash) await directories.removeTree(trash);
      await unlessMissing(rename(path, trash));
      await directories.removeTree(trash);
    });
  }
}
