/** Tells the files that come with an application from those that it writes, for local-files.ts. */
import { spawnSync } from "node:child_process";
import { basename, posix } from "node:path";
import type { ArchiveEntry } from "../model/application.ts";

export const placeholder: RegExp = /^\.(gitkeep|keep|gitignore|DS_Store)$/;
export const configTarget: RegExp =
  /^\/(etc\/(?!letsencrypt|pihole|gitlab|wireguard)|docker-entrypoint)|\/(conf\.d|provisioning|dashboards)(\/|$)/;

const authoredName =
  /\.(conf|cfg|cnf|ini|ya?ml|toml|properties|template|example|sample|dist|sh|sql|css)$|^(config|settings)\.\w+$|^(Caddyfile|README.*|LICENSE.*)$/;
const configDirectory = /(^|[_.-])(conf|configs?|configuration|etc|settings|scripts|certs|ssl)($|[_.-])/i;
const recordsName = /^(data|db|database|state|store)\.json$|\.(csv|dat|log)$/;
const gitMs = 5000;

/**
 * Whether a directory has only files that no running program keeps up to date, so that a copy cannot be stale. Each must be as git has
 * it, or be named like configuration, which users edit or copy from an example.
 */
export function isSeed(directory: string, entries: readonly ArchiveEntry[]): boolean {
  const isAuthored = (name: string): boolean => placeholder.test(name) || authoredName.test(name);
  const others = entries.filter(
    ({ type, path }) => type !== "directory" && !isAuthored(posix.basename(path)),
  );
  if (others.length === 0) return true;
  const unchanged = unchangedInGit(directory);
  return others.every(({ path }) => unchanged.has(path));
}

/** Empty without git, and outside a repository. */
function unchangedInGit(directory: string): Set<string> {
  const list = (which: string): string[] | undefined => {
    const words = ["-c", "core.fsmonitor=false", "-C", directory, "ls-files", "-z", which];
    const { status, stdout } = spawnSync("git", words, { encoding: "utf8", timeout: gitMs });
    return status === 0 ? stdout.split("\0") : undefined;
  };
  const modified = list("--modified");
  return new Set(modified && list("--cached")?.filter((path) => !modified.includes(path)));
}

/**
 * Whether a replica may change its copy of stored files while it starts. The changes are lost with the replica, which suits an entry point that adjusts
 * its configuration. Where a program would write data, an error is better than a loss. An empty file is there to be filled.
 */
export function isAdjustable(path: string, target: string, [root]: readonly ArchiveEntry[]): boolean {
  const names = [basename(path), posix.basename(target)];
  if (root!.type === "file") return root!.data !== "" && !names.some((name) => recordsName.test(name));
  return configTarget.test(target) || names.some((name) => configDirectory.test(name));
}
