/** RuntimeDirectory= and its kin: made before a command runs, and the runtime ones removed when the service has ended. */
import { constants } from "node:fs";
import { lstat, mkdir, open, readlink, realpath, rm, symlink } from "node:fs/promises";
import { dirname, join, resolve } from "node:path";
import type { DirectorySetting } from "../core/directives/exec-settings.ts";
import { exitStatus, SetupFailure } from "./launch.ts";

const kinds = {
  runtime: { root: "/run", variable: "RUNTIME_DIRECTORY", status: exitStatus.runtimeDirectory },
  state: { root: "/var/lib", variable: "STATE_DIRECTORY", status: exitStatus.stateDirectory },
  cache: { root: "/var/cache", variable: "CACHE_DIRECTORY", status: exitStatus.cacheDirectory },
  logs: { root: "/var/log", variable: "LOGS_DIRECTORY", status: exitStatus.logsDirectory },
  configuration: {
    root: "/etc",
    variable: "CONFIGURATION_DIRECTORY",
    status: exitStatus.configurationDirectory,
  },
} as const;

/** Answers the variables that tell the command of them. Rejects with SetupFailure. */
export async function makeDirectories(
  directories: readonly DirectorySetting[],
  owner: { readonly uid: number; readonly gid: number },
): Promise<Array<[string, string]>> {
  const variables = new Map<string, string[]>();
  for (const { kind, path, links, mode } of directories) {
    const { root, variable, status } = kinds[kind];
    const directory = join(root, path);
    try {
      await mkdir(directory, { recursive: true });
      // Configuration belongs to whoever runs the host.
      await give(resolve(await realpath(root), path), {
        mode,
        owner: kind === "configuration" ? null : owner,
      });
      for (const link of links) await linkTo(directory, join(root, link));
    } catch (error) {
      throw new SetupFailure(status, { cause: error });
    }
    variables.set(variable, [...(variables.get(variable) ?? []), directory]);
  }
  return [...variables].map(([name, paths]) => [name, paths.join(":")]);
}

/**
 * Where a link leads stays as it is: whoever runs the host has made it so, or a service that owns the directory above, and that must not
 * get /etc from us at its next start.
 */
async function give(
  directory: string,
  { mode, owner }: { mode: number; owner: { readonly uid: number; readonly gid: number } | null },
): Promise<void> {
  await using handle = await open(directory, constants.O_RDONLY | constants.O_DIRECTORY);
  if ((await readlink(`/proc/self/fd/${handle.fd}`)) !== directory) return;
  await handle.chmod(mode);
  if (owner) await handle.chown(owner.uid, owner.gid);
}

async function linkTo(target: string, link: string): Promise<void> {
  await mkdir(dirname(link), { recursive: true });
  if (await lstat(link).catch(() => null)) return;
  await symlink(target, link);
}

export async function removeRuntimeDirectories(directories: readonly DirectorySetting[]): Promise<void> {
  for (const { kind, path } of directories)
    if (kind === "runtime")
      await rm(join(kinds.runtime.root, path), { recursive: true, force: true }).catch(() => {});
}
