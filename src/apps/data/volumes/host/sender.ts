/** The source of a copy. It keeps the listing of the last pass on disk, in `.NAME.sent-G/PASS/`, and sends what differs from it. */

import { randomBytes } from "node:crypto";
import { createReadStream, existsSync } from "node:fs";
import { mkdir, rename, rm, stat, writeFile } from "node:fs/promises";
import { text } from "node:stream/consumers";
import type { Clock } from "../../../../base/ports.ts";
import { ServiceError } from "../../../../cluster/records/core/service-error.ts";
import { assertSpace, DiskReserveError, guardSpace } from "../../../../host/disk-reserve.ts";
import type { LocalReplicas } from "../../../replicas/driver/host/local-replicas.ts";
import { refuseIfUsed, type VolumeDirectories } from "../../../replicas/driver/host/volume-directories.ts";
import { type VolumeName, volumeId } from "../../../spec/model/volumes.ts";
import { snapshotDirectory } from "../standby/host/manifest.ts";
import type { RequestOf, ResultOf } from "./requests.ts";
import type { Call } from "./respond.ts";
import { runScript, type ScriptModules } from "./run-script.ts";
import { digestScript, exportScript, listScript, packScript } from "./scripts.ts";

export interface DiskModules extends ScriptModules {
  readonly directories: VolumeDirectories;
  readonly replicas: Pick<LocalReplicas, "usersOf">;
  readonly clock: Clock;
}

type Source = RequestOf<"digest-source">;

/** Covers file systems that keep times in whole seconds, and a write that is under way during the listing. */
export const recentMs = 2000;

export async function listChanges(
  request: RequestOf<"list">,
  { signal }: Call,
  modules: DiskModules,
): Promise<ResultOf<"list">> {
  const { directories, clock } = modules;
  const path = await sourcePath(request, modules);
  if (request.isFinal && !request.snapshot) refuseIfUsed(request, usersOf(request, modules));
  const pass = randomBytes(16).toString("hex");
  const base = `${listsOf(request, modules)}/${request.base}`;
  const isFull = request.base === null || !existsSync(`${base}/new`);
  if (isFull) await removeListings(request, modules);
  const lists = await createLists(request, modules);
  const work = `${lists}/${pass}`;
  await (isFull ? mkdir(work) : rename(base, work));
  await (isFull ? writeFile(`${work}/old`, "") : rename(`${work}/new`, `${work}/old`));
  const recent = ((clock.wallMs() - recentMs) / 1000).toFixed(3);
  await guardSpace({ directory: work, signal }, (guarded) =>
    runScript(listScript, [path, work, recent, pass], { signal: guarded }, modules),
  );
  // A write through mmap changes the ctime only if its page is clean. After this, each one shows in the next listing.
  if (!request.isFinal) await directories.sync(path, signal);
  // The target can then reject a volume that does not fit. During the final pass, measuring would keep the replica down for longer.
  const bytes = isFull && !request.isFinal ? await sizeOf(path, signal, modules) : null;
  return { pass, isFull, hasRemoved: (await stat(`${work}/removed`)).size > 0, bytes: bytes ?? undefined };
}

/** The space on disk. du fails if a file vanishes, but still prints the total. */
export async function sizeOf(
  path: string,
  signal: AbortSignal,
  { commands }: DiskModules,
): Promise<number | null> {
  const { stdout, ended } = await commands.start("du", ["-s", "-B1", "--", `${path}/`], { signal });
  const [output] = await Promise.all([text(stdout), ended]);
  return /^\d{1,15}\s/.test(output) ? Number.parseInt(output, 10) : null;
}

export async function sendRemoved(
  request: RequestOf<"send-removed">,
  call: Call,
  modules: DiskModules,
): Promise<undefined> {
  const list = createReadStream(`${listsOf(request, modules)}/${request.pass}/removed`, {
    signal: call.signal,
  });
  for await (const bytes of list) await call.write?.(bytes);
}

export async function sendChanged(
  request: RequestOf<"send-changed">,
  { signal, write }: Call,
  modules: DiskModules,
): Promise<undefined> {
  const list = `${listsOf(request, modules)}/${request.pass}/changed`;
  await runScript(packScript, [await sourcePath(request, modules), list], { signal, write }, modules);
}

export async function exportArchive(
  request: RequestOf<"export">,
  { signal, write }: Call,
  modules: DiskModules,
): Promise<undefined> {
  const path = await sourcePath({ ...request, snapshot: undefined }, modules);
  await runScript(exportScript, [path], { signal, write }, modules);
}

export async function digestSource(request: Source, call: Call, modules: DiskModules): Promise<string> {
  const digest = await digestOf(
    await sourcePath(request, modules),
    { ...request, generation: request.to },
    call,
    modules,
  );
  if (!request.snapshot) refuseIfUsed(request, usersOf(request, modules));
  return digest;
}

/** The `sent` directory of this generation holds the files of sort, and is deleted. A copy within one host has two digests at once. */
export async function digestOf(
  path: string,
  volume: RequestOf<"digest-staged">,
  { signal }: Call,
  modules: DiskModules,
): Promise<string> {
  const scratch = await createLists({ ...volume, to: volume.generation }, modules);
  let output = "";
  const write = async (bytes: Buffer): Promise<void> => {
    output += bytes;
  };
  try {
    await runScript(digestScript, [path, scratch], { signal, write }, modules);
  } finally {
    await modules.directories.removeTree(scratch);
  }
  return output.slice(0, 64);
}

/** Also those of copies that failed. */
export async function removeListings(volume: VolumeName, { directories }: DiskModules): Promise<void> {
  for (const side of (await directories.read(volume)).sides)
    if (side.kind === "sent") await directories.removeTree(directories.sidePath(volume, side));
  await rm(listsInMemory(volume), { recursive: true, force: true });
}

export function usersOf(volume: VolumeName, { replicas }: DiskModules): string[] {
  return replicas.usersOf(volume).map(({ unit }) => unit.name);
}

function listsOf(source: Source, { directories }: DiskModules): string {
  const inMemory = `${listsInMemory(source)}/${source.to}`;
  return existsSync(inMemory)
    ? inMemory
    : directories.sidePath(source, { kind: "sent", generation: source.to });
}

function listsInMemory({ owner, name }: VolumeName): string {
  return `/run/argosy-volume-lists/${owner}/${name}`;
}

/** In memory if the disk is full, because that is when a volume has to move. */
async function createLists(source: Source, modules: DiskModules): Promise<string> {
  let path = listsOf(source, modules);
  try {
    if (!existsSync(path)) await assertSpace(path);
  } catch (error) {
    if (!(error instanceof DiskReserveError)) throw error;
    path = `${listsInMemory(source)}/${source.to}`;
  }
  await mkdir(path, { recursive: true, mode: 0o700 });
  return path;
}

export async function sourcePath(volume: Omit<Source, "to">, { directories }: DiskModules): Promise<string> {
  const { snapshot } = volume;
  if (snapshot) return snapshotDirectory(directories.pools, { ...volume, snapshot });
  const path = await directories.find(volume, volume.generation);
  if (path !== null) return path;
  throw new ServiceError(
    "services.not-found",
    `the directory of volume ${volumeId(volume)} is missing; see agent volume status ${volumeId(volume)}`,
  );
}
