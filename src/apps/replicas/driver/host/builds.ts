/** Identifies the images that only this host's podman has. docs/internals/format-images.md defines their digest. */
import { createHash, type Hash } from "node:crypto";
import { lstat, open, readdir, readlink } from "node:fs/promises";
import type { Commands } from "../../../../host/command/commands.ts";
import { type LocalBuild, localNamesOf } from "../../../spec/model/image.ts";
import { declaredPaths } from "../../../spec/model/image-data.ts";
import { withImageRoot } from "./image-files.ts";
import { podman } from "./programs.ts";

/** Part of the output of `podman image inspect`. */
interface Inspection {
  readonly Id: string;
  readonly Created: string;
  readonly Size: number;
  readonly RootFS?: { readonly Layers?: readonly string[] };
  readonly Config?: Readonly<Record<string, unknown>>;
}

const inspectTimeoutMs = 60_000;
/** A deploy waits while the files are read, so a larger image is identified by its layers. */
const comparedBytesMax = 128 * 2 ** 20;
const rememberedMax = 256;
const settingNames = ["Entrypoint", "Cmd", "Env", "User", "WorkingDir", "Volumes", "StopSignal"];

export class LocalBuilds {
  readonly #commands: Commands;
  /** By image ID. */
  readonly #digests = new Map<string, Promise<string>>();

  constructor(commands: Commands) {
    this.#commands = commands;
  }

  /** Null if this host has no image of that name. */
  async find(image: string): Promise<LocalBuild | null> {
    for (const name of localNamesOf(image)) {
      const { status, output } = await podman(
        this.#commands,
        ["image", "inspect", "--", name],
        inspectTimeoutMs,
      );
      const [found] = status === 0 ? (JSON.parse(output) as Inspection[]) : [];
      if (!found) continue;
      if (this.#digests.size >= rememberedMax) this.#digests.clear();
      const digest = this.#digests.get(found.Id) ?? this.#digestOf(found);
      this.#digests.set(found.Id, digest);
      digest.catch(() => this.#digests.delete(found.Id));
      return {
        id: found.Id,
        digest: await digest,
        createdAt: Date.parse(found.Created) || 0,
        volumes: declaredPaths(found.Config?.Volumes),
      };
    }
    return null;
  }

  async #digestOf({ Id, Size, RootFS, Config }: Inspection): Promise<string> {
    const hash = createHash("sha256").update(
      JSON.stringify(settingNames.map((name) => Config?.[name] || null)),
    );
    if (Size > comparedBytesMax) hash.update(JSON.stringify(RootFS?.Layers ?? []));
    else
      await withImageRoot(Id, this.#commands, (root) =>
        hashTree(Buffer.from(root), hash, Buffer.alloc(256 * 1024)),
      );
    return `sha256:${hash.digest("hex")}`;
  }
}

/** Leaves out times and the order in the layers, which differ between two builds of the same files. It follows no link. */
async function hashTree(directory: Buffer, hash: Hash, chunk: Buffer): Promise<void> {
  for (const name of (await readdir(directory, "buffer")).sort(Buffer.compare)) {
    const path = Buffer.concat([directory, Buffer.from("/"), name]);
    const entry = await lstat(path);
    hash
      .update(name)
      .update(`\0${entry.mode} ${entry.uid} ${entry.gid} ${entry.isFile() ? entry.size : 0}\0`);
    if (entry.isDirectory()) await hashTree(path, hash, chunk);
    else if (entry.isSymbolicLink()) hash.update(await readlink(path, "buffer"));
    else if (entry.isFile()) {
      await using file = await open(path);
      for (let read = await file.read(chunk); read.bytesRead > 0; read = await file.read(chunk))
        hash.update(chunk.subarray(0, read.bytesRead));
    }
    hash.update("\0");
  }
}
