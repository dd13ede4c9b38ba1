/** Image names, and the exact image of a version. See docs/internals/format-images.md. */
import { qualifiedImage } from "./spec.ts";

export interface ImagePin {
  /** Of an index or a manifest. */
  readonly digest: string;
  /** `pushed` exists only in the cluster. */
  readonly source: "registry" | "pushed";
  /** Of one architecture's layers, as they are transferred. */
  readonly size: number;
  /** Empty if the image does not say. */
  readonly architectures: readonly string[];
  /** Set if only this one of the cluster's architectures can run the image. */
  readonly onlyOn?: string;
}

/** What a version runs on one architecture, if only the hosts' own podman has its image. */
export interface Build {
  readonly architecture: string;
  /** Of the content, so separate imports of the same files have the same one. See replicas/driver/host/builds.ts. */
  readonly digest: string;
  /** By machine, podman's image ID at the deploy. It finds the image after its tag has moved. */
  readonly ids: Readonly<Record<string, string>>;
}

/** What one host has under a name. */
export interface LocalBuild {
  readonly id: string;
  readonly digest: string;
  readonly createdAt: number;
  /** The paths that it declares with VOLUME. */
  readonly volumes?: readonly string[];
}

export interface HostBuild extends LocalBuild {
  readonly machine: string;
  readonly host: string;
  readonly architecture: string;
}

/** Whether a deploy takes the image that a tag has moved to (`always`), or does not contact a registry at all (`never`). */
export type PullPolicy = "always" | "never";

export interface ImageName {
  readonly registry: string;
  readonly repository: string;
  /** The digest if the name has one, or else the tag. */
  readonly reference: string;
}

export function architectureFeature(architecture: string): string {
  return `arch=${architecture}`;
}

export function architectureIn(features: readonly string[]): string | undefined {
  return features.find((feature) => feature.startsWith("arch="))?.slice("arch=".length);
}

export function isDigest(text: unknown): text is string {
  return typeof text === "string" && /^sha256:[0-9a-f]{64}$/.test(text);
}

/** Equal for versions that run the same builds. */
export function buildsKey(builds: readonly Build[] | undefined): string | undefined {
  return builds
    ?.map(({ digest }) => digest)
    .sort()
    .join();
}

export function isImageId(text: unknown): text is string {
  return typeof text === "string" && /^[0-9a-f]{64}$/.test(text);
}

/** The names that an image may have in podman, best first. podman itself would match a short name in any registry. */
export function localNamesOf(image: string): string[] {
  const qualified = qualifiedImage(image);
  const isId = /^(sha256:)?[0-9a-f]{12,64}$/.test(image);
  return isId || qualified === image ? [image] : [`localhost/${image}`, qualified];
}

export function shortDigest(digest: string): string {
  return digest.slice(0, "sha256:".length + 12);
}

const component = "[a-z0-9]+(?:(?:[._]|__|-+)[a-z0-9]+)*";
export const repositoryPattern = `${component}(?:/${component})*`;
export const tagPattern = "\\w[\\w.-]{0,127}";
const namePattern = new RegExp(
  `^([A-Za-z0-9.-]+(?::\\d{1,5})?)/(${repositoryPattern})(?::(${tagPattern}))?(?:@(sha256:[0-9a-f]{64}))?$`,
);

/** Null unless it follows the grammar of the OCI distribution specification. */
export function parseImage(image: string): ImageName | null {
  const [, host, path, tag = "latest", digest] = namePattern.exec(qualifiedImage(image)) ?? [];
  if (host === undefined || path === undefined || path.length > 200) return null;
  const registry = registryName(host);
  const repository = registry === "docker.io" && !path.includes("/") ? `library/${path}` : path;
  return { registry, repository, reference: digest ?? tag };
}

/** Also reads the URLs that login files use as keys. */
export function registryName(text: string): string {
  const host = text
    .replace(/^https?:\/\//i, "")
    .split("/")[0]!
    .toLowerCase();
  return /^(index|registry-1|registry\.hub)\.docker\.(io|com)$/.test(host) ? "docker.io" : host;
}

/** A registry, or a path in it such as ghcr.io/team, as in the keys of containers-auth.json(5). A URL's path is not part of it. */
export function loginScope(text: string): string {
  const path = /^https?:/i.test(text) ? "" : text.replace(/^[^/]*(\/v[12]\/?$)?|\/+$/g, "");
  return registryName(text) + path;
}

export function imageText({ registry, repository, reference }: ImageName): string {
  return `${registry}/${repository}${isDigest(reference) ? "@" : ":"}${reference}`;
}

/**
 * The repository of a pushed image. Docker calls a local build `app`, podman `localhost/app` and a Compose file `docker.io/library/app`,
 * so those are one name. A repository cannot contain the colon of a port.
 */
export function pushedRepository({ registry, repository }: ImageName): string {
  if (registry === "docker.io") return repository.replace(/^library\//, "");
  return registry === "localhost" ? repository : `${registry.replace(":", "__")}/${repository}`;
}

/** Such as `app:latest`, or with `@` and a digest. */
export function pushedName(name: ImageName): string {
  return `${pushedRepository(name)}${isDigest(name.reference) ? "@" : ":"}${name.reference}`;
}

/** A name as users type it: without `docker.io/library/`, and with the colon that a pushed name lacks. */
export function familiarName(image: string): string {
  return image.replace(/^docker\.io\/(library\/)?/, "").replace(/^([^/]+)__(\d+)\//, "$1:$2/");
}

/** The repository in which `agent deploy --build` names its results in the local engine. */
export const buildRepository = "localhost/argosy-build";
