/** Finds the Linux executables to install on other hosts. */
import { existsSync, realpathSync, statSync } from "node:fs";
import { copyFile, mkdir, rename, rm } from "node:fs/promises";
import { dirname, join } from "node:path";
import { isSea } from "node:sea";
import {
  type ExecutableFile,
  inspectFile,
  inspectFiles,
  ownExecutable,
} from "../../agent/upgrade/host/executable-file.ts";
import { errnoOf } from "../../base/errors.ts";
import { agentVersion } from "../../base/version.ts";
import { readOrEmpty } from "../../host/read-file.ts";
import { syncPath } from "../../host/sync-directory.ts";
import type { Arguments } from "../command.ts";
import { configDirectory } from "../context/contexts.ts";
import { failure } from "../errors.ts";
import type { Terminal } from "../terminal.ts";
import { download, hasChecksum, type Release } from "./download.ts";

const isDirectory = (path: string): boolean => existsSync(path) && statSync(path).isDirectory();

/** Throws UpgradeError. */
export function givenExecutables(given: Arguments): Promise<ExecutableFile[]> {
  return inspectFiles(given.list("executable").filter((path) => !isDirectory(path)));
}

/** `version` is that of an existing cluster. Throws AgentError. */
export async function findExecutable(
  given: Arguments,
  terminal: Terminal,
  architecture: string,
  version?: string,
): Promise<ExecutableFile> {
  const named = given.list("executable");
  const isOwnVersion = (version ?? agentVersion) === agentVersion;
  const isOwnUsable = named.length === 0 && isSea() && architecture === process.arch;
  if (isOwnUsable && isOwnVersion) return inspectFile(ownExecutable);
  const name = releaseName(version ?? agentVersion, architecture);
  const directories = named.length > 0 ? named : releaseDirectories(terminal);
  const [path] = filesIn(directories, name);
  // An existing cluster may run another build of this version, which keepExecutables has copied.
  const isKept = version !== undefined && path !== undefined && dirname(path) === keptDirectory(terminal);
  if (named.length === 0 && isOwnVersion && !isKept && clientArchitectures().includes(architecture)) {
    const file = await clientExecutable(architecture, terminal);
    // The cluster needs this build for new hosts, also after the client has been replaced.
    await keepExecutables([file], agentVersion, terminal);
    return file;
  }
  if (path) terminal.complain(`Using ${path}`);
  if (path || isOwnUsable) return inspectFile(path ?? ownExecutable);
  throw failure(
    `an ${architecture} host needs the release file ${name}.gz; pass it with --executable, or put it in ${directories[0]}`,
  );
}

/** The architectures whose executables the npm client contains or can download. */
export function clientArchitectures(): string[] {
  if (isSea()) return [];
  return ["x64", "arm64"].filter((architecture) => {
    const name = `${releaseName(agentVersion, architecture)}.gz`;
    return ownRelease()?.files[name] !== undefined || existsSync(join(ownDirectory(), name));
  });
}

/** The executable that was built with this client, for one of `clientArchitectures`. Throws AgentError. */
export async function clientExecutable(architecture: string, terminal: Terminal): Promise<ExecutableFile> {
  const name = `${releaseName(agentVersion, architecture)}.gz`;
  const release = ownRelease();
  const checksum = release?.files[name];
  if (!release || !checksum) return inspectFile(join(ownDirectory(), name));
  for (const path of filesIn(releaseDirectories(terminal), name)) {
    if (await hasChecksum(path, checksum)) return inspectFile(path);
    terminal.complain(`warning: ignoring ${path}, which does not have the SHA-256 of the release`);
  }
  const kept = keptDirectory(terminal);
  if (!kept) throw failure(`there is no directory to download ${name} to; set HOME or XDG_CONFIG_HOME`);
  const path = join(kept, "downloads", name);
  await download(release, path, terminal);
  return inspectFile(path);
}

function ownRelease(): Release | null {
  return JSON.parse(readOrEmpty(join(ownDirectory(), "release.json")) || "null");
}

function ownDirectory(): string {
  return dirname(isSea() ? process.execPath : realpathSync(process.argv[1]!));
}

function keptDirectory({ environment }: Terminal): string | null {
  const config = configDirectory(environment);
  return config ? join(config, "releases") : null;
}

function releaseDirectories(terminal: Terminal): string[] {
  const [kept, own] = [keptDirectory(terminal), ownDirectory()];
  return [...(kept ? [kept, join(kept, "downloads")] : []), own, dirname(own), process.cwd()];
}

function filesIn(directories: readonly string[], name: string): string[] {
  return directories
    .flatMap((directory) => [join(directory, `${name}.gz`), join(directory, name)])
    .filter(existsSync);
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
  const kept = keptDirectory(terminal);
  if (!kept) return;
  for (const { path, architecture } of files) {
    const plain = join(kept, releaseName(version, architecture));
    const temporary = `${plain}.${process.pid}.tmp`;
    try {
      await mkdir(dirname(plain), { recursive: true, mode: 0o700 });
      await copyFile(path, temporary);
      await syncPath(temporary);
      if (!path.endsWith(".gz")) await rm(`${plain}.gz`, { force: true });
      await rename(temporary, path.endsWith(".gz") ? `${plain}.gz` : plain);
      await syncPath(dirname(plain));
    } catch (error) {
      terminal.complain(
        `warning: cannot copy ${path} to ${dirname(plain)} (${errnoOf(error)}); pass --executable to agent machine add`,
      );
    }
  }
}
