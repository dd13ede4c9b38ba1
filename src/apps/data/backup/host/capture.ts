/** Saves directories as they were at one instant, while replicas write to them. */

import { once } from "node:events";
import { lstat, mkdir, readFile, rm, writeFile } from "node:fs/promises";
import { basename, dirname } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { unavailable } from "../../../../cluster/records/core/service-error.ts";
import { startThread } from "../../../../host/thread/start-thread.ts";
import { runUntimed } from "../../../replicas/driver/host/programs.ts";
import type { Captured } from "../core/captured.ts";
import { type Freeze, type FreezerHost, whileFrozen } from "./freezer.ts";
import type { Restic } from "./restic.ts";

export interface Source {
  readonly path: string;
  readonly tags: readonly string[];
  /** The snapshot of its previous backup. */
  readonly parent: string | null;
}

export interface CaptureRequest {
  readonly sources: readonly Source[];
  /** The replicas that may write to them at this moment. */
  readonly writers: () => readonly { readonly name: string; suspend(): () => void }[];
  readonly host: string;
  readonly freezeLimitMs: number;
  readonly signal: AbortSignal;
  readonly progress: (bytes: number) => void;
}

/** Covers file systems whose timestamps have a resolution of one second. */
const timestampSlackMs = 2000;
const mappedFilesMax = 5000;

export class Capture {
  readonly #request: CaptureRequest;
  readonly #restic: Restic;
  readonly #host: FreezerHost;
  readonly #paths: readonly string[];

  constructor(request: CaptureRequest, restic: Restic, host: FreezerHost) {
    this.#request = request;
    this.#restic = restic;
    this.#host = host;
    this.#paths = request.sources.map(({ path }) => path);
  }

  /** For directories whose parent is not a service's directory of volumes, and so has no place for clones. */
  withoutClones(): Promise<Captured> {
    return this.#inTwoPasses();
  }

  /** One pass without a pause, which does not show one instant. */
  async live(): Promise<Captured> {
    const time = Date.now();
    const snapshots: string[] = [];
    for (const { path, tags, parent } of this.#request.sources) {
      const options = { ...this.#request, tags, time, parent };
      snapshots.push(await this.#restic.saveDirectory(dirname(path), basename(path), options));
    }
    return { time, snapshots, pauseMs: 0, method: snapshots.length > 0 ? "live" : "idle" };
  }

  async run(): Promise<Captured> {
    for (const path of this.#paths)
      if (!(await lstat(path)).isDirectory())
        throw unavailable(`${path} is a link or a file; mount its disk on ${dirname(path)} instead`);
    await this.#removeClones();
    try {
      const cloned = (await this.#hasReflinks()) ? await this.#fromClones() : null;
      if (cloned) return cloned;
    } finally {
      await this.#removeClones();
    }
    return this.#inTwoPasses();
  }

  /** Null if a file cannot be cloned, as on Btrfs without copy-on-write. */
  async #fromClones(): Promise<Captured | null> {
    const { sources, signal } = this.#request;
    // A clone first writes the file's dirty pages, which is better done before the pause.
    await this.#run(["sync", "--file-system", ...this.#paths], signal);
    const { result: time, pauseMs } = await this.#frozen(async (freeze) => {
      const time = await settledTime();
      for (const path of this.#paths) {
        const clone = ["cp", "--archive", "--reflink=always", "--", path, clonesOf(path)];
        if ((await runUntimed(this.#host.commands, clone, freeze.signal)).status !== 0) return null;
      }
      await this.#verify(freeze, time);
      return time;
    });
    if (time === null) return null;
    const snapshots: string[] = [];
    for (const { path, tags } of sources) {
      const options = { ...this.#request, tags, time, parent: null };
      snapshots.push(await this.#restic.saveDirectory(clonesOf(path), basename(path), options));
    }
    return { time, snapshots, pauseMs, method: pauseMs > 0 ? "reflink" : "idle" };
  }

  /**
   * restic skips a file whose size and timestamps are those of the parent snapshot. But a write through mmap updates the timestamps only
   * if its page was clean. Syncing cleans all pages, so every file that is written afterwards gets a later ctime at least once. Those
   * files get a new ctime before the frozen pass, so that it reads them, and another after it, so that the next backup does.
   */
  async #inTwoPasses(): Promise<Captured> {
    const { sources, signal } = this.#request;
    const save = (path: string, options: Partial<Parameters<Restic["saveDirectory"]>[2]>): Promise<string> =>
      this.#restic.saveDirectory(dirname(path), basename(path), {
        ...{ ...this.#request, tags: [], time: Date.now(), parent: null },
        ...options,
      });
    const syncedAt = Date.now() - timestampSlackMs;
    await this.#run(["sync", "--file-system", ...this.#paths], signal);
    const live: string[] = [];
    for (const { path, parent } of sources) live.push(await save(path, { parent, isLive: true }));
    const { result, pauseMs } = await this.#frozen(async (freeze) => {
      const list = `${this.#host.runDirectory}/changed`;
      // tmpfs and ZFS do not update timestamps on a page fault.
      const mapped = (await mappedInodes(freeze.pids)).flatMap((inode) => ["-o", "-inum", inode]);
      const changed = ["-type", "f", "(", "-newerct", stamp(syncedAt), ...mapped, ")"];
      await this.#run(["find", ...this.#paths, ...changed, "-fprint0", list], freeze.signal);
      const touch = () => updateCtimes(list, freeze.signal);
      await touch();
      const time = await settledTime();
      const passes = sources.map(({ path, tags }, index) =>
        save(path, { tags, time, parent: live[index]!, signal: freeze.signal, progress: () => {} }),
      );
      await Promise.allSettled(passes);
      const snapshots = await Promise.all(passes);
      await this.#verify(freeze, time);
      await touch();
      await rm(list);
      return { time, snapshots };
    });
    return { ...result, pauseMs, method: pauseMs > 0 ? "freeze" : "idle" };
  }

  async #frozen<Result>(
    work: (freeze: Freeze) => Promise<Result>,
  ): Promise<{ result: Result; pauseMs: number }> {
    const { writers, freezeLimitMs: limitMs, signal } = this.#request;
    const replicas = writers();
    const resumes = replicas.map((replica) => replica.suspend());
    const units = replicas.map(({ name }) => name);
    try {
      return await whileFrozen(units, { limitMs, signal }, this.#host, work);
    } finally {
      for (const resume of resumes) resume();
    }
  }

  /** The timestamps also reveal a replica that started and ended meanwhile, and writers that are not replicas. */
  async #verify(freeze: Freeze, time: number): Promise<void> {
    const inPause = [
      "-newerct",
      stamp(time),
      "!",
      "-newerct",
      stamp(Date.now() + this.#request.freezeLimitMs),
    ];
    const changed = await this.#run(
      ["find", ...this.#paths, ...inPause, "-printf", "%H", "-quit"],
      freeze.signal,
    );
    if (!(await freeze.holds(this.#request.writers().map(({ name }) => name))))
      throw unavailable("a replica started, ended or resumed during the pause; run the backup again");
    if (changed !== "")
      throw unavailable(`${changed} changed during the pause; stop the other programs that write to it`);
  }

  async #hasReflinks(): Promise<boolean> {
    for (const probe of new Set(this.#paths.map((path) => `${clonesOf(path)}/.probe`))) {
      // A full disk must not prevent a backup.
      await mkdir(dirname(probe), { mode: 0o700 })
        .then(() => writeFile(probe, "x"))
        .catch(() => {});
      const clone = ["cp", "--reflink=always", probe, `${probe}-clone`];
      if ((await runUntimed(this.#host.commands, clone, this.#request.signal)).status !== 0) return false;
    }
    return true;
  }

  async #removeClones(): Promise<void> {
    await this.#run(["rm", "-rf", "--one-file-system", "--", ...this.#paths.map(clonesOf)]);
  }

  async #run(words: readonly string[], signal?: AbortSignal): Promise<string> {
    const { status, output, errors } = await runUntimed(this.#host.commands, words, signal);
    if (status === 0) return output;
    throw unavailable(`${words[0]} failed: ${errors.trim().split("\n").at(-1)}`);
  }
}

export async function updateCtimes(list: string, signal: AbortSignal): Promise<void> {
  const file = new URL("./ctimes/worker.ts", import.meta.url);
  const thread = startThread({
    name: "ctimes",
    file,
    folder: "ctimes",
    heapMegabytesMax: 32,
    workerData: list,
  });
  try {
    await once(thread, "message", { signal });
  } catch (error) {
    throw signal.reason ?? error;
  } finally {
    await thread.on("error", () => {}).terminate();
  }
}

function clonesOf(path: string): string {
  return `${dirname(path)}/.backup`;
}

export function stamp(ms: number): string {
  return `@${(ms / 1000).toFixed(3)}`;
}

/** A time after every earlier change of a file, and before every later one. The kernel's file clock lags by up to 10 ms. */
export async function settledTime(): Promise<number> {
  const time = Date.now() + 1;
  await delay(12);
  return time;
}

/** Of the files that these processes have mapped as shared and writable. */
export async function mappedInodes(pids: readonly number[]): Promise<string[]> {
  const inodes = new Set<string>();
  for (const pid of pids) {
    const maps = await readFile(`/proc/${pid}/maps`, "latin1").catch(() => "");
    for (const [, inode] of maps.matchAll(/^\S+ .w.s \S+ \S+ (\d+) .*(?<!\(deleted\))$/gm))
      inodes.add(inode!);
  }
  return [...inodes].slice(0, mappedFilesMax);
}
