/** A replica's run directory and secrets. */

import { existsSync, mkdirSync, rmSync, statfsSync } from "node:fs";
import { chmod, chown, mkdir, readFile, rename, rm, statfs, writeFile } from "node:fs/promises";
import { dirname, join } from "node:path";
import { messageOf } from "../../../../base/errors.ts";
import { ServiceError, unavailable } from "../../../../cluster/records/core/service-error.ts";
import { readOrEmpty } from "../../../../host/read-file.ts";
import { valuesSecret } from "../../../spec/model/names.ts";
import type { SecretUse } from "../../../spec/model/spec.ts";
import { hostTmpfsMounts, isInSecretsDirectory, separateSecretsPath } from "../core/podman-command.ts";
import type { ReplicaUnit } from "../core/unit.ts";
import { type Owner, processSettingsOf } from "./process-settings.ts";
import { isMountPoint, memoryFileSystems, mustRun } from "./programs.ts";
import type { ReplicaHost } from "./replica-host.ts";
import { makeReachable } from "./run-parent.ts";

const etcSpareBytes = 2 ** 20;

/**
 * The secrets by name, the stored files by mount point, and the private values. Throws while they are unavailable. A restart keeps its
 * files instead, and so needs no quorum.
 */
export async function fetchSecrets(
  { name, settings, files }: ReplicaUnit,
  host: ReplicaHost,
): Promise<ReadonlyMap<string, Uint8Array>> {
  if (
    settings.valuesOf === undefined &&
    (settings.secrets.length === 0 || existsSync(files.secrets)) &&
    (!settings.files || existsSync(files.stored))
  )
    return new Map();
  if (!host.fetchSecrets) throw unavailable("secrets require a cluster created by `agent init`");
  const values = await host.fetchSecrets(name).catch((cause: unknown) => {
    throw unavailable(
      `failed to fetch ${settings.secrets.length > 0 ? "secrets" : "variables"}: ${messageOf(cause)}`,
    );
  });
  const missing = settings.secrets.find((secret) => !values.has(secret.name));
  if (missing) throw new ServiceError("services.not-found", `secret ${missing.name} not found`);
  if (settings.valuesOf !== undefined && !values.has(valuesSecret))
    throw unavailable("fetching the variables again");
  return values;
}

/** Returns a problem that the operator has to fix, or null. */
export async function prepareFiles(
  unit: ReplicaUnit,
  values: ReadonlyMap<string, Uint8Array>,
  host: ReplicaHost,
  image: string | null = null,
): Promise<string | null> {
  const { runDirectory, driver } = host;
  const { settings, files } = unit;
  const secrets = new Map(
    settings.secrets.filter(({ name }) => values.has(name)).map((use) => [use, values.get(use.name)!]),
  );
  const { container, volumes } = settings;
  if (settings.secrets.length > secrets.size && !existsSync(files.secrets))
    throw unavailable("fetching the secrets again");
  const hasPrivateFiles = secrets.size > 0 || settings.storeAccess;
  if (!container && settings.network === "host" && !hasPrivateFiles && volumes.length === 0) return null;
  if (container?.userNamespace && !(await hasSubordinateIds()))
    return 'an automatic user namespace needs a range of IDs; add "containers:2147483647:2147483648" to /etc/subuid and /etc/subgid';
  const owner = container || !hasPrivateFiles ? null : (await processSettingsOf(unit)).owner;
  // systemd and podman read the secrets as root. With the embedded driver, the program reads them in place.
  const reader = driver === "embedded" ? owner : null;
  makeReachable(runDirectory);
  mkdirSync(runDirectory, { recursive: true, mode: 0o711 });
  mkdirSync(files.directory, { recursive: true, mode: reader ? 0o711 : 0o700 });
  for (const path of [files.containerPid, files.endedPid, files.memoryEvents]) rmSync(path, { force: true });
  if (secrets.size > 0) {
    if (!memoryFileSystems.includes((await statfs(files.directory)).type))
      return `secrets are only written to memory; mount a tmpfs on ${dirname(runDirectory)}`;
    const variables = [...secrets].flatMap(([{ variable }, value]) =>
      variable ? `${variable}=${Buffer.from(value).toString().replace(/\n$/, "")}` : [],
    );
    if (variables.some((line) => /[\n\0]/.test(line)))
      return "a secret with several lines cannot be a variable; mount it as a file";
    if (variables.length > 0)
      await writeFile(files.secretVariables, `${variables.join("\n")}\n`, { mode: 0o600 });
    const partial = `${files.secrets}.new`;
    for (const path of [partial, files.secrets, separateSecretsPath(files)])
      await rm(path, { recursive: true, force: true });
    const separate = [...secrets].filter(([{ path }]) => path);
    if (separate.length > 0) await writeSecrets(separateSecretsPath(files), separate, reader);
    await writeSecrets(
      partial,
      [...secrets].filter(([use]) => !container || isInSecretsDirectory(use)),
      reader,
    );
    await rename(partial, files.secrets);
  }
  if (settings.storeAccess) await host.storeAccess?.().prepare(unit.name, reader);
  if (settings.files)
    await (await import("./stored-files.ts")).unpackFiles(unit, { archives: values, image }, host);
  return null;
}

/** Without them, podman 4.3 hangs and blocks the host's other containers. */
async function hasSubordinateIds(): Promise<boolean> {
  const read = (path: string): Promise<string> => readFile(path, "utf8").catch(() => "");
  const storage = await read("/etc/containers/storage.conf");
  const user = /^\s*root-auto-userns-user\s*=\s*["']([^"']+)/m.exec(storage)?.[1] ?? "containers";
  const ranges = await Promise.all(["/etc/subuid", "/etc/subgid"].map(read));
  return ranges.every((text) => `\n${text}`.includes(`\n${user}:`));
}

/** Whether the kernel killed a process in the last run of a container. systemd does not count that as the result of a delegated unit. */
export function ranOutOfMemory({ files }: ReplicaUnit): boolean {
  return /^oom_kill [1-9]/m.test(readOrEmpty(files.memoryEvents));
}

/** Whether podman created a container in the unit's last run. */
export function createdContainer({ files }: ReplicaUnit): boolean {
  return existsSync(files.containerPid) || existsSync(files.endedPid);
}

/** Gives the files that a container can write a tmpfs of their own, so that it cannot fill the host's /run. On a disk, they stay unlimited, as in Docker. */
export async function prepareEtcDirectory(
  unit: ReplicaUnit,
  neededBytes: number,
  { commands }: ReplicaHost,
): Promise<void> {
  const { etcDirectory } = unit.files;
  mkdirSync(etcDirectory, { recursive: true, mode: 0o700 });
  const isInMemory = memoryFileSystems.includes(statfsSync(etcDirectory).type);
  if (!isInMemory || process.geteuid?.() !== 0 || (await isMountPoint(etcDirectory))) return;
  const options = `size=${neededBytes + etcSpareBytes},nr_inodes=16,mode=700,nosuid,nodev,noexec`;
  await mustRun(commands, "mount", ["-t", "tmpfs", "-o", options, "tmpfs", etcDirectory]);
}

export async function removeRunFiles(unit: ReplicaUnit, { commands }: ReplicaHost): Promise<void> {
  const tmpfs = hostTmpfsMounts(unit).map(({ source }) => source);
  for (const path of [unit.files.etcDirectory, unit.files.storedMount, ...tmpfs])
    if (await isMountPoint(path)) await mustRun(commands, "umount", ["-l", path]);
  await rm(unit.files.directory, { recursive: true, force: true });
}

/** Without a `reader`, any user of a container can read the files; on the host, the parent directory protects them. */
async function writeSecrets(
  directory: string,
  secrets: readonly (readonly [SecretUse, Uint8Array])[],
  reader: Owner | null,
): Promise<void> {
  const publish = (path: string, mode: number): Promise<void> =>
    reader ? chown(path, reader.uid, reader.gid) : chmod(path, mode);
  await mkdir(directory, { mode: 0o700 });
  for (const [{ target, uid = 0, gid = 0, fileMode = 0o444 }, value] of secrets) {
    await writeFile(join(directory, target), value, { mode: 0o400, flag: "wx" });
    await publish(join(directory, target), fileMode);
    if (uid || gid) await chown(join(directory, target), uid, gid);
  }
  await publish(directory, 0o755);
}

/** Of the container's first process; null unless one runs. */
export function containerPidOf({ files }: ReplicaUnit): number | null {
  const pid = Number(readOrEmpty(files.containerPid));
  return Number.isSafeInteger(pid) && pid > 1 ? pid : null;
}
