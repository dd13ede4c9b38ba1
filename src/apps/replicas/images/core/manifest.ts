/** Manifests and indexes of the OCI image specification, and Docker's equivalents. All of them are untrusted input. */

import { utf8 } from "../../../../base/bytes.ts";
import { limitedJsonOrNull } from "../../../../base/json.ts";
import { isDigest } from "../../../spec/model/image.ts";
import { declaredPaths } from "../../../spec/model/image-data.ts";
import { ImageError } from "./errors.ts";

export const imageLimits = {
  /** Of a manifest, an index or an image's configuration. */
  documentBytes: 4 * 2 ** 20,
  /** Layers of a manifest, and entries of an index. */
  entries: 256,
  layerBytes: 2 ** 36,
  pushedTags: 1000,
  uploads: 64,
  logins: 100,
} as const;

export const mediaTypes = {
  index: "application/vnd.oci.image.index.v1+json",
  manifest: "application/vnd.oci.image.manifest.v1+json",
  dockerList: "application/vnd.docker.distribution.manifest.list.v2+json",
  dockerManifest: "application/vnd.docker.distribution.manifest.v2+json",
} as const;

export interface Descriptor {
  readonly digest: string;
  readonly size: number;
}

interface IndexEntry extends Descriptor {
  /** Null for another operating system, or an attestation. */
  readonly architecture: string | null;
  readonly variant: string;
}

export interface Index {
  readonly type: "index";
  readonly mediaType: string;
  readonly entries: readonly IndexEntry[];
}

export interface Manifest {
  readonly type: "manifest";
  readonly mediaType: string;
  /** Such as a Helm chart or a signature. */
  readonly isArtifact: boolean;
  readonly config: Descriptor;
  readonly layers: readonly Descriptor[];
}

export type ImageDocument = Index | Manifest;

const configTypes: readonly unknown[] = [
  undefined,
  "application/vnd.oci.image.config.v1+json",
  "application/vnd.docker.container.image.v1+json",
  // Docker 1.10 wrote this.
  "application/octet-stream",
];
/** The kernel's names, which some build tools write. */
const architectureAliases = new Map([
  ["x86_64", "amd64"],
  ["aarch64", "arm64"],
]);
/** A 64-bit host runs these if the image has nothing else. */
const narrowArchitectures = new Map([
  ["amd64", "386"],
  ["arm64", "arm"],
]);

type Json = Readonly<Record<string, unknown>>;

function invalid(problem: string): ImageError {
  return new ImageError("images.invalid", `the image's manifest ${problem}`);
}

export function tooLarge(): ImageError {
  return invalid(`or configuration is larger than the limit of ${imageLimits.documentBytes / 2 ** 20} MiB`);
}

export function nestedIndex(): ImageError {
  return invalid("is an index that contains another index; use the digest of the inner one");
}

function jsonOf(bytes: Uint8Array): Json | null {
  return limitedJsonOrNull(utf8.decode(bytes));
}

/** Throws `images.invalid`. */
export function parseDocument(bytes: Uint8Array): ImageDocument {
  const { schemaVersion, mediaType, manifests, config, layers } = jsonOf(bytes) ?? {};
  if (schemaVersion === 1)
    throw invalid("has Docker's obsolete schema 1; push the image again with a current tool");
  // A document with both would be one image to the agent and another to podman (CVE-2021-41190).
  if (schemaVersion !== 2 || (manifests === undefined) === (layers === undefined))
    throw invalid("is not an OCI or Docker manifest");
  const [oci, docker] = manifests
    ? [mediaTypes.index, mediaTypes.dockerList]
    : [mediaTypes.manifest, mediaTypes.dockerManifest];
  if (mediaType !== undefined && mediaType !== oci && mediaType !== docker)
    throw invalid("has an unsupported media type");
  const common = { mediaType: mediaType === docker ? docker : oci };
  if (manifests) return { type: "index", ...common, entries: listOf(manifests).map(entryOf) };
  return {
    type: "manifest",
    ...common,
    isArtifact: !configTypes.includes((config as Json | null)?.mediaType),
    config: descriptorOf(config),
    layers: listOf(layers).map(descriptorOf),
  };
}

function listOf(value: unknown): unknown[] {
  if (Array.isArray(value) && value.length <= imageLimits.entries) return value;
  throw invalid(`must have a list of at most ${imageLimits.entries} entries`);
}

function descriptorOf(value: unknown): Descriptor {
  const { digest, size } = (value ?? {}) as Json;
  if (!isDigest(digest)) throw invalid("has an entry without a SHA-256 digest");
  if (typeof size === "number" && Number.isInteger(size) && size >= 0 && size <= imageLimits.layerBytes)
    return { digest, size };
  throw invalid(`has an entry whose size is not between 0 and ${imageLimits.layerBytes / 2 ** 30} GiB`);
}

function entryOf(value: unknown): IndexEntry {
  const platform = ((value as Json | null)?.platform ?? {}) as Json;
  const isImage = (platform.os ?? "linux") === "linux" && !(value as Json | null)?.artifactType;
  const architecture = isImage ? architectureOf(platform.architecture) : null;
  return { ...descriptorOf(value), architecture, variant: wordOf(platform.variant) };
}

function wordOf(value: unknown): string {
  return typeof value === "string" && /^\w{1,32}$/.test(value) ? value : "";
}

function architectureOf(value: unknown): string {
  return architectureAliases.get(wordOf(value)) ?? wordOf(value);
}

/** The entry with the lowest variant, which every CPU of the architecture can run. One that names no platform is the last choice. */
export function entryFor(index: Index, architecture: string): Descriptor | undefined {
  const { entries } = index;
  const wanted = narrowFallback(architecturesOf(index), architecture) ?? architecture;
  const matching = entries.filter((entry) => entry.architecture === wanted);
  const [best] = matching.sort((a, b) => a.variant.localeCompare(b.variant));
  return best ?? entries.find((entry) => entry.architecture === "");
}

/** Whether both give each of these architectures the same image. An index also changes with other platforms and with attestations. */
export function hasSameEntries(one: Index, other: Index, architectures: readonly string[]): boolean {
  return architectures.every((each) => entryFor(one, each)?.digest === entryFor(other, each)?.digest);
}

/** Empty if an entry runs anywhere. */
export function architecturesOf({ entries }: Index): string[] {
  const all = [...new Set(entries.map(({ architecture }) => architecture))];
  if (all.includes("")) return [];
  const linux = all.filter((architecture) => architecture !== null);
  return linux.length > 0 ? linux.slice(0, 16) : ["another operating system"];
}

/** From an image's configuration. Empty if it names none. */
export function configuredArchitectures(bytes: Uint8Array): string[] {
  const { os, architecture } = jsonOf(bytes) ?? {};
  if (os && os !== "linux") return ["another operating system"];
  return wordOf(architecture) ? [architectureOf(architecture)] : [];
}

export function configuredVolumes(bytes: Uint8Array): string[] {
  return declaredPaths((jsonOf(bytes)?.config as Json | null | undefined)?.Volumes);
}

export function runsOn(architectures: readonly string[], architecture: string): boolean {
  const wanted = narrowFallback(architectures, architecture) ?? architecture;
  return architectures.length === 0 || architectures.includes(wanted);
}

function narrowFallback(architectures: readonly string[], architecture: string): string | undefined {
  const narrow = narrowArchitectures.get(architecture);
  return architectures.length === 1 && architectures[0] === narrow ? narrow : undefined;
}

export function wrongArchitecture(built: readonly string[], needed: readonly string[]): ImageError {
  const advice = `build it with --platform linux/${needed[0]}`;
  return new ImageError(
    "images.invalid",
    `it is built for ${built.join(", ")}, not for ${needed.join(" or ")}; ${advice}`,
  );
}

export function partsOf(document: ImageDocument): readonly Descriptor[] {
  return document.type === "index" ? document.entries : [document.config, ...document.layers];
}

export function sizeOf(manifest: Manifest): number {
  return partsOf(manifest).reduce((sum, { size }) => sum + size, 0);
}
