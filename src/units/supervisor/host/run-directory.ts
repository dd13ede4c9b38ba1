/**
 * Where the supervisor keeps what must outlive the agent but not the host, and where its launcher can be executed: below /run, or
 * in the data directory if that is read-only or forbids executing. If both forbid executing, the launcher is a link to a memory
 * file. What an earlier boot (or container) has left is thrown away.
 */
import { constants, openSync } from "node:fs";
import {
  chmod,
  lstat,
  mkdir,
  readdir,
  readFile,
  rename,
  rm,
  stat,
  symlink,
  writeFile,
} from "node:fs/promises";
import { join } from "node:path";
import { errnoOf, messageOf } from "../../../base/errors.ts";
import { launcherFile } from "../../../host/launcher/launcher.ts";
import { statOf } from "../../../host/processes/proc.ts";
import type { Libc } from "./libc.ts";

/** As long as the name of a process can be: so its processes are known among those of a unit. */
export const launcherName = "argosy-launcher";

/**
 * Prepares the first of these directories that will do. Throws an error that says of each why not. One that holds units of this boot is never
 * passed over: in another directory nobody would know of them, and they would be started twice.
 */
export async function openRunDirectory(candidates: readonly string[], libc: Libc): Promise<string> {
  const inUse = await Promise.all(candidates.map(holdsUnits));
  const directories = inUse.includes(true) ? candidates.filter((_, i) => inUse[i]).slice(0, 1) : candidates;
  const problems = new Set<string>();
  for (const install of [writeLauncher, linkLauncher]) {
    for (const directory of directories) {
      try {
        await prepare(directory, install, libc);
        return directory;
      } catch (error) {
        problems.add(`${directory}: ${messageOf(error)}`);
      }
    }
  }
  throw new Error([...problems].join("; "));
}

type InstallLauncher = (path: string, file: Buffer, libc: Libc) => Promise<void>;

async function holdsUnits(directory: string): Promise<boolean> {
  const known = await readFile(join(directory, "boot"), "utf8").catch(() => "");
  return (
    known === (await lifeOfHost()) && (await readdir(join(directory, "units")).catch(() => [])).length > 0
  );
}

async function prepare(directory: string, install: InstallLauncher, libc: Libc): Promise<void> {
  const life = await lifeOfHost();
  const known = await readFile(join(directory, "boot"), "utf8").catch(() => "");
  if (known !== life) await rm(directory, { recursive: true, force: true });
  for (const name of ["launches", "units", "sockets"])
    await mkdir(join(directory, name), { recursive: true, mode: 0o755 });
  // Not again: on a full disk nothing would be left of it, and the next agent would throw away what runs.
  if (known !== life) await writeFile(join(directory, "boot"), life);
  const launches = join(directory, "launches");
  const file = launcherFile();
  if (!file) throw new Error(`the launcher does not support architecture ${process.arch}`);
  await install(join(launches, launcherName), file, libc);
  try {
    libc.makeFifo(join(launches, "bell"));
  } catch (error) {
    if (!(await stat(join(launches, "bell"))).isFIFO()) throw error;
  }
  await tryLauncher(join(launches, launcherName), libc);
}

/** Written anew only if it differs: one that runs cannot be written to. */
async function writeLauncher(path: string, file: Buffer): Promise<void> {
  // The link of an earlier agent may lead to an arbitrary descriptor.
  const isFile = (await lstat(path).catch(() => null))?.isFile();
  if (isFile && (await readFile(path)).equals(file)) return;
  await writeFile(`${path}.new`, file);
  await chmod(`${path}.new`, 0o755);
  await rename(`${path}.new`, path);
}

/** Executing a link, and not the descriptor itself, gives the processes the launcher's name. The descriptor stays open. */
async function linkLauncher(path: string, file: Buffer, libc: Libc): Promise<void> {
  await rm(path, { force: true });
  await symlink(`/proc/${process.pid}/fd/${libc.memoryExecutable(launcherName, file)}`, path);
}

/** With no program to read it ends at once; what matters is that it may be executed. Rejects if not. */
async function tryLauncher(path: string, libc: Libc): Promise<void> {
  const nothing = openSync("/dev/null", constants.O_RDONLY);
  try {
    const pid = await libc.spawn(path, ["argosy-trial"], [nothing, nothing, nothing, nothing]);
    libc.onEnd(pid, () => {});
  } finally {
    libc.close(nothing);
  }
}

/** The same text as long as processes of an earlier agent can still run: a boot, and in it a process 1. */
async function lifeOfHost(): Promise<string> {
  const boot = await readFile("/proc/sys/kernel/random/boot_id", "utf8").catch((error) =>
    String(errnoOf(error)),
  );
  return `${boot.trim()} ${(await statOf(1))?.startedAt}`;
}
