/** What an export needs of backups: the pause of a volume's writers, and the files of a backup. */
import { randomUUID } from "node:crypto";
import { readdir, rm } from "node:fs/promises";
import type { Readable } from "node:stream";
import { unavailable } from "../../../../cluster/records/core/service-error.ts";
import type { LocalReplicas } from "../../../replicas/driver/host/local-replicas.ts";
import { runToEnd, runUntimed } from "../../../replicas/driver/host/programs.ts";
import { isSameName, nameOfMount, type VolumeName } from "../../../spec/model/volumes.ts";
import { streamOf } from "../../volumes/host/relay.ts";
import { asServiceError } from "../../volumes/host/respond.ts";
import { runScript, type ScriptModules } from "../../volumes/host/run-script.ts";
import { exportScript } from "../../volumes/host/scripts.ts";
import { mappedInodes, settledTime, stamp, updateCtimes } from "./capture.ts";
import { type Freeze, type FreezerHost, whileFrozen } from "./freezer.ts";
import type { Restic } from "./restic.ts";

type Host = FreezerHost & ScriptModules & { readonly replicas: LocalReplicas };

/** Runs `work` while the volume's writers are frozen. The caller runs one pause at a time, because a thaw ends them all. */
export async function whilePaused<Result>(
  volume: VolumeName & { readonly path: string },
  options: { readonly limitMs: number; readonly signal: AbortSignal },
  host: Host,
  work: (signal: AbortSignal) => Promise<Result>,
): Promise<Result> {
  const writers = () =>
    host.replicas
      .usersOf(volume)
      .filter(({ unit: { settings } }) =>
        settings.volumes.some(
          (mount) => !mount.readOnly && isSameName(nameOfMount(settings.service, mount), volume),
        ),
      );
  const units = (): string[] => writers().map(({ unit }) => unit.name);
  const verified = async (freeze: Freeze): Promise<Result> => {
    await touchMapped(volume.path, freeze, host);
    const time = await settledTime();
    const result = await work(freeze.signal);
    const inPause = ["-newerct", stamp(time), "!", "-newerct", stamp(Date.now() + options.limitMs)];
    const find = ["find", `${volume.path}/`, ...inPause, "-printf", "x", "-quit"];
    const { status, output } = await runUntimed(host.commands, find, freeze.signal);
    if (status !== 0 || output !== "" || !(await freeze.holds(units())))
      throw unavailable(
        "a replica started or ended during the pause, or another program wrote to the volume",
      );
    return result;
  };
  const resumes = writers().map((replica) => replica.suspend());
  try {
    return (await whileFrozen(units(), options, host, verified)).result;
  } finally {
    for (const resume of resumes) resume();
  }
}

/** tmpfs and ZFS do not update timestamps on a page fault, so a listing would miss the writes to these files. */
async function touchMapped(path: string, { pids, signal }: Freeze, host: Host): Promise<void> {
  const mapped = (await mappedInodes(pids)).flatMap((inode) => ["-o", "-inum", inode]);
  if (mapped.length === 0) return;
  const list = `${host.runDirectory}/mapped-${randomUUID()}`;
  try {
    await runToEnd(
      host.commands,
      ["find", `${path}/`, "-type", "f", "(", "-false", ...mapped, ")", "-fprint0", list],
      signal,
    );
    await updateCtimes(list, signal);
  } finally {
    await rm(list, { force: true });
  }
}

/** A tar stream of a backup's files. It restores them first, because the archives of `restic dump` lack hard links and special files. */
export function exportBackup(
  snapshot: string,
  resticWith: (signal: AbortSignal) => Restic,
  signal: AbortSignal,
  host: Host,
): Promise<Readable> {
  return streamOf(async (call) => {
    const directories = await host.replicas.directories();
    await directories
      .withScratch(async (scratch) => {
        await resticWith(call.signal).restore(snapshot, scratch, () => {});
        // A snapshot holds the directory itself, so that it has its owner and mode.
        const [entry, other] = await readdir(scratch, { withFileTypes: true });
        const root = entry?.isDirectory() && !other ? `${scratch}/${entry.name}` : scratch;
        await runScript(exportScript, [root], call, host);
      })
      .catch((error: unknown) => Promise.reject(asServiceError(error)));
  }, signal);
}
