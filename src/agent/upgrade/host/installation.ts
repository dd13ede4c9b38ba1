/** Whether this agent may replace its own executable, and whether another can take its place. */

import { statSync } from "node:fs";
import { isSea } from "node:sea";
import { messageOf } from "../../../base/errors.ts";
import { formatKnownTo, isTooOld, tooOldProblem } from "../../../base/previous-release/hosts.ts";
import { UpgradeError } from "../core/errors.ts";
import { ownExecutable } from "./executable-file.ts";
import { originalBeside, type UpgradeFiles } from "./files.ts";
import { run } from "./programs.ts";

export function isSameFile(one: string, other: string): boolean {
  const [a, b] = [one, other].map((path) => statSync(path, { bigint: true, throwIfNoEntry: false }));
  return a !== undefined && a.ino === b?.ino && a.dev === b.dev;
}

/** The program's output; null if it is not installed or exits with 1, which means "no". Throws UpgradeError after any other failure. */
export function query(program: string, ...words: string[]): Promise<string | null> {
  return run(program, ...words).catch((error: unknown) => {
    const code = exitCodeOf(error);
    if (code === 1 || code === "ENOENT") return null;
    throw error;
  });
}

function exitCodeOf(error: unknown): unknown {
  return (error as { cause?: { code?: unknown } }).cause?.code;
}

/** What follows the host's name in a sentence that says who owns the executable instead; null if the agent does. */
export async function ownerProblem(dataDir: string): Promise<string | null> {
  const path = process.execPath;
  const mainPid = await query("systemctl", "show", "--value", "--property=MainPID", "argosy.service");
  if (!isSea() || Number(mainPid) !== process.pid)
    return "runs in a container, or without argosy.service; first replace its image or executable and restart it";
  if (path.includes("/node_modules/"))
    return "was installed with npm; first run npm install -g and systemctl restart argosy there";
  if (await query("dpkg-query", "--search", path))
    return "was installed from a Debian package; first install the new package there with apt";
  if (await query("rpm", "--query", "--file", path))
    return "was installed from an RPM package; first install the new package there";
  if (![path, dataDir].every((each) => /^\/[\w/.@+-]*$/.test(each)))
    return "has special characters in the path of its executable or data; first replace its executable by hand";
  return null;
}

export function replacedProblem(): string | null {
  return isSameFile(ownExecutable, process.execPath)
    ? null
    : `has had ${process.execPath} replaced since its agent started; first run systemctl restart argosy there`;
}

/** Runs the staged executable, and returns its version. Throws UpgradeError unless it runs here, and knows all that the original does. */
export async function tryExecutable({
  staged,
  original,
}: Pick<UpgradeFiles, "staged" | "original">): Promise<string> {
  const next = await releaseOf(staged);
  const needed = formatKnownTo(await releaseOf(original));
  if (formatKnownTo(next) >= needed) return next.version;
  throw new UpgradeError(
    "upgrade.conflict",
    `version ${next.version} is an unsafe downgrade, because it cannot read format ${needed}; to go back, restore the store snapshot that the upgrade saved, as docs/reference/upgrades.md describes`,
  );
}

/** Throws UpgradeError unless the file is an agent that runs on this host. */
export async function releaseOf(path: string): Promise<{ version: string; knownFormat: number | undefined }> {
  const conflict = (message: string): UpgradeError => new UpgradeError("upgrade.conflict", message);
  const { version, format } = await run(path, "version", "--output=json")
    .then((output): Record<string, unknown> => Object(JSON.parse(output)))
    .catch((error: unknown) => {
      throw conflict(`the file is not an agent that runs on this host (${messageOf(error)})`);
    });
  if (typeof version !== "string" || !/^[\w.+-]{1,64}$/.test(version))
    throw conflict("the file is not an agent: it prints no version");
  return { version, knownFormat: typeof format === "number" ? format : undefined };
}

/**
 * An old agent runs a staged executable with `--formats` before any host restarts, which is the only chance to refuse its upgrade.
 * Throws UpgradeError if this is a staged executable, and the host would go back to a release that is too old.
 */
export async function assertUpgradable(): Promise<void> {
  const original = originalBeside(process.execPath);
  if (original === null) return;
  const release = await releaseOf(original);
  if (isTooOld(release)) throw new UpgradeError("upgrade.conflict", tooOldProblem("this host", release));
}
