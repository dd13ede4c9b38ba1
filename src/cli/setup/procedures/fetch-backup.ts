/** Fetches the store's snapshot from a restic repository, for `agent init --from-backup`. */

import { once } from "node:events";
import { createWriteStream } from "node:fs";
import { mkdtemp, rm } from "node:fs/promises";
import { connect } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { pipeline } from "node:stream/promises";
import { type Access, checkAccess } from "../../../apps/data/backup/core/repository.ts";
import {
  backupOf,
  backupsOf,
  fileNames,
  isoTime,
  storeId,
} from "../../../apps/data/backup/core/snapshots.ts";
import { Restic } from "../../../apps/data/backup/host/restic.ts";
import type { FetchTool } from "../../../apps/replicas/images/core/tools.ts";
import { LocalImages } from "../../../apps/replicas/images/host/local-images.ts";
import { AgentError, messageOf } from "../../../base/errors.ts";
import { clientPort, type HostRecord } from "../../../cluster/trust/core/records.ts";
import { Commands } from "../../../host/command/commands.ts";
import { failure } from "./errors.ts";
import type { Progress } from "./ports.ts";

export interface BackupSource {
  readonly access: Access;
  /** The newest backup up to this time. */
  readonly at: number | null;
}

const probeMs = 5000;

/** A worker token cannot take the name of a known host, so the workers that were lost with the cluster are removed. */
export async function isLost({ name, address }: HostRecord, progress: Progress): Promise<boolean> {
  const socket = connect({ host: address, port: clientPort }).on("error", () => {});
  try {
    await once(socket, "connect", { signal: AbortSignal.timeout(probeMs) });
    return false;
  } catch {
    progress.note(`Removing the worker ${name}, which does not respond at ${address}`);
    return true;
  } finally {
    socket.destroy();
  }
}

/** Runs `use` with the path of the snapshot, which is deleted afterwards. It writes nothing to the repository. Throws AgentError. */
export async function withStoreBackup<Result>(
  { access, at }: BackupSource,
  progress: Progress,
  use: (snapshot: string) => Promise<Result>,
): Promise<Result> {
  checkAccess(access);
  // /tmp may be in memory, and a snapshot may be larger than that.
  const directory = await mkdtemp("/var/tmp/argosy-backup-");
  const runDirectory = await mkdtemp(join(process.geteuid?.() === 0 ? "/run" : tmpdir(), "argosy-backup-"));
  try {
    const commands = new Commands();
    const fetchImage: FetchTool = (image, signal) => new LocalImages(commands).require(image, signal);
    const host = { runDirectory, cacheDirectory: join(directory, "cache"), commands, fetchImage };
    const restic = new Restic(access, host, new AbortController().signal);
    progress.working("Fetching the store's backup");
    const backups = backupsOf(await restic.snapshots());
    if (!backups.some(({ volume }) => volume === storeId))
      throw failure(
        `${access.repository} has no backup of a store; run agent init, then agent backup setup --adopt to reach its volumes`,
      );
    const { snapshot, time } = backupOf(storeId, backups, at);
    progress.note(`Using the store's backup of ${isoTime(time)} (snapshot ${snapshot.slice(0, 8)})`);
    const file = join(directory, fileNames.store);
    await restic
      .dump(snapshot, fileNames.store, (output) => pipeline(output, createWriteStream(file, { mode: 0o600 })))
      .catch((error: unknown) => {
        throw error instanceof AgentError ? error : failure(`cannot write ${file}: ${messageOf(error)}`);
      });
    return await use(file);
  } finally {
    for (const path of [directory, runDirectory]) await rm(path, { recursive: true, force: true });
  }
}
