/** Installs the runtime and the addons of another architecture, at the versions of the lock file. */
import { execFile } from "node:child_process";
import { mkdir, readFile, rm, writeFile } from "node:fs/promises";
import { promisify } from "node:util";
import { type Arch, modulesParent, root } from "./platform.ts";
import type { Report } from "./sources.ts";

export async function installForeignModules(arch: Arch, report: Report): Promise<void> {
  const directory = modulesParent(arch);
  const locked = JSON.parse(await readFile(`${root}package-lock.json`, "utf8")).packages;
  const dependencies: Record<string, string> = {};
  const packages: Record<string, unknown> = { "": { dependencies } };
  for (const name of [
    `node-linux-${arch}`,
    `@koromix/koffi-linux-${arch}`,
    `@node-rs/crc32-linux-${arch}-gnu`,
  ]) {
    const { version, integrity } = locked[`node_modules/${name}`];
    dependencies[name] = version;
    packages[`node_modules/${name}`] = { version, integrity };
  }
  const lock = JSON.stringify({ lockfileVersion: 3, packages });
  const stamp = `${directory}installed-lock.json`;
  if ((await readFile(stamp, "utf8").catch(() => "")) === lock) return;

  await rm(directory, { recursive: true, force: true });
  await mkdir(directory, { recursive: true });
  await writeFile(`${directory}package.json`, JSON.stringify({ dependencies }));
  await writeFile(`${directory}package-lock.json`, lock);
  // --force accepts packages for another CPU; their integrity is still verified.
  const flags = ["--force", "--ignore-scripts", "--prefer-offline", "--no-audit"];
  await promisify(execFile)("npm", ["ci", ...flags], { cwd: directory });
  await writeFile(stamp, lock);
  report(`installed the packages for ${arch}`);
}
