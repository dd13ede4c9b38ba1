/** A real restic repository in a temporary directory. */
import { execFileSync, spawnSync } from "node:child_process";
import { cpSync, mkdirSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import process from "node:process";
import type { Test } from "tap";
import { Restic } from "../../../../../src/apps/data/backup/host/restic.ts";
import { LocalReplicas } from "../../../../../src/apps/replicas/driver/host/local-replicas.ts";
import { silent } from "../../../../../src/base/ports.ts";
import { Commands } from "../../../../../src/host/command/commands.ts";
import { useCheapKeys } from "../../../../support/restic-key.ts";

export const skip =
  (process.getuid!() !== 0 || spawnSync("sh", ["-c", "restic version && python3 -V"]).status !== 0) &&
  "needs root, restic and python3";

export const password = "correct horse";
export const transfer = { signal: new AbortController().signal, progress: () => {} };

let emptyRepository: string | undefined;

/** Like `realRestic`, with an initialized repository. `restic init` takes seconds, so it runs once per process. */
export async function initializedRestic(t: Test) {
  const real = realRestic(t);
  const { repository } = real.access;
  if (emptyRepository) {
    cpSync(emptyRepository, repository, { recursive: true });
    return real;
  }
  await real.restic.init();
  useCheapKeys(repository, password);
  emptyRepository = mkdtempSync(`${tmpdir()}/backup-empty-`);
  process.once("exit", () => rmSync(emptyRepository, { recursive: true, force: true }));
  cpSync(repository, emptyRepository, { recursive: true });
  return real;
}

export function realRestic(t: Test) {
  const base = mkdtempSync(`${tmpdir()}/backup-`);
  t.teardown(() => rmSync(base, { recursive: true, force: true }));
  const access = { repository: `${base}/repository`, image: "unused", credentials: { password } };
  mkdirSync(access.repository);
  const running = new Map();
  const replicas = new LocalReplicas(`${base}/volumes`);
  replicas.follow(running);
  const host = {
    ...{ name: "h1", replicas, commands: new Commands(), logger: silent },
    ...{
      runDirectory: `${base}/run`,
      replicaDirectory: `${base}/replicas`,
      dataDir: `${base}/agent`,
      cacheDirectory: `${base}/cache`,
      groupName: `argosy-test-${process.pid}`,
    },
  };
  const env = {
    ...process.env,
    RESTIC_PASSWORD: password,
    RESTIC_REPOSITORY: access.repository,
    RESTIC_CACHE_DIR: host.cacheDirectory,
  };
  const sh = (script: string): string =>
    execFileSync("bash", ["-ec", script], { cwd: base, env, encoding: "utf8" });
  return { base, access, host, running, env, sh, restic: new Restic(access, host, transfer.signal) };
}
