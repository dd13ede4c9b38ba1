/** argosy.service, which `agent init` and `agent join` install. */
import { execFile } from "node:child_process";
import { existsSync, readFileSync } from "node:fs";
import { chmod, copyFile, mkdir, rename, rm, symlink, writeFile } from "node:fs/promises";
import { dirname } from "node:path";
import { isSea } from "node:sea";
import { promisify } from "node:util";
import { removeUpgradeFiles, upgradeFiles } from "../../../agent/upgrade/host/files.ts";
import { messageOf } from "../../../base/errors.ts";
import { TrustError } from "../../../cluster/trust/core/errors.ts";
import { syncPath } from "../../../host/sync-directory.ts";
import { isSystemdHost } from "../../../units/systemd/probe.ts";
import { commandPath, copyPath, serviceMark, serviceUnit, unitPath } from "./core/service-unit.ts";

const name = "argosy.service";
const enabledDirectory = `${dirname(unitPath)}/multi-user.target.wants`;

/** Throws TrustError if the service cannot be installed. Changes nothing. */
export async function assertServiceInstallable(): Promise<void> {
  const without = "or pass --no-service and start agent run --data-dir yourself";
  const conflict = (message: string): TrustError => new TrustError("trust.conflict", message);
  if (process.getuid?.() !== 0)
    throw conflict(`installing ${name} requires root; run the command with sudo, ${without}`);
  if (!(await isSystemdHost()))
    throw conflict(
      "this host does not run systemd; pass --no-service and start agent run --data-dir yourself",
    );
  if (!isSea()) throw conflict(`${name} needs the built executable; run dist/agent, ${without}`);
  if (existsSync(unitPath) && !isServiceInstalled())
    throw conflict(
      `${unitPath} exists and was not written by agent init or agent join; remove it, ${without}`,
    );
}

/** With `dataDir`, only if the service uses that directory. */
export function isServiceInstalled(dataDir?: string): boolean {
  const text = existsSync(unitPath) ? readFileSync(unitPath, "utf8") : "";
  return (
    text.startsWith(serviceMark) &&
    (dataDir === undefined || text.includes(`\nWorkingDirectory=${dataDir}\n`))
  );
}

/** Installs, enables and starts it; restarts it if it is running. */
export async function startService(dataDir: string): Promise<void> {
  const isNew = (await systemctl("show", "--property=LoadState", name)).includes("=not-found");
  let executable: string;
  try {
    executable = await permanentExecutable();
    const text = serviceUnit(executable, dataDir, existsSync("/sys/fs/selinux/enforce"));
    await writeFile(`${unitPath}.tmp`, text, { flush: true });
    await chmod(`${unitPath}.tmp`, 0o644);
    await rename(`${unitPath}.tmp`, unitPath);
  } catch (cause) {
    throw new TrustError("trust.unavailable", `cannot install ${name}: ${messageOf(cause)}`, cause);
  }
  // systemd loads a new unit on demand, so the agent can start during the slow reload that enabling causes.
  const hasStarted = isNew && (await systemctl("start", name).catch(() => null)) !== null;
  await systemctl("enable", name);
  if (!hasStarted) await systemctl("restart", name);
  // `serviceFailure` reads the restart count, and systemd can keep that of an earlier crash loop even after the unit's removal.
  await systemctl("reset-failed", name);
  // The user may just have written the executable or the settings. Done last, so that it overlaps the agent's start.
  await sync(executable, dirname(commandPath), "/etc/default/argosy", "/etc/machine-id", enabledDirectory);
}

export async function removeService(dataDir: string): Promise<void> {
  if (!isServiceInstalled(dataDir)) return;
  // First, because the watchdog of an upgrade would start the service again.
  const executable = /^ExecStart=(\S+)/m.exec(readFileSync(unitPath, "utf8"))?.[1];
  await removeUpgradeFiles(upgradeFiles(dataDir, executable));
  await systemctl("disable", "--now", name);
  await rm(unitPath);
  await sync(enabledDirectory);
  await systemctl("daemon-reload");
}

async function sync(...paths: string[]): Promise<void> {
  for (const path of paths)
    await syncPath(path).catch((cause: unknown) => {
      throw new TrustError(
        "trust.unavailable",
        `cannot sync ${path} (${messageOf(cause)}); check its disk`,
        cause,
      );
    });
}

/** The end of the agent's log if it has exited or keeps failing; null while it runs. */
export async function serviceFailure(): Promise<string | null> {
  const state = await systemctl("show", "--property=NRestarts,ActiveState", name);
  if (!/^NRestarts=([2-9]|\d\d)|^ActiveState=(failed|inactive)/m.test(state)) return null;
  const words = [`--unit=${name}`, "--identifier=argosy", "--lines=1", "--output=cat", "--quiet"];
  const log = await run("journalctl", words).catch(() => "");
  return `${name} failed${log.trim() === "" ? "" : ` (${log.trim()})`}; see journalctl -u ${name}`;
}

async function permanentExecutable(): Promise<string> {
  if (/^\/(usr|opt)\//.test(process.execPath)) return process.execPath;
  await mkdir(dirname(copyPath), { recursive: true });
  // sudo keeps a strict umask, which would hide the command from other users.
  await chmod(dirname(copyPath), 0o755);
  await copyFile(process.execPath, `${copyPath}.tmp`);
  await chmod(`${copyPath}.tmp`, 0o755);
  await rename(`${copyPath}.tmp`, copyPath);
  // Another program of that name is left alone.
  await symlink(copyPath, commandPath).catch(() => {});
  return copyPath;
}

export function systemctl(...words: string[]): Promise<string> {
  return run("systemctl", words);
}

async function run(program: string, words: string[]): Promise<string> {
  try {
    return (await promisify(execFile)(program, words)).stdout;
  } catch (cause) {
    const said = (cause as { stderr?: string }).stderr?.trim() || messageOf(cause);
    throw new TrustError("trust.unavailable", `${program} ${words.join(" ")} failed: ${said}`, cause);
  }
}
