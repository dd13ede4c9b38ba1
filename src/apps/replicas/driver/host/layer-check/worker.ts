/** A thread that compares the files of an image with podman's lists of them. It posts the indexes of the layers to replace. */
import { closeSync, createReadStream, lstatSync, openSync, readSync, type Stats } from "node:fs";
import { dirname, resolve } from "node:path";
import { pipeline } from "node:stream";
import { parentPort, workerData } from "node:worker_threads";
import { createGunzip } from "node:zlib";
import { errnoOf } from "../../../../../base/errors.ts";
import { crc64, type LayerFile, parseLayerFile } from "../../core/image-layers.ts";
import type { LayerCheck, StoredLayer } from "../podman-storage.ts";

const { layers, driver, depth }: LayerCheck = workerData;
const buffer = Buffer.alloc(256 * 1024);

async function* filesOf({ fileList }: StoredLayer): AsyncGenerator<LayerFile> {
  let rest = "";
  for await (const chunk of pipeline(createReadStream(fileList), createGunzip(), () => {}).setEncoding(
    "utf8",
  )) {
    const lines = (rest + chunk).split("\n");
    rest = lines.pop()!;
    for (const file of lines.map(parseLayerFile)) if (file) yield { ...file, name: resolve("/", file.name) };
  }
}

function* chunksOf(path: Buffer): Generator<Uint8Array> {
  const file = openSync(path, "r");
  try {
    for (let size = readSync(file, buffer); size > 0; size = readSync(file, buffer))
      yield buffer.subarray(0, size);
  } finally {
    closeSync(file);
  }
}

/** A file at or behind a symbolic link is skipped, because the link may lead out of the layer. */
function comparer(directory: string): (file: LayerFile) => "same" | "skipped" | "missing" | "different" {
  const pathOf = (name: string): Buffer =>
    Buffer.concat([Buffer.from(directory), Buffer.from(name, "latin1")]);
  const statOf = (name: string): Stats | undefined => lstatSync(pathOf(name), { throwIfNoEntry: false });
  const isRedirected = (name: string): boolean =>
    name !== "/" && (isRedirected(dirname(name)) || statOf(name)?.isDirectory() === false);
  let plainParent = "/";
  return ({ name, size, checksum }) => {
    if (size === 0 || name.includes("/.wh.")) return "skipped";
    if (dirname(name) !== plainParent && isRedirected(dirname(name))) return "skipped";
    plainParent = dirname(name);
    const found = statOf(name);
    if (!found?.isFile()) return found ? "skipped" : "missing";
    if (found.size !== size) return "different";
    return depth === "sizes" || !checksum || crc64(chunksOf(pathOf(name))) === checksum
      ? "same"
      : "different";
  };
}

async function damagedLayers(): Promise<number[]> {
  const damaged = new Set<number>();
  const top = layers.length - 1;
  const inTop = comparer(layers[top]!.directory);
  const replaced = new Set<string>();
  for (const [index, layer] of [...layers.entries()].reverse()) {
    const compare = comparer(layer.directory);
    try {
      for await (const file of filesOf(layer)) {
        if (["missing", "different"].includes(compare(file))) damaged.add(index);
        // With vfs, containers use the top layer's copies. A missing one may have been deleted by a layer in between.
        if (driver !== "vfs" || replaced.has(file.name)) continue;
        replaced.add(file.name);
        if (index < top && inTop(file) === "different") damaged.add(top);
      }
    } catch (error) {
      // Without a list, nothing is known about this layer, nor which files of the lower ones it replaces.
      if (errnoOf(error) === "ENOENT") break;
      if (!errnoOf(error)?.startsWith("Z_")) throw error;
      damaged.add(index);
    }
  }
  const lowest = Math.min(...damaged);
  return [...layers.keys()].filter((index) => (driver === "vfs" ? index >= lowest : damaged.has(index)));
}

// A rejection becomes the thread's error event.
void damagedLayers().then((damaged) => parentPort!.postMessage(damaged));
