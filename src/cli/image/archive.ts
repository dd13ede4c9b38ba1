/** Pushes the image in the output of `docker save` or `podman save`: an OCI image layout, or Docker's older format. */
import { spawn } from "node:child_process";
import { createHash } from "node:crypto";
import { createReadStream, createWriteStream } from "node:fs";
import { mkdir, realpath, stat } from "node:fs/promises";
import { join, resolve, sep } from "node:path";
import { pipeline } from "node:stream/promises";
import {
  architecturesOf,
  configuredArchitectures,
  type Descriptor,
  imageLimits,
  mediaTypes,
  parseDocument,
  partsOf,
} from "../../apps/replicas/images/core/manifest.ts";
import { chunkBytes, digestOf, readDocument } from "../../apps/replicas/images/shell/content-store.ts";
import { isDigest, parseImage, pushedName } from "../../apps/spec/model/image.ts";
import { failure } from "../errors.ts";
import { tarProgram } from "../volume/tar.ts";
import { failureOf } from "./engine.ts";
import { indexOf, type PlatformImage } from "./platform.ts";
import type { Sent, Upload } from "./upload.ts";

interface Target {
  /** REPOSITORY:TAG, which also chooses among several images. */
  readonly name: string;
  readonly upload: Pick<Upload, "blob" | "manifest">;
}

interface DockerEntry {
  readonly Config: string;
  readonly Layers: readonly string[];
  readonly RepoTags?: readonly string[] | null;
}

interface LayoutEntry {
  readonly digest: string;
  readonly platform?: { readonly variant?: string };
  readonly annotations?: Readonly<Record<string, string>>;
}

const layerType = "application/vnd.oci.image.layer.v1.tar";
const compressions: Readonly<Record<string, string>> = { "1f8b": "+gzip", "28b5": "+zstd" };

/** `archive` is a path, or the content. `scratch` is an empty directory. */
export async function pushArchive(
  archive: string | AsyncIterable<Uint8Array>,
  scratch: string,
  target: Target,
): Promise<Sent> {
  const [path, root] = [
    typeof archive === "string" ? archive : join(scratch, "archive"),
    join(scratch, "files"),
  ];
  // tar recognizes a compressed archive only if it is a file.
  if (typeof archive !== "string") await pipeline(archive, createWriteStream(path));
  await mkdir(root);
  // GNU tar takes a relative name with a colon for a remote file.
  const words = ["--extract", "--no-same-owner", `--file=${resolve(path)}`, `--directory=${root}`];
  const env = { ...process.env, TAR_OPTIONS: undefined };
  const tar = spawn(tarProgram, words, { env, stdio: ["ignore", "ignore", "pipe"] });
  let errors = "";
  tar.stderr.on("data", (chunk) => (errors = `${errors}${chunk}`.slice(0, 1000)));
  const hasFailed = (await failureOf(tar)) !== null;
  // Windows lets few users create links. podman's links named layer.tar are unused, and a layer that is needed is verified below.
  if (hasFailed && !(process.platform === "win32" && errors.includes("layer.tar: Can't create")))
    throw failure(
      `cannot unpack the archive (${errors.split("\n")[0]}); create it with docker save or podman save`,
    );
  const files = new Archive(await realpath(root), target.upload);
  const docker = await files.json<DockerEntry[]>("manifest.json");
  const layout = await files.json<{ manifests?: LayoutEntry[] }>("index.json");
  // Docker 25 and later write both, and their index may list platforms that were never pulled. manifest.json has only one platform.
  const roots = Array.isArray(layout?.manifests) ? rootsOf(layout.manifests, target.name) : [];
  const images = docker || roots.length > 1 ? await files.completeImages(roots) : [];
  if (new Set(images.map(({ architecture }) => architecture)).size > 1) return files.pushIndex(images);
  if (Array.isArray(docker))
    return files.pushDocker(chosen(docker, (entry) => entry.RepoTags ?? [], target.name));
  if (Array.isArray(layout?.manifests))
    return files.pushLayout(
      chosen(layout.manifests, (entry) => Object.values(entry.annotations ?? {}), target.name).digest,
    );
  throw failure("the archive has no image; create it with docker save or podman save, not with export");
}

function meansName(text: string, name: string): boolean {
  const parsed = parseImage(`${text}`);
  return parsed !== null && pushedName(parsed) === name;
}

/** The entries of index.json that belong to the image. Some tools write one for each platform. */
function rootsOf(entries: readonly LayoutEntry[], name: string): LayoutEntry[] {
  const all = entries.slice(0, imageLimits.entries).filter(Boolean);
  const named = all.filter(({ annotations }) =>
    Object.values(annotations ?? {}).some((text) => meansName(text, name)),
  );
  if (named.length > 0) return named;
  const names = all.map(
    ({ annotations }) =>
      annotations?.["io.containerd.image.name"] ?? annotations?.["org.opencontainers.image.ref.name"],
  );
  return new Set(names).size === 1 ? all : [];
}

function nameOf(digest: string): string {
  return `blobs/${isDigest(digest) ? digest.replace(":", "/") : ""}`;
}

function chosen<Entry>(
  entries: readonly Entry[],
  namesOf: (entry: Entry) => readonly string[],
  name: string,
): Entry {
  const isNamed = (text: string): boolean => meansName(text, name);
  const entry =
    entries.length === 1 ? entries[0] : entries.find((each) => each && [namesOf(each)].flat().some(isNamed));
  if (entry) return entry;
  throw failure(`the archive has ${entries.length} images, and none is named ${name}; save only one`);
}

class Archive {
  readonly #root: string;
  readonly #upload: Target["upload"];

  constructor(root: string, upload: Target["upload"]) {
    this.#root = root;
    this.#upload = upload;
  }

  async json<Value>(name: string): Promise<Value | null> {
    try {
      return JSON.parse((await this.#read(name)).toString());
    } catch {
      return null;
    }
  }

  async pushDocker({ Config, Layers }: DockerEntry): Promise<Sent> {
    if (!Array.isArray(Layers))
      throw failure("the archive's manifest.json lists no layers; save the image again");
    const expected = (await this.json<{ rootfs?: { diff_ids?: string[] } }>(Config))?.rootfs?.diff_ids;
    await this.#pathOf(Config);
    if (!Array.isArray(expected))
      throw failure(`${Config} in the archive is not an image's configuration; save the image again`);
    if (expected.length !== Layers.length)
      throw failure(
        `the archive has ${Layers.length} layers, and its configuration lists ${expected.length}; save the image again`,
      );
    const layers = [];
    for (const [index, name] of Layers.entries()) {
      const { compression, ...layer } = await this.#pushFile(name, expected[index]);
      layers.push({ mediaType: layerType + compression, ...layer });
    }
    const { digest, size } = await this.#pushFile(Config);
    const config = { mediaType: "application/vnd.oci.image.config.v1+json", digest, size };
    const manifest = Buffer.from(
      JSON.stringify({ schemaVersion: 2, mediaType: mediaTypes.manifest, config, layers }),
    );
    return { manifest, architectures: configuredArchitectures(await this.#read(Config)) };
  }

  /** The Linux images at or directly below these entries that have all their layers in the archive. */
  async completeImages(entries: readonly LayoutEntry[], isTop = true): Promise<PlatformImage[]> {
    const images: PlatformImage[] = [];
    const has = (digest: string): Promise<boolean> => this.#pathOf(nameOf(digest)).then(Boolean, () => false);
    for (const { digest, platform } of entries) {
      if (!(await has(digest))) continue;
      const bytes = await this.#read(nameOf(digest));
      const document = parseDocument(bytes);
      if (document.type === "index") {
        const inner = document.entries.map((entry) => ({ digest: entry.digest, platform: entry }));
        if (isTop) images.push(...(await this.completeImages(inner, false)));
      } else if ((await Promise.all(partsOf(document).map((part) => has(part.digest)))).every(Boolean)) {
        const [architecture = ""] = configuredArchitectures(await this.#read(nameOf(document.config.digest)));
        const { mediaType } = document;
        if (/^\w+$/.test(architecture))
          images.push({ mediaType, digest, size: bytes.length, architecture, variant: platform?.variant });
      }
    }
    return images;
  }

  async pushIndex(images: readonly PlatformImage[]): Promise<Sent> {
    for (const { digest } of images) await this.#upload.manifest(digest, await this.#pushParts(digest));
    return { manifest: indexOf(images), architectures: images.map(({ architecture }) => architecture) };
  }

  async pushLayout(digest: string): Promise<Sent> {
    const manifest = await this.#pushParts(digest);
    const document = parseDocument(manifest);
    if (document.type === "index") return { manifest, architectures: architecturesOf(document) };
    const config = await this.#read(nameOf(document.config.digest));
    return { manifest, architectures: configuredArchitectures(config) };
  }

  /** Sends all that a manifest or an index refers to, and returns its bytes. */
  async #pushParts(root: string): Promise<Buffer> {
    const bytes = await this.#read(nameOf(root));
    if (digestOf(bytes) !== root) throw damaged(nameOf(root));
    const document = parseDocument(bytes);
    for (const { digest } of partsOf(document)) {
      if (document.type === "index") await this.#upload.manifest(digest, await this.#pushParts(digest));
      else if ((await this.#pushFile(nameOf(digest))).digest !== digest) throw damaged(nameOf(digest));
    }
    return bytes;
  }

  /** `plainDigest` is what an uncompressed file must have. */
  async #pushFile(name: string, plainDigest?: string): Promise<Descriptor & { compression: string }> {
    const path = await this.#pathOf(name);
    const hash = createHash("sha256");
    let [size, compression] = [0, ""];
    for await (const chunk of createReadStream(path, { highWaterMark: chunkBytes })) {
      if (size === 0) compression = compressions[chunk.toString("hex", 0, 2)] ?? "";
      hash.update(chunk);
      size += chunk.length;
    }
    const digest = `sha256:${hash.digest("hex")}`;
    if (compression === "" && digest !== (plainDigest ?? digest)) throw damaged(name);
    await this.#upload.blob(digest, path, { compresses: compression === "" });
    return { digest, size, compression };
  }

  async #read(name: string): Promise<Buffer> {
    return readDocument(createReadStream(await this.#pathOf(name)));
  }

  /** Docker links repeated layers. A link that leaves the archive would upload a file of this machine. */
  async #pathOf(name: string): Promise<string> {
    const path = await realpath(join(this.#root, `${name}`)).catch(() => "");
    if (path.startsWith(this.#root + sep) && (await stat(path)).isFile()) return path;
    throw failure(`the archive lacks ${name}; save the image again`);
  }
}

function damaged(name: string): Error {
  return failure(`${name} in the archive does not match its digest; save the image again`);
}
