/** Makes podman read an image name without a registry as Docker does. Its aliases and search registries would choose another, or none. */
import { existsSync } from "node:fs";
import { readFile, stat, writeFile } from "node:fs/promises";
import { homedir } from "node:os";
import { join } from "node:path";
import { parse, stringify } from "smol-toml";
import type { Build } from "../../apps/spec/formats/draft.ts";
import { localNamesOf, parseImage } from "../../apps/spec/model/image.ts";
import { decodeTextFile } from "../../base/text-file.ts";
import { imageReferences } from "./dockerfile.ts";
import { type Engine, query } from "./engine.ts";

export const imageScheme = "docker-image://";
const fileBytesMax = 2 ** 20;

/** Null for a file that is missing or too large, which is left to podman. */
export async function textOf(path: string): Promise<string | null> {
  const found = await stat(path).catch(() => null);
  return found?.isFile() && found.size <= fileBytesMax
    ? readFile(path).then(decodeTextFile, () => null)
    : null;
}

/** The build's contexts, and one that gives the full name for each short name in its Dockerfile. `built` has the names of this deploy. */
export async function qualifiedContexts(
  engine: Engine,
  build: Build,
  built: ReadonlySet<string>,
): Promise<Record<string, string>> {
  const fullName = async (image: string): Promise<string> => {
    const [local = image, onHub] = localNamesOf(image);
    if (!onHub) return image;
    if (built.has(onHub) || (build.pull && !built.has(local))) return onHub;
    // podman build --tag base creates localhost/base.
    return (await query(engine, ["image", "exists", local])).problem === null ? local : onHub;
  };
  const contexts = new Map(Object.entries(build.contexts ?? {}));
  for (const [name, source] of contexts)
    if (source.startsWith(imageScheme))
      contexts.set(name, imageScheme + (await fullName(source.slice(imageScheme.length))));
  for (const [reference, image] of imageReferences(
    (await textOf(build.dockerfile ?? "")) ?? "",
    build.args,
  )) {
    const given = contexts.get(image) ?? contexts.get(image.replace(/:latest$/, ""));
    const isTransport = /^(dir|oci|oci-archive|docker-archive|docker-daemon|containers-storage):/.test(image);
    if (given) contexts.set(reference, given);
    else if (parseImage(image) && localNamesOf(image).length > 1 && !isTransport)
      contexts.set(reference, imageScheme + (await fullName(image)));
  }
  return Object.fromEntries(contexts);
}

/**
 * Variables that give podman a copy of the user's registries.conf with Docker Hub as the search registry. This covers the names that
 * contexts do not, such as those in ONBUILD or in a Git repository. podman still reads the drop-in files.
 */
export async function dockerHubSearch(scratch: string): Promise<Record<string, string>> {
  const named = process.env.CONTAINERS_REGISTRIES_CONF || process.env.REGISTRIES_CONFIG_PATH;
  const directories = [join(homedir(), ".config"), "/etc", "/usr/share"];
  const paths = named ? [named] : directories.map((each) => join(each, "containers/registries.conf"));
  const path = paths.find((each) => existsSync(each)) ?? named;
  const text = path ? await textOf(path) : "";
  if (text === null) return {};
  let settings: Record<string, unknown>;
  try {
    settings = parse(text);
  } catch {
    // podman reports the error.
    return {};
  }
  // podman rejects a file that mixes the two versions of the format.
  if (settings.registries && !settings.registry)
    settings.registries = { ...settings.registries, search: { registries: ["docker.io"] } };
  else settings["unqualified-search-registries"] = ["docker.io"];
  const copy = join(scratch, "registries.conf");
  await writeFile(copy, stringify(settings));
  return { CONTAINERS_REGISTRIES_CONF: copy };
}
