/**
 * Exports a volume as it was at one instant, while replicas write to it. The archive is read from a copy, so a slow client does not
 * lengthen the pause. Where files cannot be cloned, the copy takes two passes as a move does, and only the second pauses the writers.
 */
import { createReadStream } from "node:fs";
import { mkdir, rename, writeFile } from "node:fs/promises";
import { unavailable } from "../../../../cluster/records/core/service-error.ts";
import { guardSpace } from "../../../../host/disk-reserve.ts";
import { runUntimed } from "../../../replicas/driver/host/programs.ts";
import { type VolumeName, volumeId } from "../../../spec/model/volumes.ts";
import { relay } from "./relay.ts";
import type { RequestOf } from "./requests.ts";
import { asServiceError, type Call } from "./respond.ts";
import { runScript } from "./run-script.ts";
import { exportScript, listScript, packScript, removeScript, unpackScript } from "./scripts.ts";
import { type DiskModules, recentMs, sizeOf, sourcePath } from "./sender.ts";

/** Runs `work` while the volume's writers are paused. Rejects if a file below `path` has changed nevertheless. */
export type PauseWriters = <Result>(
  volume: VolumeName & { readonly path: string },
  signal: AbortSignal,
  work: (signal: AbortSignal) => Promise<Result>,
) => Promise<Result>;

export interface ExportModules extends DiskModules {
  readonly pauseWriters: PauseWriters;
}

interface Copy {
  readonly source: VolumeName & { readonly path: string };
  readonly target: string;
  /** For the listings of scripts.ts. */
  readonly lists: string;
}

export async function exportInstant(
  request: RequestOf<"export-instant">,
  { signal, write }: Call,
  modules: ExportModules,
): Promise<undefined> {
  const { directories } = modules;
  const path = await directories.resolve(await sourcePath(request, modules));
  if (request.snapshot) return void (await runScript(exportScript, [path], { signal, write }, modules));
  await directories.withScratch(async (scratch) => {
    const source = { owner: request.owner, name: request.name, path };
    const copy = { source, target: `${scratch}/volume`, lists: scratch };
    try {
      if (!(await clone(copy, signal, modules))) await copyInTwoPasses(copy, signal, modules);
    } catch (error) {
      signal.throwIfAborted();
      throw unavailable(
        `cannot export ${volumeId(source)} while it is in use, so pass --stop: ${asServiceError(error).message}`,
      );
    }
    await runScript(exportScript, [copy.target], { signal, write }, modules);
  });
}

/** False if the file system cannot clone the files. cp would go on after each failure, so one file is tried before the pause. */
async function clone(
  { source, target, lists }: Copy,
  signal: AbortSignal,
  modules: ExportModules,
): Promise<boolean> {
  const { commands, directories, pauseWriters } = modules;
  const cloneTo = async (from: string, to: string, until: AbortSignal): Promise<boolean> => {
    const words = ["cp", "--archive", "--reflink=always", "--no-target-directory", "--", from, to];
    return (await runUntimed(commands, words, until)).status === 0;
  };
  await writeFile(`${lists}/probe`, "x");
  if (!(await cloneTo(`${lists}/probe`, `${lists}/probe-clone`, signal))) return false;
  // A clone first writes the file's dirty pages, which is better done before the pause.
  await directories.sync(source.path, signal);
  if (await pauseWriters(source, signal, (paused) => cloneTo(`${source.path}/.`, target, paused)))
    return true;
  await directories.removeTree(target);
  return false;
}

async function copyInTwoPasses(copy: Copy, signal: AbortSignal, modules: ExportModules): Promise<void> {
  const { source, target, lists } = copy;
  await mkdir(target);
  await writeFile(`${lists}/new`, "");
  const bytes = (await sizeOf(source.path, signal, modules)) ?? 0;
  await guardSpace({ directory: target, bytes, signal }, async (guarded) => {
    await copyChanges(copy, "live", guarded, modules);
    await modules.pauseWriters(source, guarded, (paused) => copyChanges(copy, "paused", paused, modules));
  });
}

async function copyChanges(
  { source: { path }, target, lists }: Copy,
  pass: "live" | "paused",
  signal: AbortSignal,
  modules: ExportModules,
): Promise<void> {
  const recent = ((modules.clock.wallMs() - recentMs) / 1000).toFixed(3);
  await rename(`${lists}/new`, `${lists}/old`);
  await runScript(listScript, [path, lists, recent, pass], { signal }, modules);
  // A write through mmap changes the ctime only if its page is clean. After this, each one shows in the next listing.
  if (pass === "live") await modules.directories.sync(path, signal);
  await runScript(removeScript, [target], { signal, input: createReadStream(`${lists}/removed`) }, modules);
  await relay(
    (call) => runScript(packScript, [path, `${lists}/changed`], call, modules),
    (call) => runScript(unpackScript, [target, "--absolute-names"], { ...call, isStrict: false }, modules),
    { signal },
  );
}
