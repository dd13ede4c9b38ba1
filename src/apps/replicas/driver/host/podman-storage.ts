/**
 * Reads podman's image store, whose layout is the same from podman 3 to 5. podman syncs its lists of images, layers and files, but not
 * the files themselves, so after a power cut it can list an image whose files are empty.
 */
import { once } from "node:events";
import { existsSync } from "node:fs";
import { mkdir, readdir, readFile, readlink, symlink } from "node:fs/promises";
import { dirname, join } from "node:path";
import { errnoOf, unlessMissing } from "../../../../base/errors.ts";
import type { Commands } from "../../../../host/command/commands.ts";
import { replaceFile } from "../../../../host/replace-file.ts";
import { startThread } from "../../../../host/thread/start-thread.ts";
import type { CheckDepth } from "../core/image-layers.ts";
import { podman } from "./programs.ts";

export interface PodmanStorage {
  readonly root: string;
  readonly driver: string;
  /** Such as fuse-overlayfs, which has its own format for deleted files. */
  readonly mountProgram?: string | undefined;
}

export interface StoredLayer {
  readonly id: string;
  /** Of its uncompressed archive. */
  readonly digest: string;
  readonly directory: string;
  readonly fileList: string;
}

export interface StoredImage {
  readonly id: string;
  /** Of its manifest. */
  readonly digest: string;
  /** Holds its manifest, and is deleted with the image. */
  readonly directory: string;
  /** The lowest first. Empty if they are stored in another way, or in an additional store. */
  readonly layers: readonly StoredLayer[];
}

export interface LayerCheck {
  readonly driver: string;
  readonly layers: readonly StoredLayer[];
  readonly depth: CheckDepth;
}

/** An entry of images.json or layers.json. */
interface Entry {
  readonly id: string;
  readonly names?: readonly string[];
  readonly digest?: string;
  readonly layer?: string;
  readonly parent?: string;
  readonly "diff-digest"?: string;
}

const linkLength = 26;

export async function findStorage(commands: Commands): Promise<PodmanStorage> {
  const { status, output, errors } = await podman(commands, ["info", "--format={{json .Store}}"], 120_000);
  if (status !== 0) throw new Error(`podman info failed: ${errors.trim()}`);
  const { graphRoot: root, graphDriverName: driver, graphOptions } = JSON.parse(output);
  return { root, driver, mountProgram: graphOptions?.["overlay.mount_program"]?.Executable };
}

/** By its ID or full name; without one, the first image. `podman image inspect` can fail for a damaged one. */
export async function readImage({ root, driver }: PodmanStorage, name?: string): Promise<StoredImage | null> {
  const list = async (kind: string): Promise<Entry[]> =>
    JSON.parse((await unlessMissing(readFile(`${root}/${driver}-${kind}/${kind}.json`, "utf8"))) || "[]");
  const image = (await list("images")).find(
    ({ id, names = [] }) =>
      !name ||
      id.startsWith(name.replace(/^sha256:/, "")) ||
      names.includes(name) ||
      names.includes(`${name}:latest`),
  );
  if (!image) return null;
  const entries = new Map((await list("layers")).map((entry) => [entry.id, entry]));
  const layers: StoredLayer[] = [];
  let id = image.layer;
  for (; id && entries.has(id); id = entries.get(id)!.parent)
    layers.unshift({
      id,
      digest: entries.get(id)!["diff-digest"] ?? id,
      directory: driver === "vfs" ? `${root}/vfs/dir/${id}` : `${root}/overlay/${id}/diff`,
      fileList: `${root}/${driver}-layers/${id}.tar-split.gz`,
    });
  const isKnown =
    !id &&
    ["overlay", "vfs"].includes(driver) &&
    !layers.some(({ directory }) => existsSync(join(directory, "../composefs-data")));
  return {
    id: image.id,
    digest: image.digest ?? "",
    directory: `${root}/${driver}-images/${image.id}`,
    layers: isKnown ? layers : [],
  };
}

/** Returns the indexes of the layers to replace. Rejects when `signal` aborts. */
export async function damagedLayers(check: LayerCheck, signal: AbortSignal): Promise<number[]> {
  if (check.layers.length === 0) return [];
  const file = new URL("./layer-check/worker.ts", import.meta.url);
  const name = "layer-check";
  const thread = startThread({ name, file, folder: name, heapMegabytesMax: 128, workerData: check });
  return (await once(thread, "message", { signal }).finally(() => void thread.terminate()))[0];
}

/**
 * The overlay driver gives each layer a short name in the file `link`, with a symbolic link of that name in `l/`, and lists the links of
 * the layers below it in `lower`. All of that follows from the order of the layers. Files that are correct are not touched.
 */
export async function repairLinks({ root }: PodmanStorage, layers: readonly StoredLayer[]): Promise<void> {
  const links = `${root}/overlay/l`;
  const lower: string[] = [];
  for (const { id, directory } of layers) {
    const target = `../${id}/diff`;
    const read = async (file: string): Promise<string> =>
      (await unlessMissing(readFile(join(dirname(directory), file), "utf8"))) ?? "";
    const saved = await read("link");
    const link = /^\w+$/.test(saved)
      ? saved
      : ((await findLink(links, target)) ?? id.slice(0, linkLength).toUpperCase());
    for (const [file, text] of Object.entries({ link, lower: lower.join(":") }))
      if ((await read(file)) !== text)
        await replaceFile(join(dirname(directory), file), text, { mode: 0o644, directoryMode: 0o700 });
    if (!existsSync(join(links, link))) {
      await mkdir(links, { recursive: true });
      await symlink(target, join(links, link)).catch(
        (error) => errnoOf(error) === "EEXIST" || Promise.reject(error),
      );
    }
    lower.unshift(`l/${link}`);
  }
}

/** The layers of other images may still refer to it. */
async function findLink(links: string, target: string): Promise<string | null> {
  for (const name of (await unlessMissing(readdir(links))) ?? [])
    if ((await readlink(join(links, name)).catch(() => null)) === target) return name;
  return null;
}
