/** The licence texts that must accompany a copy of the program. */
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { join, relative } from "node:path";
import { type Arch, modulesParent, root } from "./platform.ts";

/** Beside the executable, and in each package. */
export const licensesName = "LICENSES.txt";

const licenseFile = /^(licen[cs]e|copying|notice)([-.](?![cm]?[jt]s$).*)?$/i;

/** The packages in the executable: Node, and the dependencies of build/bundled with their own. */
export function bundledPackages(arch: Arch): string[] {
  const found = new Set([`${root}build/bundled`]);
  for (const directory of found)
    for (const name of Object.keys(manifestOf(directory).dependencies ?? {}))
      found.add(locate(name, directory));
  return [`${modulesParent(arch)}node_modules/node-linux-${arch}`, ...[...found].slice(1)];
}

/** The packages that esbuild's inputs belong to. */
export function packagesOf(inputs: readonly string[]): string[] {
  const directories = inputs.flatMap((input) => /^.*node_modules\/(@[^/]+\/)?[^/]+/.exec(input)?.[0] ?? []);
  return [...new Set(directories)].map((directory) => join(root, directory));
}

/** Argosy's licence, then those of the packages and of the code that they vendor. */
export function licensesText(packages: readonly string[]): string {
  const own = section("Argosy (Apache-2.0)", readFileSync(`${root}LICENSE`, "utf8"));
  return [own, ...new Set(packages.flatMap(sectionsOf).sort())].join("\n");
}

function sectionsOf(directory: string): string[] {
  const { name, version, license, author } = manifestOf(directory);
  const title = `${name.replace(/^node-linux-.*/, "Node.js")} ${version}`;
  const files = readdirSync(directory, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile() && licenseFile.test(entry.name))
    .map((entry) => relative(directory, join(entry.parentPath, entry.name)))
    .filter((path) => !path.includes("node_modules/"));
  if (files.length > 0)
    return files.map((path) => section(`${title}: ${path}`, readFileSync(join(directory, path), "utf8")));
  if (license !== "MIT") throw new Error(`${title} has no licence file; add its text in build/licenses.ts`);
  // The package only names its licence. The terms are the same in every copy.
  const terms = readFileSync(`${root}node_modules/ws/LICENSE`, "utf8").replace(/^.*?(?=Permission)/s, "");
  const holder = (typeof author === "object" ? author.name : author) ?? `the authors of ${name}`;
  return [section(`${title}: MIT`, `Copyright (c) ${holder}\n\n${terms}`)];
}

function section(title: string, text: string): string {
  return `==== ${title} ====\n\n${text.replaceAll("\r", "").trimEnd()}\n`;
}

interface Manifest {
  readonly name: string;
  readonly version: string;
  readonly license?: string;
  readonly author?: string | { readonly name: string };
  readonly dependencies?: Readonly<Record<string, string>>;
}

function manifestOf(directory: string): Manifest {
  return JSON.parse(readFileSync(join(directory, "package.json"), "utf8"));
}

function locate(name: string, from: string): string {
  const directory = join(from, "node_modules", name);
  if (existsSync(directory)) return directory;
  if (from === "/") throw new Error(`${name} is not installed; run npm ci`);
  return locate(name, join(from, ".."));
}
