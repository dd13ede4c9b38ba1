/** The agent's side of the watchdog (core/watchdog.ts). */
import { link, readFile, rename, rm, writeFile } from "node:fs/promises";
import { dirname, join } from "node:path";
import { replaceFile } from "../../../host/replace-file.ts";
import { type Trial, trialStates } from "../core/records.ts";
import { type WatchdogPlan, watchdogScript, watchdogService, watchdogUnit } from "../core/watchdog.ts";
import { type UpgradeFiles, watchdogUnitPath } from "./files.ts";
import { run } from "./programs.ts";

const permit = "/run/argosy-upgrade.permit";
const privately = { mode: 0o600, directoryMode: 0o700 };

export function isUndecided(trial: Trial | null): boolean {
  return trial?.state === "running" || trial?.state === "reverting";
}

/** The states are tried in the order in which they occur, so a concurrent rename cannot hide the file. */
export async function readTrial({ trial }: UpgradeFiles): Promise<Trial | null> {
  const read = (name: string) => readFile(join(trial, name), "utf8").catch(() => null);
  for (const state of trialStates) {
    const id = await read(state);
    if (id !== null) return { id, state, detail: (await read("reason"))?.trim() ?? "" };
  }
  return null;
}

/** Has the watchdog restart this agent with `source`. All that it needs to revert is on disk before the executable changes. */
export async function beginTrial(
  files: UpgradeFiles,
  { id, source, timeoutMs }: { readonly id: string; readonly source: string; readonly timeoutMs: number },
): Promise<void> {
  const plan: WatchdogPlan = {
    executable: process.execPath,
    candidate: join(files.executables, "candidate"),
    previous: join(files.executables, "previous"),
    directory: files.trial,
    permit,
    timeoutMs,
  };
  await replaceFile(watchdogUnitPath, watchdogService(plan), { mode: 0o644 });
  await run("systemctl", "enable", watchdogUnit);
  // The watchdog of the previous trial may not have exited yet.
  await run("systemctl", "stop", watchdogUnit);
  for (const path of [files.trial, plan.candidate, plan.previous])
    await rm(path, { recursive: true, force: true });
  await link(source, plan.candidate);
  await link(plan.executable, plan.previous);
  await replaceFile(join(files.trial, "watchdog.sh"), watchdogScript(plan), privately);
  const units = dirname(watchdogUnitPath);
  await run(
    "sync",
    plan.previous,
    files.executables,
    dirname(files.executables),
    files.data,
    `${units}/multi-user.target.wants`,
  );
  await writeFile(permit, "");
  await replaceFile(join(files.trial, "running"), id, privately);
  await startWatchdog();
}

/** Does nothing if it is running. */
export async function startWatchdog(): Promise<void> {
  await run("systemctl", "start", watchdogUnit);
}

/** Does nothing if the watchdog has decided first. */
export async function acceptTrial({ trial }: UpgradeFiles): Promise<void> {
  await rename(join(trial, "running"), join(trial, "accepted")).catch(() => {});
  await run("sync", trial);
}

/** Records a trial that could not begin. */
export async function failTrial({ trial }: UpgradeFiles, id: string, reason: string): Promise<void> {
  await rm(trial, { recursive: true, force: true });
  await replaceFile(join(trial, "reason"), reason, privately);
  await replaceFile(join(trial, "reverted"), id, privately);
}
