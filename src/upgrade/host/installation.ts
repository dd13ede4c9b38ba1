/** Whether this agent may replace its own executable, and whether another can take its place. */
import { statSync } from "node:fs";
import { isSea } from "node:sea";
import { messageOf } from "../../base/errors.ts";
import { UpgradeError } from "../core/errors.ts";
import { ownExecutable } from "./executable-file.ts";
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

/** Runs the executable, and returns its version. Throws UpgradeError unless it runs here and supports `formats`. */
export async function tryExecutable(path: string, formats: readonly string[]): Promise<string> {
  const conflict = (message: string): UpgradeError => new UpgradeError("upgrade.conflict", message);
  const ask = async (...flags: string[]): Promise<Record<string, unknown>> =>
    Object(JSON.parse(await run(path, "version", "--output=json", ...flags)));
  const { version } = await ask().catch((error: unknown) => {
    throw conflict(`the file is not an agent that runs on this host (${messageOf(error)})`);
  });
  if (typeof version !== "string" || !/^[\w.+-]{1,64}$/.test(version))
    throw conflict("the file is not an agent: it prints no version");
  const restore = "to go back to such a release, restore a backup";
  const { formats: supported } = await ask("--formats").catch((error: unknown) => {
    const lacksFlag = exitCodeOf(error) === 2;
    throw conflict(
      lacksFlag ? `version ${version} is older than agent upgrade; ${restore}` : messageOf(error),
    );
  });
  const missing = formats.filter((format) => !(Array.isArray(supported) && supported.includes(format)));
  if (missing.length === 0) return version;
  const names =
    missing.slice(0, 5).join(", ") + (missing.length > 5 ? ` and ${missing.length - 5} more` : "");
  throw conflict(`version ${version} is an unsafe downgrade, because it cannot read ${names}; ${restore}`);
}
