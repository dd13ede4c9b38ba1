/** Finds the Linux executables to install on other hosts. */
import { existsSync, realpathSync, statSync } from "node:fs";
import { copyFile, mkdir, rename, rm } from "node:fs/promises";
import { dirname, join } from "node:path";
import { isSea } from "node:sea";
import { errnoOf } from "../../base/errors.ts";
import { agentVersion } from "../../base/version.ts";
import {
  type ExecutableFile,
  inspectFile,
  inspectFiles,
  ownExecutable,
} from "../../upgrade/host/executable-file.ts";
import type { Arguments } from "../command.ts";
import { configDirectory } from "../context/contexts.ts";
import { failure } from "../errors.ts";
import type { Terminal } from "../terminal.ts";

const isDirectory = (path: string): boolean => existsSync(path) && statSync(path).isDirectory();

/** Throws UpgradeError. */
export function givenExecutables(given: Arguments): Promise<ExecutableFile[]> {
  return inspectFiles(given.list("executable").filter((path) => !isDirectory(path)));
}

export async function findExecutable(
  given: Arguments,
  terminal: Terminal,
  architecture: string,
  version: string = agentVersion,
): Promise<ExecutableFile> {
  const named = given.list("executable");
  const isOwnUsable = named.length === 0 && isSea() && architecture === process.arch;
  if (isOwnUsable && version === agentVersion) return inspectFile(ownExecutable);
  const name = releaseName(version, architecture);
  const directories = named.length > 0 ? named : releaseDirectories(terminal);
  const path = directories
    .flatMap((directory) => [join(directory, `${name}.gz`), join(directory, name)])
    .find(existsSync);
  if (path) terminal.complain(`Using ${path}`);
  if (path || isOwnUsable) return inspectFile(path ?? ownExecutable);
  throw failure(
    `an ${architecture} host needs the release file ${name}.gz; pass it with --executable, or put it in ${directories[0]}`,
  );
}

function releaseDirectories({ environment }: Terminal): string[] {
  const config = configDirectory(environment);
  const own = dirname(isSea() ? process.execPath : realpathSync(process.argv[1]!));
  return [...(config ? [join(config, "releases")] : []), own, dirname(own), process.cwd()];
}

function releaseName(version: string, architecture: string): string {
  return `agent-${version.replace(/[^\w.+-]/g, "")}-linux-${architecture}`;
}

/** Copies the files that a cluster now runs to where `agent machine add` finds them. */
export async function keepExecutables(
  files: readonly ExecutableFile[],
  version: string,
  terminal: Terminal,
): Promise<void> {
  const config = configDirectory(terminal.environment);
  if (!config) return;
  for (const { path, architecture } of files) {
    const plain = join(config, "releases", releaseName(version, architecture));
    try {
      await mkdir(dirname(plain), { recursive: true, mode: 0o700 });
      await copyFile(path, `${plain}~`);
      await rm(`${plain}.gz`, { force: true });
      await rename(`${plain}~`, path.endsWith(".gz") ? `${plain}.gz` : plain);
    } catch (error) {
      terminal.complain(
        `warning: cannot copy ${path} to ${dirname(plain)} (${errnoOf(error)}); pass --executable to agent machine add`,
      );
    }
  }
}
